/* The cluster map as a JSON document: what operators write and what proxies and nodes read.
 *
 *   {"cluster": "hex64", "epoch": 1, "replicas": 3, "partitions": 1024,
 *    "nodes": [{"name": "node-1", "replica": "hex64", "host": "127.0.0.1", "port": 7001,
 *               "weight": 100}],
 *    "proxies": [{"name": "proxy-1", "host": "127.0.0.1", "port": 7101}],
 *    "namespaces": [{"id": 1, "name": "default", "kind": "lww", "n": 3, "rs": 2, "ws": 2,
 *                    "read": "strong", "write": "strong", "max_stale_ms": 500,
 *                    "timeout_ms": 1000, "value_max": 1048576, "idempotency_retention": 600,
 *                    "require_idempotency_key": false}]}
 *
 * Once partitions have moved, a map says itself who holds them, and the cluster writes it:
 *
 *   "nodes": [{..., "seat": "hex64", "leaving": true}],
 *   "plan": {"id": 7, "destroyed": false, "accept_loss": false}, "cancelled_plan": 5,
 *   "removed": [{"name": "node-2", "time": 1767225600}],
 *   "entries": ["7:0,1,2", "9:0,1,2>0,1,3", ...], "entries_check": "hex64",
 *   "wanted": ["17:0,1,3", ...]
 *
 * Entries stand in the order of the partitions, each as api/shared/map/entry_text.h has it; a list
 * that does not fit its check was changed by hand, and is refused. `wanted` names the partitions
 * that a plan has still to move, and the nodes that they should have; a plan without it, as earlier
 * releases wrote it, is thought out anew.
 *
 * Optional: partitions (1024), proxies (none), weight (100), n (replicas), rs and ws (majorities of
 * n), read and write ("strong"), max_stale_ms (none; of reads at level bounded that do not say it),
 * read_else and write_else (none), read_within_ms and write_within_ms (half of timeout_ms),
 * timeout_ms (1000), value_max (1048576), idempotency_retention (seconds; 600),
 * require_idempotency_key (false), a namespace's weight (1), bytes_max and ttl (seconds; both 0,
 * which is none). Anything unknown is an error.
 *
 * Threads: any.
 */
#ifndef QUORATE_MAP_FILE_H
#define QUORATE_MAP_FILE_H

#include "quorate/cluster.h"
#include "quorate/metrics.h"

/* Parses, checks and places. Requires map to be zeroed memory of the caller's.
 * Returns QUO_OK, QUO_TOO_LARGE or QUO_INVALID with a sentence that names the place in `why`. */
enum quo_status quo_map_parse(struct quo_slice json, struct quo_map *map, char *why,
                              size_t why_size);
/* Reads the text of a map file, to be freed by the caller. Returns QUO_OK; QUO_TOO_LARGE,
 * QUO_NOT_FOUND or QUO_IO_ERROR with a sentence in `why`. */
enum quo_status quo_map_read_file_text(const char *path, char **ret_text, size_t *ret_len,
                                       char *why, size_t why_size);
/* Appends the map as a text that quo_map_parse takes. */
void quo_map_write(const struct quo_map *map, struct quo_text *text);

#endif
