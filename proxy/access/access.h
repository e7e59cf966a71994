/*
 * Access control: identities, their rights, and the checks. This code knows neither HTTP nor files;
 * the caller extracts the credentials and says which right is needed.
 *
 * Threads: a table is built once, and then any thread may read it; its counters are atomic. Pure.
 */
#ifndef QUORATE_PROXY_ACCESS_H
#define QUORATE_PROXY_ACCESS_H

#include <stdatomic.h>

#include "quorate/base.h"
#include "quorate/limits.h"

enum quo_right {
    QUO_RIGHT_READ = 1u << 0, /* Keys, counters, timelines and sets. */
    /* This right covers the same data, and includes READ, since answers to writes show values. */
    QUO_RIGHT_WRITE = 1u << 1,
    QUO_RIGHT_WATCH = 1u << 2,   /* The cluster's metrics and pages. */
    QUO_RIGHT_OPERATE = 1u << 3, /* Changes to the cluster. */
    QUO_RIGHT_GRANT = 1u << 4,   /* Lists, adds and revokes the cluster's tokens. */
};

/* A right to the keys of one namespace that begin with `prefix`. */
struct quo_grant {
    enum quo_right right;  /* READ or WRITE */
    bool is_everywhere;    /* It covers all namespaces, even those that do not exist. */
    struct quo_slice text; /* "NAMESPACE/PREFIX", as it was given */
    struct quo_slice ns, prefix;
};

/* An identity's counters. They outlive the table if the next table has the same identity. */
struct quo_identity_meter {
    _Atomic uint64_t requests;
    _Atomic uint64_t due_ns, bytes_due_ns; /* see quo_rate_try_consume */
};

struct quo_access_identity {
    const char *name; /* letters, digits and . _ - @ */
    const struct quo_grant *grants;
    uint32_t grant_count;
    uint32_t rights;     /* WATCH, OPERATE and GRANT, as bits */
    uint32_t rate;       /* Requests per second; 0 means no limit. */
    uint32_t rate_bytes; /* Bytes of data that it sends per second; 0 means no limit. */
    struct quo_identity_meter *meter;
    bool is_succeeded; /* A newer table has taken over the meter. */
};

struct quo_access_token {
    uint8_t sha256[QUO_SHA256_SIZE];
    const struct quo_access_identity *of;
};
struct quo_access_certificate {
    const char *name;
    const struct quo_access_identity *of;
};

/* All identities. */
struct quo_access {
    const struct quo_access_identity *identities;
    const struct quo_access_token *tokens; /* Sorted by hash. */
    const struct quo_access_certificate *certificates;
    uint32_t identity_count, token_count, certificate_count;
    const struct quo_access_identity
        *anyone;                          /* For clients without credentials; NULL refuses them. */
    char sha256[2 * QUO_SHA256_SIZE + 1]; /* The file's hash, in hexadecimal. */
    uint64_t digest;                      /* Its first 64 bits. */
    const struct quo_issued *issued;      /* The cluster's tokens (issued.h), or NULL. */
    /* The cluster's tokens have not been read since the start, so any may have been revoked. */
    bool awaits_issued;
};

/* The credentials that a client presents. */
struct quo_shown {
    const uint8_t *sha256;   /* The token's hash, or NULL if there is no token. */
    const void *certificate; /* NULL if there is none. */
    bool is_trusted;         /* The certificate is valid and comes from a trusted CA. */
    /* Returns whether the certificate was issued to `name`. */
    bool (*has_name)(const void *certificate, const char *name);
};

enum quo_refusal {
    QUO_REFUSAL_NONE = 0,
    QUO_REFUSAL_NOTHING_SHOWN,
    QUO_REFUSAL_MALFORMED, /* The header is not a well-formed token. */
    QUO_REFUSAL_TOKEN,     /* No identity has this token. */
    QUO_REFUSAL_CERTIFICATE,
    QUO_REFUSAL_NO_RIGHT,
    QUO_REFUSAL_RATE,
    QUO_REFUSAL_TOKENS_UNREAD, /* The token may be one of the cluster's, which are not known yet. */
    QUO_REFUSAL_COUNT
};

/* Returns a static name such as "no-right". */
const char *quo_refusal_name(enum quo_refusal refusal);

/* Searches items of `size` bytes, which begin with a hash and are sorted by it. Returns NULL if
 * none has this one. */
const void *quo_access_search_hashes(const void *items, uint32_t count, size_t size,
                                     const uint8_t *sha256);
/* Returns the identity that has this token in the file, or NULL. */
const struct quo_access_identity *quo_access_find_in_file(const struct quo_access *access,
                                                          const uint8_t *sha256);

/* Returns whether `quorate join` maintains this file, which may be NULL. */
bool quo_access_is_joined(const struct quo_access *access);
/* Returns whether it has put this token there, for the machines' own use. */
bool quo_access_is_machine_token(const struct quo_access *access, const uint8_t *sha256);

/* Identifies the client by its token if it has one, or else by its certificate. An unknown token or
 * an untrusted certificate is refused, never treated as anonymous. A trusted certificate without an
 * identity is anonymous, because clients send theirs to any server that asks. Returns NONE with
 * *ret set, or NOTHING_SHOWN, TOKEN, TOKENS_UNREAD or CERTIFICATE. */
enum quo_refusal quo_access_identify_client(const struct quo_access *access,
                                            const struct quo_shown *shown,
                                            const struct quo_access_identity **ret);

/* Returns whether the identity may read or write the key, and so all keys with that prefix. Without
 * `has_key`, a right to any key in the namespace is enough. */
bool quo_identity_may_access(const struct quo_access_identity *who, enum quo_right right,
                             struct quo_slice ns, bool has_key, struct quo_slice key);

/* Returns whether the identity has the right, which is WATCH, OPERATE or GRANT. */
static inline bool quo_identity_has_right(const struct quo_access_identity *who,
                                          enum quo_right right)
{
    return (who->rights & right) != 0;
}

/* Returns whether `who` has every right that `other` has. */
bool quo_identity_covers(const struct quo_access_identity *who,
                         const struct quo_access_identity *other);

/* Describes all rights in printable ASCII, cut to fit: "write bank, default/shop/; read social;
 * watch". Returns `out`. */
const char *quo_identity_describe_rights(const struct quo_access_identity *who, char *out,
                                         size_t size);

/* Returns whether `count` more requests or bytes fit within `rate` per second, and if so counts
 * them. Bursts of `rate` are allowed. A larger count passes after a quiet second, and is paid off
 * afterwards. *due_ns starts at 0. Requires a rate above 0. */
bool quo_rate_try_consume(_Atomic uint64_t *due_ns, uint32_t rate, uint32_t count, uint64_t now_us);

#endif
