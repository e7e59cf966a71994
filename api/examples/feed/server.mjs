/* Serves the page, calls the feed for it, and tells it of new posts.
 *
 *     node server.mjs [PORT]     QUORATE_URL and QUORATE_TOKEN as for the command quorate
 *
 * Everybody can act as any user here: put your own sign-in in front of it. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { Quorate } from '../../clients/javascript/quorate.js';
import { Feed } from './feed.mjs';

const { QUORATE_URL = 'http://127.0.0.1:8080', QUORATE_TOKEN: token } = process.env;
const quorate = new Quorate(QUORATE_URL.split(/[\s,]+/), { token, timeout: 60000 });
const page = readFileSync(new URL('index.html', import.meta.url));

// What the page may call, with the query's parameters.
const ACTIONS = {
    'GET /home': (feed, of) => feed.home(of('user'), { cursor: of('cursor', /^/) || undefined }),
    'GET /profile': (feed, of) => feed.profile(of('user')),
    'PUT /profile': (feed, of) => feed.setProfile(of('user'), of('text', /^.{0,500}$/su)),
    'PUT /post': (feed, of) => feed.post(of('user'), of('text', /^.{1,500}$/su)),
    'PUT /like': (feed, of) => feed.like(of('post', /^[0-9a-f]{32,64}$/)),
    'PUT /follow': (feed, of) => feed.follow(of('user'), of('author')),
    'DELETE /follow': (feed, of) => feed.unfollow(of('user'), of('author')),
    'DELETE /posts': (feed, of) => feed.trim(of('user'), Number(of('keep', /^\d{1,6}$/))),
    'DELETE /user': (feed, of) => feed.deleteUser(of('user')),
};

async function answer(request, response) {
    const url = new URL(request.url, 'http://feed'), route = `${request.method} ${url.pathname}`;
    const parameter = (name, pattern = /^\w{1,30}$/) => {
        const value = url.searchParams.get(name) ?? '';
        if (!pattern.test(value))
            throw new TypeError(`${name} must match ${pattern}`);
        return value;
    };
    if (route === 'GET /') {
        response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(page);
    } else if (route === 'GET /news') {
        const user = parameter('user'), open = new AbortController();
        response.on('close', () => open.abort());
        response.writeHead(200, { 'Content-Type': 'text/event-stream' }).flushHeaders();
        for await (const author of new Feed(quorate, 'social').news(user, open.signal))
            response.write(`data: ${author}\n\n`);
    } else if (route in ACTIONS) {
        // Each user's session is in a cookie, so their next request can go to any server.
        const cookie = `session-${parameter('user', /^\w{0,30}$/)}=`;
        const session = quorate.session(request.headers.cookie?.split('; ')
            .find((one) => one.startsWith(cookie))?.slice(cookie.length));
        const feed = new Feed(session, 'social');
        const act = async () => ACTIONS[route](feed, parameter);
        // After a damaged or refused cookie, the second attempt begins a new session.
        const result = JSON.stringify(await act().catch((error) =>
            error.slug === 'bad-session-token' ? act() : Promise.reject(error)) ?? null);
        // The answer to a slow read must not replace the cookie of a later write.
        if (request.method !== 'GET' || session.wasReset)
            response.setHeader('Set-Cookie', `${cookie}${session.token}; HttpOnly; SameSite=Lax`);
        response.writeHead(200, { 'Content-Type': 'application/json' }).end(result);
    } else {
        response.writeHead(404).end();
    }
}

const server = createServer((request, response) => answer(request, response).catch((error) =>
    response.headersSent ? response.end() :
        response.writeHead(error instanceof TypeError ? 400 : 503, { 'Content-Type': 'text/plain' })
            .end(error.message)));
server.listen(Number(process.argv[2] ?? 3000), '127.0.0.1', () => {
    const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
    console.log(`Open http://127.0.0.1:${port}`);
});
