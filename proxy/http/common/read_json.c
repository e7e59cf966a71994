#include "proxy/http/common/read_json.h"

#include <stdio.h>
#include <yajl/yajl_parse.h>

#include "proxy/text/json/text.h"

bool quo_json_check_unicode(struct quo_slice text, const char *what, struct quo_problem *problem)
{
    struct quo_json_fault fault;

    if (quo_json_check_strings(text, &fault))
        return true;
    if (fault.name.len > 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                        "The %s is not valid: at byte %zu, in the member %s, stands %s.", what,
                        fault.at, QUO_QUOTE(fault.name), fault.what);
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "The %s is not valid: at byte %zu stands %s.",
                    what, fault.at, fault.what);
}

static int pass_token_to_callback(struct quo_json_reader *reader, enum quo_json_part part,
                                  const void *text, size_t len)
{
    if (reader->depth == 0)
        return QUO_JSON_FAIL(reader, "%s", reader->wanted);
    return reader->take(reader, part, quo_slice(text, len));
}

static int on_null(void *reader)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_NULL, NULL, 0);
}

static int on_boolean(void *reader, int value)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_BOOLEAN, value ? "1" : "0", 1);
}

static int on_number(void *reader, const char *text, size_t len)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_NUMBER, text, len);
}

static int on_string(void *reader, const unsigned char *text, size_t len)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_TEXT, text, len);
}

static int on_member_name(void *reader, const unsigned char *text, size_t len)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_NAME, text, len);
}

static int on_list_begin(void *reader)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_LIST, NULL, 0);
}

static int on_list_end(void *reader)
{
    return pass_token_to_callback(reader, QUO_JSON_PART_LIST_END, NULL, 0);
}

static int on_object_begin(void *context)
{
    struct quo_json_reader *reader = context;

    return reader->depth++ == 0 || pass_token_to_callback(reader, QUO_JSON_PART_OBJECT, NULL, 0);
}

static int on_object_end(void *context)
{
    struct quo_json_reader *reader = context;

    reader->has_ended = --reader->depth == 0;
    return 1;
}

bool quo_json_body_read(struct quo_slice text, struct quo_json_reader *reader)
{
    static const yajl_callbacks callbacks = {
        .yajl_null = on_null,
        .yajl_boolean = on_boolean,
        .yajl_number = on_number,
        .yajl_string = on_string,
        .yajl_start_map = on_object_begin,
        .yajl_map_key = on_member_name,
        .yajl_end_map = on_object_end,
        .yajl_start_array = on_list_begin,
        .yajl_end_array = on_list_end,
    };
    const struct quo_slice document = quo_json_strip_bom(text);

    if (!quo_json_check_unicode(text, reader->what, reader->problem))
        return false;
    yajl_handle handle = yajl_alloc(&callbacks, NULL, reader);
    if (handle == NULL)
        return QUO_FAIL_FOR_MEMORY(reader->problem);
    yajl_status status = yajl_parse(handle, document.data, document.len);
    if (status == yajl_status_ok)
        status = yajl_complete_parse(handle);
    yajl_free(handle);
    if (status == yajl_status_client_canceled)
        return false;
    return (status == yajl_status_ok && reader->has_ended) ||
           QUO_JSON_FAIL(reader, "%s", reader->wanted);
}

struct string_list {
    struct quo_json_reader reader;
    const char *member;
    quo_string_take_fn *take;
    void *context;
    enum quo_json_part last; /* 0 before the first part. */
};

static bool on_string_list_token(struct quo_json_reader *reader, enum quo_json_part part,
                                 struct quo_slice text)
{
    struct string_list *list = QUO_CONTAINER_OF(reader, struct string_list, reader);
    const enum quo_json_part last = list->last;
    const bool in_list = last == QUO_JSON_PART_LIST || last == QUO_JSON_PART_TEXT;

    list->last = part;
    if (part == QUO_JSON_PART_TEXT && in_list)
        return list->take(list->context, text, reader->problem);
    return (part == QUO_JSON_PART_NAME && last == 0 &&
            quo_slice_equals_string(text, list->member)) ||
           (part == QUO_JSON_PART_LIST && last == QUO_JSON_PART_NAME) ||
           part == QUO_JSON_PART_LIST_END || QUO_JSON_FAIL(reader, "%s", reader->wanted);
}

bool quo_string_list_parse(struct quo_slice body, const char *member, quo_string_take_fn *take,
                           void *context, struct quo_problem *problem)
{
    char wanted[96];
    struct string_list list = {.reader = {.what = "body",
                                          .wanted = wanted,
                                          .take = on_string_list_token,
                                          .problem = problem},
                               .member = member,
                               .take = take,
                               .context = context};

    snprintf(wanted, sizeof wanted, "an object like {\"%s\": [\"...\", \"...\"]} was expected",
             member);
    return quo_json_body_read(body, &list.reader) &&
           (list.last != 0 || QUO_JSON_FAIL(&list.reader, "%s", wanted));
}

static bool is_one_of(const struct quo_http_header *type, const char *const *types, size_t count)
{
    for (size_t i = 0; type != NULL && i < count; i++) {
        if (quo_is_media_type(type->value, types[i]))
            return true;
    }
    return false;
}

bool quo_content_type_is_lines(const struct quo_http_request *request)
{
    static const char *const types[] = {"application/x-ndjson", "application/ndjson",
                                        "application/jsonl", "application/x-jsonlines"};

    return is_one_of(quo_request_header(request, "content-type"), types, QUO_COUNT(types));
}

bool quo_content_type_may_be_json(const struct quo_http_request *request)
{
    static const char *const types[] = {
        "application/json",
        "text/json",
        /* Clients send these by default, so they say nothing about the body. */
        "application/x-www-form-urlencoded",
        "text/plain",
        "application/octet-stream",
    };
    const struct quo_http_header *type = quo_request_header(request, "content-type");

    return type == NULL || type->value.len == 0 || quo_content_type_is_lines(request) ||
           is_one_of(type, types, QUO_COUNT(types));
}

bool quo_json_check_content_type(const struct quo_http_request *request, const char *what,
                                 struct quo_problem *problem)
{
    if (quo_content_type_may_be_json(request))
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_BODY_TYPE_UNSUPPORTED,
                    "The Content-Type of %s is %s, and it takes JSON only.", what,
                    QUO_QUOTE(quo_request_header(request, "content-type")->value));
}

bool quo_json_check_type_and_size(const struct quo_http_request *request, const char *what,
                                  uint32_t max, struct quo_problem *problem)
{
    return quo_json_check_content_type(request, what, problem) &&
           (request->body.len <= max ||
            QUO_FAIL_FOR_SIZE(problem, request->body.len, max, QUO_PROBLEM_VALUE_TOO_LARGE,
                              "The body has %zu bytes; %s allows at most %u.", request->body.len,
                              what, max));
}
