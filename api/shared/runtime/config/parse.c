#include "api/shared/runtime/config/parse.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/shared/runtime/config/scan.h"

/* The caller frees the copy. libconfig needs a newline after a comment on the last line. */
static char *copy_with_line_end(const char *text)
{
    const size_t len = strlen(text);
    char *copy = malloc(len + 2);

    if (copy == NULL)
        return NULL;
    memcpy(copy, text, len);
    memcpy(copy + len, "\n", 2);
    return copy;
}

bool quo_config_parse(config_t *config, const char *text, unsigned *ret_line, char *why,
                      size_t why_size)
{
    char *copy = copy_with_line_end(text);
    char cause[128];
    bool is_read;

    *ret_line = 1;
    if (copy == NULL) {
        snprintf(why, why_size, "out of memory");
        return false;
    }
    is_read = config_read_string(config, copy) == CONFIG_TRUE;
    free(copy);
    if (is_read)
        return true;
    *ret_line = (unsigned)config_error_line(config);
    quo_config_explain_syntax_error(text, ret_line, cause, sizeof cause);
    snprintf(why, why_size, "%s%s%s", config_error_text(config), cause[0] != '\0' ? ": " : "",
             cause);
    return false;
}
