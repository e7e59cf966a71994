/* A profile whose user sees their own changes, and a rate limit, on any number of servers.
 *
 *     node app.mjs [PORT] */
import { createRequire } from 'node:module';
import { ConditionFailed, NotFound, Quorate } from '../../clients/javascript/quorate.js';

// Unlike import, require() also finds the Express that Debian has installed.
const express = createRequire(import.meta.url)('express');
const { QUORATE_URL = 'http://127.0.0.1:8080', LOGIN_WINDOW = '1m' } = process.env;
const LOGINS = 5;
const [near, ...far] = QUORATE_URL.split(',');
const q = new Quorate(near, { fallback: far });
const app = express();

const sessionOf = (request) => q.session(/(?:^|; )q=([^;]*)/.exec(request.get('Cookie'))?.[1]);

app.put('/profile/:name', express.raw({ type: () => true }), (request, response, next) => {
    const user = sessionOf(request), text = Buffer.isBuffer(request.body) ? request.body : '';
    const write = () => user.put('social', `profile/${request.params.name}`, text, { level: 'session' });
    // After a damaged cookie, the second attempt begins a new session.
    write().catch((error) => error.slug === 'bad-session-token' ? write() : Promise.reject(error))
        .then(() => response.cookie('q', user.token, { httpOnly: true }).sendStatus(204), next);
});

app.get('/profile/:name', (request, response, next) => {
    const read = (user) => user.get('social', `profile/${request.params.name}`, { level: 'session' });
    read(sessionOf(request)).catch((error) => {
        if (!['session-unsatisfied', 'bad-session-token'].includes(error.slug)) throw error;
        // The cookie is damaged, or needs a machine that is gone, so a new session begins.
        response.clearCookie('q');
        return read(q.session());
    }).then((found) => response.type('text').send(found.text()),
        (error) => error instanceof NotFound ? response.sendStatus(404) : next(error));
});

app.post('/login/:name', (request, response, next) =>
    q.add('bank', `logins/${request.params.name}`, 1, { max: LOGINS, ttl: LOGIN_WINDOW }).then(
        (count) => response.type('text').send(`attempt ${count} of ${LOGINS}\n`),
        (error) => error instanceof ConditionFailed ?
            response.set('Retry-After', Math.ceil((error.ttl ?? 1) / 1000)).sendStatus(429) : next(error)));

app.listen(Number(process.argv[2] ?? 3000), '127.0.0.1');
