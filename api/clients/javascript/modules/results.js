// What calls return: receipts, values and entries.
import { LEVELS } from './limits.js';

const EXACT_DECODER = new TextDecoder('utf-8', { ignoreBOM: true });
const NODE_TIMING = /\bnode;dur=([0-9.]+);desc="([^"]*)"/;

export class Receipt {
    level = null; asked = null; n = 0; r = null; w = null; dw = null; replies = 0; acks = 0;
    disk = 0; rtt = 0; hedges = 0; hints = 0; epoch = 0; version = null; bound = null;
    stable = false; repaired = false; superseded = false; sloppy = false; replicas = []; zones = [];
    snapshot = null; namespace = null; requestId = null; timing = null;

    get waitedFor() {
        return NODE_TIMING.exec(this.timing ?? '')?.[2] ?? null;
    }

    get waited() {
        const found = NODE_TIMING.exec(this.timing ?? '');
        return found && Number(found[1]);
    }

    get fellBack() {
        return this.level !== null && LEVELS.indexOf(this.level) < LEVELS.indexOf(this.asked);
    }

    static parse(text) {
        const receipt = new Receipt();
        for (const [, name, value = '?1'] of text.matchAll(/([a-z]+)(?:=(\([^)]*\)|[^,]*))?/g)) {
            if (!Object.hasOwn(receipt, name))
                continue;
            if (value.startsWith('('))
                receipt[name] = Array.from(value.matchAll(/"([^"]*)"/g), ([, one]) => one);
            else if (value.startsWith('?'))
                receipt[name] = value === '?1';
            else
                receipt[name] = /^\d+$/.test(value) ? Number(value) : value.replaceAll('"', '');
        }
        return receipt;
    }
}

export class Value {
    #receipt; // or the Answer that has it; private, so that two reads of one value are equal

    constructor(bytes, etag, contentType, ttl, receipt) {
        this.bytes = bytes;
        this.etag = etag;
        this.contentType = contentType;
        this.ttl = ttl;
        this.#receipt = receipt;
    }

    get receipt() {
        return this.#receipt instanceof Answer ? this.#receipt.receipt : this.#receipt;
    }

    text() {
        return EXACT_DECODER.decode(this.bytes);
    }

    json() {
        return JSON.parse(this.text());
    }
}

export class Entry extends Value {
    constructor(value, id) {
        super(value.bytes, value.etag, value.contentType, value.ttl, value.receipt);
        this.id = id;
        this.time = new Date(timeOfId(id));
    }
}

/* What a proxy has answered. Few callers look at the receipt, so it is parsed when one does. */
export class Answer {
    #receipt;

    constructor(status, headers, body) {
        this.status = status;
        this.headers = headers;
        this.body = body;
    }

    get receipt() {
        return this.#receipt ??= receiptOf(this.headers.get('Consistency-Receipt'), traceOf(this));
    }
}

/** Returns a bigint if a number's 53 bits cannot hold the counter's value.
 *  @returns {any} */
export function numberOf(text) {
    const number = Number(text);
    return Number.isSafeInteger(number) ? number : BigInt(text);
}

/** The member is not enumerable, so that the results still equal a plain array.
 *  @returns {any} */
export function resultsOf(results, wasMadeBefore) {
    return Object.defineProperty(results, 'wasMadeBefore', { value: wasMadeBefore });
}

/* Returns what a receipt takes from the other headers of its answer. */
export function traceOf({ headers }) {
    return { requestId: headers.get('Request-Id') || null, timing: headers.get('Server-Timing') ?? null };
}

export function receiptOf(text, trace = {}) {
    return text ? Object.assign(Receipt.parse(text), trace) : undefined;
}

function timeOfId(id) {
    return parseInt(id.slice(0, 12), 16);
}
