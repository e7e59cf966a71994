/* Explains a syntax error in a configuration text. libconfig says only that there is one, and often
 * notices it lines later. This file parses the text by the same grammar, up to the first token that
 * does not fit. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "api/shared/runtime/config/scan.h"
#include "quorate/base.h"

#define DEPTH_MAX 16u

enum expected { NAME, SIGN, VALUE, SEPARATOR };

struct explainer {
    struct quo_config_scanner s;
    enum expected next;
    char before; /* The first character of the previous token. */
    /* The first and last line of the most recent string that spans several lines. */
    unsigned long_text, long_end;
    unsigned depth;
    char open[DEPTH_MAX]; /* brackets that are not closed yet */
    unsigned lines[DEPTH_MAX];
};

static bool is_one_of(char c, const char *list)
{
    return c != '\0' && strchr(list, c) != NULL;
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '*' || c == '_';
}

static bool is_control_or_non_ascii(char c)
{
    return (uint8_t)c >= 0x80 || (c > 0 && c < ' ');
}

static char innermost_bracket(const struct explainer *e)
{
    return (char)(e->depth > 0 ? e->open[e->depth - 1] : '{');
}

static size_t word_length(const char *at)
{
    size_t len = 0;

    while (is_letter(at[len]) || (at[len] >= '0' && at[len] <= '9') || is_one_of(at[len], "-."))
        len++;
    return len;
}

static bool matches_word(const char *at, const char *word)
{
    return word_length(at) == strlen(word) && strncasecmp(at, word, strlen(word)) == 0;
}

/* Each of these functions examines the token at e->s.at. It returns an error message, or returns
 * NULL and sets e->next to what may follow. */

static const char *parse_opening_bracket(struct explainer *e, char c)
{
    if (innermost_bracket(e) == '[')
        return "groups and lists stand in ( ... ), and [ ... ] has texts or numbers only";
    if (e->depth == DEPTH_MAX)
        return "there are too many brackets";
    e->lines[e->depth] = e->s.line;
    e->open[e->depth++] = c;
    e->next = c == '{' ? NAME : VALUE;
    return NULL;
}

static const char *parse_closing_bracket(struct explainer *e, char c)
{
    static const char pairs[] = "{}[]()";

    if (e->depth == 0)
        return "a bracket is closed that was not opened";
    if (*(strchr(pairs, innermost_bracket(e)) + 1) != c)
        return "a bracket is closed by one of another kind";
    e->depth--;
    e->next = SEPARATOR;
    return NULL;
}

static const char *parse_setting_name(struct explainer *e, char c)
{
    if (c == '}')
        return parse_closing_bracket(e, c);
    if (c == '"')
        return "a name stands without quotation marks: name = value;";
    if (!is_letter(c))
        return "a name is missing: name = value; or, for a group, name : { ... };";
    if (memchr(e->s.at, '.', word_length(e->s.at)) != NULL)
        return "a group is written as listen : { port = 7000; };";
    e->next = SIGN;
    return NULL;
}

static const char *parse_boolean_word(struct explainer *e)
{
    const char *at = e->s.at;

    if (matches_word(at, "yes") || matches_word(at, "no") || matches_word(at, "on") ||
        matches_word(at, "off"))
        return "write true or false";
    if (!matches_word(at, "true") && !matches_word(at, "false"))
        return "text needs plain quotation marks: \"...\"";
    e->next = SEPARATOR;
    return NULL;
}

static const char *parse_value(struct explainer *e, char c)
{
    const char *end = e->s.at + word_length(e->s.at);

    if (is_one_of(c, "{[("))
        return parse_opening_bracket(e, c);
    if (is_one_of(c, "])") && e->before == innermost_bracket(e))
        return parse_closing_bracket(e, c); /* The list is empty. */
    if (is_one_of(c, "])") && e->before == ',')
        return "nothing follows the last comma";
    if (is_letter(c))
        return parse_boolean_word(e);
    if (c >= '0' && c <= '9' && is_letter(end[-1]) && end[-1] != 'L' && e->s.at[1] != 'x')
        return "a number stands without a unit";
    if (is_one_of(c, "+-."))
        return NULL; /* the digits follow */
    if (c != '"' && !(c >= '0' && c <= '9'))
        return "a value is missing";
    e->next = SEPARATOR;
    return NULL;
}

static const char *parse_separator(struct explainer *e, char c)
{
    const bool in_group = innermost_bracket(e) == '{';

    if (is_one_of(c, "}])"))
        return parse_closing_bracket(e, c);
    if (c == ',' || (c == ';' && in_group)) {
        e->next = in_group ? NAME : VALUE;
        return NULL;
    }
    if (c == '"' && e->before == '"')
        return NULL; /* Adjacent strings are joined. */
    if (!in_group)
        return "a comma is missing before this";
    return parse_setting_name(e, c); /* a semicolon is not needed */
}

static const char *parse_next_token(struct explainer *e)
{
    const char c = *e->s.at;

    if (is_control_or_non_ascii(c))
        return "quotes and spaces have to be the plain ones of ASCII";
    if (c == '\'')
        return "text needs plain quotation marks: \"...\"";
    switch (e->next) {
    case NAME:
        return parse_setting_name(e, c);
    case SIGN:
        if (c != '=' && c != ':')
            return "a = is missing after the name";
        e->next = VALUE;
        return NULL;
    case VALUE:
        return parse_value(e, c);
    case SEPARATOR:
        return parse_separator(e, c);
    }
    QUO_UNREACHABLE();
}

void quo_config_explain_syntax_error(const char *text, unsigned *line, char *out, size_t size)
{
    struct explainer e = {.s = {.at = text, .line = 1, .at_line_start = true}, .next = NAME};
    const char *cause = NULL;

    for (quo_config_skip_blanks(&e.s); *e.s.at != '\0'; quo_config_skip_blanks(&e.s)) {
        const unsigned began = e.s.line;
        const char c = *e.s.at;

        cause = parse_next_token(&e);
        if (cause != NULL)
            break;
        quo_config_scan_one(&e.s);
        if (c == '"' && e.s.line != began)
            e.long_text = began, e.long_end = e.s.line;
        e.before = c;
    }
    out[0] = '\0';
    /* A missing quotation mark makes a string span lines, and what follows it makes no sense. */
    if (e.long_text != 0 && e.long_end == e.s.line) {
        *line = e.long_text;
        snprintf(out, size, "a text that begins here has no closing quotation mark");
    } else if (cause != NULL) {
        *line = e.s.line;
        snprintf(out, size, "%s", cause);
    } else if (e.depth > 0) {
        *line = e.lines[e.depth - 1];
        snprintf(out, size, "the %c that is opened here is not closed", innermost_bracket(&e));
    }
}
