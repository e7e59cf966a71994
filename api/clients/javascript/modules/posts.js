// Writes and deletes a post with its copies in many timelines.
import { jsonOf } from './answers.js';
import { binaryOf, bytesOf, contentOf, entryIdOf, entryIdsOf, isKey, need, several,
    ttlOf } from './arguments.js';
import { sendBatch } from './batches.js';
import { QuorateError, cancelled, errorOf, isPassing, recast, slugOf } from './errors.js';
import { BATCH_LENGTH, BATCH_LINES } from './limits.js';
import { about } from './requests.js';

export function post(sender, namespace, name, value, followers, call) {
    const { body, headers } = contentOf(value, call.options.contentType);
    const query = ttlOf(call.options.ttl), { id } = entryIdsOf(call.options);
    const type = headers['Content-Type'];
    const line = { op: 'append', ns: namespace, ...query, 'content-type': type,
        ...(type && typeof value === 'string' ? { value } : { base64: btoa(binaryOf(body)) }) };
    // After a weak append, a repetition could get another id, and make each copy twice.
    const ask = { level: call.ask.level === 'all' ? 'all' : 'strong' };
    const request = { ...about('POST', 'timelines', namespace, name, ask), body, headers, query };
    return fanOut(sender, line, followers, call, id, async () =>
        jsonOf(await sender.write('append', request, call, name)).id);
}

export async function deletePost(sender, namespace, name, id, followers, call) {
    const request = about('DELETE', 'timelines', namespace, name, call.ask,
        `/entries/${entryIdOf('id', id)}`);
    await fanOut(sender, { op: 'delete-entry', ns: namespace }, followers, call, undefined,
        () => sender.write('delete-entry', request, call, name).then(() => id));
}

/* Writes the author's timeline unless the id is known, and then sends the line for each follower,
 * with that id. Only one batch is in memory at a time. */
async function fanOut(sender, line, followers, call, id, writeOriginal) {
    const size = (line.value ?? line.base64 ?? '').length;
    const groups = groupsOfNames(followers,
        Math.max(1, Math.min(BATCH_LINES, Math.floor(BATCH_LENGTH / size))));
    const missing = [];
    let unsent, failure, key;
    async function readNames() {
        unsent = undefined; // It stays so if reading fails.
        unsent = (await groups.next()).value ?? [];
    }
    try {
        await readNames();
        id ??= await writeOriginal();
        [key, call.key] = [call.key, undefined];
        const copy = { namespace: line.ns, ask: call.ask, isWrite: true };
        while (unsent.length > 0) {
            call.restart();
            // A session token for each copy would be costly, and few authors read their copies.
            await sender.namespace(line.ns, call);
            call.lane = sender.session.isReliedOnBy(copy) ? '' : 'copies';
            const answers = await sendBatch(sender,
                unsent.map((one) => ({ ...line, ...call.ask, id, key: one })), call, true);
            missing.push(...unsent.filter((_, place) => answers[place].problem));
            unsent = [];
            const failed = answers.filter(({ problem }) => problem);
            // A refusal concerns one name, but an outage would hold up each further batch.
            const outage = failed.find(({ status, problem }) =>
                isPassing({ status, slug: slugOf(problem) }));
            const reason = outage ?? (failure ? undefined : failed[0]);
            if (reason)
                failure = errorOf(reason.problem, reason.status, 'unknown');
            if (outage)
                break;
            await readNames();
        }
        if (failure)
            throw failure;
        return id;
    } catch (thrown) {
        const last = id && thrown === call.options.signal?.reason ? cancelled(thrown) : thrown;
        const known = { entryId: id, idempotencyKey: key ?? call.key };
        if (!(last instanceof QuorateError)) {
            // It keeps its class, but the caller has to be able to go on.
            if (last instanceof Error && Object.isExtensible(last) &&
                    last !== call.options.signal?.reason)
                Object.assign(last, known);
            throw last;
        }
        const error = id ? recast(last, 'unknown',
            " The author's timeline is done, but not those of all followers.") : last;
        const left = unsent && await allNames(groups, missing.concat(unsent)).catch(() => undefined);
        throw Object.assign(error, known, { missing: left });
    }
}

/* An array or a set is checked at once, and an iterator while it is read. */
async function* groupsOfNames(followers, count) {
    const check = (name) => need('the name of a timeline', name,
        isKey(name) && bytesOf('the name of a timeline', name).length > 0,
        'a text or bytes, and not empty');
    if (Array.isArray(followers) || followers instanceof Set)
        followers.forEach(check);
    let group = [];
    const isAsync = followers?.[Symbol.asyncIterator];
    for await (const name of isAsync ? followers : several('followers', followers)) {
        check(name);
        if (group.push(name) === count) {
            yield group;
            group = [];
        }
    }
    if (group.length > 0)
        yield group;
}

async function allNames(groups, names) {
    for await (const group of groups)
        names.push(...group);
    return names;
}
