#include "proxy/cluster/state/etcd/message.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <yajl/yajl_gen.h>

#include "proxy/text/base64.h"
#include "proxy/text/json/tree.h"

/* Requests */

static void append_base64(struct quo_slice bytes, struct quo_text *text)
{
    char *encoded = malloc(QUO_BASE64_SIZE(bytes.len) + 1);

    if (encoded == NULL)
        text->failed = true;
    else
        quo_text_append(text, encoded, quo_base64_encode(bytes, encoded));
    free(encoded);
}

void quo_etcd_format_get_request(struct quo_slice key, struct quo_text *text)
{
    quo_text_add(text, "{\"key\":\"");
    append_base64(key, text);
    quo_text_add(text, "\"}");
}

void quo_etcd_format_cas_request(struct quo_slice key, uint64_t revision, struct quo_slice bytes,
                                 struct quo_text *text)
{
    quo_text_add(text, "{\"compare\":[{\"target\":\"MOD\",\"result\":\"EQUAL\",\"key\":\"");
    append_base64(key, text);
    quo_text_add(text,
                 "\",\"mod_revision\":\"%" PRIu64 "\"}],\"success\":[{\"request_put\":", revision);
    quo_text_add(text, "{\"key\":\"");
    append_base64(key, text);
    quo_text_add(text, "\",\"value\":\"");
    append_base64(bytes, text);
    quo_text_add(text, "\"}}],\"failure\":[{\"request_range\":");
    quo_etcd_format_get_request(key, text);
    quo_text_add(text, "}]}");
}

static void append_json_output(void *context, const char *bytes, size_t len)
{
    quo_text_append(context, bytes, len);
}

static void write_json_string(yajl_gen gen, struct quo_slice text)
{
    yajl_gen_string(gen, text.data, text.len);
}

void quo_etcd_format_login_request(struct quo_slice user, struct quo_slice password,
                                   struct quo_text *text)
{
    yajl_gen gen = yajl_gen_alloc(NULL);

    if (gen == NULL) {
        text->failed = true;
        return;
    }
    yajl_gen_config(gen, yajl_gen_print_callback, append_json_output, text);
    yajl_gen_map_open(gen);
    write_json_string(gen, quo_slice_of("name"));
    write_json_string(gen, user);
    write_json_string(gen, quo_slice_of("password"));
    write_json_string(gen, password);
    yajl_gen_map_close(gen);
    yajl_gen_free(gen);
}

/* Responses */

static yajl_val find_json_member(yajl_val in, const char *name, yajl_type type)
{
    const char *path[] = {name, NULL};

    return in != NULL ? yajl_tree_get(in, path, type) : NULL;
}

static const char *find_json_string(yajl_val in, const char *name)
{
    return YAJL_GET_STRING(find_json_member(in, name, yajl_t_string));
}

static yajl_val first_array_item(yajl_val in, const char *name)
{
    yajl_val list = find_json_member(in, name, yajl_t_array);

    return list != NULL && list->u.array.len > 0 ? list->u.array.values[0] : NULL;
}

/* A valid revision is never 0. */
static bool read_revision(yajl_val in, const char *name, uint64_t *ret)
{
    const char *text = find_json_string(in, name);
    char *end;

    if (text == NULL || text[0] < '0' || text[0] > '9')
        return false;
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return errno == 0 && *end == '\0' && *ret != 0;
}

/* Reads the response to a range request that matches at most one key. */
static bool parse_range_response(yajl_val range, struct quo_etcd_value *ret)
{
    yajl_val found = first_array_item(range, "kvs");
    const char *value = find_json_string(found, "value");
    struct quo_etcd_value read = {0};

    if (found != NULL) {
        const struct quo_slice text = quo_slice_of(value != NULL ? value : "");
        if (!read_revision(found, "mod_revision", &read.revision))
            return false;
        read.bytes = malloc(text.len + 1);
        if (read.bytes == NULL || !quo_base64_decode(text, read.bytes, &read.len)) {
            free(read.bytes);
            return false;
        }
    }
    *ret = read;
    return true;
}

static yajl_val parse_json_object(const char *text)
{
    yajl_val document = quo_json_parse_tree(text, NULL, 0);

    if (document != NULL && YAJL_IS_OBJECT(document))
        return document;
    yajl_tree_free(document);
    return NULL;
}

bool quo_etcd_parse_get_response(const char *text, struct quo_etcd_value *ret)
{
    yajl_val document = parse_json_object(text);
    /* etcd's responses always have a header; without one, some other server has answered. */
    const bool is_good = find_json_member(document, "header", yajl_t_object) != NULL &&
                         parse_range_response(document, ret);

    yajl_tree_free(document);
    return is_good;
}

bool quo_etcd_parse_cas_response(const char *text, struct quo_etcd_value *ret)
{
    yajl_val document = parse_json_object(text);
    yajl_val header = find_json_member(document, "header", yajl_t_object);
    struct quo_etcd_value put = {.is_put = true};
    bool is_good;

    if (YAJL_IS_TRUE(find_json_member(document, "succeeded", yajl_t_any))) {
        is_good = read_revision(header, "revision", &put.revision);
        if (is_good)
            *ret = put;
    } else {
        yajl_val range = find_json_member(first_array_item(document, "responses"), "response_range",
                                          yajl_t_object);
        is_good = header != NULL && range != NULL && parse_range_response(range, ret);
    }
    yajl_tree_free(document);
    return is_good;
}

bool quo_etcd_parse_login_response(const char *text, char ret_token[QUO_ETCD_TOKEN_MAX])
{
    yajl_val document = parse_json_object(text);
    const char *token = find_json_string(document, "token");
    /* The token goes into an HTTP header, so it must not contain line breaks. */
    const bool is_good = token != NULL && token[0] != '\0' && strlen(token) < QUO_ETCD_TOKEN_MAX &&
                         strpbrk(token, "\r\n") == NULL;

    if (is_good)
        memcpy(ret_token, token, strlen(token) + 1);
    yajl_tree_free(document);
    return is_good;
}

void quo_etcd_parse_error_response(const char *text, char *ret, size_t size)
{
    yajl_val document = parse_json_object(text);
    const char *error = find_json_string(document, "error");

    if (error == NULL) /* etcd 3.6 and later use "message". */
        error = find_json_string(document, "message");
    snprintf(ret, size, "%s", error != NULL ? error : "");
    yajl_tree_free(document);
}
