/* A client for Quorate, the replicated key-value store: one file, without dependencies.
 *
 *     import { Quorate } from 'quorate';
 *     const q = new Quorate(['http://127.0.0.1:8080', 'http://127.0.0.1:8081']);
 *     await q.put('bank', 'k', 'one');
 *     await (await q.get('bank', 'k')).text();
 *
 * Each call ends within its timeout, whatever happens to proxies and nodes meanwhile. Until then it
 * is sent again, to another proxy if one is gone, and takes effect once. A call that fails throws
 * NotApplied if nothing happened and nothing will, and OutcomeUnknown if that cannot be told.
 *
 * An object is one session: at level 'session' it reads what it wrote, through any proxy. What each
 * method takes and returns stands in quorate.d.ts. Times are in milliseconds. */

const TIMEOUT = 10000; // for one call, with all attempts
const ATTEMPT = 30000; // for one attempt at most; else half of the time that is left
// No further attempt begins with less time than this, or than a tenth of all. It would run out of
// time, and turn a call that is known to have done nothing into one of which nobody knows.
const ATTEMPT_MIN = 100;
const WAIT_SECONDS = 50; // shorter than the patience of load balancers
const PAUSE_MIN = 50, PAUSE_MAX = 1000; // between attempts, where no Retry-After says more
const CALLS_MAX = 64; // under way at once; further ones wait for their turn
const WAITING_MAX = 100000;
const TOKENS_MAX = 64; // session tokens in one request; more are merged first
const NAMESPACES_AGE = 300000; // after which their kinds and default levels are asked for again
const FOLLOWED_MAX = 10000; // keys with one prefix
const BATCH_LINES = 256, BATCH_LENGTH = 2 * 1024 * 1024; // of one request

// What may be answered otherwise a moment later; 0: no proxy has answered.
const PASSING = new Set([0, 429, 500, 502, 503, 504]);
// Answers that decide a write with an Idempotency-Key for good, so earlier attempts did nothing.
const DECISIONS = new Set(['precondition-failed', 'counter-bound', 'not-a-counter', 'not-json',
    'value-too-large', 'operation-fenced']);
// Codes of Node.js when there was no connection, so that nothing was sent.
const NOT_CONNECTED = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH',
    'ENETUNREACH', 'UND_ERR_CONNECT_TIMEOUT']);
const NOT_TRUSTED = /CERT|UNABLE_TO_VERIFY/;

export class QuorateError extends Error {
    slug; status; outcome; title; detail; remedy; etag; line; operation; idempotencyKey;

    constructor(facts) {
        super(`${facts.title} (${facts.status || 'no answer'}, ${facts.slug}). ${facts.detail}\n` +
            `What to do: ${facts.remedy}`, { cause: facts.cause });
        for (const name of Object.keys(this))
            this[name] = facts[name];
        this.name = new.target.name;
        Object.defineProperty(this, 'retryAfter', { value: facts.retryAfter ?? 0 });
    }
}
export class NotApplied extends QuorateError {}
export class NotFound extends NotApplied {}
export class ConditionFailed extends NotApplied {}
export class OutcomeUnknown extends QuorateError {}
export class LevelNotReached extends QuorateError {}

export class Value {
    constructor(bytes, etag, contentType, ttl) {
        this.bytes = bytes;
        this.etag = etag;
        this.contentType = contentType;
        this.ttl = ttl;
    }

    text() {
        return new TextDecoder('utf-8', { ignoreBOM: true }).decode(this.bytes);
    }

    json() {
        return JSON.parse(this.text());
    }
}

export class Quorate {
    #urls;
    #current;
    #options;
    #tokens = []; // of the session; those of parallel requests stand beside each other
    #lostSession = null;
    #namespaces = new Map();
    #namespacesEnd = 0;
    #calls = 0;
    #waiting = new Set(); // functions that begin the calls which wait for their turn

