/* A table with a few identities, made by hand. */
#ifndef QUORATE_TESTS_ACCESS_FIXTURE_H
#define QUORATE_TESTS_ACCESS_FIXTURE_H

#include "proxy/access/access.h"
#include "tests/support/test.h"

#define GRANT(right_, ns_, prefix_)                                                                \
    {                                                                                              \
        .right = QUO_RIGHT_##right_,                                                               \
        .text = {(const uint8_t *)ns_ "/" prefix_, sizeof(ns_ "/" prefix_) - 1},                   \
        .ns = {(const uint8_t *)ns_, sizeof ns_ - 1},                                              \
        .prefix = {(const uint8_t *)prefix_, sizeof prefix_ - 1},                                  \
    }

static const struct quo_grant shop_grants[] = {GRANT(WRITE, "default", "shop/"),
                                               GRANT(WRITE, "bank", ""), GRANT(READ, "social", "")};
static const struct quo_grant ops_grants[] = {
    {.right = QUO_RIGHT_READ, .is_everywhere = true, .text = {(const uint8_t *)"*", 1}}};

enum { SHOP, OPS, ANYONE, IDENTITIES };

static const struct quo_access_identity identities[IDENTITIES] = {
    [SHOP] = {.name = "shop", .grants = shop_grants, .grant_count = QUO_COUNT(shop_grants)},
    [OPS] = {.name = "ops",
             .grants = ops_grants,
             .grant_count = QUO_COUNT(ops_grants),
             .rights = QUO_RIGHT_WATCH | QUO_RIGHT_OPERATE},
    [ANYONE] = {.name = "anyone"},
};

static const struct quo_access_token tokens[] = {
    {{1}, &identities[OPS]}, {{1, 1}, &identities[SHOP]}, {{3}, &identities[SHOP]}};
static const struct quo_access_certificate certificates[] = {{"shop.test", &identities[SHOP]},
                                                             {"ops.test", &identities[OPS]}};

static const struct quo_access closed = {
    .identities = identities,
    .tokens = tokens,
    .certificates = certificates,
    .identity_count = ANYONE,
    .token_count = QUO_COUNT(tokens),
    .certificate_count = QUO_COUNT(certificates),
};

/* A certificate is the one name that it has. */
static inline bool has_name(const void *certificate, const char *name)
{
    return strcmp(certificate, name) == 0;
}

static inline bool may(int who, enum quo_right right, const char *ns, const char *key)
{
    return quo_identity_may_access(&identities[who], right, quo_slice_of(ns), key != NULL,
                                   quo_slice_of(key != NULL ? key : ""));
}

#endif
