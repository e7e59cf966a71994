#include "proxy/http/answer/answer_list.h"

#include <yajl/yajl_gen.h>

#include "proxy/http/answer/answer_parts.h"
#include "proxy/http/answer/batch_answer.h"
#include "proxy/http/answer/page_tag.h"
#include "proxy/http/answer/value_json.h"
#include "proxy/http/request/ask.h"
#include "proxy/http/syntax/etag.h"
#include "proxy/text/base64.h"
#include "proxy/text/percent.h"

#define RELATION ">; rel=\"next\""

/* Text that begins with a Link's value, of link_len bytes, and goes on with the body. */
struct page {
    const struct quo_operation *operation;
    const struct quo_list_answer *list;
    char cursor[QUO_LIST_CURSOR_MAX];
    size_t cursor_len; /* 0: there is nothing more */
};

static void make_cursor(struct page *page, const struct quo_map *map)
{
    const struct quo_operation *operation = page->operation;
    const struct quo_list_scope scope = {
        map, quo_collection_ns(operation->ns->id, operation->listed), operation->key};

    page->cursor_len = 0;
    if (page->list->more && page->list->is_sorted)
        page->cursor_len = quo_list_cursor_format_sorted(&scope, page->list->after, page->cursor);
    else if (page->list->more)
        page->cursor_len =
            quo_list_cursor_format(&scope, page->list->partition, page->list->after, page->cursor);
}

/* The ETag: what the page says of each key, and whether more follow. */

static struct quo_version tag_of(const struct quo_operation *operation,
                                 const struct quo_list_answer *list)
{
    const uint8_t about[] = {
        list->more,
        (uint8_t)(operation->wants_values + operation->wants_bytes + operation->wants_lines),
        list->is_sorted,
    };
    struct quo_page_tag tag;

    quo_page_tag_begin(&tag);
    quo_page_tag_add(&tag, about, sizeof about);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct quo_listed_key *key = &list->keys[i];
        uint8_t head[4 + QUO_VERSION_SIZE];
        quo_put_u32(head, (uint32_t)key->key.len);
        quo_version_encode(key->changed, head + 4);
        quo_page_tag_add(&tag, head, sizeof head);
        quo_page_tag_add(&tag, key->key.data, key->key.len);
    }
    return quo_page_tag_end(&tag);
}

bool quo_answer_list_is_news(const struct quo_operation *operation,
                             const struct quo_list_answer *list)
{
    return quo_answer_tag_is_news(operation, true, tag_of(operation, list));
}

/* What is listed: the segment of the path. */
static const char *listed_name(const struct quo_operation *operation)
{
    switch (operation->route) {
    case QUO_ROUTE_TIMELINES:
        return "timelines";
    case QUO_ROUTE_SETS:
        return "sets";
    case QUO_ROUTE_COUNTERS:
        return "counters";
    default:
        return "kv";
    }
}

/* The Link */

static void add_link(struct quo_text *text, const struct page *page)
{
    const struct quo_operation *operation = page->operation;
    char prefix[3 * QUO_KEY_MAX], ask[QUO_ASK_TEXT_MAX];
    size_t len = quo_percent_encode(operation->key, prefix);

    quo_ask_format(&operation->ask, ask);
    const char *values = operation->wants_lines    ? "values=lines&"
                         : operation->wants_bytes  ? "values=bytes&"
                         : operation->wants_values ? "values=1&"
                                                   : "";
    quo_text_add(text, "</v1/%s/%s?prefix=%.*s&limit=%u&%s%s", listed_name(operation),
                 operation->ns->name, (int)len, prefix, operation->limit, values, ask);
    if (operation->partitions.end != 0)
        quo_text_add(text, "partitions=%u-%u&", operation->partitions.first,
                     operation->partitions.end - 1);
    quo_text_add(text, "cursor=%.*s" RELATION, (int)page->cursor_len, page->cursor);
}

/* The document */

static void print(void *context, const char *bytes, size_t len)
{
    quo_text_append(context, bytes, len);
}

static void name(yajl_gen gen, const char *text)
{
    yajl_gen_string(gen, (const unsigned char *)text, strlen(text));
}

/* Returns false when out of memory. */
static bool generate_key(yajl_gen gen, const struct quo_listed_key *key, bool as_bytes)
{
    struct quo_record record;
    bool done = true;
    char path[3 * QUO_KEY_MAX], base64[QUO_BASE64_SIZE(QUO_KEY_MAX)], etag[QUO_ETAG_SIZE + 1];

    yajl_gen_map_open(gen);
    name(gen, "key");
    yajl_gen_string(gen, (const unsigned char *)path, quo_percent_encode(key->key, path));
    /* What a batch takes. */
    name(gen, "key-base64");
    yajl_gen_string(gen, (const unsigned char *)base64, quo_base64_encode(key->key, base64));
    quo_etag_format(key->changed, etag);
    name(gen, "etag");
    name(gen, etag);
    name(gen, "size");
    yajl_gen_integer(gen, key->value_len);
    quo_value_put_end(gen, key->expires_ms);
    if (quo_value_is_shown(key->value_len, key->record) &&
        quo_record_decode(key->record, &record) == QUO_OK)
        done = quo_value_put(gen, &record, as_bytes);
    yajl_gen_map_close(gen);
    return done;
}

