/* Turns a batch that is a JSON array into lines, so that the rest of a batch knows only those. */
#include <stdlib.h>
#include <yajl/yajl_parse.h>

#include "proxy/http/batches/batches.h"
#include "proxy/http/common/read_json.h"

struct splitter {
    yajl_handle parser;
    struct quo_slice array;
    char *lines;
    size_t depth; /* It is 1 between the elements. */
    size_t begin; /* The current element begins at this offset. */
    size_t count; /* This many elements have ended. */
};

bool quo_batch_is_array(const struct quo_http_request *request, struct quo_slice body)
{
    body = quo_slice_trim(body, " \t\r\n");
    return body.len > 0 && body.data[0] == '[' && !quo_content_type_is_lines(request);
}

static int on_null(void *context)
{
    const struct splitter *s = context;

    return s->depth > 1;
}

static int on_boolean(void *context, int value)
{
    (void)value;
    return on_null(context);
}

static int on_number(void *context, const char *text, size_t len)
{
    (void)text, (void)len;
    return on_null(context);
}

static int on_string(void *context, const unsigned char *text, size_t len)
{
    (void)text, (void)len;
    return on_null(context);
}

static int on_list_begin(void *context)
{
    struct splitter *s = context;

    return s->depth++ != 1;
}

static int on_list_end(void *context)
{
    struct splitter *s = context;

    s->depth--;
    return true;
}

static int on_object_begin(void *context)
{
    struct splitter *s = context;

    if (s->depth++ == 1)
        s->begin = yajl_get_bytes_consumed(s->parser) - 1;
    return true;
}

/* A line feed inside an element can only be white space, since no string may contain one. */
static int on_object_end(void *context)
{
    struct splitter *s = context;
    const size_t end = yajl_get_bytes_consumed(s->parser);

    if (--s->depth > 1)
        return true;
    for (size_t at = s->begin; at < end; at++)
        s->lines[at] = (char)(s->array.data[at] == '\n' ? ' ' : s->array.data[at]);
    s->count++;
    return true;
}

/* The whole array is checked first, or a truncated one would take effect in part. */
static bool split_array(struct splitter *s, struct quo_problem *problem)
{
    const yajl_status status = yajl_parse(s->parser, s->array.data, s->array.len);
    /* Completing the parse resets this count. */
    const size_t consumed = yajl_get_bytes_consumed(s->parser);

    if (status == yajl_status_client_canceled)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                        "Element %zu of the array is not an object like {\"op\": \"get\", \"ns\": "
                        "\"default\", \"key\": \"a\"}.",
                        s->count + 1);
    if (status != yajl_status_ok ||
        (s->depth == 0 && yajl_complete_parse(s->parser) != yajl_status_ok))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                        "The body begins as an array, but is not valid JSON near byte %zu.",
                        consumed);
    if (s->depth > 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                        "The array is cut off after %zu elements: send all of it.", s->count);
    return s->count <= QUO_HTTP_BATCH_LINES_MAX ||
           QUO_FAIL(problem, QUO_PROBLEM_VALUE_TOO_LARGE,
                    "The array has %zu elements; a batch may have %u.", s->count,
                    QUO_HTTP_BATCH_LINES_MAX);
}

bool quo_batch_array_to_lines(struct quo_slice array, char **ret_lines, struct quo_problem *problem)
{
    static const yajl_callbacks callbacks = {
        .yajl_null = on_null,
        .yajl_boolean = on_boolean,
        .yajl_number = on_number,
        .yajl_string = on_string,
        .yajl_start_map = on_object_begin,
        .yajl_end_map = on_object_end,
        .yajl_start_array = on_list_begin,
        .yajl_end_array = on_list_end,
    };
    struct splitter s = {.array = array};

    if (!quo_json_check_unicode(array, "body", problem))
        return false;
    s.lines = malloc(array.len);
    s.parser = s.lines != NULL ? yajl_alloc(&callbacks, NULL, &s) : NULL;
    if (s.parser == NULL) {
        free(s.lines);
        return QUO_FAIL_FOR_MEMORY(problem);
    }
    memset(s.lines, '\n', array.len);
    const bool is_split = split_array(&s, problem);
    yajl_free(s.parser);
    if (is_split)
        *ret_lines = s.lines;
    else
        free(s.lines);
    return is_split;
}
