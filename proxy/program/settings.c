#include "proxy/program/settings.h"

#include "quorate/base.h"
#include "quorate/limits.h"

struct quo_proxy_settings quo_proxy_settings;

static const struct quo_config_key keys[] = {
#define QUO_TEXT(field, name, preset, variable, help)                                              \
    {name, QUO_CONFIG_TEXT, quo_proxy_settings.field, preset, 0, 0, variable, help, NULL},
#define QUO_CHOICE(field, name, preset, choices, variable, help)                                   \
    {name, QUO_CONFIG_TEXT, quo_proxy_settings.field, preset, 0, 0, variable, help, choices},
#define QUO_NUMBER(field, name, preset, min, max, variable, help)                                  \
    {name, QUO_CONFIG_NUMBER, &quo_proxy_settings.field, preset, min, max, variable, help, NULL},
#define QUO_SWITCH(field, name, preset, variable, help)                                            \
    {name, QUO_CONFIG_SWITCH, &quo_proxy_settings.field, preset, 0, 0, variable, help, NULL},
#include "proxy/config.def"
#undef QUO_TEXT
#undef QUO_CHOICE
#undef QUO_NUMBER
#undef QUO_SWITCH
};

static error_t parse_argument(int key, char *argument, struct argp_state *state)
{
    (void)argument;
    if (key != ARGP_KEY_INIT)
        return ARGP_ERR_UNKNOWN;
    state->child_inputs[0] = state->input;
    return 0;
}

void quo_proxy_parse_arguments(int argc, char **argv, struct quo_program *ret)
{
    static const struct argp_child children[] = {{&quo_program_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        .parser = parse_argument,
        .doc = "Serves keys and values over HTTP from the storage nodes of a cluster map.",
        .children = children,
    };

    ret->keys = keys;
    ret->key_count = QUO_COUNT(keys);
    argp_parse(&argp, argc, argv, ARGP_NO_HELP, NULL, ret);
}
