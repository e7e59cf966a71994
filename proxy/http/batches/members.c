#include "proxy/http/batches/members.h"

#include <stdio.h>

#define WANTED                                                                                     \
    "an object was expected, and all of it in one line: "                                          \
    "{\"op\": \"get\", \"ns\": \"default\", \"key\": \"a\"}"
/* Text after an object is usually the next line, without the line end between them. */
#define MORE                                                                                       \
    "something stands behind an object, and each needs a line of its own. curl -d removes the "    \
    "ends of lines; --data-binary keeps them"
#define ARRAY                                                                                      \
    "an object was expected. An array of them must be the whole body, with Content-Type: "         \
    "application/json"

struct member_reader {
    struct quo_json_reader reader;
    struct quo_batch_object *object;
    uint8_t *arena;
    size_t used;

    struct quo_slice name; /* The name of the value that comes next. */
    bool in_list;
    size_t list_at; /* The offset in the arena at which the list begins. */
};

/* Copies text into the arena. Unescaping never lengthens text, so a line's members always fit. */
static struct quo_slice copy_to_arena(struct member_reader *r, const void *text, size_t len)
{
    uint8_t *out = r->arena + r->used;

    if (len > 0)
        memcpy(out, text, len);
    r->used += len;
    return quo_slice(out, len);
}

/* Writes a JSON string in its shortest form, so that it takes no more room than in the line. */
static void copy_quoted_to_arena(struct member_reader *r, const unsigned char *text, size_t len)
{
    static const char letters[] = "btn\0fr"; /* The escapes for the bytes 8 to 13. */
    char escape[8];

    copy_to_arena(r, "\"", 1);
    for (size_t i = 0; i < len; i++) {
        const unsigned char c = text[i];
        if (c == '"' || c == '\\')
            copy_to_arena(r, escape, (size_t)snprintf(escape, sizeof escape, "\\%c", c));
        else if (c >= '\b' && c <= '\r' && letters[c - '\b'] != 0)
            copy_to_arena(r, escape,
                          (size_t)snprintf(escape, sizeof escape, "\\%c", letters[c - '\b']));
        else if (c < ' ')
            copy_to_arena(r, escape, (size_t)snprintf(escape, sizeof escape, "\\u%04x", c));
        else
            copy_to_arena(r, &c, 1);
    }
    copy_to_arena(r, "\"", 1);
}

static bool read_member_name(struct member_reader *r, struct quo_slice name)
{
    for (size_t i = 0; i < r->object->count; i++) {
        if (quo_slice_equal(r->object->members[i].name, name))
            return QUO_JSON_FAIL(&r->reader, "the member %s is given twice", QUO_QUOTE(name));
    }
    if (r->object->count == QUO_BATCH_MEMBERS_MAX)
        return QUO_JSON_FAIL(&r->reader, "%s", "it has too many members");
    r->name = copy_to_arena(r, name.data, name.len);
    return true;
}

static bool add_member(struct member_reader *r, enum quo_json_part type, struct quo_slice value)
{
    r->object->members[r->object->count++] = (struct quo_batch_member){r->name, type, value};
    return true;
}

static bool read_list_item(struct member_reader *r, enum quo_json_part part, struct quo_slice text)
{
    if (part == QUO_JSON_PART_LIST_END) {
        copy_to_arena(r, "]", 1);
        r->in_list = false;
        return add_member(r, QUO_JSON_PART_LIST,
                          quo_slice(r->arena + r->list_at, r->used - r->list_at));
    }
    if (part != QUO_JSON_PART_TEXT)
        return QUO_JSON_FAIL(&r->reader, "%s is a list with items that are not strings",
                             QUO_QUOTE(r->name));
    if (r->used > r->list_at + 1)
        copy_to_arena(r, ",", 1);
    copy_quoted_to_arena(r, text.data, text.len);
    return true;
}

static bool on_json_token(struct quo_json_reader *reader, enum quo_json_part part,
                          struct quo_slice text)
{
    struct member_reader *r = QUO_CONTAINER_OF(reader, struct member_reader, reader);

    if (r->in_list)
        return read_list_item(r, part, text);
    switch (part) {
    case QUO_JSON_PART_NAME:
        return read_member_name(r, text);
    case QUO_JSON_PART_OBJECT:
        return QUO_JSON_FAIL(reader,
                             "%s is an object; write JSON as a text, as in \"{\\\"a\\\": 1}\"",
                             QUO_QUOTE(r->name));
    case QUO_JSON_PART_NULL:
        return add_member(r, part, quo_slice(NULL, 0));
    case QUO_JSON_PART_LIST:
        r->in_list = true;
        r->list_at = r->used;
        copy_to_arena(r, "[", 1);
        return true;
    default:
        return add_member(r, part, copy_to_arena(r, text.data, text.len));
    }
}

bool quo_batch_json_parse(struct quo_slice line, uint8_t *arena, struct quo_batch_object *ret,
                          struct quo_problem *problem)
{
    struct member_reader r = {
        .reader = {.what = "line", .wanted = WANTED, .take = on_json_token, .problem = problem},
        .object = ret,
        .arena = arena};

    ret->count = 0;
    if (line.len > 0 && line.data[0] == '[')
        return QUO_JSON_FAIL(&r.reader, "%s", ARRAY);
    return quo_json_body_read(line, &r.reader) ||
           (r.reader.has_ended && QUO_JSON_FAIL(&r.reader, "%s", MORE));
}

const struct quo_batch_member *quo_batch_json_find_member(const struct quo_batch_object *object,
                                                          const char *name)
{
    for (size_t i = 0; i < object->count; i++) {
        if (quo_slice_equals_string(object->members[i].name, name))
            return &object->members[i];
    }
    return NULL;
}
