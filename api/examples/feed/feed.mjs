/* A social network on Quorate. All its data is in one namespace of kind crdt:
 *
 *   profile/USER     key       what the user says about themselves
 *   posts/USER       timeline  their posts
 *   following/USER   set       whom they follow
 *   followers/USER   set       who follows them
 *   likes/POST       counter   by the id of the post
 *   news/USER        timeline  who of those that they follow has just posted, for their open pages
 */
import { NotFound } from '../../clients/javascript/quorate.js';

export class Feed {
    constructor(quorate, namespace) {
        this.q = quorate;
        this.ns = namespace;
    }

    // Others may see a new profile a moment late, but its author must not: that is level session.
    async setProfile(user, text) {
        await this.q.put(this.ns, `profile/${user}`, text, { level: 'session' });
    }

    async profile(user) {
        try {
            return (await this.q.get(this.ns, `profile/${user}`, { level: 'session' })).text();
        } catch (error) {
            if (error instanceof NotFound)
                return '';
            throw error;
        }
    }

    // A post must survive the loss of a node. Its notifications need not, and are soon stale.
    async post(user, text) {
        const id = await this.q.append(this.ns, `posts/${user}`, text, { level: 'quorum' });
        await this.notify(user,
            await this.q.append(this.ns, `news/${user}`, user, { level: 'quorum', ttl: '1m' }));
        return id;
    }

    /* Copies a notification to the user's followers. It is named by its id, so a queue of jobs could
     * repeat this however late: nobody is told twice, or of a notification that has expired. */
    async notify(user, entryId) {
        try {
            await this.q.post(this.ns, `news/${user}`, user, this.#newsOfFollowers(user),
                { entryId, level: 'quorum;else=eventual' });
        } catch (error) {
            if (!['key-not-found', 'entry-too-old'].includes(error.slug))
                throw error;
        }
    }

    // The names are read while the copies are written, so there can be any number of followers.
    async *#newsOfFollowers(user) {
        for await (const one of this.q.elements(this.ns, `followers/${user}`, { level: 'quorum' }))
            yield `news/${one}`;
    }

    // The client gives each like an Idempotency-Key, so it counts once even if a proxy dies.
    async like(post) {
        await this.q.add(this.ns, `likes/${post}`);
    }

    async follow(user, author, op = 'add-elements') {
        await this.#batch([{ op, key: `following/${user}`, elements: [author] },
            { op, key: `followers/${author}`, elements: [user] }]);
    }

    async unfollow(user, author) {
        await this.follow(user, author, 'remove-elements');
    }

    /* The newest posts of the user and of all whom they follow, in three requests. `cursor`: that
     * of the last post of the previous page. */
    async home(user, { limit = 20, cursor = undefined } = {}) {
        const names = [user, ...await this.#elements(`following/${user}`)]
            .map((one) => `posts/${one}`);
        const options = { limit, cursor, level: 'session;else=eventual' }, newest = [];
        for await (const [name, post] of this.q.mergedEntries(this.ns, names, options))
            newest.push({ id: post.id, time: post.time, author: name.slice('posts/'.length),
                text: post.text(), cursor: post.cursor });
        const likes = await this.q.getCounters(this.ns, newest.map(({ id }) => `likes/${id}`),
            { level: 'eventual' });
        return newest.map((post, i) => ({ ...post, likes: likes[i] }));
    }

    /* Deletes all but the newest posts. */
    async trim(user, keep) {
        const ids = await this.#deleteLikes(user, keep);
        if (ids.length > keep)
            await this.q.deleteTimeline(this.ns, `posts/${user}`, { before: ids[keep - 1] });
    }

    /* Likes go before their posts: if this fails halfway, the next call still finds their ids. */
    async #deleteLikes(user, keep) {
        const ids = [];
        for await (const { id } of this.q.entries(this.ns, `posts/${user}`, { level: 'quorum' }))
            ids.push(id);
        await this.#delete(ids.slice(keep).map((id) => ({ op: 'delete-counter', key: `likes/${id}` })));
        return ids;
    }

    async deleteUser(user) {
        await this.#deleteLikes(user, 0);
        const [following, followers] = await Promise.all(
            [this.#elements(`following/${user}`), this.#elements(`followers/${user}`)]);
        const unlink = (key) => ({ op: 'remove-elements', key, elements: [user] });
        await this.#batch([{ op: 'delete', key: `profile/${user}` },
            ...following.map((other) => unlink(`followers/${other}`)),
            ...followers.map((other) => unlink(`following/${other}`))]);
        // Last, because these sets say where the user still has to be removed.
        await this.#delete([{ op: 'delete-timeline', key: `posts/${user}` },
            { op: 'delete-set', key: `following/${user}` },
            { op: 'delete-set', key: `followers/${user}` }]);
    }

    /* Repeats each deletion until nothing is left of it. */
    async #delete(left) {
        while (left.length > 0) {
            const pieces = await this.#batch(left);
            left = left.filter((_, i) => pieces[i].more);
        }
    }

    /* Yields the author of each new post in the user's home feed, until the signal is aborted. */
    async *news(user, signal) {
        for await (const entry of this.q.followTimeline(this.ns, `news/${user}`, { signal }))
            yield entry.text();
    }

    async #elements(key) {
        const all = [];
        for await (const element of this.q.elements(this.ns, key, { level: 'quorum' }))
            all.push(element);
        return all;
    }

    /* Returns the document of each answer. */
    async #batch(lines) {
        const answers = await this.q.batch(lines.map((line) => ({ ns: this.ns, ...line })));
        const failed = answers.find(({ problem }) => problem);
        if (failed)
            throw new Error(`${failed.problem.title}. ${failed.problem.detail}`);
        return answers.map((answer) => answer.document);
    }
}
