#include "proxy/program/places.h"

#include "quorate/base.h"
#include "quorate/limits.h"

#define BESIDE_MAX (QUO_HTTP_EXTRA_MAX + QUO_HTTP_LINGERING_MAX)

uint64_t quo_places_wanted(uint64_t connections, uint32_t loops)
{
    return connections + (uint64_t)loops * BESIDE_MAX;
}

struct quo_places quo_places_share(uint64_t descriptors, uint64_t connections, uint32_t loops)
{
    const uint64_t of_loop = QUO_MAX(descriptors / loops, 3);
    const uint64_t wanted = (connections + loops - 1) / loops;
    const uint64_t left = of_loop > wanted ? of_loop - wanted : 0;
    /* Without places beside the connections nobody would learn how a busy proxy is doing. */
    const uint32_t beside = (uint32_t)QUO_MIN(QUO_MAX(left, QUO_MAX(of_loop / 2, 2)), BESIDE_MAX);
    const uint32_t extras = QUO_MIN(beside / 2, QUO_HTTP_EXTRA_MAX);

    return (struct quo_places){
        .connections = QUO_MIN(connections, (of_loop - beside) * loops),
        .extras = extras,
        .lingering = beside - extras,
    };
}
