/* These tests check which identities the DNS names of a certificate prove. */
#include "quorate/member.h"
#include "tests/support/test.h"

TEST(only_whole_ids_count_and_no_more_than_the_limit)
{
    static const char *const hosts[] = {"proxy-1", "00000000000000010", "000000000000000g"};
    struct quo_member_names names = {0};
    char name[QUO_MEMBER_TEXT];

    for (size_t i = 0; i < QUO_COUNT(hosts); i++)
        quo_member_add_dns_name(&names, quo_slice_of(hosts[i]));
    for (uint64_t id = 0; id <= QUO_MEMBER_REPLICAS_MAX + 1; id++) {
        assert_false(quo_member_is_in_certificate(&names, id));
        quo_member_add_dns_name(&names, quo_slice_of(quo_member_format_dns_name(id, name)));
        assert_int_equal(quo_member_is_in_certificate(&names, id), id <= QUO_MEMBER_REPLICAS_MAX);
    }
}
