/* The one way in which JSON of a client is read: bodies, and lines of a batch. Pure, but that the
 * library allocates.
 *
 * Strings arrive as they were meant, or not at all: with half a surrogate pair, or bytes that are
 * no UTF-8, the text is refused and the member named. A byte order mark in front is passed over.
 */
#ifndef QUORATE_HTTP_COMMON_READ_JSON_H
#define QUORATE_HTTP_COMMON_READ_JSON_H

#include "proxy/http/common/problem.h"
#include "proxy/http/syntax/headers.h"

enum quo_json_part {
    QUO_JSON_PART_NAME = 1, /* of a member */
    QUO_JSON_PART_TEXT,     /* without its escapes */
    QUO_JSON_PART_NUMBER,   /* as it stands */
    QUO_JSON_PART_BOOLEAN,  /* "1" or "0" */
    QUO_JSON_PART_NULL,
    QUO_JSON_PART_OBJECT, /* inside the object */
    QUO_JSON_PART_LIST,
    QUO_JSON_PART_LIST_END,
};

/* Reads one object. It comes first in the struct of the code that uses it. */
struct quo_json_reader {
    const char *what;   /* "body": what is not valid */
    const char *wanted; /* "an object like {...} was expected" */
    /* Gets each part of the object in turn, borrowed. Returns false with the problem to stop. */
    bool (*take)(struct quo_json_reader *reader, enum quo_json_part part, struct quo_slice text);
    struct quo_problem *problem;
    unsigned depth; /* of objects; begins as 0 */
    bool has_ended; /* the object is complete, whatever follows it */
};

/* Is false, with the problem "The body is not valid: ...". `format` is a literal. */
#define QUO_JSON_FAIL(reader, format, ...)                                                         \
    QUO_FAIL((reader)->problem, QUO_PROBLEM_BAD_BODY, "The %s is not valid: " format ".",          \
             (reader)->what, __VA_ARGS__)

/* Whether the strings of a text can be kept. Returns false with a BAD_BODY problem. */
bool quo_json_body_check(struct quo_slice text, const char *what, struct quo_problem *problem);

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

/* What a body is called where only JSON can be meant. Clients name it by what they are, not by what
 * they carry: `curl -d` says application/x-www-form-urlencoded, fetch says text/plain of a string,
 * and many say nothing. Pure.
 */

/* Whether the Content-Type lets the body be JSON. One that names something else, such as text/xml
 * or a JSON Patch, does not; none at all does. */
bool quo_may_be_json(const struct quo_http_request *request);

/* The same for a request called `what`. Returns false with BODY_TYPE_UNSUPPORTED. */
bool quo_json_type_check(const struct quo_http_request *request, const char *what,
                         struct quo_problem *problem);

/* Also whether the body has at most `max` bytes: VALUE_TOO_LARGE if not. */
bool quo_json_size_check(const struct quo_http_request *request, const char *what, uint32_t max,
                         struct quo_problem *problem);

#endif
