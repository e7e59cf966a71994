/* Each rule of the judge keeps somebody out who would be let in without it. */
#include "quorate/testpoints.h"
#include "tests/unit/access/fixture.h"

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    return 0;
}

AROUND_EACH_TEST(NULL, teardown);

TEST(a_right_is_one_to_its_namespace)
{
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "social", "shop/x"));
    quo_mutant_planted = QUO_MUTANT_ACCESS_ANY_NAMESPACE;
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "social", "shop/x"));
}

TEST(a_right_is_one_to_its_prefix)
{
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "default", "other/x"));
    quo_mutant_planted = QUO_MUTANT_ACCESS_ANY_KEY;
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "default", "other/x"));
}

TEST(a_certificate_must_be_trusted)
{
    const struct quo_shown shown = {.certificate = "ops.test", .has_name = has_name};
    const struct quo_access_identity *who;

    assert_int_equal(quo_access_identify_client(&closed, &shown, &who), QUO_REFUSAL_CERTIFICATE);
    quo_mutant_planted = QUO_MUTANT_CERTIFICATE_UNTRUSTED;
    assert_int_equal(quo_access_identify_client(&closed, &shown, &who), QUO_REFUSAL_NONE);
}
