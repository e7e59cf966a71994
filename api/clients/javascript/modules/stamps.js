// Stamps the library's Idempotency-Keys with who remembers them, and for how long.
//
// A cluster takes a key that it does not remember for a new write. Programs pass keys on to other
// processes, so all that is needed to notice this has to be in the key itself.
import { newKey } from './call.js';

// Both libraries write and read this: the keeper, the time by the client's clock and by the
// cluster's, and the seconds. update() appends the number of its turn.
const STAMPED = /^[-0-9a-f]{32,36}(~([0-9a-f]*\.\d+)~(\d+)~(\d+)~(\d+))(\/\d+)?$/;
const USUAL_RETENTION = 600, TRANSACTION_RETENTION = 86400; // seconds
// A key is given up this many seconds early, or after nine tenths of its time if that is later,
// because its request still has to arrive.
const STAMP_MARGIN = 60;
export const FORGOTTEN = { type: '/problems/history-lost', title: 'The write is no longer remembered',
    detail: 'Its idempotency key is too old, or was made for another cluster or namespace, so ' +
        'sending it could make the write take effect twice.',
    do: 'Read the data to find out whether the write took effect.' };

/* `keeper` names the cluster and the namespaces that remember a write for `seconds`. That
 * cluster's clock is `lead` milliseconds ahead of this machine's. */
export class Memory {
    /* The sum of the ids does not depend on the order of a transaction's lines. */
    constructor({ id: cluster, lead }, namespaces, isTransaction) {
        const least = Math.min(...namespaces.map((one) => one.idempotency_retention ?? USUAL_RETENTION));
        this.keeper = `${cluster}.${namespaces.reduce((sum, { id = 0 }) => sum + id, 0)}`;
        this.seconds = isTransaction ? Math.max(least, TRANSACTION_RETENTION) : least;
        this.lead = lead;
    }

    /* Returns what is appended to a new key. */
    stamp() {
        const times = [0, this.lead].map((lead) => Math.floor((Date.now() + lead) / 1000));
        return `~${this.keeper}~${times.join('~')}~${this.seconds}`;
    }

    /* Returns the time until which the key may be sent again. The retention may have changed since
     * it was made. It has to be young by both clocks, because this may be another machine, and the
     * header Date may come from a load balancer. */
    endOf(key) {
        const stamp = STAMPED.exec(key);
        if (!stamp)
            return Infinity;
        const seconds = Math.min(this.seconds, Number(stamp[5]));
        const began = Math.min(1000 * Number(stamp[3]), 1000 * Number(stamp[4]) - this.lead);
        return stamp[2] === this.keeper ? began + 1000 * (seconds - Math.min(STAMP_MARGIN, seconds / 10)) : 0;
    }
}

export function isStamped(key) {
    return STAMPED.test(key);
}

/* Returns a new key with the same stamp. */
export function otherKey(key) {
    return newKey() + (STAMPED.exec(key)?.[1] ?? '');
}
