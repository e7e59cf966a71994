/* The settings of a program: read at start, and again at SIGHUP. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/shared/runtime/reload.h"
#include "quorate/base.h"
#include "quorate/log.h"
#include "quorate/program.h"

#define WHY_MAX 2048u
#define NAMES_MAX 512u

/* A separate copy of all of a program's settings. */
struct copy {
    struct quo_config_key *keys; /* The program's keys, redirected to `values`. */
    char (*values)[QUO_CONFIG_TEXT_MAX];
};

/*
 * The settings as read at startup, before the command line overrode any. Changes are found by
 * comparing with this copy.
 */
static struct copy last;

static void free_settings_copy(struct copy *copy)
{
    free(copy->keys);
    free(copy->values);
}

/* Reads all settings into *ret, to be freed. Returns QUO_NO_MEMORY, or as quo_config_read does. */
static enum quo_status read_settings_copy(const struct quo_program *program, struct copy *ret,
                                          char *why, size_t why_size)
{
    struct copy copy = {
        .keys = calloc(program->key_count, sizeof *copy.keys),
        .values = calloc(program->key_count, sizeof *copy.values),
    };
    enum quo_status status = QUO_NO_MEMORY;

    snprintf(why, why_size, "out of memory");
    if (copy.keys != NULL && copy.values != NULL) {
        memcpy(copy.keys, program->keys, program->key_count * sizeof *copy.keys);
        for (size_t i = 0; i < program->key_count; i++)
            copy.keys[i].value = copy.values[i];
        status = quo_config_read(copy.keys, program->key_count, program->config, why, why_size);
    }
    if (status == QUO_OK)
        *ret = copy;
    else
        free_settings_copy(&copy);
    return status;
}

static void warn_of_unknown_variable(const char *variable, const char *nearest)
{
    char quoted[160];
    quo_log(QUO_LOG_WARN, "settings.unknown",
            "variable=%s nearest=%s why=\"no setting has this name\""
            " do=\"correct the name, or unset the variable\"",
            quo_log_quote(quo_slice_of(variable), quoted, sizeof quoted), nearest);
}

static void set_log_level(const char *name)
{
    enum quo_log_level level;
    const bool known = quo_log_level_parse(name, &level);
    QUO_REQUIRE(known); /* the table allows no other */
    quo_log_set_level(level);
}

void quo_program_read_settings(const struct quo_program *program, char *map, const char *log_level)
{
    char why[WHY_MAX];
    if (quo_config_read(program->keys, program->key_count, program->config, why, sizeof why) !=
            QUO_OK ||
        read_settings_copy(program, &last, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    quo_program_override(map, program->map);
    set_log_level(log_level);
    quo_config_find_unknown_env_vars(program->keys, program->key_count, warn_of_unknown_variable);
}

void quo_program_fail_on_setting(const struct quo_program *program, const char *name,
                                 const char *format, ...)
{
    char source[QUO_CONFIG_TEXT_MAX + 64], why[WHY_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < program->key_count; i++) {
        if (strcmp(program->keys[i].name, name) != 0)
            continue;
        quo_config_describe_value_source(&program->keys[i], program->config, source, sizeof source);
        quo_fail("%s: %s", source, why);
    }
    QUO_UNREACHABLE();
}

static bool have_same_value(const struct quo_config_key *a, const struct quo_config_key *b)
{
    if (a->type == QUO_CONFIG_TEXT)
        return strcmp(a->value, b->value) == 0;
    return memcmp(a->value, b->value,
                  a->type == QUO_CONFIG_NUMBER ? sizeof(uint64_t) : sizeof(bool)) == 0;
}

/* Writes the names of the settings that differ from `last`, except the one at `applied`. */
static void list_changed_settings(const struct copy *now, size_t count, size_t applied, char *out,
                                  size_t size)
{
    size_t len = 0;
    out[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        if (i == applied || have_same_value(&now->keys[i], &last.keys[i]))
            continue;
        const int more =
            snprintf(out + len, size - len, "%s%s", len > 0 ? " " : "", now->keys[i].name);
        len = QUO_MIN(len + (size_t)more, size - 1);
    }
}

static bool is_security_setting(const char *name)
{
    return strcmp(name, "access") == 0 || strcmp(name, "session_key") == 0 ||
           strcmp(name, "listen.plain") == 0 || strncmp(name, "tls.", 4) == 0 ||
           strncmp(name, "cluster.", 8) == 0;
}

/* After a reload, the operator would otherwise believe that the program is protected. */
static void warn_of_unapplied_security(const struct copy *now, size_t count)
{
    bool is_applied = true;

    for (size_t i = 0; i < count; i++) {
        if (!is_security_setting(now->keys[i].name) ||
            have_same_value(&now->keys[i], &last.keys[i]))
            continue;
        is_applied = false;
        quo_log(QUO_LOG_WARN, "settings.not_applied",
                "setting=%s why=\"a reload does not apply it\" do=\"restart the program\"",
                now->keys[i].name);
    }
    quo_reload_note(QUO_RELOAD_RESTART, is_applied);
}

void quo_program_read_settings_again(const struct quo_program *program, const char *log_level)
{
    char why[WHY_MAX], quoted[WHY_MAX], names[NAMES_MAX];
    size_t applied = 0;
    struct copy now;
    const bool is_read = read_settings_copy(program, &now, why, sizeof why) == QUO_OK;

    quo_reload_note(QUO_RELOAD_SETTINGS, is_read);
    if (!is_read) {
        quo_log(QUO_LOG_ERROR, "settings.not_reloaded",
                "why=%s stays=\"what was read before\""
                " do=\"correct the file, and send SIGHUP again\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
        return;
    }
    while (program->keys[applied].value != log_level)
        applied++;
    set_log_level(now.values[applied]);
    warn_of_unapplied_security(&now, program->key_count);
    list_changed_settings(&now, program->key_count, applied, names, sizeof names);
    quo_log(QUO_LOG_INFO, "settings.reloaded", "log_level=%s wants_restart=\"%s\"",
            now.values[applied], names);
    free_settings_copy(&now);
}
