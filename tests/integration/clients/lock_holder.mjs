// The holder of test_locks.py in JavaScript: node lock_holder.mjs URL
import { Line, LockLost, Quorate, QuorateError } from '../../../api/clients/javascript/quorate.js';

const q = new Quorate(process.argv[2]);
const say = (...words) => console.log(JSON.stringify(words));

async function write(lock) {
    for (;;) {
        try {
            say('wrote', lock.token, ...await lock.transaction([Line.add('bank', 'issued')]));
        } catch (error) {
            if (error instanceof LockLost)
                return say('refused', lock.token, lock.lost.aborted);
        }
        await new Promise((resolve) => setTimeout(resolve, 100));
    }
}

for (;;) {
    await q.withLock('bank', 'leader', { ttl: 1500 }, write)
        .catch((error) => error instanceof QuorateError || Promise.reject(error));
}
