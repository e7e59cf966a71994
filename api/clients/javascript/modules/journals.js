// Hands the entries of a ledger to a function, and commits its lines together with a cursor.
import { bytesOf, encode, need, optionsOf, several } from './arguments.js';
import { ConditionFailed, PaymentIdReused, QuorateError, errorOf, unlessNotFound } from './errors.js';
import { PAGE, WAIT_SECONDS } from './limits.js';
import { Line } from './lines.js';

const CURSOR = /^(\d{1,15})(?: ([-:.TZ\d]{27}))?$/; // The other library shares this form.

/* The cursor's ETag guards each commit, so of several workers only one commits an entry. */
export class JournalWorker {
    #client; #namespace; #name; #key; #handler; #options; #wait;
    // It has the number and time of the last entry that is done, and the ETag of its key.
    #cursor = { number: 0, time: undefined, etag: undefined };
    #count = 0;

    constructor(client, namespace, name, key, handler, options) {
        const { wait = 0, ...others } = optionsOf(options, ['wait', 'timeout', 'signal', 'onReceipt']);
        need('wait', wait, typeof wait === 'number' && wait >= 0, '0 or more milliseconds');
        need('the handler', handler, typeof handler === 'function', 'a function');
        Line.get(namespace, name); // A wrong name must fail before the first request.
        [this.#client, this.#namespace, this.#name, this.#key] = [client, namespace, name, key];
        [this.#handler, this.#options, this.#wait] = [handler, others, wait];
    }

    async run() {
        await this.#reload();
        const end = performance.now() + this.#wait;
        for (;;) {
            const wait = Math.min(Math.max(end - performance.now(), 0), 1000 * WAIT_SECONDS);
            const { entries, more } = await this.#client.statement(this.#namespace, this.#name,
                { ...this.#options, after: this.#cursor.time, limit: PAGE, wait, level: 'strong' })
                .catch(unlessNotFound({ entries: [], more: false }));
            for (const entry of entries)
                if (!await this.#handle(entry))
                    break;
            if (entries.length === 0 && !more && performance.now() >= end)
                return this.#count;
        }
    }

    /* Returns whether somebody else has moved the cursor. */
    async #reload() {
        const old = this.#cursor;
        const found = await this.#client.get(this.#namespace, this.#key, { ...this.#options, level: 'strong' })
            .catch(unlessNotFound(null));
        const parts = CURSOR.exec(found?.text() ?? '0');
        if (!parts)
            throw errorOf({ type: 'not-a-cursor', title: "The cursor's key is in use",
                detail: `The key ${this.#key} has a value that is no cursor.`,
                do: 'Give the cursor a key of its own.' }, 409, 'not-applied');
        this.#cursor = { number: Number(parts[1]), time: parts[2], etag: found?.etag };
        return this.#cursor.etag !== old.etag;
    }

    /* Returns whether the rest of the page still follows the cursor. */
    async #handle(entry) {
        if (entry.number !== this.#cursor.number + 1) {
            if (await this.#reload())
                return false;
            throw this.#gap(entry);
        }
        const lines = [...several("the handler's result", await this.#handler({ ...entry }) ?? [])];
        try {
            // A repeated payment runs no line, so it has not saved the cursor.
            if (!await this.#commit(entry, lines) && !await this.#reload())
                await this.#commit(entry, []);
        } catch (error) {
            if (!(error instanceof ConditionFailed || error instanceof PaymentIdReused) || !await this.#reload())
                throw error;
        }
        return this.#cursor.time === entry.time;
    }

    async #commit({ number, time }, lines) {
        const guard = this.#cursor.etag ? { ifMatch: this.#cursor.etag } : { onlyNew: true };
        const save = Line.put(this.#namespace, this.#key, `${number} ${time}`, { ttl: 'none', ...guard });
        const payment = lines.some((line) => line?.op === 'book') &&
            { id: `${encode(bytesOf('the key', this.#key))}@${time}` };
        const results = await this.#client.transaction([...lines, save], { ...this.#options, ...payment })
            .catch((error) => {
                if (error instanceof QuorateError)
                    error.idempotencyKey = undefined; // The cursor lets the next call go on.
                throw error;
            });
        const etag = results.at(-1);
        if (etag) {
            this.#cursor = { number, time, etag };
            this.#count++;
        }
        return Boolean(etag);
    }

    #gap({ number }) {
        const text = `${number - 1} ${this.#cursor.time ?? ''}`.trim();
        return errorOf({ type: 'journal-gap', title: 'The journal does not go on where its cursor is',
            detail: `Entry ${this.#cursor.number} is done, but the next one has the number ${number}. ` +
                'The ledger was trimmed, deleted or restored.',
            do: `Make up for the entries in between. Then put the text "${text}" into the key ${this.#key}.`,
        }, 409, 'not-applied');
    }
}
