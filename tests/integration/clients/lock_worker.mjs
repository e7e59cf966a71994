// The worker of lock_worker.py in JavaScript, with the same arguments but the library's file.
import { pathToFileURL } from 'node:url';

const [file, manner, url, key, ttl, rounds, seed] = process.argv.slice(2);
const { Line, Quorate, QuorateError } = await import(pathToFileURL(file).href);
const q = new Quorate(url, { timeout: 60000 });
const say = (...words) => console.log(JSON.stringify(words));
let state = Number(seed);
const draw = () => (state = state * 48271 % 2147483647) / 2147483647;

async function write(lock) {
    const copy = await q.counter('bank', `copy/${key}`);
    const [sum] = await lock.transaction([Line.add('bank', `count/${key}`),
        Line.put('bank', `copy/${key}`, String(copy + 1))]);
    say('wrote', lock.token, sum);
}

async function play() {
    for (let round = 0; round < Number(rounds); round++) {
        const patience = Math.floor(10 ** (2.5 * draw()));
        const limit = draw() < 0.7 ? { signal: AbortSignal.timeout(patience) } : { wait: patience };
        await q.withLock('bank', key, { ttl: 1000 * Number(ttl), ...(manner !== 'patient' && limit) }, write)
            .catch((error) => error instanceof QuorateError || error.name === 'TimeoutError' ?
                say('gave up') : Promise.reject(error));
        await new Promise((resolve) => setTimeout(resolve, 20 * draw()));
    }
}

await Promise.all(manner === 'patient' ? [play()] : [play(), play()]);
say('done');
process.stdin.resume();
