// Takes, renews and releases a lock, and keeps its waiters in order.
import { keyOf } from './answers.js';
import { bytesOf, encode, milliseconds, need, ttlOf } from './arguments.js';
import { sendBatch, transact } from './batches.js';
import { Call, newKey } from './call.js';
import { ConditionFailed, NotApplied, QuorateError, errorOf, isPassing, recast, slugOf,
    unlessNotFound } from './errors.js';
import { PAUSE_MAX, PAUSE_MIN, WAIT_SECONDS } from './limits.js';
import { Line, MEMBERS, SentLine, linesOfTransaction, resultOfLine } from './lines.js';
import { TRANSACTION, sendOnce } from './payments.js';
import { about, aboutListed } from './requests.js';
import { resultsOf } from './results.js';
import { kindOf, sleepInBackground } from './waits.js';

export const LOCK_TTL = 10000;
const LOCK_MARK = 'quorate-lock '; // the value of a lock's key is this and its holder's random name
const LOCK_KEY_BYTES = 4000; // a lock with a longer name has no room for the names of its queue
const LOCK_ORDER = /^\{("[0-9a-f]{16}":1(,(?=")|(?=\})))*\}$/; // the ids of a lock's waiters
const TICKET_TTL = 5000; // the ticket of a waiter that has died lasts at most this long
const UNCLAIMED = 2000; // a waiter loses its place if it leaves a free lock alone for this long

/* One caller's use of a lock. Its requests are never cancelled halfway: if the caller gives up, they
 * end in the background, and what they have left is removed.
 *
 * A lock is two keys, whose value is the holder's name; that of release 0.6.0 is empty. KEY expires
 * unless it is renewed. KEY.fence is written once by each holder, so its ETag can guard the holder's
 * transactions whatever the renewals are doing.
 *
 * The callers of one client wait for each other, and only the first asks the cluster. If it has to
 * wait there, it keeps a ticket KEY.lock-queue.ID alive, appends ID to the JSON object in
 * KEY.lock-queue-order, and watches the ticket before its own. That queue only gives the order: a
 * waiter that misses its place tries too early, and is refused by KEY.
 *
 * Keys are percent-encoded here, so that they can be compared. */
export class Lease {
    token = '';
    isHeld = false;
    lost = new AbortController();
    #cluster; #sender; #namespace; #key; #fence; #queue; #order; #hasQueue; #ttl; #ticketTtl; #timeout;
    #id = newKey().slice(-16);
    #name = LOCK_MARK + newKey();
    #stop = new AbortController();
    #pauses; // a call that only waits, until the caller is done
    #work = Promise.resolve(); // taking and renewing
    #etag; // the last one that it has given KEY
    #doubt = null; // an attempt whose outcome is unknown
    #gone = []; // these waiters have left or died, but may still be listed
    #ticketDue = 0;
    #renewed = 0;

    constructor(sender, namespace, key, ttl) {
        need('the ttl of a lock', ttl, ttl !== 'none', 'a duration, or a dead holder keeps it');
        this.#key = about('GET', 'kv', namespace, key, {}).path.split('/').at(-1);
        this.#fence = `${this.#key}.fence`;
        this.#queue = `${this.#key}.lock-queue`;
        this.#order = `${this.#queue}-order`;
        this.#hasQueue = bytesOf('the key', key).length <= LOCK_KEY_BYTES;
        this.#cluster = sender.cluster;
        this.#sender = sender;
        this.#namespace = namespace;
        this.#ttl = parseInt(ttlOf(ttl).ttl);
        this.#ticketTtl = Math.min(this.#ttl, TICKET_TTL);
        this.#timeout = Math.min(this.#ttl, sender.cluster.timeout);
        this.#pauses = new Call({ signal: this.#stop.signal }, [], Infinity);
    }

    // The caller's side

    take(wait) {
        const taken = this.#take(performance.now() + wait);
        this.#work = taken.then(() => this.#renew(), () => {}).then(() => {
            if (!this.#stop.signal.aborted && this.isHeld)
                this.#makeWay();
        });
        return taken;
    }

    /* Gives back all that it has. The result waits for one try, and not for long. */
    end() {
        this.#stop.abort();
        const tried = new Promise((resolve) => this.#work.then(() => this.#giveBack(resolve)));
        return new Call({}, [], Infinity).waitFor(tried, this.isHeld ? this.#timeout : PAUSE_MAX);
    }

    async transaction(lines, options) {
        const call = this.#sender.begin(options, TRANSACTION);
        return sendOnce(this.#sender, lines, call, (whole) => this.#fenced(whole, call));
    }

    /* The proxy remembers a former holder's refusal under its Idempotency-Key. So every holder that
     * meets one goes on with the same next key, and at most one of those takes effect. */
    async #fenced(lines, call) {
        const given = linesOfTransaction(lines), start = `${encode(this.#namespace)}/kv/`;
        for (const line of given) {
            const sent = new SentLine(MEMBERS.get(line) ?? line), record = sent.record();
            if (['check', 'book'].includes(sent.members.op))
                continue;
            if (record === start + this.#key || record === start + this.#fence ||
                record.startsWith(start + this.#queue))
                throw new TypeError(`a line has the key ${record.slice(start.length)}, which the ` +
                    'lock itself uses: the lock should have another name than the data');
        }
        const check = { ...MEMBERS.get(this.#checkOfFence()), prefer: 'check=fence' }, ownKey = call.key;
        for (let number = 2; ; number++) {
            try {
                const results = await transact(this.#sender, [...given, check], call);
                return resultsOf(results.slice(0, -1), results.wasMadeBefore);
            } catch (error) {
                if (!(error instanceof QuorateError))
                    throw error;
                error.idempotencyKey = ownKey ?? error.idempotencyKey;
                if (error.earlierOutcome === 'not-applied' && error.failedLine === check) {
                    error.earlierOutcome = 'unknown';
                    error.remedy = 'Find out by reading its keys, before you use a new Idempotency-Key.';
                    throw recast(error, error.outcome, ' But a later holder of the lock may have ' +
                        'repeated the earlier one with success.');
                }
                if (!(error instanceof ConditionFailed && error.failedLine === check))
                    throw error;
                if (call.payment && error.isReplayed) // A payment counts its keys itself.
                    throw error;
                if (!(ownKey && (error.isReplayed || error.etag === this.token)))
                    throw this.#lose('It has been released, or somebody else has taken it.', error);
            }
            // The key may have no room for a suffix, and not every runtime has a hash function.
            const digest = [...ownKey].reduce((sum, sign) => 256n * sum + BigInt(sign.charCodeAt(0)), 0n);
            [call.key, call.doubt] = [`holder-${number}-${digest % 3n ** 80n}`, null];
        }
    }

    // Taking it

    async #take(end) {
        await this.#waitForOwnCallers(end);
        for (let pause = PAUSE_MIN; ; pause = Math.min(2 * pause, PAUSE_MAX)) {
            try {
                await this.#undoAttempt();
                this.token = '';
                return await this.#takeWhenFree(end);
            } catch (error) {
                const left = end - performance.now();
                if (!(error instanceof QuorateError && isPassing(error)) ||
                    error.slug === 'not-trusted' || left <= 0)
                    throw error;
                await this.#pauses.sleep(Math.min(pause + Math.min(error.retryAfter, TICKET_TTL), left + 1));
            }
        }
    }

    async #takeWhenFree(end) {
        for (let fence, isFirst = true; ; isFirst = false) { // a dead holder may have left a fence
            const isLast = performance.now() >= end;
            const refusal = await this.#attempt(fence, this.#hasQueue && isFirst && !isLast);
            if (!refusal) {
                this.isHeld = !this.#stop.signal.aborted;
                return;
            }
            const seen = await this.#waitInQueue(end), tried = fence, found = seen.get(this.#fence);
            fence = found?.ttl ? undefined : found?.etag;
            if (isLast && (this.#heldKey(seen) || fence === tried))
                throw this.#busy(refusal);
        }
    }

    #busy({ slug, status, outcome, etag, ttl, receipt, line, failedLine, requestId }) {
        return errorOf({ type: slug, title: 'The lock is not free',
            detail: `Others hold the lock ${this.#key} of namespace ${this.#namespace}, or are ahead ` +
                'in its queue.',
            do: 'Try again, or give a longer wait.' }, status, outcome,
        { etag, ttl, receipt, line, failedLine, requestId });
    }

    async #waitForOwnCallers(end) {
        const { lockCallers } = this.#cluster, name = `${this.#namespace}/${this.#key}`;
        const callers = lockCallers.get(name) ?? new Map();
        const turn = new Promise((resolve) => lockCallers.set(name, callers.set(this, resolve)));
        if (callers.size > 1)
            await this.#pauses.waitFor(turn, Math.ceil(end - performance.now()) + 1);
    }

    /* Lets the client's next caller ask the cluster. */
    #makeWay() {
        const { lockCallers } = this.#cluster, name = `${this.#namespace}/${this.#key}`;
        const callers = lockCallers.get(name);
        callers?.delete(this);
        const [begin] = callers?.values() ?? [];
        if (begin)
            begin();
        else
            lockCallers.delete(name);
    }

    /* Returns the refusal, or null if the lock is taken. */
    async #attempt(oldFence, needsEmptyQueue) {
        this.#pauses.check();
        const lines = [this.#put(this.#key), this.#put(this.#fence, oldFence)];
        if (needsEmptyQueue)
            lines.push(Line.check(this.#namespace, keyOf(this.#order), { onlyNew: true }));
        this.#renewed = performance.now();
        return this.#sendAttempt(lines).then(() => null, (error) => {
            if (error instanceof ConditionFailed)
                return error;
            if (!(error instanceof NotApplied) && error?.idempotencyKey)
                this.#doubt = { lines, idempotencyKey: error.idempotencyKey };
            throw error;
        });
    }

    async #sendAttempt(lines, idempotencyKey) {
        [this.#etag, this.token] =
            await transact(this.#sender, lines, this.#call('take', this.#timeout, { idempotencyKey }));
    }

    /* Any value that expires counts as a holder. It may have been written with curl, or belong to
     * another lock, whose name is KEY.fence. */
    #heldKey(seen) {
        return [this.#key, this.#fence].find((key) => seen.get(key)?.ttl);
    }

    /* Waits until the lock is worth another attempt, and returns the last look at it. */
    async #waitInQueue(end) {
        for (;;) {
            const seen = await this.#lookAtLock(), held = this.#heldKey(seen);
            const order = seen.get(this.#order), waiters = Object.keys(order?.json() ?? {});
            this.#gone = this.#gone.filter((one) => waiters.includes(one));
            if (performance.now() >= end || (!held && this.#ahead(waiters).length === 0))
                return seen;
            this.#pauses.check();
            // If it has lost its place, the old ticket must expire, because a waiter that is now
            // ahead of it may still be watching that.
            if (this.#hasQueue && this.#ticketDue && !waiters.includes(this.#id))
                [this.#id, this.#ticketDue] = [newKey().slice(-16), performance.now()];
            const mustJoin = this.#hasQueue && (!waiters.includes(this.#id) || this.#gone.length > 0 ||
                order.ttl <= 2 * this.#ticketTtl);
            const ahead = this.#ahead(mustJoin ? await this.#join() : waiters);
            if (ahead.length > 0) {
                // The first waiter takes a free lock at once, or else it has died or stalled.
                const isDue = ahead.length === 1 && !held, time = isDue ? UNCLAIMED : 1000 * WAIT_SECONDS;
                if (await this.#isGone(`${this.#queue}.${ahead.at(-1)}`, time, end) ||
                    (isDue && performance.now() < end))
                    this.#gone.push(ahead.at(-1));
            } else if (held) { // the first waiter comes back in time to keep the order from expiring
                await this.#isGone(held, this.#ticketTtl, end);
            }
        }
    }

    #ahead(waiters) {
        const earlier = waiters.includes(this.#id) ? waiters.slice(0, waiters.indexOf(this.#id)) : waiters;
        return earlier.filter((one) => !this.#gone.includes(one));
    }

    /* Returns all waiters. If the order has no room, this one waits without a place. */
    async #join() {
        await this.#keepTicket();
        // A repeated patch may not return the value. The next look then shows it.
        const [{ status, value = '{}' }] = await this.#send([this.#changeOfOrder(1)]);
        this.#hasQueue = status < 300;
        return Object.keys(JSON.parse(value));
    }

    async #keepTicket() {
        if (!this.#hasQueue || performance.now() < this.#ticketDue)
            return;
        this.#ticketDue = performance.now() + 2 / 3 * this.#ticketTtl;
        await this.#send([Line.put(this.#namespace, keyOf(`${this.#queue}.${this.#id}`), this.#name,
            { ttl: this.#ticketTtl })]);
    }

    /* Returns whether the key is deleted or expires in that time. If the waits of other locks have
     * all turns, it only pauses. */
    async #isGone(key, time, waitEnd) {
        const end = Math.min(performance.now() + time, waitEnd), { turns } = this.#cluster;
        const read = aboutListed('kv', this.#namespace, key, { level: 'strong' });
        for (let left; (left = end - performance.now()) > 0;) {
            await this.#keepTicket();
            const call = this.#call('watch', Math.min(left, PAUSE_MAX), { signal: this.#stop.signal });
            try {
                if (!await turns.take(kindOf([], call), call))
                    return false;
                const until = this.#hasQueue ? Math.min(end, this.#ticketDue) : end;
                const wait = Math.max(until - performance.now(), 0) + 2;
                call.timeout = this.#cluster.timeout;
                call.restart(wait);
                if (await this.#sender.hasChanged(read, '*', wait / 1000, call)
                    .then(() => false, unlessNotFound(true)))
                    return true;
            } finally {
                turns.end(call);
            }
        }
        return false;
    }

    // Holding it

    /* Runs until the lock is released or lost. Its time counts from before each request, so the
     * holder gives up no later than the key expires. */
    async #renew() {
        const ttl = this.#ttl;
        let cause;
        while (!this.#stop.signal.aborted && !this.lost.signal.aborted) {
            try {
                await this.#pauses.sleep(Math.max(this.#renewed + ttl / 3 - performance.now(),
                    Math.min(PAUSE_MIN, ttl / 10)));
                const began = performance.now(), end = this.#renewed + 0.9 * ttl;
                if (began >= end) {
                    const reason = cause?.message?.split('\n')[0] ?? 'This process has stalled.';
                    this.#lose(`It could not be renewed in time: ${reason}`, cause);
                } else if (await this.#renewOnce(end)) {
                    [this.#renewed, cause] = [began, undefined];
                }
            } catch (error) {
                cause ??= error; // later attempts may fail only for lack of time
            }
        }
    }

    async #renewOnce(end) {
        const call = () =>
            this.#call('renew', Math.min(milliseconds(end - performance.now()), this.#timeout));
        try {
            const lines = [this.#put(this.#key, this.#etag), this.#checkOfFence()];
            [this.#etag] = await transact(this.#sender, lines, call());
            return true;
        } catch (error) {
            if (!(error instanceof ConditionFailed))
                throw error;
        }
        const seen = await this.#look([this.#key, this.#fence], call()), value = seen.get(this.#key);
        if (seen.get(this.#fence)?.etag !== this.token)
            this.#lose('Somebody else has taken it, or has changed its fence.');
        else if (!value)
            this.#lose('Its key has expired, or was deleted.');
        else if (value.text() !== this.#name)
            this.#lose('Its key was overwritten. A lock needs another name than the data.');
        else // an earlier renewal has taken effect unseen
            this.#etag = value.etag;
        return false;
    }

    #lose(detail, cause) {
        const error = errorOf({ type: 'lock-lost', title: 'The lock is no longer held', detail,
            do: 'Take the lock again, and read again what it guards.' }, 412, 'not-applied', { cause });
        if (!this.#stop.signal.aborted)
            this.lost.abort(error);
        return error;
    }

    // Giving it back

    /* Goes on trying until all has expired anyway, and calls `onTry` after each try. */
    async #giveBack(onTry) {
        const end = performance.now() + this.#ttl;
        for (let pause = PAUSE_MIN; ; pause = Math.min(2 * pause, PAUSE_MAX)) {
            const isDone = await this.#removeTraces().then(() => true,
                (error) => error instanceof QuorateError && !isPassing(error));
            this.#makeWay();
            onTry();
            if (isDone || performance.now() + pause > end)
                return;
            await sleepInBackground(pause);
        }
    }

    /* Gives back what the last attempt has taken, even if its answer was lost. */
    async #undoAttempt() {
        if (this.#doubt) {
            // Once the attempt has been repeated, it cannot take effect any later.
            await this.#sendAttempt(this.#doubt.lines, this.#doubt.idempotencyKey)
                .catch((error) => error instanceof NotApplied || Promise.reject(error));
            this.#doubt = null;
        }
        const call = () => this.#call('release', this.#timeout);
        if (this.token) {
            // Single writes would fight with the transactions of rivals, instead of joining them.
            const fence = this.#deletion(this.#fence, this.token);
            try {
                await transact(this.#sender, [this.#deletion(this.#key, this.#etag), fence], call());
            } catch (error) {
                if (!(error instanceof ConditionFailed))
                    throw error;
                // A renewal may have taken effect unseen. Without the fence, no further one can.
                await this.#send([fence], call());
                const value = (await this.#look([this.#key], call())).get(this.#key);
                if (value?.text() === this.#name)
                    await this.#send([this.#deletion(this.#key, value.etag)], call());
            }
        }
    }

    async #removeTraces() {
        const call = () => this.#call('release', this.#timeout);
        await this.#undoAttempt();
        if (this.#ticketDue) {
            const [, order] = await this.#send(
                [this.#deletion(`${this.#queue}.${this.#id}`), this.#changeOfOrder(null)], call());
            if (order.value === '{}')
                await this.#send([this.#deletion(this.#order, order.etag)], call());
        }
    }

    // Requests

    #deletion(key, ifMatch) {
        return Line.delete(this.#namespace, keyOf(key), ifMatch ? { ifMatch } : {});
    }

    /* A patch appends a new member, leaves a known one in its place, and removes a null. */
    #changeOfOrder(own) {
        const members = { ...Object.fromEntries(this.#gone.map((one) => [one, null])), [this.#id]: own };
        const line = Line.patch(this.#namespace, keyOf(this.#order), members, { ttl: 3 * this.#ticketTtl });
        return { ...MEMBERS.get(line), prefer: 'return=representation' };
    }

    /* Returns a line that replaces the value with this ETag, or else no value. */
    #put(key, ifMatch) {
        return Line.put(this.#namespace, keyOf(key), this.#name,
            { ttl: key === this.#fence ? 'none' : this.#ttl, ...ifMatch ? { ifMatch } : { onlyNew: true } });
    }

    #checkOfFence() {
        return Line.check(this.#namespace, keyOf(this.#fence), { ifMatch: this.token });
    }

    /* Reads the lock and the order of its waiters. Throws NotApplied if that is data. */
    async #lookAtLock() {
        const seen = await this.#look([this.#key, this.#fence, ...this.#hasQueue ? [this.#order] : []]);
        for (const [key, found] of seen) {
            const text = found.text();
            const isFence = key === this.#fence && (!text || text.startsWith(LOCK_MARK));
            if (!(found.ttl || isFence) || (key === this.#order && !LOCK_ORDER.test(text)))
                throw errorOf({ type: 'not-a-lock', title: "The lock's name is in use",
                    detail: `The key ${key} of namespace ${this.#namespace} has a value that is no lock.`,
                    do: 'Give the lock a name that holds no data, such as "lock/NAME".',
                }, 409, 'not-applied');
        }
        return seen;
    }

    async #look(keys, call) {
        const lines = keys.map((key) => new Line('get', this.#namespace, keyOf(key), { level: 'strong' }));
        const answers = await this.#send(lines, call), seen = new Map();
        keys.forEach((key, place) => {
            if (answers[place].status === 200)
                seen.set(key, resultOfLine(lines[place], answers[place]));
        });
        return seen;
    }

    /* Sends a batch. An absent key, a false condition and a full order are no errors here. */
    async #send(lines, call = this.#call('queue', this.#cluster.timeout)) {
        const answers = await sendBatch(this.#sender, lines, call);
        for (const { problem, status } of answers)
            if (problem &&
                !['key-not-found', 'precondition-failed', 'value-too-large'].includes(slugOf(problem)))
                throw errorOf(problem, status, 'not-applied');
        return answers;
    }

    #call(lane, timeout, options) {
        return Object.assign(new Call(options, ['idempotencyKey'], timeout), { lane });
    }
}
