// Builds the requests of the HTTP interface.
import { bytesOf, encode, milliseconds, pathOf } from './arguments.js';
import { DURATIONS, PAGE, UNRESERVED } from './limits.js';

const ATTEMPT = 30000; // an attempt gets half of the time that is left, but at most this
export const DOTS = /^\.\.?$/; // fetch() drops these from a path, however they are encoded

/* Builds a request for one key, counter, timeline or set. `rest` ends the path. */
export function about(method, kind, namespace, key, ask, rest = '') {
    const text = typeof key === 'string' && UNRESERVED.test(key) ? key : encode(bytesOf('the key', key));
    if (text === '')
        throw new TypeError('a key has at least one byte');
    if (DOTS.test(text))
        throw new TypeError(`fetch() cannot ask for a path that ends with ${text}: use batch()`);
    return { method, path: `${pathOf(kind, namespace)}/${text}${rest}`, namespace, ask,
        isWrite: method !== 'GET' };
}

/* Builds the read of a percent-encoded name from a listing. Other clients can write names that no
 * path of fetch() can hold; the read of such a name has a `line`, and is sent as a batch. */
export function aboutListed(kind, namespace, name, ask) {
    const op = { kv: 'get', timelines: 'entries', sets: 'elements', counters: 'counter' }[kind];
    return { method: 'GET', path: `${pathOf(kind, namespace)}/${name}`, namespace, ask,
        line: DOTS.test(name) ? { op, ns: namespace, key: name } : undefined };
}

/** @returns {[string, RequestInit]} */
export function asBatch(line, { 'Session-Token': token, ...headers }) {
    return ['/v1/batch', { method: 'POST', body: JSON.stringify({ ...line, 'session-token': token }),
        headers: { ...headers, 'Content-Type': 'application/x-ndjson' } }];
}

export function listing(namespace, prefix, ask, query = {}) {
    return { method: 'GET', path: pathOf('kv', namespace), namespace, ask,
        query: { prefix: bytesOf('the prefix', prefix), limit: PAGE, ...query } };
}

/* Returns the path and query for one attempt, and how long to wait for the proxy. Half of the time
 * `left` is kept for another proxy, but `within` is not cut short. */
export function attemptOf({ path, query, ask = {}, namespace, isTimed, wait = 0 }, left) {
    const all = { ...query, ...ask };
    if (all.within >= left) // earlier attempts have waited already
        all.within = milliseconds(left / 2);
    const { within = 0, timeout = DURATIONS.timeout } = all;
    const more = Math.min((left - within) / 2, ATTEMPT);
    if (namespace || isTimed)
        all.timeout = Math.min(within + milliseconds(0.9 * more), timeout);
    if (wait)
        all.wait = wait % 1 ? `${milliseconds(1000 * wait)}ms` : `${wait}s`;
    const text = Object.entries(all).map(([name, value]) => `${name}=${encode(value)}`).join('&');
    return { target: text ? `${path}?${text}` : path, patience: within + more + 1000 * wait,
        parameters: all };
}
