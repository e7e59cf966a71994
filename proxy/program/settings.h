/* The settings of quorate-proxy, as proxy/config.def lists them, and its command line. */
#ifndef QUORATE_PROGRAM_SETTINGS_H
#define QUORATE_PROGRAM_SETTINGS_H

#include "quorate/program.h"

struct quo_proxy_settings {
#define QUO_TEXT(field, name, preset, variable, help) char field[QUO_CONFIG_TEXT_MAX];
#define QUO_CHOICE(field, name, preset, choices, variable, help) char field[QUO_CONFIG_TEXT_MAX];
#define QUO_NUMBER(field, name, preset, min, max, variable, help) uint64_t field;
#define QUO_SWITCH(field, name, preset, variable, help) bool field;
#include "proxy/config.def"
#undef QUO_TEXT
#undef QUO_CHOICE
#undef QUO_NUMBER
#undef QUO_SWITCH
};

/* The only ones of the process: filled by quo_program_read_settings at the start. */
extern struct quo_proxy_settings quo_proxy_settings;

/* Also tells `ret` of the settings. Fails the program for arguments that are no good. */
void quo_proxy_parse_arguments(int argc, char **argv, struct quo_program *ret);

#endif
