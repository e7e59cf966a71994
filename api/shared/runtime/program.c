#include "quorate/program.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "quorate/base.h"
#include "quorate/listen.h"
#include "quorate/log.h"

void quo_fail(const char *format, ...)
{
    va_list arguments;
    fprintf(stderr, "%s: ", program_invocation_short_name);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, "\n");
    exit(1);
}

/* Command line */

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0, "Read the settings from FILE", 0},
    {"map", 'm', "FILE", 0, "Read the cluster map from FILE instead of the one in the settings", 0},
    {"check", 'n', NULL, 0,
     "Check the settings and the files that they name; start and change nothing", 0},
    {"example", 'e', NULL, 0, "Print a settings file that shows every setting with its default", 0},
    {"version", 'V', NULL, 0, "Show the release and its commit", -1},
    {"help", 'h', NULL, 0, "Show this and every setting", -1},
    {0},
};

[[noreturn]] static void show_help(const struct quo_program *program,
                                   const struct argp_state *state)
{
    argp_state_help(state, stdout, ARGP_HELP_SHORT_USAGE | ARGP_HELP_LONG | ARGP_HELP_DOC);
    printf("\nAll settings with their defaults, in the form of a settings file. Environment "
           "variables\noverride the file. --example prints only this part.\n\n");
    quo_config_print_example(program->keys, program->key_count);
    exit(0);
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct quo_program *program = state->input;
    switch (key) {
    case 'c':
        program->config = argument;
        return 0;
    case 'm':
        program->map = argument;
        return 0;
    case 'n':
        program->check = true;
        return 0;
    case 'e':
        quo_config_print_example(program->keys, program->key_count);
        exit(0);
    case 'V':
        printf("%s %s\n", program_invocation_short_name, program->build);
        exit(0);
    case 'h':
        show_help(program, state);
    case ARGP_KEY_ARG:
        argp_error(state, "no argument is expected: %s", argument);
        return EINVAL;
    case ARGP_KEY_SUCCESS:
        if (state->argc == 1)
            argp_error(state, "--config or --map is needed");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp quo_program_argp = {.options = options, .parser = parse};

/* Settings */

void quo_program_override(char setting[QUO_CONFIG_TEXT_MAX], const char *argument)
{
    if (argument == NULL)
        return;
    if (snprintf(setting, QUO_CONFIG_TEXT_MAX, "%s", argument) >= (int)QUO_CONFIG_TEXT_MAX)
        quo_fail("an argument is longer than %u bytes", QUO_CONFIG_TEXT_MAX - 1);
}

void quo_program_check_host(const struct quo_program *program, const char *name, const char *host)
{
    char why[512];

    if (quo_listen_try(host, why, sizeof why) != QUO_OK)
        quo_program_fail_on_setting(program, name, "%s", why);
}

/* The system */

void quo_program_block_signals(sigset_t *ret)
{
    signal(SIGPIPE, SIG_IGN);
    sigemptyset(ret);
    sigaddset(ret, SIGTERM);
    sigaddset(ret, SIGINT);
    sigaddset(ret, SIGHUP);
    pthread_sigmask(SIG_BLOCK, ret, NULL);
}

void quo_program_keep_memory_private(void)
{
    /* Bit 4 has the headers of programs and libraries written, which tell where it stopped. */
    static const char filter[] = "0x10";
    const int fd = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);
    const bool written = fd >= 0 && write(fd, filter, sizeof filter - 1) == sizeof filter - 1;

    if (fd >= 0)
        close(fd);
    if (!written)
        quo_log(QUO_LOG_WARN, "program.core_files",
                "why=%s"
                " do=\"switch core files off (LimitCORE=0)\"",
                "\"if the program crashes, its core file will hold secrets\"");
}

uint64_t quo_program_raise_descriptors(uint64_t wanted)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
        return wanted;
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = QUO_MIN((rlim_t)wanted, limit.rlim_max);
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        limit.rlim_cur = before;
    return QUO_MIN(limit.rlim_cur, wanted);
}