    constructor(urls, options = {}) {
        this.#urls = [urls].flat().map(checkUrl);
        if (this.#urls.length === 0)
            throw new TypeError('there must be the URL of at least one proxy');
        this.#current = Math.floor(Math.random() * this.#urls.length); // so clients share them
        this.#options = { timeout: TIMEOUT, fetch: globalThis.fetch.bind(globalThis), ...options };
    }

    // Keys

    async get(namespace, key, { level, timeout } = {}) {
        const request = { method: 'GET', path: pathOf('kv', namespace, key), level };
        return valueOf(await this.#call(request, this.#end(timeout)));
    }

    async put(namespace, key, value, options = {}) {
        const { ttl } = options;
        const type = options.contentType ??
            (typeof value === 'string' ? 'text/plain; charset=utf-8' : undefined);
        const query = ttl === undefined ? {} :
            { ttl: typeof ttl === 'string' ? ttl : `${Math.max(Math.floor(ttl), 1)}ms` };
        const headers = type === undefined ? {} : { 'Content-Type': type };
        const request = { headers, query, body: bytesOf(value) };
        return this.#write('PUT', namespace, key, request, options);
    }

    async delete(namespace, key, options = {}) {
        await this.#write('DELETE', namespace, key, { headers: {} }, options);
    }

    async patch(namespace, key, document, options = {}) {
        const headers = { 'Content-Type': 'application/merge-patch+json' };
        const request = { headers, body: JSON.stringify(document) };
        return this.#write('PATCH', namespace, key, request, options);
    }

    async *keys(namespace, prefix = '', { level, timeout } = {}) {
        for await (const page of this.#pages(namespace, { prefix }, { level, timeout }))
            for (const row of page.rows)
                yield keyOf(row);
    }

    /** @returns {AsyncGenerator<[any, Value], void>} */
    async *items(namespace, prefix = '', { level, timeout } = {}) {
        const query = { prefix, values: 'bytes' };
        for await (const page of this.#pages(namespace, query, { level, timeout })) {
            for (const row of page.rows) {
                const value = valueOfRow(row) ?? await this.#find(namespace, row, { timeout });
                if (value)
                    yield [keyOf(row), value];
            }
        }
    }

    // Following

    async *follow(namespace, key, { level, signal } = {}) {
        const path = pathOf('kv', namespace, key);
        for (let tag = null; ;) {
            const headers = tag ? { 'If-None-Match': tag } : {};
            try {
                const answer = await this.#run({ method: 'GET', path, headers, level, signal,
                    wait: WAIT_SECONDS, isPatient: true });
                if (answer.status === 200) {
                    const value = valueOf(answer);
                    tag = value.etag;
                    yield value;
                }
            } catch (error) {
                if (!(error instanceof NotFound))
                    throw error;
                if (tag) {
                    tag = null;
                    yield null;
                }
            }
        }
    }

    /** @returns {AsyncGenerator<[any, Value | null], void>} */
    async *followPrefix(namespace, prefix = '', { signal } = {}) {
        const query = { prefix, values: 'bytes' };
        const patient = { level: 'quorum', isPatient: true, signal };
        const known = new Map(); // the ETag of each key, which is percent-encoded
        for (;;) {
            const pages = [], rows = new Map();
            for await (const page of this.#pages(namespace, query, patient)) {
                pages.push({ cursor: page.cursor, tag: page.tag });
                page.rows.forEach((row) => rows.set(row.key, row));
                if (rows.size > FOLLOWED_MAX)
                    throw new RangeError(`more than ${FOLLOWED_MAX} keys begin with ${prefix}: ` +
                        'follow longer prefixes');
            }
            for (const key of [...known.keys()].filter((one) => !rows.has(one))) {
                known.delete(key);
                yield [keyOf({ key }), null];
            }
            let isComplete = true;
            for (const row of rows.values()) {
                if ((known.get(row.key) ?? '') >= row.etag)
                    continue;
                const value = valueOfRow(row) ?? await this.#find(namespace, row, patient);
                if (value) {
                    known.set(row.key, value.etag);
                    yield [keyOf(row), value];
                }
                // A write that is still under way may be listed and not be read yet.
                isComplete &&= value !== null && value.etag >= row.etag;
            }
            if (isComplete)
                await this.#waitForPages(namespace, query, patient, pages);
            else
                await sleep(PAUSE_MAX);
        }
    }

    // Counters

    async add(namespace, name, by = 1, options = {}) {
        const { min, max, isExact = true, idempotencyKey, timeout } = options;
        const numbers = Object.entries({ by, min, max }).filter(([, value]) => value !== undefined)
            .map(([member, value]) => [member, String(value)]); // JSON would round above 2^53
        const key = idempotencyKey ?? (isExact ? newKey() : undefined);
        const answer = await this.#call({
            method: 'POST', path: `${pathOf('counters', namespace, name)}:add`,
            query: { numbers: 'text' }, headers: { 'Content-Type': 'application/json' },
            body: JSON.stringify(Object.fromEntries(numbers)),
            idempotencyKey: key, isOnce: !key, isKeyGiven: Boolean(idempotencyKey),
        }, this.#end(timeout));
        return answer.status === 204 ? null : numberOf(jsonOf(answer).value);
    }

