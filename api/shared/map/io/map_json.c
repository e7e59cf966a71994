#include "api/shared/map/io/map_json.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <yajl/yajl_parse.h>

#include "api/shared/map/entry_text.h"
#include "api/shared/map/members.h"

struct parser {
    struct quo_map *map;
    enum quo_map_place place;
    const struct quo_map_member *field; /* the member whose value comes next */
    uint32_t root_seen;                 /* The root's members seen so far, one bit per table row. */
    uint32_t seen;                      /* The same for the nested object being read. */
    char trouble[256];                  /* The error message; empty if there is none. */
    yajl_handle yajl;
    struct quo_map_json *found;
};

static uint32_t *seen_members_of(struct parser *p)
{
    return p->place == QUO_PLACE_ROOT ? &p->root_seen : &p->seen;
}

/* Writes the path of what is being read ("nodes[1].port: ") and returns its length. */
static size_t write_json_path(const struct parser *p, char *out, size_t size)
{
    const char *member = p->field != NULL ? p->field->name : "";
    const char *dot = p->field != NULL ? "." : "";
    int len = 0;

    switch (p->place) {
    case QUO_PLACE_OUTSIDE:
        len = snprintf(out, size, "the document: ");
        break;
    case QUO_PLACE_ROOT:
        len = p->field != NULL ? snprintf(out, size, "%s: ", member) : 0;
        break;
    case QUO_PLACE_NODES:
    case QUO_PLACE_NODE:
        len = snprintf(out, size, "nodes[%" PRIu32 "]%s%s: ", p->map->node_count, dot, member);
        break;
    case QUO_PLACE_PROXIES:
    case QUO_PLACE_PROXY:
        len = snprintf(out, size, "proxies[%" PRIu32 "]%s%s: ", p->map->proxy_count, dot, member);
        break;
    case QUO_PLACE_NAMESPACES:
    case QUO_PLACE_NAMESPACE:
        len = snprintf(out, size, "namespaces[%" PRIu32 "]%s%s: ", p->map->namespace_count, dot,
                       member);
        break;
    case QUO_PLACE_ENTRIES:
        len = snprintf(out, size, "entries[%" PRIu32 "]: ", p->found->entries);
        break;
    case QUO_PLACE_PLAN:
        len = snprintf(out, size, "plan%s%s: ", dot, member);
        break;
    case QUO_PLACE_WANTED:
        len = snprintf(out, size, "wanted[%" PRIu32 "]: ", p->found->wanted);
        break;
    case QUO_PLACE_CLOSINGS:
    case QUO_PLACE_CLOSING:
        len =
            snprintf(out, size, "closings[%" PRIu32 "]%s%s: ", p->map->closings.count, dot, member);
        break;
    case QUO_PLACE_REMOVED:
    case QUO_PLACE_REMOVED_NODE:
        len = snprintf(out, size, "removed[%" PRIu32 "]%s%s: ", p->map->removed_count, dot, member);
        break;
    }
    return len > 0 ? (size_t)len : 0;
}

