/* What every program does in the same way when it starts: its command line, its settings,
 * what it asks of the system, and how it gives up.
 *
 * Threads: start-up only, quo_fail any.
 */
#ifndef QUORATE_PROGRAM_H
#define QUORATE_PROGRAM_H

#include <argp.h>
#include <signal.h>

#include "quorate/config.h"
#include "quorate/member_tls.h"

/* Says on stderr, after the program's name, why it cannot go on, and exits with 1. */
[[noreturn]] void quo_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The part of a command line that all have: --config, --map, --check, --example, --version, --help.
 */
struct quo_program {
    const struct quo_config_key *keys; /* the caller's; for --help */
    size_t key_count;
    const char *build;  /* release and commit; for --version */
    const char *config; /* as given; NULL: not given */
    const char *map;
    bool check; /* the settings and what they name, and start nothing */
};
/* A child of the program's own parser, which hands it a struct quo_program as its input. Refuses
 * arguments that are no options. To be used with ARGP_NO_HELP, since --help shows settings too. */
extern const struct argp quo_program_argp;

/* Reads the settings (see quo_config_read), puts --map over `map` and sets the log level to
 * `log_level`; both are texts among them. Fails the program if anything is wrong; a variable of the
 * environment that looks like a setting and is none gets a warning. */
void quo_program_read_settings(const struct quo_program *program, char *map, const char *log_level);
/* Fails the program for the value of a setting, after the name of the file or variable that it
 * comes from. */
[[noreturn]] void quo_program_fail_on_setting(const struct quo_program *program, const char *name,
                                              const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* At SIGHUP: reads the settings again and puts the log level in force; a log line says so, and
 * which other settings have changed and want a restart. What is wrong is logged and changes
 * nothing. Any one thread. */
void quo_program_read_settings_again(const struct quo_program *program, const char *log_level);
/* Puts an argument over a text of the settings. No-op for NULL; fails the program when too long. */
void quo_program_override(char setting[QUO_CONFIG_TEXT_MAX], const char *argument);

/* Fails the program if it cannot listen on the host that the setting `name` has. */
void quo_program_check_host(const struct quo_program *program, const char *name, const char *host);
/* The settings cluster.tls, cluster.certificate, cluster.key and cluster.authority; borrowed for
 * the life of what is made of them. */
struct quo_program_links {
    const char *tls, *certificate, *key, *authority;
};
/* Returns how links of the member begin whose replica id this is (0: a proxy); NULL: without TLS.
 * Fails the program for settings or files that are no good. */
struct quo_member_tls *quo_program_load_link_tls(const struct quo_program *program,
                                                 const struct quo_program_links *links,
                                                 uint64_t replica);
/* Call this if other machines can reach the program's cluster port at `host`. It fails the program
 * unless `tls`, the setting cluster.tls, allows that. */
void quo_program_check_public_links(const char *tls, const char *host);
/* At SIGHUP: reads the files again. Returns false, after a log line, when they are no good, and
 * nothing changes. No-op for NULL. Any one thread. */
bool quo_program_reload_link_tls(struct quo_member_tls *tls);

/* Ignores SIGPIPE, and blocks SIGTERM, SIGINT and SIGHUP in this thread and those it starts, so
 * that one of them can wait for the set. */
void quo_program_block_signals(sigset_t *ret);
/* Leaves the memory of the process out of core files, for secrets pass through it. If the system
 * does not let it, a log line says so. */
void quo_program_keep_memory_private(void);
/* Lets the process have this many descriptors, as far as the system does. Returns how many of them
 * it can have. */
uint64_t quo_program_raise_descriptors(uint64_t wanted);

/* These tell the service manager that started this process how far it is: systemd, or another one
 * that sets NOTIFY_SOCKET. Without one nothing happens. Any thread may call them. */

/* The process serves; what waits for it can start. Said once, and not after quo_notify_stopping. */
void quo_notify_ready(void);
/* Settings are being read again, and have been. No-ops unless the process serves. */
void quo_notify_reloading(void);
void quo_notify_reloaded(void);
/* The process is about to end, by its own will or at a signal. */
void quo_notify_stopping(void);

#endif
