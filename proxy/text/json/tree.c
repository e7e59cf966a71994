#include "proxy/text/json/tree.h"

#include <stdio.h>
#include <string.h>
#include <yajl/yajl_parse.h>

/* The library frees a tree by recursion, so a deep one could overflow the stack. */
#define DEPTH_MAX 100u

static int open_container(void *context)
{
    unsigned *depth = context;

    return ++*depth <= DEPTH_MAX;
}

static int close_container(void *context)
{
    unsigned *depth = context;

    --*depth;
    return 1;
}

/* Reads the text without building anything. */
static bool is_whole_json(const char *text, char *why, size_t why_size)
{
    static const yajl_callbacks callbacks = {.yajl_start_map = open_container,
                                             .yajl_end_map = close_container,
                                             .yajl_start_array = open_container,
                                             .yajl_end_array = close_container};
    unsigned depth = 0;
    yajl_handle parser = yajl_alloc(&callbacks, NULL, &depth);

    if (parser == NULL) {
        snprintf(why, why_size, "out of memory");
        return false;
    }
    yajl_config(parser, yajl_allow_comments, 1); /* So does yajl_tree_parse. */
    const bool is_whole =
        yajl_parse(parser, (const unsigned char *)text, strlen(text)) == yajl_status_ok &&
        yajl_complete_parse(parser) == yajl_status_ok;
    if (depth > DEPTH_MAX) {
        snprintf(why, why_size, "it is nested more than %u deep", DEPTH_MAX);
    } else if (!is_whole) {
        unsigned char *error = yajl_get_error(parser, 0, NULL, 0);
        const char *message = error != NULL ? (const char *)error : "out of memory";
        snprintf(why, why_size, "%.*s", (int)strcspn(message, "\n"), message);
        yajl_free_error(parser, error);
    }
    yajl_free(parser);
    return is_whole;
}

yajl_val quo_json_parse_tree(const char *text, char *why, size_t why_size)
{
    return is_whole_json(text, why, why_size) ? yajl_tree_parse(text, why, why_size) : NULL;
}
