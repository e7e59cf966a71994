#include "proxy/service/name.h"

#define XXH_INLINE_ALL
#include "api/shared/base/name_hash.h"

/* Any odd number with evenly spread bits gives each namespace its own offset. */
#define NAMESPACE_STEP UINT64_C(0x9e3779b97f4a7c15)

/* The namespace must not go into the seed: XXH3 adds that to the key's bytes before it mixes them,
 * so similar keys of neighbouring namespaces would share a hash. */
struct quo_name quo_name_of(uint64_t seed, uint32_t ns, struct quo_slice key)
{
    return (struct quo_name){
        .hash = quo_hash_with_secret(seed, key) + ns * NAMESPACE_STEP,
        .ns = ns,
        .key = key,
    };
}