/* Records an error at the current path. Returns 0, which stops yajl when a callback returns it. */
static int fail_parse(struct parser *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static int fail_parse(struct parser *p, const char *format, ...)
{
    const size_t len = write_json_path(p, p->trouble, sizeof p->trouble);
    va_list args;

    QUO_INVARIANT(len < sizeof p->trouble);
    va_start(args, format);
    vsnprintf(p->trouble + len, sizeof p->trouble - len, format, args);
    va_end(args);
    return 0;
}

/* Refuses a value that has the wrong type or range for its member. */
static int refuse_value(struct parser *p)
{
    char text[160];
    return fail_parse(p, "must be %s",
                      quo_map_describe_allowed_values(p->place, p->field, text, sizeof text));
}

/* Returns the field that receives the current member's value. */
static void *field_for_current_member(struct parser *p)
{
    uint8_t *base = (uint8_t *)p->map;
    if (p->place == QUO_PLACE_NODE)
        base = (uint8_t *)&p->map->nodes[p->map->node_count];
    else if (p->place == QUO_PLACE_PROXY)
        base = (uint8_t *)&p->map->proxies[p->map->proxy_count];
    else if (p->place == QUO_PLACE_NAMESPACE)
        base = (uint8_t *)&p->map->namespaces[p->map->namespace_count];
    else if (p->place == QUO_PLACE_REMOVED_NODE)
        base = (uint8_t *)&p->map->removed[p->map->removed_count];
    else if (p->place == QUO_PLACE_CLOSING)
        base = (uint8_t *)&p->map->closings.list[p->map->closings.count];
    return base + p->field->offset;
}

static int store_number(struct parser *p, uint64_t number)
{
    const uint8_t u8 = (uint8_t)number;
    const uint16_t u16 = (uint16_t)number;
    const uint32_t u32 = (uint32_t)number;

    switch (p->field->size) {
    case sizeof u8:
        memcpy(field_for_current_member(p), &u8, sizeof u8);
        break;
    case sizeof u16:
        memcpy(field_for_current_member(p), &u16, sizeof u16);
        break;
    case sizeof u32:
        memcpy(field_for_current_member(p), &u32, sizeof u32);
        break;
    case sizeof number:
        memcpy(field_for_current_member(p), &number, sizeof number);
        break;
    default:
        QUO_UNREACHABLE();
    }
    return 1;
}

static int on_number(void *context, const char *text, size_t len)
{
    struct parser *p = context;
    uint64_t number = 0;

    if (p->field == NULL || p->field->type != QUO_TAKES_NUMBER)
        return refuse_value(p);
    /* yajl passes the number as written, so signs, points and exponents can be refused. */
    for (size_t i = 0; i < len; i++) {
        if (text[i] < '0' || text[i] > '9' || number > p->field->max)
            return refuse_value(p);
        number = number * 10 + (uint64_t)(text[i] - '0');
    }
    if (number < p->field->min || number > p->field->max)
        return refuse_value(p);
    return store_number(p, number);
}

/* Returns 0, which no id may be, for anything but 1 to 16 hexadecimal digits. */
static uint64_t parse_hex_id(struct quo_slice text)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t id = 0;

    if (text.len > 16)
        return 0;
    for (size_t i = 0; i < text.len; i++) {
        const char c =
            (char)(text.data[i] >= 'A' && text.data[i] <= 'F' ? text.data[i] + 32 : text.data[i]);
        const char *at = c != '\0' ? strchr(digits, c) : NULL;
        if (at == NULL)
            return 0;
        id = id << 4 | (uint64_t)(at - digits);
    }
    return id;
}

static int store_text(struct parser *p, struct quo_slice text)
{
    if (text.len == 0 || text.len >= p->field->size || memchr(text.data, 0, text.len) != NULL)
        return refuse_value(p);
    memcpy(field_for_current_member(p), text.data,
           text.len); /* the map was zeroed, so a NUL follows */
    return 1;
}

static int add_entry(struct parser *p, struct quo_slice text)
{
    if (p->found->entries == QUO_PARTITIONS_MAX)
        return fail_parse(p, "there must be at most %u entries", QUO_PARTITIONS_MAX);
    if (!quo_entry_parse(text, &p->map->entries[p->found->entries]))
        return refuse_value(p);
    p->found->entries++;
    return 1;
}

static int add_plan_target(struct parser *p, struct quo_slice text)
{
    if (!quo_map_parse_target_replicas(text, p->map))
        return refuse_value(p);
    p->found->wanted++;
    return 1;
}

static int on_string(void *context, const unsigned char *bytes, size_t len)
{
    struct parser *p = context;
    const struct quo_slice text = quo_slice(bytes, len);
    enum quo_kind kind;
    enum quo_level level;
    uint64_t id;

    if (p->place == QUO_PLACE_ENTRIES)
        return add_entry(p, text);
    if (p->place == QUO_PLACE_WANTED)
        return add_plan_target(p, text);
    if (p->field == NULL)
        return refuse_value(p);
    switch (p->field->type) {
    case QUO_TAKES_ID:
        id = parse_hex_id(text);
        return id != 0 ? store_number(p, id) : refuse_value(p);
    case QUO_TAKES_TEXT:
        return store_text(p, text);
    case QUO_TAKES_KIND:
        if (!quo_kind_parse(text, &kind))
            return refuse_value(p);
        memcpy(field_for_current_member(p), &kind, sizeof kind);
        return 1;
    case QUO_TAKES_LEVEL:
        if (!quo_level_parse(text, &level))
            return refuse_value(p);
        memcpy(field_for_current_member(p), &level, sizeof level);
        return 1;
    case QUO_TAKES_NUMBER:
    case QUO_TAKES_SWITCH:
    case QUO_TAKES_LIST:
    case QUO_TAKES_OBJECT:
        break;
    }
    return refuse_value(p);
}

