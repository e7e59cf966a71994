#include "proxy/http/cluster/instances.h"

#include "proxy/text/words.h"

#define NAME_SIZE 64u
#define ENTRY_SIZE (8u + NAME_SIZE)

static_assert(QUO_NAME_MAX < NAME_SIZE, "a name ends with a NUL");

static size_t count_of(struct quo_slice instances)
{
    return instances.len / ENTRY_SIZE;
}

static uint64_t instance_at(struct quo_slice instances, size_t i)
{
    return quo_get_u64(instances.data + i * ENTRY_SIZE);
}

static const char *name_at(struct quo_slice instances, size_t i)
{
    const char *name = (const char *)instances.data + i * ENTRY_SIZE + 8;

    return name[NAME_SIZE - 1] == '\0' ? name : "";
}

bool quo_instances_have(struct quo_slice instances, uint64_t instance, const char *name)
{
    for (size_t i = 0; i < count_of(instances); i++) {
        if (instance_at(instances, i) == instance && strcmp(name_at(instances, i), name) == 0)
            return true;
    }
    return false;
}

bool quo_instances_add(struct quo_slice instances, uint64_t instance, const char *name,
                       struct quo_text *out)
{
    uint8_t entry[ENTRY_SIZE] = {};

    QUO_REQUIRE(strlen(name) <= QUO_NAME_MAX);
    if (count_of(instances) >= QUO_INSTANCES_MAX)
        return false;
    quo_put_u64(entry, instance);
    quo_slice_copy(entry + 8, quo_slice_of(name));
    if (count_of(instances) > 0)
        quo_text_append(out, instances.data, count_of(instances) * ENTRY_SIZE);
    quo_text_append(out, entry, sizeof entry);
    return !out->failed;
}

static bool is_silent(const struct quo_traffic_sum *reports, uint64_t instance)
{
    for (uint32_t i = 0; i < reports->proxy_count; i++) {
        if (reports->facts[i].values[QUO_FACT_INSTANCE] == instance)
            return false;
    }
    return true;
}

void quo_instances_remove_silent(struct quo_slice instances, struct quo_slice name,
                                 const struct quo_traffic_sum *reports, struct quo_text *out)
{
    for (size_t i = 0; i < count_of(instances); i++) {
        if (!quo_slice_equals_string(name, name_at(instances, i)) ||
            !is_silent(reports, instance_at(instances, i)))
            quo_text_append(out, instances.data + i * ENTRY_SIZE, ENTRY_SIZE);
    }
}

bool quo_has_proxy_reported(const struct quo_traffic_sum *reports, const char *name)
{
    for (uint32_t i = 0; i < reports->proxy_count; i++) {
        if (strcmp(reports->facts[i].name, name) == 0)
            return true;
    }
    return false;
}

static bool is_listed(const struct quo_map *map, const char *name)
{
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        if (strcmp(map->proxies[i].name, name) == 0)
            return true;
    }
    return false;
}

/* The removal of a name needs one report under it, or the operator's word. So it accounts for an
 * only instance, but not for several. */
static bool is_first_replaced(struct quo_slice instances, size_t index, const struct quo_map *map,
                              const struct quo_traffic_sum *reports)
{
    const char *name = name_at(instances, index);
    size_t namesakes = 0;

    if (!is_silent(reports, instance_at(instances, index)))
        return false;
    for (size_t i = 0; i < count_of(instances); i++) {
        if (i == index || strcmp(name_at(instances, i), name) != 0)
            continue;
        if (i < index && is_silent(reports, instance_at(instances, i)))
            return false;
        namesakes++;
    }
    return is_listed(map, name) ? quo_has_proxy_reported(reports, name) : namesakes > 0;
}

const char *quo_instances_find_replaced(struct quo_slice instances, const struct quo_map *map,
                                        const struct quo_traffic_sum *reports, size_t *at)
{
    while (*at < count_of(instances)) {
        if (is_first_replaced(instances, (*at)++, map, reports))
            return name_at(instances, *at - 1);
    }
    return NULL;
}