    async counter(namespace, name, { level, timeout } = {}) {
        const request = { method: 'GET', path: pathOf('counters', namespace, name), level,
            query: { numbers: 'text' } };
        try {
            return numberOf(jsonOf(await this.#call(request, this.#end(timeout))).value);
        } catch (error) {
            if (error instanceof NotFound)
                return 0;
            throw error;
        }
    }

    // Batches

    async batch(lines, { timeout } = {}) {
        const end = this.#end(timeout);
        const tokens = (await this.#session(end, 1)).join(', '); // each line has them
        const ready = [];
        for (const line of lines)
            ready.push(await this.#line(line, tokens, end));
        const answers = ready.map(() => ({ status: 0 }));
        let open = ready.map((_, number) => number);
        for (let pause = PAUSE_MIN; ; pause = Math.min(2 * pause, PAUSE_MAX)) {
            for (const numbers of portions(open, ready)) {
                const got = await this.#sendLines(numbers.map((number) => ready[number]), end);
                got.forEach((answer, place) => {
                    const before = answers[numbers[place]].outcome;
                    if (before && before !== 'not-applied' && answer.outcome === 'not-applied' &&
                        !DECISIONS.has(slugOf(answer.problem)))
                        answer.outcome = before; // this attempt did nothing, an earlier one may
                    answers[numbers[place]] = answer;
                });
            }
            open = open.filter((number) => PASSING.has(answers[number].status));
            if (open.length === 0 || now() + pause >= end)
                return answers;
            await sleep(pause);
        }
    }

    async transfer(lines, { idempotencyKey, timeout } = {}) {
        const end = this.#end(timeout);
        const ready = Array.from(lines, packed);
        const onlyReads = ready.every((line) => line.op === 'get');
        for (;;) {
            const limit = Math.max(Math.floor(0.8 * Math.min((end - now()) / 2, ATTEMPT)), 1);
            try {
                const answer = await this.#run({ method: 'POST', path: '/v1/batch', isPlain: true,
                    query: { atomic: 1, timeout: `${limit}ms` }, onlyReads, isKeyGiven: true,
                    idempotencyKey: onlyReads ? undefined : idempotencyKey ?? newKey(),
                    headers: { 'Content-Type': 'application/x-ndjson' },
                    body: ready.map((line) => `${JSON.stringify(line)}\n`).join('') }, end);
                return linesOf(answer, ready.length);
            } catch (error) {
                // Others that wanted its keys have given it up. They may do so only once for a key.
                if (error.slug !== 'operation-fenced' || idempotencyKey || now() >= end)
                    throw error;
                await sleep(PAUSE_MIN * Math.random());
            }
        }
    }

    async #line(line, tokens, end) {
        const ready = { ...(tokens && { 'session-token': tokens }), ...packed(line) };
        const hasCondition = 'if-match' in ready || 'if-none-match' in ready;
        const isKeyed = ['patch', 'add', 'append'].includes(ready.op) ||
            (['put', 'delete'].includes(ready.op) &&
            await this.#remembers(ready.ns, ready.level, hasCondition, end));
        if (isKeyed)
            ready['idempotency-key'] ??= newKey();
        return `${JSON.stringify(ready)}\n`;
    }

    async #sendLines(lines, end) {
        try {
            const answer = await this.#run({ method: 'POST', path: '/v1/batch', isPlain: true,
                headers: { 'Content-Type': 'application/x-ndjson' }, body: lines.join('') }, end);
            const answers = linesOf(answer, lines.length);
            this.#learn([], answers.map((one) => one['session-token']).filter(Boolean));
            answers.forEach((one) => delete one['session-token']);
            return answers;
        } catch (error) {
            if (!(error instanceof QuorateError))
                throw error;
            const problem = { type: `/problems/${error.slug}`, title: error.title,
                detail: error.detail, do: error.remedy };
            return lines.map(() => ({ status: error.status, outcome: error.outcome, problem }));
        }
    }

    /* How a request is carried out. Its members:
     *   isOnce     another attempt could do harm if an earlier one took effect
     *   isKeyGiven it may have been sent before, by somebody else
     *   isPlain    it takes neither a timeout nor session tokens
     *   onlyReads  whatever its method is
     *   isPatient  it is tried for as long as it takes
     *   wait       for a change, in seconds */

    #end(timeout) {
        return now() + (timeout ?? this.#options.timeout);
    }

    async #write(method, namespace, key, request, options) {
        const { ifMatch, onlyNew, level, idempotencyKey, timeout } = options;
        const end = this.#end(timeout);
        const path = pathOf('kv', namespace, key);
        if (onlyNew)
            request.headers['If-None-Match'] = '*';
        else if (ifMatch)
            request.headers['If-Match'] = ifMatch;
        const isRemembered = !idempotencyKey && (method === 'PATCH' ||
            await this.#remembers(namespace, level, Boolean(onlyNew || ifMatch), end));
        const answer = await this.#call({ ...request, method, path, level,
            idempotencyKey: idempotencyKey ?? (isRemembered ? newKey() : undefined),
            isKeyGiven: Boolean(idempotencyKey) }, end);
        return answer.headers.get('ETag');
    }

    /* Whether replicas remember the Idempotency-Key of a PUT or DELETE. Elsewhere the last writer
     * wins, and what is sent again counts from then. */
    async #remembers(namespace, level, hasCondition, end) {
        const known = await this.#namespace(namespace, end);
        if (known.kind !== 'mixed' || hasCondition)
            return known.kind === 'cas' || known.kind === 'mixed';
        return !/^(eventual|session)\b/.test(level ?? known.write);
    }

    /* Its kind and default levels; empty if there is none, or none for this client. */
    async #namespace(name, end) {
        if (now() > this.#namespacesEnd || !this.#namespaces.has(name)) {
            const request = { method: 'GET', path: '/v1/namespaces', isPlain: true };
            const { namespaces } = jsonOf(await this.#run(request, end));
            this.#namespaces = new Map(namespaces.map((one) => [one.name, one]));
            this.#namespacesEnd = now() + NAMESPACES_AGE;
        }
        return this.#namespaces.get(name) ?? {};
    }

    async *#pages(namespace, query, { timeout, ...options }) {
        for (let cursor = ''; cursor !== null;) {
            const answer = await this.#run({ method: 'GET', path: pathOf('kv', namespace),
                query: { ...query, limit: 1000, cursor }, ...options }, this.#end(timeout));
            const page = jsonOf(answer);
            yield { cursor, tag: answer.headers.get('ETag'), rows: page.keys };
            cursor = page.cursor;
        }
    }

    async #find(namespace, row, { timeout, ...options }) {
        const path = pathOf('kv', namespace, keyOf(row));
        try {
            return valueOf(await this.#run({ method: 'GET', path, ...options, level: 'strong' },
                this.#end(timeout)));
        } catch (error) {
            if (error instanceof NotFound)
                return null;
            throw error;
        }
    }

    /* Returns when one of them has changed. */
    async #waitForPages(namespace, query, options, pages) {
        const wait = pages.length === 1 ? WAIT_SECONDS : 1;
        for (;;) {
            for (const { cursor, tag } of pages) {
                const answer = await this.#run({ method: 'GET', path: pathOf('kv', namespace),
                    query: { ...query, limit: 1000, cursor }, headers: { 'If-None-Match': tag },
                    ...options, wait });
                if (answer.status !== 304)
                    return;
            }
        }
    }

    /* A request about one key, as a part of the session. Only with a token do answers bring the
     * next one, so the first request is preceded by one that begins the session. */
    async #call(request, end) {
        await this.#takeTurn(end);
        try {
            const lost = this.#lostSession;
            if (lost && (await this.#level(request, end)).startsWith('session')) {
                this.#lostSession = null;
                throw lost;
            }
            if (this.#tokens.length === 0) {
                const path = `/v1/kv/${request.path.split('/').slice(3).join('/').split(':')[0]}`;
                await this.#run({ method: 'HEAD', path, level: 'session' }, end).catch((error) => {
                    if (!(error instanceof NotApplied) || PASSING.has(error.status))
                        throw error;
                });
            }
            return await this.#run(request, end);
        } finally {
            const [next] = this.#waiting;
            if (next)
                next();
            else
                this.#calls--;
        }
    }

    /* Thousands of calls at once would otherwise open as many connections. */
    async #takeTurn(end) {
        if (this.#calls < CALLS_MAX) {
            this.#calls++;
            return;
        }
        const isOver = this.#waiting.size >= WAITING_MAX || await new Promise((resolve) => {
            const begin = () => {
                clearTimeout(timer);
                this.#waiting.delete(begin);
                resolve(false);
            };
            const timer = setTimeout(() => {
                this.#waiting.delete(begin);
                resolve(true);
            }, Math.max(end - now(), 0));
            this.#waiting.add(begin);
        });
        if (isOver)
            throw new NotApplied({ slug: 'too-many-calls', status: 0, outcome: 'not-applied',
                title: 'This client has too many calls under way',
                detail: `${CALLS_MAX} are sent at a time, and the turn of this one did not come.`,
                remedy: 'Await some calls before you begin others, or send them with batch().' });
    }

    async #level(request, end) {
        if (request.level)
            return request.level;
        const known = await this.#namespace(namespaceOf(request), end);
        return String(known[isWrite(request) ? 'write' : 'read']);
    }

    /* Sends a request until it is answered for good, or the time is over. */
    async #run(request, end) {
        let doubt = null; // of an attempt that may have taken effect
        let isSessionOver = false;
        const lastBegin = end - Math.min(ATTEMPT_MIN, (end - now()) / 10);
        for (let failures = 1, pause = PAUSE_MIN; ; failures++) {
            if (request.isPatient)
                end = this.#end() + 1000 * (request.wait ?? 0);
            const result = await this.#try(request, end);
            if (!(result instanceof QuorateError))
                return result;
            let error = result;
            if (error.slug === 'bad-session-token' && !isSessionOver) {
                await this.#endSession(request, error, end);
                isSessionOver = true;
                continue;
            }
            if (error.slug === 'history-lost' && !doubt && !request.isKeyGiven) {
                // An eventual write has erased what the key remembers, and nothing was sent before.
                request = { ...request, idempotencyKey: undefined, isOnce: true };
                continue;
            }
            if (error.outcome !== 'not-applied' && isWrite(request)) {
                const { state, etag } = await this.#lookUp(request, error, end);
                if (state === 'applied')
                    return { status: 204, headers: new Headers({ ETag: etag ?? '' }) };
                if (state === 'not-applied')
                    error = new NotApplied({ ...error, outcome: 'not-applied' });
                else if (request.isOnce)
                    throw error;
                else if (doubt?.outcome !== 'applied')
                    doubt = error;
            }
            const delay = this.#delay(error, failures, pause);
            if ((!PASSING.has(error.status) && error.slug !== 'contention') ||
                (error.slug === 'not-trusted' && failures >= this.#urls.length) ||
                (now() + delay >= lastBegin && !request.isPatient))
                throw request.idempotencyKey && DECISIONS.has(error.slug) ? error : doubt ?? error;
            if (delay > 0) {
                await sleep(delay);
                pause = Math.min(2 * pause, PAUSE_MAX);
            }
        }
    }

    /* Before the next attempt. Another proxy is tried at once, unless this client sends too much;
     * all of them are given time. */
    #delay(error, failures, pause) {
        if (error.status !== 429 && failures % this.#urls.length !== 0)
            return 0;
        return error.retryAfter + pause * (0.5 + Math.random() / 2);
    }

    /* What became of a write without an Idempotency-Key. With one, sending it again tells it. */
    async #lookUp(request, error, end) {
        if (request.idempotencyKey || !error.operation || await this.#wantsMore(request, end))
            return {};
        const isBlind = error.operation.split('/').at(-1).startsWith('v');
        const question = isBlind ? { method: 'GET', path: error.operation } :
            { method: 'POST', path: `${error.operation}:resolve` };
        return this.#run(question, end).then(jsonOf, () => ({}));
    }

    /* Than the write quorum, which is what an operation tells of. */
    async #wantsMore(request, end) {
        const level = await this.#level(request, end);
        const { ws = 0 } = await this.#namespace(namespaceOf(request), end);
        return level.startsWith('all') || [...level.matchAll(/w=(\d+)/g)].some(([, w]) => w > ws);
    }

    /* One attempt, at the current proxy; after a failure another one is the current. Returns an
     * answer, or an error. */
    async #try(request, end) {
        const wait = 1000 * (request.wait ?? 0);
        const limit = Math.max(Math.min((end - now() - wait) / 2, ATTEMPT), 1);
        const tokens = request.isPlain ? [] : await this.#session(end);
        const place = this.#current;
        const url = this.#urls[place];
        const [target, options] = this.#prepare(url, request, tokens, 0.9 * limit);
        const answer = await this.#exchange(target, options, request.signal, limit + wait, end)
            .catch((cause) => {
                request.signal?.throwIfAborted();
                return unreachable(url, request, cause);
            });
        const token = answer.headers?.get('Session-Token');
        this.#learn(tokens, token ? [token] : []);
        if (isDone(answer))
            return answer;
        const error = answer instanceof QuorateError ? answer : failureOf(request, answer);
        if (PASSING.has(error.status) && error.status !== 429 && this.#current === place)
            this.#current = (place + 1) % this.#urls.length;
        return error;
    }

    /* What fetch() takes. `limit`: after which the proxy should answer. */
    #prepare(url, request, tokens, limit) {
        const headers = new Headers(request.headers);
        const query = new URLSearchParams(request.query);
        const timeout = Math.max(Math.floor(limit), 1);
        if (request.wait)
            query.set('wait', `${request.wait}s`);
        if (request.level)
            headers.set('Consistency', `${request.level};timeout=${timeout}`);
        else if (!request.isPlain)
            query.set('timeout', `${timeout}ms`);
        if (this.#options.token)
            headers.set('Authorization', `Bearer ${this.#options.token}`);
        if (request.idempotencyKey)
            headers.set('Idempotency-Key', `"${request.idempotencyKey}"`);
        if (tokens.length > 0)
            headers.set('Session-Token', tokens.join(', '));
        return [`${url}${request.path}?${query}`, { method: request.method, headers,
            body: request.body, cache: 'no-store', redirect: 'manual' }];
    }

    /* `limit`: how long the proxy may be silent; `end`: when the whole answer must be there. */
    async #exchange(target, options, signal, limit, end) {
        const controller = new AbortController();
        const abort = () => controller.abort(new Error('it did not answer in time'));
        const stop = () => controller.abort(signal.reason);
        let timer = setTimeout(abort, limit);
        signal?.addEventListener('abort', stop);
        try {
            signal?.throwIfAborted();
            const response = await this.#options.fetch(target,
                { ...options, signal: controller.signal });
            clearTimeout(timer);
            timer = setTimeout(abort, Math.max(end - now(), 1));
            const body = new Uint8Array(await response.arrayBuffer());
            // Browsers do not tell the status of a redirect.
            const status = response.type === 'opaqueredirect' ? 300 : response.status;
            return { status, headers: response.headers, body };
        } finally {
            clearTimeout(timer);
            signal?.removeEventListener('abort', stop);
        }
    }

    // The session

    /* The tokens to send: together they stand for everything that the session has seen. */
    async #session(end, countMax = TOKENS_MAX) {
        while (this.#tokens.length > countMax) {
            const tokens = this.#tokens.slice(0, TOKENS_MAX);
            const answer = await this.#run({ method: 'POST', path: '/v1/sessions:merge',
                isPlain: true, headers: { 'Content-Type': 'application/json' },
                body: JSON.stringify({ tokens }) }, end);
            this.#learn(tokens, [jsonOf(answer).token]);
        }
        return [...this.#tokens];
    }

    /* An answer's token covers those that were sent. */
    #learn(sent, got) {
        if (got.length > 0)
            this.#tokens = [...this.#tokens.filter((one) => !sent.includes(one)), ...got];
    }

    /* The proxies do not accept its tokens any more, since they have another session_key than
     * before. Throws the error if the request relies on the session; else the next one that does
     * will fail, once. */
    async #endSession(request, error, end) {
        this.#tokens = [];
        if ((await this.#level(request, end)).startsWith('session'))
            throw error;
        this.#lostSession = error;
    }
}