static int on_null(void *context)
{
    return refuse_value(context);
}

static int on_boolean(void *context, int value)
{
    struct parser *p = context;
    const bool on = value != 0;

    if (p->field == NULL || p->field->type != QUO_TAKES_SWITCH)
        return refuse_value(p);
    memcpy(field_for_current_member(p), &on, sizeof on);
    return 1;
}

static int on_object_start(void *context)
{
    struct parser *p = context;

    switch (p->place) {
    case QUO_PLACE_OUTSIDE:
        p->place = QUO_PLACE_ROOT;
        return 1;
    case QUO_PLACE_NODES:
        if (p->map->node_count == QUO_NODES_MAX)
            return fail_parse(p, "there must be at most %u nodes", QUO_NODES_MAX);
        p->found->nodes[p->map->node_count] = yajl_get_bytes_consumed(p->yajl);
        p->place = QUO_PLACE_NODE;
        break;
    case QUO_PLACE_PROXIES:
        if (p->map->proxy_count == QUO_PROXIES_MAX)
            return fail_parse(p, "there must be at most %u proxies", QUO_PROXIES_MAX);
        p->found->proxies[p->map->proxy_count] = yajl_get_bytes_consumed(p->yajl);
        p->place = QUO_PLACE_PROXY;
        break;
    case QUO_PLACE_NAMESPACES:
        if (p->map->namespace_count == QUO_NAMESPACES_MAX)
            return fail_parse(p, "there must be at most %u namespaces", QUO_NAMESPACES_MAX);
        p->found->namespaces[p->map->namespace_count] = yajl_get_bytes_consumed(p->yajl);
        p->place = QUO_PLACE_NAMESPACE;
        break;
    case QUO_PLACE_REMOVED:
        if (p->map->removed_count == QUO_REMOVED_MAX)
            return fail_parse(p, "there must be at most %u removed nodes", QUO_REMOVED_MAX);
        p->place = QUO_PLACE_REMOVED_NODE;
        break;
    case QUO_PLACE_CLOSINGS:
        if (p->map->closings.count == QUO_CLOSINGS_MAX)
            return fail_parse(p, "there must be at most %u closings", QUO_CLOSINGS_MAX);
        p->place = QUO_PLACE_CLOSING;
        break;
    case QUO_PLACE_ROOT:
        if (p->field == NULL || p->field->type != QUO_TAKES_OBJECT)
            return refuse_value(p);
        p->place = (enum quo_map_place)p->field->offset;
        break;
    case QUO_PLACE_NODE:
    case QUO_PLACE_PROXY:
    case QUO_PLACE_NAMESPACE:
    case QUO_PLACE_ENTRIES:
    case QUO_PLACE_PLAN:
    case QUO_PLACE_WANTED:
    case QUO_PLACE_REMOVED_NODE:
    case QUO_PLACE_CLOSING:
        return refuse_value(p);
    }
    p->seen = 0;
    p->field = NULL;
    return 1;
}

static int on_object_key(void *context, const unsigned char *bytes, size_t len)
{
    struct parser *p = context;
    const struct quo_map_members table = quo_map_json_members_at(p->place);
    const struct quo_slice name = quo_slice(bytes, len);

    p->field = NULL;
    for (size_t i = 0; i < table.count; i++) {
        if (!quo_slice_equal(name, quo_slice_of(table.members[i].name)))
            continue;
        const uint32_t bit = UINT32_C(1) << i;
        if ((*seen_members_of(p) & bit) != 0)
            return fail_parse(p, "'%s' appears twice", table.members[i].name);
        *seen_members_of(p) |= bit;
        p->field = &table.members[i];
        return 1;
    }
    return fail_parse(p, "unknown member '%.*s'", (int)QUO_MIN(len, 64u), (const char *)bytes);
}