static void generate_name(yajl_gen gen, struct quo_slice bytes)
{
    char path[3 * QUO_KEY_MAX];

    yajl_gen_map_open(gen);
    name(gen, "name");
    yajl_gen_string(gen, (const unsigned char *)path, quo_percent_encode(bytes, path));
    yajl_gen_map_close(gen);
}

static void generate_cursor(yajl_gen gen, const struct page *page)
{
    name(gen, "cursor");
    if (page->cursor_len > 0)
        yajl_gen_string(gen, (const unsigned char *)page->cursor, page->cursor_len);
    else
        yajl_gen_null(gen);
}

/* The line that writes the key again; if its value is not shown, what any page says of it. Returns
 * false when out of memory. */
static bool generate_line(yajl_gen gen, const struct page *page, const struct quo_listed_key *key)
{
    struct quo_record record;

    if (!quo_value_is_shown(key->value_len, key->record) ||
        quo_record_decode(key->record, &record) != QUO_OK)
        return generate_key(gen, key, true);
    yajl_gen_map_open(gen);
    name(gen, "op");
    name(gen, "put");
    name(gen, "ns");
    name(gen, page->operation->ns->name);
    const bool done = quo_value_put_write(gen, key->key, &record, key->expires_ms);
    yajl_gen_map_close(gen);
    return done;
}

/* The last line has all that a backup needs to know, so that it need not parse the others. */
static bool generate_lines(yajl_gen gen, const struct page *page)
{
    uint32_t largest = 0;

    for (uint32_t i = 0; i < page->list->count; i++) {
        if (!generate_line(gen, page, &page->list->keys[i]))
            return false;
        yajl_gen_reset(gen, "\n");
        largest = QUO_MAX(largest, page->list->keys[i].value_len);
    }
    yajl_gen_map_open(gen);
    generate_cursor(gen, page);
    name(gen, "largest");
    yajl_gen_integer(gen, largest);
    yajl_gen_map_close(gen);
    return true;
}

static bool generate(yajl_gen gen, const struct page *page)
{
    const bool is_of_keys = page->operation->route == QUO_ROUTE_LIST;
    bool done = true;

    yajl_gen_map_open(gen);
    name(gen, is_of_keys ? "keys" : listed_name(page->operation));
    yajl_gen_array_open(gen);
    for (uint32_t i = 0; i < page->list->count && done; i++) {
        if (is_of_keys)
            done = generate_key(gen, &page->list->keys[i], page->operation->wants_bytes);
        else
            generate_name(gen, page->list->keys[i].key);
    }
    yajl_gen_array_close(gen);
    generate_cursor(gen, page);
    yajl_gen_map_close(gen);
    return done;
}

/* Returns false when out of memory. */
static bool add_document(struct quo_text *text, const struct page *page)
{
    yajl_gen gen = yajl_gen_alloc(NULL);

    if (gen == NULL)
        return false;
    yajl_gen_config(gen, yajl_gen_print_callback, print, text);
    const bool done =
        page->operation->wants_lines ? generate_lines(gen, page) : generate(gen, page);
    yajl_gen_free(gen);
    quo_text_add(text, "\n");
    return done && !text->failed;
}

static void answer_page(const struct quo_answer_case *of, const struct page *page,
                        struct quo_text *text, struct quo_answer *ret)
{
    struct quo_problem problem;
    size_t link_len;

    if (page->cursor_len > 0)
        add_link(text, page);
    link_len = text->size;
    if (!add_document(text, page)) {
        quo_answer_begin_data(ret, 500, of);
        quo_problem_set(&problem, QUO_PROBLEM_INTERNAL, "Out of memory.");
        quo_answer_add_document(ret, &problem, of->facts);
        return;
    }
    quo_answer_begin_data(ret, 200, of);
    const char *etag = quo_answer_add_etag(ret, tag_of(page->operation, page->list));
    if (!quo_answer_meets(of, etag, ret))
        return;
    quo_answer_add(
        ret, "content-type",
        quo_slice_of(page->operation->wants_lines ? QUO_HTTP_BATCH_TYPE : "application/json"));
    if (link_len > 0)
        quo_answer_add_passing(ret, "link", quo_slice(text->data, link_len));
    ret->body = quo_slice(text->data + link_len, text->size - link_len);
}

void quo_answer_list(const struct quo_operation *operation, const struct quo_list_answer *list,
                     const struct quo_map *map, const struct quo_answer_facts *facts,
                     struct quo_text *text, struct quo_answer *ret)
{
    const struct quo_response response = {
        .verdict = list->verdict,
        .outcome = QUO_NOT_APPLIED,
        .refusal = list->refusal,
        .receipt = list->receipt,
        .elapsed_us = list->elapsed_us,
    };
    const struct quo_answer_case of = {operation, &response, map, facts};
    struct page page = {.operation = operation, .list = list};

    if (list->verdict != QUO_VERDICT_FOUND) {
        quo_answer_failure(&of, ret);
        return;
    }
    make_cursor(&page, map);
    answer_page(&of, &page, text, ret);
}
