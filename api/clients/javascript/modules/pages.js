// Reads listings page by page, and fetches the values that were too large for a page.
import { pageOf, valueOf, valueOfRow } from './answers.js';
import { encode, limitOf, pathOf } from './arguments.js';
import { READ_AS_OF } from './call.js';
import { unlessNotFound } from './errors.js';
import { PAGE } from './limits.js';
import { DOTS, aboutListed } from './requests.js';
import { Entry } from './results.js';

/* Yields each page of a listing. `cursor` names the page's member, and the query parameter,
 * that says where the next page begins. */
export async function* readPages(sender, first, call, cursor = 'cursor') {
    for (let request = first; ;) {
        call.restart();
        const answer = await sender.read(request, call);
        const page = pageOf(answer);
        yield { request, answer, page };
        if (page[cursor] === null)
            return;
        request = { ...request, query: { ...request.query, [cursor]: page[cursor] } };
        // A listing's cursor takes the place of its bounds.
        if (!page.entries) {
            delete request.query.after;
            delete request.query.before;
        }
    }
}

/* Yields what `make` returns for each row in the pages' `list`, up to the call's limit. Rows
 * for which it returns null are gone, and do not count. */
export async function* readRows(sender, request, call, list, make, cursor) {
    let left = limitOf(call.options);
    for await (const { page, answer } of readPages(sender, request, call, cursor)) {
        for (const row of page[list]) {
            const made = await make(row, answer.receipt);
            if (made === null)
                continue;
            yield made;
            if (--left === 0)
                return;
        }
    }
}

/* Fetches a value that was too large for its page. Returns null if it is gone. */
async function findValue(sender, request, call) {
    call.restart();
    return sender.read(request, call).then(valueOf, unlessNotFound(null));
}

export async function valueOfKey(sender, namespace, row, receipt, call) {
    const ask = call.options.level || call.ask.snapshot ? call.ask : { level: 'strong' };
    return valueOfRow(row, row.etag, receipt) ??
        findValue(sender, aboutListed('kv', namespace, row.key, ask), call);
}

export async function entryOfRow(sender, timeline, row, receipt, call) {
    const value = valueOfRow(row, `"${row.id.slice(0, 32)}"`, receipt) ?? await findValue(sender,
        { ...timeline, path: `${timeline.path}/entries/${row.id}`, query: {},
            line: timeline.line && { ...timeline.line, op: 'entry', id: row.id } }, call);
    return value && new Entry(value, row.id);
}

export async function hasElement(sender, set, element, call, name) {
    if (!set.line && !DOTS.test(element))
        return sender.read({ ...set, path: `${set.path}/elements/${encode(element)}` }, call, name)
            .then(() => true, unlessNotFound(false));
    for await (const { page } of readPages(sender, { ...set, query: { limit: PAGE } }, call))
        if (page.elements.includes(element))
            return true;
    return false;
}

export async function readMany(sender, kind, namespace, names, query, options) {
    const call = sender.begin(options, READ_AS_OF);
    const request = { method: 'POST', path: `${pathOf(kind, namespace)}:get`, namespace, query,
        ask: call.ask, headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify({ names }), names };
    if (names.length === 0)
        return { items: [] };
    const answer = await sender.read(request, call, names[0]);
    return { items: pageOf(answer).items, receipt: answer.receipt };
}
