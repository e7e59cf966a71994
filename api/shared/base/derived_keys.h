/* The keys in META whose values a node can derive from its records. If a damaged block held only
 * keys with one of these prefixes, the engine drops it, and deletes the mark that makes them valid.
 */
#ifndef QUORATE_DERIVED_KEYS_H
#define QUORATE_DERIVED_KEYS_H

#define QUO_TREES_MARK "trees"
#define QUO_TREES_PREFIX "tree"
#define QUO_JOURNAL_PREFIX "journal"
#define QUO_EXPIRY_PREFIX "\xff\xffgone"

/* This prefix and a storage key lead to a displaced write. Those cannot be derived, but a node can
 * vote without them, so the engine drops their damaged blocks too. */
#define QUO_DISPLACED_PREFIX "displaced"

#endif
