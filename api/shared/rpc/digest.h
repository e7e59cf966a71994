/* The field `steady` of DIGESTED is 0, 1, or the value below. */
#ifndef QUORATE_RPC_DIGEST_H
#define QUORATE_RPC_DIGEST_H

/* The node's key index disagreed with a record. It says so only once, and rebuilds the index. */
#define QUO_DIGESTED_INDEX_WRONG 2u

#define QUO_PROTOCOL_SLICES 15u /* This is the first version with DIGEST_SLICE (rpc.h). */

#endif
