// Runs the page's script without a browser, on a stand-in for the few parts of one that it uses.
//     node page_decisions.mjs URL     the URL of a proxy with three nodes
import assert from 'node:assert/strict';
import vm from 'node:vm';

class Node {
    children = []; attributes = {}; style = {}; className = '';

    get textContent() {
        return this.children.map((child) => child?.textContent ?? child).join('|');
    }
    set textContent(text) { this.children = [text]; }
    setAttribute(name, value) { this.attributes[name] = value; }
    append(...children) { this.children.push(...children); }
    replaceChildren(...children) { this.children = children; }
    addEventListener() {}
    before() {}
    all(tag) {
        return this.children.flatMap((one) => one.tag === tag ? [one] : one.all?.(tag) ?? []);
    }
}

const url = process.argv[2], elements = {};
const $ = (id) => elements[id] ??= new Node();
const proxy = (path, options) => fetch(url + path, options);
const page = vm.createContext({ Node, URLSearchParams, AbortSignal, Headers, fetch: proxy,
    location: { pathname: '/' }, addEventListener() {}, clearTimeout() {}, sessionStorage: { getItem() {}, removeItem() {} },
    document: { hidden: true, getElementById: $, addEventListener() {}, querySelector() {},
        querySelectorAll: () => [], createElementNS: (_, tag) => Object.assign(new Node(), { tag }) } });
const html = await (await proxy('/', { headers: { Accept: 'text/html' } })).text();
vm.runInContext(/<script>(.*)<\/script>/s.exec(html)[1], page);

// The proxy is gone if it refuses connections, if it hangs, or if a load balancer answers for it.
const hang = (_, { signal }) => new Promise((_, reject) => {
    signal.onabort = reject;
});
const soon = { timeout() {
    const controller = new AbortController();
    setImmediate(() => controller.abort());
    return controller.signal;
} };
for (const gone of [{ fetch: () => Promise.reject(new TypeError()) }, { fetch: hang, AbortSignal: soon },
    { fetch: async () => new Response('<h1>Bad Gateway', { status: 502 }) }]) {
    await Object.assign(page, { fetch: proxy, AbortSignal: { timeout() {} } }).look();
    assert.deepEqual([$('main').className, $('nodes').children.length], ['', 3]);
    assert.doesNotMatch($('summary').textContent, /does not answer/);
    await Object.assign(page, gone).look();
    assert.deepEqual([$('summary').textContent, $('summary').className, $('main').className],
        ['The proxy of this page does not answer.', 'summary bad', 'stale']);
    assert.match($('troubles').textContent, /below is from \d/);
}

page.fetch = proxy;
const key = encodeURIComponent('odd/ü\u202e\x1b\\u{1b}');
assert.ok((await proxy(`/v1/kv/default/${key}`, { method: 'PUT', body: 'x' })).ok);
await page.listKeys('default', 'odd/');
assert.equal($('keys').all('th')[0].textContent, String.raw`odd/ü\u{202e}\u{1b}\\u{1b}`);
for (const [kind, rest, body] of [['timeline', '', 'x'], ['set', ':add', '{"elements":["x"]}'],
    ['counter', ':add', '{"by":1}']]) {
    assert.ok((await proxy(`/v1/${kind}s/social/odd-${kind}${rest}`,
        { method: 'POST', body, headers: { 'Content-Type': 'application/json' } })).ok);
    await page.listKeys('social', 'odd', kind);
    assert.deepEqual($('keys').all('th').map((one) => one.textContent), [`odd-${kind}`]);
}
assert.deepEqual(['back\\slash', ' lead ', '\\\x1b'].map(page.readable),
    ['back\\slash', String.raw`\u{20}lead\u{20}`, String.raw`\\\u{1b}`]);
page.showSummary('All is well', true, true, ['A disk is nearly full.']);
assert.equal($('summary').className, 'summary warning');
assert.doesNotMatch(page.usageRow({ name: 'bank', closed_by: 'restore', bytes: 0, bytes_max: null })
    .textContent, /namespace open/);
assert.match(vm.runInContext('MEANINGS.stable', page)('yes', { n: '1' }), /only node/);
const shown = (text) => Array.from(page.describeValue(text), (one) => one.textContent);
assert.deepEqual(shown('a\n\u202e"\\n"'), ['a\n\\u{202e}"\\n"']);
// A joiner stays where it shapes the text, and is escaped where it would only hide.
for (const text of ['👩\u200d👩\u200d👧', '❤\ufe0f\u200d🔥', 'می\u200cخواهم', '😀'.repeat(2000),
    '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}'])
    assert.deepEqual(shown(text), [text]);
assert.deepEqual(shown('a\u200db'), ['a\\u{200d}b']);
assert.deepEqual(shown(`x${'😀'.repeat(2000)}`), [`x${'😀'.repeat(1999)}`,
    'The value goes on. Only its first 2,000 characters are shown.']);

// Two requests in half a minute still make lines, on axes with round numbers.
const light = { name: 'bank', requests: [0.1, 0, 0, 0.3, 0], errors: [0, 0, 0, 0, 0],
    p99_us: [1500, 0, 0, 3000, 0] };
page.showCharts({ history_step_seconds: 5, history: [light] });
const [requests, times, ...others] = $('charts').children;
assert.deepEqual(others, []);
assert.match(requests.textContent, /\|0\.4\|0\.2\|0\|.*\|1 min ago\|30 s ago\|now\|/);
assert.equal(requests.all('path').at(-1).attributes.d,
    'M200.0,75.0L225.0,100.0L250.0,100.0L275.0,25.0L300.0,100.0h0');
assert.match(times.textContent, /^Response time, p99\|3\.0 ms\|4 ms\|2 ms\|0\|/);
assert.equal(times.all('path')[0].attributes.d, 'M200.0,62.5L275.0,25.0h0');
// A load balancer may pass the request to a proxy of an earlier release, which knows no p99.
page.showCharts({ history_step_seconds: 5, history: [{ ...light, p99_us: undefined }] });
assert.equal($('charts').children.length, 1);
