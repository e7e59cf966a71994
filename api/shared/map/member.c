/* Turns a member's identity into a DNS name, and looks for it in a certificate. */
#include "quorate/member.h"

#include <inttypes.h>
#include <stdio.h>

#include "quorate/testpoints.h"

#define DIGITS 16u

/* Returns 0 if the name is not a replica id. DNS names are case-insensitive. */
static uint64_t parse_replica_id(struct quo_slice name)
{
    uint64_t replica = 0;

    if (name.len != DIGITS)
        return 0;
    for (size_t i = 0; i < DIGITS; i++) {
        const int digit = quo_hex_digit(name.data[i]);
        if (digit < 0)
            return 0;
        replica = replica << 4 | (uint64_t)digit;
    }
    return replica;
}

void quo_member_add_dns_name(struct quo_member_names *names, struct quo_slice dns_name)
{
    const uint64_t replica = parse_replica_id(dns_name);

    if (quo_slice_equal(dns_name, quo_slice_of("proxy")))
        names->proxy = true;
    else if (replica != 0 && names->replica_count < QUO_MEMBER_REPLICAS_MAX)
        names->replicas[names->replica_count++] = replica;
}

bool quo_member_is_in_certificate(const struct quo_member_names *names, uint64_t replica)
{
    if (QUO_MUTANT(CERTIFICATE_OF_ANYBODY))
        return true;
    if (replica == 0)
        return names->proxy;
    for (uint32_t i = 0; i < names->replica_count; i++) {
        if (names->replicas[i] == replica)
            return true;
    }
    return false;
}

const char *quo_member_format_dns_name(uint64_t replica, char out[QUO_MEMBER_TEXT])
{
    if (replica == 0)
        snprintf(out, QUO_MEMBER_TEXT, "proxy");
    else
        snprintf(out, QUO_MEMBER_TEXT, "%016" PRIx64, replica);
    return out;
}
