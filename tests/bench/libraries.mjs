// Measures the calls of libraries.py in Node.js, and prints the microseconds of each round as JSON.
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';

const { url, redisPort, rounds, libraries } = JSON.parse(process.argv[2]);
const COUNT = 1000, TASKS = 20, VALUE = 'x'.repeat(100), EVENTUAL = { level: 'eventual' };
const KEYS = Array.from({ length: 20 }, (_, number) => `key-${number}`);
const clients = {};

for (const [name, file] of Object.entries(libraries)) {
    const q = new (await import(pathToFileURL(file).href)).Quorate(url, { timeout: 60000 });
    clients[name] = [() => q.get('cache', KEYS[0], EVENTUAL),
        () => q.put('cache', 'written', VALUE, EVENTUAL), () => q.getMany('cache', KEYS, EVENTUAL),
        async () => {
            const entries = [];
            for await (const entry of q.entries('social', 'page', { limit: 20, ...EVENTUAL }))
                entries.push(entry);
        }];
}

async function ask(method, path, body) {
    const answer = await fetch(`${url}/v1/${path}level=eventual`, { method, body });
    if (!answer.ok)
        throw new Error(await answer.text());
    return path.includes('values') ? answer.json() : answer.arrayBuffer();
}

clients.fetch = [() => ask('GET', `kv/cache/${KEYS[0]}?`), () => ask('PUT', 'kv/cache/written?', VALUE),
    () => ask('POST', 'kv/cache:get?values=bytes&', JSON.stringify({ names: KEYS })),
    () => ask('GET', 'timelines/social/page?limit=20&values=bytes&')];

// Unlike import, require() also finds the packages that Debian has installed.
const redis = createRequire(import.meta.url)('redis')
    .createClient({ url: `redis://127.0.0.1:${redisPort}` });
await redis.connect();
clients['node-redis'] = [() => redis.get(KEYS[0]), () => redis.set('written', VALUE),
    () => redis.mGet(KEYS), () => redis.lRange('page', 0, 19)];

async function cost(call) {
    const before = process.cpuUsage();
    await Promise.all(Array.from({ length: TASKS }, async () => {
        for (let done = 0; done < COUNT / TASKS; done++)
            await call();
    }));
    const { user, system } = process.cpuUsage(before);
    return (user + system) / COUNT;
}

const costs = Object.fromEntries(Object.keys(clients).map((name) => [name, [[], [], [], []]]));
for (let round = 0; round <= rounds; round++) {
    for (const place of [0, 1, 2, 3]) {
        for (const [name, calls] of Object.entries(clients)) {
            const time = await cost(calls[place]);
            if (round > 0) // the first one warms up
                costs[name][place].push(time);
        }
    }
}
await redis.quit();
console.log(JSON.stringify(costs));