static int on_object_end(void *context)
{
    struct parser *p = context;
    const struct quo_map_members table = quo_map_json_members_at(p->place);

    p->field = NULL;
    for (size_t i = 0; i < table.count; i++) {
        if (!table.members[i].optional && (*seen_members_of(p) >> i & 1) == 0)
            return fail_parse(p, "'%s' is missing", table.members[i].name);
    }
    if (p->place == QUO_PLACE_NODE) {
        p->map->node_count++;
        p->place = QUO_PLACE_NODES;
    } else if (p->place == QUO_PLACE_PROXY) {
        p->map->proxy_count++;
        p->place = QUO_PLACE_PROXIES;
    } else if (p->place == QUO_PLACE_NAMESPACE) {
        p->map->namespace_count++;
        p->place = QUO_PLACE_NAMESPACES;
    } else if (p->place == QUO_PLACE_REMOVED_NODE) {
        p->map->removed_count++;
        p->place = QUO_PLACE_REMOVED;
    } else if (p->place == QUO_PLACE_CLOSING) {
        p->map->closings.count++;
        p->place = QUO_PLACE_CLOSINGS;
    } else if (p->place == QUO_PLACE_PLAN) {
        p->place = QUO_PLACE_ROOT;
    }
    return 1;
}

static int on_start_array(void *context)
{
    struct parser *p = context;

    if (p->place != QUO_PLACE_ROOT || p->field == NULL || p->field->type != QUO_TAKES_LIST)
        return refuse_value(p);
    p->place = (enum quo_map_place)p->field->offset;
    p->field = NULL;
    p->found->has_wanted |= p->place == QUO_PLACE_WANTED;
    return 1;
}

static int on_end_array(void *context)
{
    struct parser *p = context;
    p->place = QUO_PLACE_ROOT;
    p->field = NULL;
    return 1;
}

static const yajl_callbacks callbacks = {
    .yajl_null = on_null,
    .yajl_boolean = on_boolean,
    .yajl_number = on_number,
    .yajl_string = on_string,
    .yajl_start_map = on_object_start,
    .yajl_map_key = on_object_key,
    .yajl_end_map = on_object_end,
    .yajl_start_array = on_start_array,
    .yajl_end_array = on_end_array,
};

/* Returns a hint for common mistakes that yajl describes obscurely. */
static const char *explain_syntax_error(const char *text)
{
    if (strstr(text, "invalid char in json") != NULL)
        return " Names and strings need plain quotation marks: \"...\"";
    if (strstr(text, "invalid object key") != NULL || strstr(text, "unallowed token") != NULL)
        return "; is there a comma after the last item of a list?";
    return "";
}

/* Records yajl's error message, without its trailing newline. */
static void note_syntax_error(struct parser *p, yajl_handle yajl)
{
    unsigned char *text = yajl_get_error(yajl, 0, NULL, 0);
    snprintf(p->trouble, sizeof p->trouble, "%.*s%s", (int)strcspn((const char *)text, "\n"),
             (const char *)text, explain_syntax_error((const char *)text));
    yajl_free_error(yajl, text);
}

unsigned quo_map_json_line_at_offset(struct quo_slice json, size_t offset)
{
    unsigned line = 1;
    for (size_t i = 0; i < offset && i < json.len; i++)
        line += json.data[i] == '\n';
    return line;
}

enum quo_status quo_map_json_parse(struct quo_slice json, struct quo_map *map,
                                   struct quo_map_json *found, char *why, size_t why_size)
{
    struct parser parser = {.map = map, .found = found, .place = QUO_PLACE_OUTSIDE};
    yajl_handle yajl = yajl_alloc(&callbacks, NULL, &parser);
    if (yajl == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_INVALID;
    }
    parser.yajl = yajl;
    yajl_status status = yajl_parse(yajl, json.data, json.len);
    /* Once yajl has consumed all input, its byte count no longer locates an error. */
    size_t offset = status == yajl_status_ok ? json.len : yajl_get_bytes_consumed(yajl);
    if (status == yajl_status_ok)
        status = yajl_complete_parse(yajl);
    if (status == yajl_status_error)
        note_syntax_error(&parser, yajl);
    yajl_free(yajl);
    if (status == yajl_status_ok)
        return QUO_OK;
    snprintf(why, why_size, "line %u: %s", quo_map_json_line_at_offset(json, offset),
             parser.trouble);
    return QUO_INVALID;
}
