// Makes a transaction take effect once, by a key that it creates.
import { ConditionFailed, QuorateError } from './errors.js';
import { Line, MEMBERS, linesOfTransaction, packed } from './lines.js';

export const TRANSACTION = ['timeout', 'marker', 'idempotencyKey']; // the options of a transaction

/* The marker names the transaction, and the Idempotency-Key only this call. An older key would be
 * replayed even after a restore has undone the transaction. */
export async function withMarker(lines, call, send) {
    const { marker } = call.options;
    if (marker === undefined)
        return send(lines);
    if (call.isKeyGiven)
        throw new TypeError('a transaction with a marker should have no idempotencyKey: to repeat ' +
            'it, give the same marker');
    const given = linesOfTransaction(lines);
    if (given.length === 0)
        throw new TypeError('a transaction with a marker should have at least one line');
    const { ns } = packed(MEMBERS.get(given[0]) ?? given[0]);
    const own = Line.put(ns, marker, '', { ttl: 'none', onlyNew: true });
    call.isKeyGiven = true; // An earlier call may have taken effect, so an outage proves nothing.
    try {
        return (await send([own, ...given])).slice(1);
    } catch (error) {
        if (error instanceof ConditionFailed && error.failedLine === own)
            return [];
        if (error instanceof QuorateError)
            Object.assign(error, { line: error.line - 1 || undefined, idempotencyKey: undefined });
        throw error;
    }
}
