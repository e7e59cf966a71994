// Replaces a value by what a function makes of it, exactly once.
import { etagOf, valueOf } from './answers.js';
import { conditionOf, contentOf, matching, need, ttlOf } from './arguments.js';
import { newKey } from './call.js';
import { ConditionFailed, NotApplied, QuorateError, errorOf, recast,
    unlessNotFound } from './errors.js';
import { IS_BROWSER } from './limits.js';
import { about } from './requests.js';

const UNDONE = { type: 'history-lost', title: 'The outcome of the update is no longer known',
    detail: 'Its idempotency key was used, but a restore may have undone that write.',
    do: 'Read the value, and update it with a new key if your change is missing.' };
// After a conflict, update() waits up to this long; the limit doubles with each one.
export const CONFLICT_MIN = 5, CONFLICT_MAX = 200;

/** An update's writes have the Idempotency-Keys NAME/0, NAME/1 and so on, each only after the
 * one before was refused. This sends writes that cannot succeed with those keys, up to the
 * first unused one, which a late write of an earlier call then cannot use either. Returns the
 * next turn, and whether an earlier one took effect.
 * @returns {Promise<[number, boolean]>} */
async function closeTurns(sender, write, name, call, fail) {
    const probe = { ...write, headers: { 'If-Match': '"never"' }, body: newKey() };
    for (let turn = 0; ; turn++) {
        call.key = `${name}/${turn}`;
        const refusal = await sender.write('put', probe, call).catch((error) => error);
        const isDone = tookEffectEarlier(refusal, fail);
        if (isDone || refusal instanceof ConditionFailed)
            return [turn + 1, isDone];
    }
}

export async function update(sender, namespace, key, change, options) {
    const call = sender.begin(options, ['contentType', 'ttl', 'idempotencyKey', 'timeout']);
    const { contentType, ttl } = call.options;
    need('the function', change, typeof change === 'function', 'a function');
    // A wrong option must fail before the first request.
    contentOf('', contentType);
    ttlOf(ttl);
    const [read, write] = ['GET', 'PUT'].map((method) =>
        about(method, 'kv', namespace, key, { level: 'strong' }));
    const name = call.key ?
        matching('the idempotencyKey of an update', call.key, /^.{1,240}$/, 'at most 240 characters long') :
        newKey() + (await sender.memory([write], false, call)).stamp();
    // An error gets the key that continues the whole update, instead of that of one write.
    const fail = (last) => {
        const error = call.isKeyGiven && last instanceof NotApplied ? call.verdict(last) : last;
        if (error instanceof QuorateError)
            error.idempotencyKey = call.key && name;
        throw error;
    };
    let [turn, isDone] = call.key ? await closeTurns(sender, write, name, call, fail) : [0, false];
    for (let pause = CONFLICT_MIN; ; pause = Math.min(2 * pause, CONFLICT_MAX)) {
        const began = performance.now();
        const old = await sender.read(read, call, key).then(valueOf, unlessNotFound(null))
            .catch(fail);
        if (isDone)
            return old;
        const { body, headers } =
            contentOf(await change(old), contentType ?? old?.contentType ?? undefined);
        const left = old?.ttl ? Math.max(old.ttl - (performance.now() - began), 1) : 'none';
        const request = { ...write, body, query: ttlOf(ttl ?? (old ? left : undefined)),
            headers: { ...headers, ...conditionOf({ ifMatch: old?.etag, onlyNew: !old }) } };
        call.key = `${name}/${turn}`;
        try {
            const answer = await sender.write('put', request, call, key);
            return Object.assign(valueOf(answer, etagOf(answer)),
                { bytes: body, contentType: headers['Content-Type'] ?? null });
        } catch (error) {
            // Without a key, the conflict may be with the browser's own first attempt.
            if (IS_BROWSER && !call.key && error instanceof ConditionFailed)
                throw recast(error, 'unknown');
            isDone = tookEffectEarlier(error, fail);
            if (!isDone && !call.hasTimeAfter(pause))
                fail(error);
        }
        turn += call.key ? 1 : 0;
        call.doubt = null;
        await call.sleep(pause * Math.random());
    }
}

/* Judges a refused write of an update: true if another call has made the update, false if the next
 * turn may be taken. If the update cannot go on, it calls `fail` with the error. */
function tookEffectEarlier(refusal, fail) {
    if (refusal?.earlierOutcome === 'unknown')
        fail(errorOf(UNDONE, 409, 'unknown'));
    if (!refusal?.earlierOutcome && !(refusal instanceof ConditionFailed))
        fail(refusal);
    return refusal.earlierOutcome === 'applied';
}
