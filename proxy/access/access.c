#include "proxy/access/access.h"

#include "proxy/access/issued.h"
#include "quorate/testpoints.h"

/* deploy/command/quorate_command/joining/own_settings.py writes these identities. */
#define MACHINE_IDENTITY "quorate-machine"
#define BACKUP_IDENTITY "quorate-backup"

const char *quo_refusal_name(enum quo_refusal refusal)
{
    static const char *const names[QUO_REFUSAL_COUNT] = {
        "none",     "nothing-shown", "malformed-header", "unknown-token", "certificate",
        "no-right", "rate",          "tokens-unread",
    };

    QUO_REQUIRE(refusal < QUO_REFUSAL_COUNT);
    return names[refusal];
}

/* Only hashes are compared, so the time taken reveals nothing about a token. */
const void *quo_access_search_hashes(const void *items, uint32_t count, size_t size,
                                     const uint8_t *sha256)
{
    uint32_t low = 0, high = count;

    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        const uint8_t *item = (const uint8_t *)items + middle * size;
        const int order = memcmp(sha256, item, QUO_SHA256_SIZE);

        if (order == 0)
            return item;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

const struct quo_access_identity *quo_access_find_in_file(const struct quo_access *access,
                                                          const uint8_t *sha256)
{
    const struct quo_access_token *token =
        quo_access_search_hashes(access->tokens, access->token_count, sizeof *token, sha256);

    return token != NULL ? token->of : NULL;
}

bool quo_access_is_joined(const struct quo_access *access)
{
    for (uint32_t i = 0; access != NULL && i < access->identity_count; i++) {
        if (strcmp(access->identities[i].name, MACHINE_IDENTITY) == 0)
            return true;
    }
    return false;
}

bool quo_access_is_machine_token(const struct quo_access *access, const uint8_t *sha256)
{
    const struct quo_access_identity *who = quo_access_find_in_file(access, sha256);

    return who != NULL && quo_access_is_joined(access) &&
           (strcmp(who->name, MACHINE_IDENTITY) == 0 || strcmp(who->name, BACKUP_IDENTITY) == 0);
}

static const struct quo_access_identity *
find_identity_by_certificate(const struct quo_access *access, const struct quo_shown *shown)
{
    for (uint32_t i = 0; i < access->certificate_count; i++) {
        if (shown->has_name(shown->certificate, access->certificates[i].name))
            return access->certificates[i].of;
    }
    return NULL;
}

enum quo_refusal quo_access_identify_client(const struct quo_access *access,
                                            const struct quo_shown *shown,
                                            const struct quo_access_identity **ret)
{
    const struct quo_access_identity *who = NULL;

    if (shown->sha256 != NULL) {
        const struct quo_issued_token *issued = quo_issued_find(access->issued, shown->sha256);

        if (issued != NULL && issued->is_revoked)
            return QUO_REFUSAL_TOKEN;
        who = quo_access_find_in_file(access, shown->sha256);
        if (who == NULL && access->awaits_issued)
            return QUO_REFUSAL_TOKENS_UNREAD;
        if (who == NULL)
            who = quo_issued_identity(issued);
        if (who == NULL)
            return QUO_REFUSAL_TOKEN;
    } else if (shown->certificate != NULL) {
        if (!shown->is_trusted && !QUO_MUTANT(CERTIFICATE_UNTRUSTED))
            return QUO_REFUSAL_CERTIFICATE;
        who = find_identity_by_certificate(access, shown);
    }
    if (who == NULL)
        who = access->anyone;
    if (who == NULL)
        return shown->certificate != NULL ? QUO_REFUSAL_CERTIFICATE : QUO_REFUSAL_NOTHING_SHOWN;
    *ret = who;
    return QUO_REFUSAL_NONE;
}

static inline uint32_t load_four_bytes(const uint8_t *data)
{
    uint32_t ret;

    memcpy(&ret, data, sizeof ret);
    return ret;
}

/* Every request compares names and prefixes, which are mostly short. Comparing four bytes at a
 * time, with the last four possibly overlapping, is faster than calling memcmp. */
static inline bool bytes_equal(const uint8_t *a, const uint8_t *b, size_t len)
{
    if (len < 4 || len > 16)
        return len == 0 || memcmp(a, b, len) == 0;
    for (size_t i = 0; i < len - 4; i += 4) {
        if (load_four_bytes(a + i) != load_four_bytes(b + i))
            return false;
    }
    return load_four_bytes(a + len - 4) == load_four_bytes(b + len - 4);
}

static bool key_has_prefix(struct quo_slice key, struct quo_slice prefix)
{
    return key.len >= prefix.len && bytes_equal(key.data, prefix.data, prefix.len);
}

static bool grant_covers_key(const struct quo_grant *grant, struct quo_slice ns, bool has_key,
                             struct quo_slice key)
{
    if (grant->is_everywhere)
        return true;
    if ((grant->ns.len != ns.len || !bytes_equal(grant->ns.data, ns.data, ns.len)) &&
        !QUO_MUTANT(ACCESS_ANY_NAMESPACE))
        return false;
    return !has_key || key_has_prefix(key, grant->prefix) || QUO_MUTANT(ACCESS_ANY_KEY);
}

bool quo_identity_may_access(const struct quo_access_identity *who, enum quo_right right,
                             struct quo_slice ns, bool has_key, struct quo_slice key)
{
    for (uint32_t i = 0; i < who->grant_count; i++) {
        const struct quo_grant *grant = &who->grants[i];

        if ((grant->right == QUO_RIGHT_WRITE || right == QUO_RIGHT_READ) &&
            grant_covers_key(grant, ns, has_key, key))
            return true;
    }
    return false;
}

bool quo_identity_covers(const struct quo_access_identity *who,
                         const struct quo_access_identity *other)
{
    /* A right to everything has the namespace "*", which no narrower right can name. */
    for (uint32_t i = 0; i < other->grant_count; i++) {
        const struct quo_grant *grant = &other->grants[i];

        if (!quo_identity_may_access(who, grant->right, grant->ns, true, grant->prefix))
            return false;
    }
    return (other->rights & ~who->rights) == 0;
}