function checkUrl(text) {
    const url = new URL(text);
    if (!/^https?:$/.test(url.protocol) || url.search || url.hash || url.username)
        throw new TypeError(`a proxy's URL is ${text}, it should be like http://127.0.0.1:8080`);
    return url.href.replace(/\/$/, '');
}

function isWrite(request) {
    return request.method !== 'GET' && request.method !== 'HEAD' && !request.onlyReads;
}

function namespaceOf(request) {
    return decodeURIComponent(request.path.split('/')[3]);
}

function now() {
    return performance.now();
}

function sleep(time) {
    return new Promise((resolve) => setTimeout(resolve, time));
}

/* Different from all others; nobody need be kept from guessing it. Node.js 18 has no `crypto`. */
function newKey() {
    const parts = Array.from({ length: 4 }, () => Math.floor(Math.random() * 2 ** 32));
    return parts.map((part) => part.toString(16).padStart(8, '0')).join('');
}

function percent(byte) {
    return `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
}

function encode(text) {
    return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => percent(sign.charCodeAt(0)));
}

function pathOf(kind, namespace, key) {
    const path = `/v1/${kind}/${encode(namespace)}`;
    if (key === undefined)
        return path;
    if (typeof key !== 'string' && !(key instanceof Uint8Array))
        throw new TypeError('a key is a string or a Uint8Array');
    if (key.length === 0)
        throw new TypeError('a key has at least one byte');
    const text = typeof key === 'string' ? encode(key) : Array.from(key, percent).join('');
    if (/^(\.|%2E){1,2}$/.test(text))
        throw new TypeError(`fetch() cannot ask for a path that ends with ${key}: use batch()`);
    return `${path}/${text}`;
}

/* A copy, which stays as it is while the request is sent again. */
function bytesOf(value) {
    if (typeof value === 'string')
        return value;
    if (value instanceof ArrayBuffer)
        return value.slice(0);
    if (ArrayBuffer.isView(value))
        return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
    throw new TypeError('a value is a string or bytes: write JSON.stringify(value) for others');
}

/** Exact: numbers have 53 bits, and counters 64.
 *  @returns {any} */
function numberOf(text) {
    const number = Number(text);
    return Number.isSafeInteger(number) ? number : BigInt(text);
}

function jsonOf(answer) {
    return JSON.parse(new TextDecoder().decode(answer.body));
}

function valueOf(answer) {
    const ttl = answer.headers.get('Quorate-Ttl');
    return new Value(answer.body, answer.headers.get('ETag'), answer.headers.get('Content-Type'),
        ttl === null ? null : 1000 * Number(ttl));
}

/* Of a listing with values; null if it is too large to be there. */
function valueOfRow(row) {
    if (!row.encoding)
        return null;
    const bytes = row.encoding === 'base64' ?
        Uint8Array.from(atob(row.value), (sign) => sign.charCodeAt(0)) :
        new TextEncoder().encode(row.value);
    const ttl = row.expires ? Math.max(Date.parse(row.expires) - Date.now(), 0) : null;
    return new Value(bytes, row.etag, row['content-type'] ?? null, ttl);
}

/* Text, or the bytes if they are none. */
function keyOf(row) {
    try {
        return decodeURIComponent(row.key);
    } catch {
        return Uint8Array.from(row.key.match(/%..|./g), (one) =>
            one.length === 3 ? parseInt(one.slice(1), 16) : one.charCodeAt(0));
    }
}

/* A line of a batch with its bytes as JSON can have them. */
function packed(line) {
    const ready = { ...line };
    for (const [name, as] of [['value', 'base64'], ['key', 'key-base64']]) {
        if (ready[name] instanceof Uint8Array) {
            ready[as] = toBase64(ready[name]);
            delete ready[name];
        }
    }
    return ready;
}

function linesOf(answer, count) {
    const lines = new TextDecoder().decode(answer.body).split('\n').slice(0, count);
    return lines.map((line) => JSON.parse(line));
}

function toBase64(bytes) {
    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

/* The numbers of lines that fit into one batch. */
function* portions(numbers, lines) {
    let portion = [], length = 0;
    for (const number of numbers) {
        if (portion.length === BATCH_LINES ||
            (portion.length > 0 && length + lines[number].length > BATCH_LENGTH)) {
            yield portion;
            portion = [];
            length = 0;
        }
        portion.push(number);
        length += lines[number].length;
    }
    if (portion.length > 0)
        yield portion;
}

function slugOf(problem) {
    return (problem?.type ?? '/http-error').split('/').at(-1);
}

function classOf(outcome, slug) {
    if (outcome !== 'not-applied')
        return outcome === 'applied' ? LevelNotReached : OutcomeUnknown;
    return { 'key-not-found': NotFound, 'precondition-failed': ConditionFailed,
        'counter-bound': ConditionFailed }[slug] ?? NotApplied;
}

/* The error for a request without an answer. */
function unreachable(url, request, cause) {
    const code = String(cause.cause?.code ?? cause.code);
    const isTrusted = !NOT_TRUSTED.test(code);
    const isSent = isTrusted && !NOT_CONNECTED.has(code);
    const outcome = isSent && isWrite(request) ? 'unknown' : 'not-applied';
    const facts = { status: 0, outcome, cause, idempotencyKey: request.idempotencyKey,
        detail: `${url}: ${cause.cause?.message || cause.cause?.code || cause.message}.` };
    if (!isTrusted)
        return new NotApplied({ ...facts, slug: 'not-trusted',
            title: 'The certificate of the proxy is not trusted',
            remedy: "Name the file of the authority's certificate in the environment variable " +
                "NODE_EXTRA_CA_CERTS, and use a host name that the proxy's certificate has." });
    return new (classOf(outcome))({ ...facts, slug: 'unreachable', title: 'No proxy answers',
        remedy: 'Make sure that a proxy runs there and that this machine reaches it, or give the ' +
            'URLs of more proxies. For web pages of another origin, the proxies need the ' +
            'setting cors_origins.' });
}

/* Whether a proxy has done what was asked. Another server at that URL may say so as well. */
function isDone(answer) {
    return (answer.status === 304 || Math.floor(answer.status / 100) === 2) &&
        answer.headers.has('Request-Id');
}

/* The error for an answer that is none of those. */
function failureOf(request, answer) {
    const type = answer.headers.get('Content-Type') ?? '';
    const isProblem = type.startsWith('application/problem+json') && answer.body.length > 0;
    const problem = isProblem ? jsonOf(answer) : {};
    // Another server on the way may answer without a word about the outcome.
    const isRefused = answer.status >= 300 && answer.status < 500;
    const outcome = problem.outcome ?? (isWrite(request) && !isRefused ? 'unknown' : 'not-applied');
    const slug = slugOf(problem);
    return new (classOf(outcome, slug))({
        slug, outcome, status: answer.status, title: problem.title ?? 'No proxy has answered',
        detail: problem.detail ??
            `The answer to ${request.method} ${request.path} is not from a proxy of Quorate.`,
        remedy: problem.do ?? 'Correct the URL of the proxy, or look at the server in front of it.',
        etag: answer.headers.get('ETag') ?? undefined, line: problem.line,
        operation: problem.operation,
        idempotencyKey: request.idempotencyKey,
        retryAfter: 1000 * (Number(answer.headers.get('Retry-After')) || 0),
    });
}
