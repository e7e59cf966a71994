// SHA-256 (FIPS 180-4). Pages that are served over HTTP have no crypto.subtle.
import { ENCODER } from './arguments.js';

const PRIMES = Array.from({ length: 310 }, (_, place) => place + 2)
    .filter((one, _, all) => all.every((other) => other >= one || one % other !== 0));
const fractionOf = (root) => (root % 1) * 2 ** 32;
const ROUND_CONSTANTS = Int32Array.from(PRIMES, (prime) => fractionOf(Math.cbrt(prime)));
const FIRST_STATE = Int32Array.from(PRIMES.slice(0, 8), (prime) => fractionOf(Math.sqrt(prime)));

const rotated = (word, bits) => (word >>> bits) | (word << (32 - bits));

/* Returns the first 128 bits of the hash of a text or bytes, in hexadecimal digits. */
export function shortHash(message) {
    const bytes = typeof message === 'string' ? ENCODER.encode(message) : message;
    const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
    const view = new DataView(padded.buffer), state = FIRST_STATE.slice(), words = new Int32Array(64);
    padded.set(bytes);
    padded[bytes.length] = 0x80;
    view.setBigUint64(padded.length - 8, BigInt(8 * bytes.length));
    for (let block = 0; block < padded.length; block += 64) {
        let [a, b, c, d, e, f, g, h] = state;
        for (let round = 0; round < 64; round++) {
            if (round < 16) {
                words[round] = view.getInt32(block + 4 * round);
            } else {
                const far = words[round - 15], near = words[round - 2];
                words[round] = words[round - 16] + (rotated(far, 7) ^ rotated(far, 18) ^ (far >>> 3)) +
                    words[round - 7] + (rotated(near, 17) ^ rotated(near, 19) ^ (near >>> 10));
            }
            const first = h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + ((e & f) ^ (~e & g)) +
                ROUND_CONSTANTS[round] + words[round];
            const second = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) +
                ((a & b) ^ (a & c) ^ (b & c));
            [a, b, c, d, e, f, g, h] = [(first + second) | 0, a, b, c, (d + first) | 0, e, f, g];
        }
        [a, b, c, d, e, f, g, h].forEach((word, place) => { state[place] += word; });
    }
    return Array.from(state.subarray(0, 4), (word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}
