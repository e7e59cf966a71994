/* A search index of all posts, which follows their changes. Type a word to find the posts with it.
 *
 *     node search.mjs     QUORATE_URL and QUORATE_TOKEN as for the command quorate
 *
 * An index on disk would store each page's `position` with it, and pass that as `since`. */
import { createInterface } from 'node:readline';
import { PositionTooOld, Quorate } from '../../clients/javascript/quorate.js';

const { QUORATE_URL = 'http://127.0.0.1:8080', QUORATE_TOKEN: token } = process.env;
const quorate = new Quorate(QUORATE_URL.split(/[\s,]+/), { token });
const posts = new Map(); // from an id to its author and text
const index = new Map(); // from a word to the ids of the posts that have it
const wordsOf = (text = '') => new Set(text.toLowerCase().match(/[\p{L}\p{N}]+/gu));

// A change may come twice, so the post's old words are always removed first.
function update({ name, member: id, value }) {
    for (const word of wordsOf(posts.get(id)?.text))
        if (index.get(word).delete(id) && index.get(word).size === 0)
            index.delete(word);
    posts.delete(id);
    if (value)
        posts.set(id, { author: name.slice('posts/'.length), text: value.text() });
    for (const word of wordsOf(value?.text()))
        index.set(word, (index.get(word) ?? new Set()).add(id));
}

createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', (word) => {
    const ids = [...index.get(word.trim().toLowerCase()) ?? []].sort().reverse();
    console.log(JSON.stringify(ids.map((id) => posts.get(id))));
});

for (; ; posts.clear(), index.clear()) {
    try {
        for await (const { changes } of quorate.followChanges('social', 'posts/'))
            changes.filter(({ kind }) => kind === 'timeline').forEach(update);
    } catch (error) {
        if (!(error instanceof PositionTooOld))
            throw error;
    }
}
