
// What each level costs, and how often an eventual read is old

const ROUNDS = 5, STALE_ROUNDS = 20;
const median = numbers => numbers.sort((a, b) => a - b)[numbers.length >> 1];

// A refusal is the proxy's decision, and comes again. A failure may pass.
const failureOf = answer => ({problem: problemOf(answer),
  word: answer.status >= 400 && answer.status < 500 ? 'refused' : 'failed'});

// The median of some rounds, or the first failure
async function price(place, method, name) {
  const times = [];
  let answer;
  for (let i = 0; i < ROUNDS; i++) {
    answer = await send(place, method, name, `${name} ${i}`);
    if (!answer.ok) return failureOf(answer);
    times.push(answer.ms);
  }
  return {ms: median(times), receipt: answer.receipt};
}

function showPrices(prices) {
  const longest = is => Math.max(...prices.map(one => one[is] && one[is].ms || 0));
  const cell = (of, most) => make('td', {},
    ...(!of ? ['–'] : of.problem ? [of.word] :
      [make('span', {class: 'room'}, measure('bar', of.ms / most)), milliseconds(of.ms)]));
  $('costs').replaceChildren(...prices.map(({name, write, read}) => {
    const of = read.receipt;
    const line = row(name, cell(write, longest('write')), cell(read, longest('read')),
      wide(of ? `${of.replies} of ${of.n}` : '–'));
    line.setAttribute('class', name);
    return line;
  }));
}

// Levels often fail for the same reason, which is then given once.
function showReasons(prices) {
  const reasons = new Map();
  for (const {name, write, read} of prices) {
    for (const [what, of] of Object.entries({write, read})) {
      if (!of?.problem) continue;
      const text = `${of.problem.title} ${of.problem.detail}`;
      reasons.set(text, {problem: of.problem,
        cases: [...reasons.get(text)?.cases ?? [], `${what}s at level ${name}`]});
    }
  }
  $('reasons').replaceChildren(...[...reasons.values()].map(({problem, cases}) =>
    make('div', {}, ...explain(problem, `For ${new Intl.ListFormat('en').format(cases)}: `))));
}

async function compare(place) {
  const prices = [];
  for (const name of LEVELS) {
    const write = name === 'bounded' ? null : await price(place, 'PUT', name);
    prices.push({name, write, read: await price(place, 'GET', name)});
    showPrices(prices);
    showReasons(prices);
  }
}

// The setting page_remote reaches this page only as part of its security policy.
async function remoteOrigin() {
  const answer = await askText('/', {method: 'HEAD', headers: {Accept: 'text/html'}});
  return /connect-src 'self' ([^; ]+)/.exec(answer.headers.get('Content-Security-Policy'))?.[1];
}

// Writes here, and reads at once through the proxy at `origin`. Returns a clause about that.
async function countStale(place, name, origin) {
  const failed = (what, answer) => `${name} reads were not counted, because a ${what} did not ` +
    `succeed (${problemOf(answer).title})`;
  let stale = 0;
  for (let i = 0; i < STALE_ROUNDS; i++) {
    const value = random(), written = await send(place, 'PUT', name, value);
    if (!written.ok) return failed('write', written);
    const read = await send({...place, origin, session: written.session}, 'GET', name);
    if (!read.ok) return failed('read', read);
    stale += Number(read.text !== value);
  }
  return `${stale} of ${STALE_ROUNDS} ${name} reads returned an old value`;
}

async function measureStaleness(place) {
  const origin = await remoteOrigin();
  $('staleness').textContent = 'Read right after a write, ' +
    (origin ? `in another region (${origin}): ` : 'through the same proxy: ') +
    `${await countStale(place, 'eventual', origin)}, and ` +
    `${await countStale(place, 'session', origin)}.` +
    (origin ? '' : ' To see what distance does, run: quorate try --regions');
}

$('compare').addEventListener('click', () => useForm(async ({ns, key}) => {
  for (const id of ['costs', 'reasons', 'answer', 'replicas']) $(id).replaceChildren();
  $('compared').textContent = `namespace ${ns.name}, at ${new Date().toLocaleTimeString()}`;
  $('staleness').textContent = 'Measuring …';
  $('comparison').hidden = false;
  $('comparison').scrollIntoView({block: 'nearest'});
  // A new key, so that nobody's value is overwritten. It begins as the one in the form does,
  // because a token may have rights to some prefixes only.
  const place = {ns, key: `${key}~compare-${random()}`, ttl: '1m'};
  await compare(place);
  await measureStaleness(place);
}));

showLogin();
showLevels();
lookOn();
