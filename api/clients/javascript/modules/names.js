// Lists the names of timelines, sets, counters and ledgers, and deletes what has a prefix.
import { jsonOf, keyOf } from './answers.js';
import { bytesOf, flagOf, need, pathOf } from './arguments.js';
import { isEmpty } from './defaults.js';
import { QuorateError, halfDone } from './errors.js';
import { readPages } from './pages.js';
import { about, listing } from './requests.js';

const COLLECTIONS = ['timeline', 'set', 'counter'];
const LEDGER = '%2F%01ledger'; // The keys of a ledger begin with its name and this.

/* `keys` is the listing of the keys with the same prefix. */
export async function* listNames(sender, kind, keys, call) {
    if (kind === 'ledger') {
        yield* listLedgers(sender, keys, call);
        return;
    }
    for await (const { page } of readPages(sender, { ...keys, path: pathOf(`${kind}s`, keys.namespace) }, call))
        yield* page[`${kind}s`].map(({ name }) => keyOf(name));
}

/* A ledger has a key for each payment, so a page that ends among those skips the rest. */
async function* listLedgers(sender, keys, call) {
    for (let bound = {}; bound;) {
        const request = { ...keys, query: { ...keys.query, order: 'key', ...bound } };
        bound = null;
        for await (const { page } of readPages(sender, request, call)) {
            const found = page.keys.map(({ key }) => key.split(LEDGER));
            yield* found.filter((parts) => parts.length === 2 && !parts[1]).map(([name]) => keyOf(name));
            const [name, rest] = found.at(-1) ?? [];
            if (rest?.startsWith('%2F') && page.cursor) {
                bound = { after: keyOf(`${name}${LEDGER}0`) };
                break;
            }
        }
    }
}

export async function deleteAll(sender, request, name, call) {
    for (let count = 0; ; call.restart()) {
        const { deleted, more } = jsonOf(await sender.write('deletion', request, call, name)
            .catch(halfDone(count > 0, ` ${count} are deleted.`, call)));
        count += deleted;
        if (!more)
            return count;
    }
}

export async function deletePrefix(sender, namespace, prefix, call) {
    const bytes = bytesOf('the prefix', prefix), allTypes = flagOf('allTypes', call.options.allTypes);
    need('the prefix', prefix, bytes.length > 0, 'at least one byte long');
    const count = await deleteAll(sender, { method: 'DELETE', path: pathOf('kv', namespace), namespace,
        ask: call.ask, query: { prefix: bytes }, isWrite: true }, prefix, call);
    const isThorough = (isEmpty(call.ask) ? sender.defaults.write : call.ask)?.level === 'all';
    const keys = listing(namespace, bytes, { level: isThorough ? 'all' : 'quorum' });
    if (allTypes)
        return count + await deleteCollections(sender, keys, call).catch(
            halfDone(true, ' The keys are deleted, but not all of the timelines, sets and counters.', call));
    // The deletion has succeeded, so a failure to look must not fail the call.
    if (allTypes === undefined)
        await warnOfCollections(sender, keys, call.aside(call.timeout)).catch((error) => {
            if (!(error instanceof QuorateError) && error !== call.options.signal?.reason)
                throw error;
        });
    return count;
}

/* In other kinds, a counter is a key. */
async function collectionsIn(sender, namespace, call) {
    return (await sender.namespace(namespace, call)).kind === 'crdt' ? COLLECTIONS : [];
}

async function deleteCollections(sender, keys, call) {
    let count = 0;
    for (const kind of await collectionsIn(sender, keys.namespace, call)) {
        for await (const name of listNames(sender, kind, keys, call)) {
            call.restart();
            count += await deleteAll(sender, about('DELETE', `${kind}s`, keys.namespace, name, call.ask),
                name, call);
        }
    }
    return count;
}

async function warnOfCollections(sender, keys, call) {
    const first = { ...keys, query: { ...keys.query, limit: 1 } }, left = [];
    for (const kind of await collectionsIn(sender, keys.namespace, call))
        if (!(await listNames(sender, kind, first, call).next()).done)
            left.push(`${kind}s`);
    if (left.length > 0)
        console.warn(`deletePrefix() has left the ${left.join(' and ')} with this prefix in namespace ` +
            `${keys.namespace}. Pass allTypes: true to delete them too, or allTypes: false to keep them`);
}
