// Chooses the proxy for each attempt, and leaves one that is in trouble.
import { authorizationOf, need, timeoutOf, urlsOf } from './arguments.js';
import { Call } from './call.js';
import { HEADER_TOKENS, IS_BROWSER, LOOK, PROBE_TIMEOUT, SLOW, TIMER_MAX } from './limits.js';
import { Answer } from './results.js';
import { DISPATCHER, dispatch, sendByFetch } from './transport.js';
import { Turns, sleepInBackground } from './waits.js';

const TIMEOUT = 10000; // for one call, with all attempts
// After this time without an answer, a proxy is asked for a sign of life. If it gives none in the
// same time again, the others are asked too, and it is left if one of them answers first.
const QUIET = 350;
const COMPARISON = 2000; // the least time between two comparisons of proxies
// A proxy is left if it takes this many times as long as the other, in this many probes in a row.
const SLOW_FACTOR = 4, SLOW_PROBES = 3;
const BROWSER_CONNECTIONS = 6; // with HTTP/1.1, further requests to a host wait for one of these
const RETURN = 1000; // how often a client that uses a fallback checks on the near proxies
const ANSWER_MAX = 256 * 1024 * 1024; // bytes

/* What a client shares with its sessions: the proxies, of which the first `near` are preferred, and
 * what it has learned from them. */
export class Cluster {
    namespaces = new Map();
    namespacesEnd = 0;
    namespacesRead = null; // While they are being read, this promise waits for the end of that.
    id = '';
    lead = 0; // its clock is this far ahead of this machine's
    blankToken = null; // that of a session which has seen nothing
    headerTokens = HEADER_TOKENS;
    #probes = new Map(); // the last one of each proxy, by its URL
    attempts = 0; // how many requests wait for their answer, not counting probes
    turns = new Turns();
    lockCallers = new Map(); // for each lock, those who hold it or wait, in the order of arrival
    #nextLook = 0;
    #nextComparison = 0;

    constructor(urls, given) {
        const near = urlsOf('urls', urls);
        if (near.length === 0)
            throw new TypeError('there must be the URL of at least one proxy');
        this.near = near.length;
        this.urls = [...near, ...urlsOf('fallback', given.fallback ?? [])];
        this.current = Math.floor(Math.random() * this.near); // this spreads clients over the proxies
        this.timeout = timeoutOf(given.timeout ?? TIMEOUT);
        this.headers = authorizationOf(given.token);
        const fetch = given.fetch ?? globalThis.fetch;
        need('fetch', fetch, typeof fetch === 'function', 'a function');
        this.fetch = fetch.bind(globalThis);
        // Only the source tells the fetch() of Node.js from a mock or a wrapper, which must be used.
        this.mayDispatch = /internal\/deps\/undici|lazyUndici\(\)/.test(String(fetch));
        if (this.mayDispatch)
            new Headers(); // this makes Node.js set up its dispatcher, so the first request finds it
        this.origins = new Map(this.urls.map((url) => [url, new URL(url).origin]));
    }

    /* Returns the places of all proxies, in the order in which a call should try them. */
    route() {
        if (this.urls.length === 1)
            return [0];
        const isFar = this.current >= this.near;
        if (isFar && performance.now() > this.#nextLook) {
            this.#nextLook = performance.now() + RETURN;
            this.urls.slice(0, this.near).forEach((url, place) =>
                this.#isAlive(url).then((answers) => answers && this.noteAnswer(place)));
        }
        const rank = (place) => Number(place >= this.near !== isFar);
        return this.urls.map((_, step) => (this.current + step) % this.urls.length)
            .sort((one, other) => rank(one) - rank(other));
    }

    /* Returns the route for a batch's lines that have failed on the `last` one. Null is the usual
     * route. */
    detour(last) {
        const [place, ...others] = last ?? this.route();
        return [...others, place];
    }

    /* Begins a request. Returns a function that aborts it. */
    #send(url, path, message, listener) {
        const dispatcher = this.mayDispatch && globalThis[DISPATCHER], origin = this.origins.get(url);
        return dispatcher?.dispatch && !dispatcher.isMockActive ?
            dispatch(dispatcher, origin, url.slice(origin.length) + path, message, listener) :
            sendByFetch(this.fetch, url + path, message, listener);
    }

    /* Returns whether requests may be sent twice unseen, as by a browser, Bun or a RetryAgent. Only
     * the agents that Node.js itself installs are known not to do that. */
    mayRepeat() {
        const agent = this.mayDispatch && globalThis[DISPATCHER];
        return !['Agent', 'EnvHttpProxyAgent'].includes(agent?.constructor?.name) ||
            !this.urls.every((url) => agent.constructor.name === 'Agent' || goesDirectly(url)) ||
            agent.dispatch !== agent.constructor.prototype.dispatch;
    }

    /* A proxy has served what another could not. That is no reason to leave the near ones, which
     * may still serve weaker levels. */
    noteAnswer(place) {
        if (place < this.near || this.current >= this.near)
            this.current = place;
    }

    /* Another call may have moved on already, and then this one must not skip a proxy. */
    noteAbsence(place, following) {
        if (this.current === place)
            this.current = following;
    }

