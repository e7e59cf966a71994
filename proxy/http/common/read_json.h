/* All JSON from clients, in bodies and in lines of a batch, is read through these functions. They
 * are pure, except that the library allocates memory.
 *
 * Strings are never altered: if one has half a surrogate pair or invalid UTF-8, the text is refused
 * and the member is named. A leading byte order mark is skipped.
 */
#ifndef QUORATE_HTTP_COMMON_READ_JSON_H
#define QUORATE_HTTP_COMMON_READ_JSON_H

#include "proxy/http/common/problem.h"
#include "proxy/http/syntax/headers.h"

enum quo_json_part {
    QUO_JSON_PART_NAME = 1, /* The name of a member. */
    QUO_JSON_PART_TEXT,     /* A string, already unescaped. */
    QUO_JSON_PART_NUMBER,   /* The number as it is written. */
    QUO_JSON_PART_BOOLEAN,  /* The text is "1" or "0". */
    QUO_JSON_PART_NULL,
    QUO_JSON_PART_OBJECT, /* The start of a nested object. */
    QUO_JSON_PART_LIST,
    QUO_JSON_PART_LIST_END,
};

/* The state for reading one object. Its user embeds it as the first member of its own struct. */
struct quo_json_reader {
    const char *what;   /* The text's name in error messages, such as "body". */
    const char *wanted; /* A message such as "an object like {...} was expected". */
    /* Gets each part of the object in turn, borrowed. Returns false with the problem to stop. */
    bool (*take)(struct quo_json_reader *reader, enum quo_json_part part, struct quo_slice text);
    struct quo_problem *problem;
    unsigned depth; /* The nesting depth of objects; it starts at 0. */
    bool has_ended; /* The object is complete, whatever follows it. */
};

/* Sets the problem "The body is not valid: ..." and yields false. `format` must be a literal. */
#define QUO_JSON_FAIL(reader, format, ...)                                                         \
    QUO_FAIL((reader)->problem, QUO_PROBLEM_BAD_BODY, "The %s is not valid: " format ".",          \
             (reader)->what, __VA_ARGS__)

/* Checks that all strings in a JSON text are valid Unicode. Returns false with BAD_BODY. */
bool quo_json_check_unicode(struct quo_slice text, const char *what, struct quo_problem *problem);

/* Reads a text that is one whole object. Returns false with the problem: that of `take`, BAD_BODY,
 * or OVERLOADED when out of memory. */
bool quo_json_body_read(struct quo_slice text, struct quo_json_reader *reader);

/* Called for each string, which is borrowed. Returns false with the problem to stop. */
typedef bool quo_string_take_fn(void *context, struct quo_slice string,
                                struct quo_problem *problem);

/* Reads a body whose one member is a list of strings: {"elements": ["ada", "grace"]}. Fails as
 * quo_json_body_read does. */
bool quo_string_list_parse(struct quo_slice body, const char *member, quo_string_take_fn *take,
                           void *context, struct quo_problem *problem);

/* Where a body can only be JSON, its Content-Type is checked leniently, because many clients send a
 * default: `curl -d` sends application/x-www-form-urlencoded, fetch sends text/plain for a string,
 * and others send none. These checks are pure. */

/* Returns whether the Content-Type says that the body has one JSON text in each line. */
bool quo_content_type_is_lines(const struct quo_http_request *request);

/* Returns whether the Content-Type is compatible with JSON. A missing one is; one that names
 * another format, such as text/xml or a JSON Patch, is not. */
bool quo_content_type_may_be_json(const struct quo_http_request *request);

/* Checks this for a request that messages call `what`. Returns false with BODY_TYPE_UNSUPPORTED. */
bool quo_json_check_content_type(const struct quo_http_request *request, const char *what,
                                 struct quo_problem *problem);

/* Checks the type, and also fails with VALUE_TOO_LARGE if the body exceeds `max` bytes. */
bool quo_json_check_type_and_size(const struct quo_http_request *request, const char *what,
                                  uint32_t max, struct quo_problem *problem);

#endif
