// How calls wait, and how they take turns.

export const CALLS_MAX = 64; // this many calls of one kind run at once; further ones wait for their turn
const WAITING_MAX = 100000;

/* Limits how many calls run at once, since each opens a connection. Each kind of call has turns of
 * its own, so that strong ones cannot hold up eventual ones in an outage. */
export class Turns {
    #kinds = new Map(); // for each, how many calls run, and functions that begin those which wait

    /* Returns whether the turn came within the call's time. */
    async take(kind, call) {
        call.check();
        const queue = this.#kinds.get(kind) ?? { running: 0, waiting: new Set() };
        this.#kinds.set(kind, queue);
        if (queue.running < CALLS_MAX) {
            queue.running++;
            call.turn = kind;
        } else if (queue.waiting.size < WAITING_MAX) {
            call.turn = await new Promise((resolve) => {
                const begin = (turn = kind) => {
                    forget();
                    queue.waiting.delete(begin);
                    resolve(turn);
                };
                const forget = call.watch(call.left(), () => begin(null));
                queue.waiting.add(begin);
            });
            call.check();
        }
        return call.turn !== null;
    }

    end(call) {
        const queue = this.#kinds.get(call.turn), [next] = queue?.waiting ?? [];
        if (next)
            next();
        else if (queue && --queue.running === 0)
            this.#kinds.delete(call.turn);
        call.turn = null;
    }

    /* Lets others use the call's turn for a while. Returns whether the call may go on. */
    async pause(call, time) {
        const kind = call.turn;
        this.end(call);
        await call.sleep(time);
        return kind === null || this.take(kind, call);
    }
}

/* Calls of one kind need the same replies. */
export function kindOf(parts, { lane }) {
    const needs = parts.map(({ namespace, isWrite, ask }) =>
        [namespace, isWrite, ask?.level, ask?.else, ask?.r, ask?.w, ask?.dw, ask?.sloppy].join());
    return lane + (needs.length === 1 ? needs[0] : [...new Set(needs)].sort().join(' '));
}

/* This does not keep a program from ending. */
export function sleepInBackground(time) {
    return new Promise((resolve) => Object(setTimeout(resolve, time)).unref?.());
}