    /* The cause may lie with the nodes or with the proxy. Only probes can tell. */
    noteSlowAnswer(place) {
        const others = [...Array(this.near).keys()].filter((other) => other !== place);
        if (others.length === 0 || place !== this.current || performance.now() < this.#nextComparison)
            return;
        this.#nextComparison = Infinity;
        this.#compare(place, others[Math.floor(Math.random() * others.length)])
            .then(() => { this.#nextComparison = performance.now() + COMPARISON; });
    }

    async #compare(place, other) {
        for (let round = 0; round < SLOW_PROBES; round++) {
            // A starved proxy runs in bursts, so it is quick right after an answer.
            await sleepInBackground(LOOK / 2);
            const own = this.#canProbe() ? await this.#timeProbe(place) : 0;
            if (own < SLOW / 2 || own <= SLOW_FACTOR * await this.#timeProbe(other))
                return;
        }
        // A proxy that is cut off from the nodes is quick, too.
        if (await this.#isAlive(this.urls[other], '/readyz?quorum=1'))
            this.noteAbsence(place, other);
    }

    async #timeProbe(place) {
        const began = performance.now();
        return await this.#isAlive(this.urls[place]) ? performance.now() - began : Infinity;
    }

    /* A probe that has to wait for one of a browser's connections says nothing about the proxy. */
    #canProbe() {
        return !IS_BROWSER || this.attempts < BROWSER_CONNECTIONS;
    }

    #isAlive(url, path = '/livez') {
        return this.exchange(url, path, { method: 'GET' }, PROBE_TIMEOUT,
            new Call({}, [], PROBE_TIMEOUT), false).then(({ status }) => status === 200, () => false);
    }

    /* Returns a recent request for /livez, which a proxy answers at once however slow the cluster
     * is. All requests that wait share it. */
    #probe(url) {
        const last = this.#probes.get(url);
        if (last && performance.now() <= last.ended + QUIET)
            return last;
        const probe = { began: performance.now(), ended: Infinity, isAlive: false };
        this.#probes.set(url, probe);
        this.#isAlive(url)
            .then((isAlive) => Object.assign(probe, { ended: performance.now(), isAlive }));
        return probe;
    }

    /* Another proxy has to answer first, or else a slow network would look like silence. */
    #isSilent(url) {
        if (!this.#canProbe())
            return false;
        const own = this.#probe(url), overdue = own.began + QUIET;
        return own.ended === Infinity && performance.now() > overdue &&
            this.urls.filter((other) => other !== url).map((other) => this.#probe(other))
                .some((probe) => probe.isAlive && probe.began >= overdue);
    }

    /* Sends a request and reads the answer. It gives up if nothing arrives for `patience`, and with
     * `mayLeave` also if the proxy falls silent. */
    exchange(url, path, message, patience, call, mayLeave) {
        return new Promise((resolve, reject) => {
            const { signal } = call.options, pieces = [];
            let heard = performance.now(), length = 0, isOver = false, timer, head, abort;
            const end = (error) => {
                if (isOver)
                    return;
                isOver = true;
                clearTimeout(timer);
                signal?.removeEventListener('abort', cancel);
                if (!error)
                    return resolve(new Answer(head.status, head.headers, joined(pieces, length)));
                reject(error);
                abort?.(error);
            };
            const cancel = () => end(new Error('it was cancelled'));
            // One timer serves both limits. Whatever arrives only moves `heard`.
            const look = () => {
                const quiet = performance.now() - heard, left = Math.min(patience - quiet, call.left());
                if (left <= 0)
                    return end(new Error('it did not answer in time'));
                if (mayLeave && quiet >= QUIET && this.#isSilent(url)) {
                    call.departures++;
                    return end(new Error('it has fallen silent'));
                }
                const pause = mayLeave ? Math.max(QUIET - quiet, LOOK) : TIMER_MAX;
                timer = setTimeout(look, Math.ceil(Math.min(left, pause)));
            };
            signal?.addEventListener('abort', cancel);
            look();
            abort = isOver ? null : this.#send(url, path, message, {
                onHead(status, headers) {
                    head = { status, headers };
                    pieces.length = length = 0; // a dispatcher that retries may begin a second answer
                    heard = performance.now();
                },
                onPiece(piece) {
                    pieces.push(piece);
                    heard = performance.now();
                    if ((length += piece.length) > ANSWER_MAX)
                        end(new Error(`the answer has more than ${ANSWER_MAX} bytes`));
                },
                onEnd: end,
            });
        });
    }
}

/* A web proxy may resend requests. This knows only the plain forms of NO_PROXY: a host, a host with
 * its port, a domain, and "*". */
function goesDirectly(url) {
    const { env = {} } = globalThis['process'] ?? {}, { protocol, hostname, host } = new URL(url);
    const variable = (name) => env[name] ?? env[name.toUpperCase()] ?? '';
    if (!variable('http_proxy') && !(protocol === 'https:' && variable('https_proxy')))
        return true;
    return variable('no_proxy') === '*' || variable('no_proxy').toLowerCase().split(/[,\s]/).some((one) =>
        one === hostname || one === host || (one.startsWith('.') && hostname.endsWith(one)));
}

function joined(pieces, length) {
    const whole = new Uint8Array(length);
    let place = 0;
    for (const piece of pieces) {
        whole.set(piece, place);
        place += piece.length;
    }
    return whole;
}
