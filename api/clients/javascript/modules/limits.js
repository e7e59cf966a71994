// The limits and terms that several modules share.

export const LOOK = 50; // how often a request that waits checks whether its proxy is silent
export const SLOW = 100; // an answer that takes this long makes the client compare its proxy with another
export const PROBE_TIMEOUT = 2000;
export const TIMER_MAX = 2 ** 31 - 1; // setTimeout() treats anything longer as 1 ms
export const WAIT_SECONDS = 50; // this is below the usual idle timeout of load balancers
export const PAUSE_MIN = 50, PAUSE_MAX = 1000; // between attempts, in addition to any Retry-After
export const HEADER_TOKENS = 16; // session tokens in one request: 4 KB, half of what nginx accepts
export const PAGE = 1000; // keys, entries or elements
export const BATCH_LINES = 256, BATCH_LENGTH = 2 * 1024 * 1024; // the limits of one batch request
export const ELEMENTS_MAX = 256, ELEMENT_BYTES = 1024; // elements in one request, and bytes in one element

export const LEVELS = ['eventual', 'session', 'bounded', 'quorum', 'strong', 'all']; // the weakest first
export const UNITS = { ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000 };
// These are the longest durations allowed.
export const DURATIONS = { within: 59999, timeout: 60000, 'max-stale': UNITS.d, ttl: 3653 * UNITS.d };
// These parameters may follow the name of a level.
export const PARAMETERS = new Map(Object.entries({ r: '=[1-9]\\d{0,2}', w: '=[1-9]\\d{0,2}',
    dw: '=\\d{1,3}', else: `=(${LEVELS.join('|')})`, sloppy: '(=\\??[01])?', within: '=.+',
    timeout: '=.+', 'max-stale': '=.+', 'not-before': '=.+', 'not-after': '=.+' }));
export const PATCH_TYPE = { 'Content-Type': 'application/merge-patch+json' };
// Browsers silently resend a request if its connection breaks.
export const IS_BROWSER = 'document' in globalThis || 'WorkerNavigator' in globalThis;
export const UNRESERVED = /^[\w.~-]*$/; // a URL can have such a text as it is
