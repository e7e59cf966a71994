#include "quorate/member.h"

#include <inttypes.h>
#include <stdio.h>

#include "quorate/testpoints.h"

#define DIGITS 16u

/* Returns a number above 15 if `c` is not a hexadecimal digit. DNS names are case-insensitive. */
static uint8_t digit_of(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : UINT8_MAX;
}

/* Returns 0 if the name is not a replica id. */
static uint64_t replica_of(struct quo_slice name)
{
    uint64_t replica = 0;

    if (name.len != DIGITS)
        return 0;
    for (size_t i = 0; i < DIGITS; i++) {
        const uint8_t digit = digit_of(name.data[i]);
        if (digit > 15)
            return 0;
        replica = replica << 4 | digit;
    }
    return replica;
}

void quo_member_add_name(struct quo_member_names *names, struct quo_slice dns_name)
{
    const uint64_t replica = replica_of(dns_name);

    if (quo_slice_equal(dns_name, quo_slice_of("proxy")))
        names->proxy = true;
    else if (replica != 0 && names->replica_count < QUO_MEMBER_REPLICAS_MAX)
        names->replicas[names->replica_count++] = replica;
}

bool quo_member_is_named(const struct quo_member_names *names, uint64_t replica)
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

const char *quo_member_name(uint64_t replica, char out[QUO_MEMBER_TEXT])
{
    if (replica == 0)
        snprintf(out, QUO_MEMBER_TEXT, "proxy");
    else
        snprintf(out, QUO_MEMBER_TEXT, "%016" PRIx64, replica);
    return out;
}
