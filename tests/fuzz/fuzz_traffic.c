/* The traffic reports that a proxy gets from other proxies. */
#include "tests/fuzz/fuzz.h"

#include "proxy/http/health/traffic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct quo_map map = {
        .namespace_count = 2, .namespaces = {{.id = 1, .name = "bank"}, {.id = 2, .name = "_own"}}};
    static struct quo_traffic_sum sum;

    memset(&sum, 0, sizeof sum);
    quo_traffic_add_reports(&sum, &map, quo_slice(data, size));
    QUO_INVARIANT(sum.namespace_count <= 1);
    QUO_INVARIANT(quo_traffic_overloaded_percent(sum.namespaces) +
                      quo_traffic_failed_percent(sum.namespaces) <=
                  100);
    for (uint32_t i = 0; i < sum.key_count; i++)
        QUO_INVARIANT(sum.keys[i].ns == 1 && sum.keys[i].len <= QUO_TRAFFIC_TEXT_MAX);
    return 0;
}
