
// What each level costs, and how often an eventual read is old

const ROUNDS = 5, STALE_ROUNDS = 20;
const median = numbers => numbers.sort((a, b) => a - b)[numbers.length >> 1];

// The median of some rounds; the refusal if the level refuses.
async function price(place, method, name) {
  const times = [];
  let answer;
  for (let i = 0; i < ROUNDS; i++) {
    answer = await send(place, method, name, `${name} ${i}`);
    if (!answer.ok) return {refusal: problemOf(answer).join(' ')};
    times.push(answer.ms);
  }
  return {ms: median(times), receipt: answer.receipt};
}

function showPrices(prices) {
  const longest = is => Math.max(...prices.map(one => one[is] && one[is].ms || 0));
  const cell = (of, most) => make('td', of && of.refusal ? {title: of.refusal} : {},
    ...(!of ? ['–'] : of.refusal ? ['refused'] :
      [make('span', {class: 'room'}, measure('bar', of.ms / most)), milliseconds(of.ms)]));
  $('costs').replaceChildren(...prices.map(({name, write, read}) => {
    const of = read.receipt;
    const line = row(name, cell(write, longest('write')), cell(read, longest('read')),
      wide(of ? `${of.replies} of ${of.n}` : '–'));
    line.setAttribute('class', name);
    return line;
  }));
}

async function compare(place) {
  const prices = [];
  $('comparison').hidden = false;
  for (const name of LEVELS) {
    const write = name === 'bounded' ? null : await price(place, 'PUT', name);
    prices.push({name, write, read: await price(place, 'GET', name)});
    showPrices(prices);
  }
  return Object.fromEntries(prices.map(one => [one.name, one.write]));
}

// The setting page_remote reaches this page only as part of its security policy.
async function remoteOrigin() {
  const answer = await ask('/', {method: 'HEAD', headers: {Accept: 'text/html'}});
  return /connect-src 'self' ([^; ]+)/.exec(answer.headers.get('Content-Security-Policy'))?.[1];
}

// Writes here, and reads at once through the proxy at `origin`. Failures count for nothing.
async function countStale(place, name, origin) {
  let stale = 0, reads = 0;
  for (let i = 0; i < STALE_ROUNDS; i++) {
    const value = random(), {ok, session} = await send(place, 'PUT', name, value);
    const read = ok && await send({...place, origin, session}, 'GET', name).catch(() => null);
    if (!read?.ok) break;
    reads++;
    stale += Number(read.text !== value);
  }
  return reads ? `${stale} of ${reads} ${name} reads returned an old value` : `${name} reads failed`;
}

async function measureStaleness(place, found) {
  if (!found.eventual || found.eventual.refusal) {
    $('staleness').textContent = 'Eventual writes were refused in this namespace.';
    return;
  }
  const origin = await remoteOrigin();
  $('staleness').textContent = 'Read right after a write, ' +
    (origin ? `in another region (${origin}): ` : 'through the same proxy: ') +
    `${await countStale(place, 'eventual', origin)}, and ` +
    `${await countStale(place, 'session', origin)}.` +
    (origin ? '' : ' To see what distance does, run: quorate try --regions');
}

$('compare').addEventListener('click', async () => {
  $('compare').disabled = true;
  $('staleness').textContent = 'Measuring …';
  // A new key, so that nobody's value is overwritten. It begins as the one in the form does,
  // because a token may have rights to some prefixes only.
  const place = {ns: chosen(), key: `${$('key').value}~compare-${random()}`, ttl: '1m'};
  try {
    await measureStaleness(place, await compare(place));
  } finally {
    $('compare').disabled = false;
  }
});

showLevels();
showNamespaces();
lookOn();
