/* Parses a small JSON text into yajl's tree. Use this instead of yajl_tree_parse, which leaks what
 * it has built when a text is broken (CVE-2023-33460); only some distributions have mended that.
 *
 * Pure, except that the library allocates memory.
 */
#ifndef QUORATE_TEXT_JSON_TREE_H
#define QUORATE_TEXT_JSON_TREE_H

#include <stddef.h>
#include <yajl/yajl_tree.h>

/* `text` ends with a NUL. Returns a tree for yajl_tree_free, or NULL with a message in `why`. That
 * may be NULL if `why_size` is 0. */
yajl_val quo_json_parse_tree(const char *text, char *why, size_t why_size);

#endif
