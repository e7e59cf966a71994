// Calls the client for JavaScript as javascript.py says, in Node.js or in a page of a browser.
import { Line, Quorate, QuorateError, Receipt, Value, joinKey } from '../../../api/clients/javascript/quorate.js';

const targets = [{
    Quorate: (...given) => new Quorate(...given),
    AbortController: () => new AbortController(),
    joinKey,
    read: (target, name) => targets[target][name],
}];
let send;

// What JSON does not have.
const REVIVERS = {
    $bigint: BigInt,
    $number: Number,
    $bytes: (text) => Uint8Array.from(atob(text), (sign) => sign.charCodeAt(0)),
    $iterator: (values) => values.values(),
    $undefined: () => undefined,
    $signal: (target) => targets[target].signal,
    $callback: (callback) => (value) => send(JSON.stringify({ callback, value }, pack)),
    $function: (callback) => (value) => new Promise((resolve, reject) => send(JSON.stringify(
        { callback, value, resolver: targets.push({ resolve, reject }) - 1 }, pack))),
    // It is made when the call is, so that a wrong argument is the call's error.
    $line: ([op, ...given]) => ({ makeLine: () => Line[op](...given) }),
};

const withLines = (value) => Array.isArray(value) ? value.map(withLines) :
    value?.makeLine ? value.makeLine() : value;

// A reviver of JSON.parse() could not make a member undefined.
function revive(value) {
    if (Array.isArray(value))
        return value.map(revive);
    if (typeof value !== 'object' || value === null)
        return value;
    const members = Object.entries(value).map(([name, member]) => [name, revive(member)]);
    const [name, member] = members[0] ?? [];
    return name in REVIVERS ? REVIVERS[name](member) : Object.fromEntries(members);
}

function pack(name, value) {
    if (typeof value === 'bigint')
        return { $bigint: String(value) };
    if (value instanceof Uint8Array)
        return { $bytes: btoa(Array.from(value, (byte) => String.fromCharCode(byte)).join('')) };
    if (Array.isArray(value) && 'wasMadeBefore' in value)
        return { $results: [[...value], value.wasMadeBefore] };
    if (value instanceof Value)
        return { $value: { ...value, receipt: value.receipt } };
    if (value instanceof AbortSignal)
        return targets.push(value) - 1;
    if (value?.lost instanceof AbortSignal && !value.target) // This is a lock.
        return { ...value, target: targets.push(value) - 1 };
    if (typeof value?.write === 'function') // This is a draft.
        return { draft: targets.push(value) - 1 };
    if (value instanceof Receipt)
        return { $receipt: { ...value, fellBack: value.fellBack, waitedFor: value.waitedFor,
            waited: value.waited } };
    return value;
}

// Objects that have methods stay here, and are known by their number.
function keep(result) {
    const isKept = result instanceof Quorate || result instanceof AbortController || result?.next;
    return isKept ? targets.push(result) - 1 : result;
}

async function answer(line) {
    const { number, target, method, arguments: given } = revive(JSON.parse(line));
    let reply;
    try {
        reply = { result: keep(await targets[target][method](...withLines(given))) };
    } catch (error) {
        reply = error instanceof QuorateError ? { error: { ...error } } :
            { crash: error.name ?? 'Error', text: error.stack ?? String(error) };
    }
    send(JSON.stringify({ number, ...reply }, pack));
}

if (globalThis.document) {
    let sent = Promise.resolve(); // one after the other, so that they keep their order
    send = (body) => { sent = sent.then(() => fetch('/', { method: 'POST', body })); };
    for (;;)
        answer(await (await fetch('/next', { cache: 'no-store' })).text());
}
const { createInterface } = await import('node:readline');
send = (line) => process.stdout.write(`${line}\n`);
for await (const line of createInterface({ input: process.stdin }))
    answer(line);
process.exit();
