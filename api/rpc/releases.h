/* Which releases this one runs beside, in the words of logs and status (deploy/docs/upgrade.md). */
#ifndef QUORATE_RPC_RELEASES_H
#define QUORATE_RPC_RELEASES_H

#include "quorate/rpc.h"

/* This tells an operator what to do about a release that is too old. */
#define QUO_UPGRADE_ADVICE                                                                         \
    "upgrade its processes to 0.5.0 first, or stop them all and start the new release"

/* Returns the release whose newest protocol version this is, if that is too old. Returns NULL
 * otherwise, and for 0, which stands for a peer that has never greeted. */
static inline const char *quo_release_if_too_old(uint64_t protocol)
{
    static const char *const releases[QUO_PROTOCOL_OLDEST] = {NULL,    "0.1.0", "0.1.0", "0.1.0",
                                                              "0.1.0", "0.2.0", "0.2.0", "0.3.0"};

    return protocol < QUO_PROTOCOL_OLDEST ? releases[protocol] : NULL;
}

#endif
