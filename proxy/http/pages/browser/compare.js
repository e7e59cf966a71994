
// What each level costs, and how often an eventual read is old

const ROUNDS = 5, STALE_ROUNDS = 40;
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

// Probabilistically bounded staleness (Bailis et al., 2012). The replicas get a write after times
// that are taken for exponential, each from then on as if it had just begun to wait. Their mean
// comes from how much longer a quorum takes to acknowledge than the first replica does.
function meanDelay(found) {
  const harmonic = count => count > 0 ? 1 / count + harmonic(count - 1) : 0;
  const {eventual, strong} = found;
  if (!eventual || !strong || eventual.refusal || strong.refusal) return null;
  const n = Number(strong.receipt.n), acks = Number(strong.receipt.w);
  if (!(acks > 1)) return null;
  const phase = of => of.ms / Math.max(Number(of.receipt.rtt), 1);
  return Math.max(phase(strong) - phase(eventual), 0) / (harmonic(n - 1) - harmonic(n - acks));
}

async function measureStaleness(place, found) {
  if (!found.eventual || found.eventual.refusal) {
    $('staleness').textContent = 'Eventual writes were refused in this namespace.';
    return;
  }
  let stale = 0, way = 0, n = 1;
  for (let i = 0; i < STALE_ROUNDS; i++) {
    const value = random();
    await send(place, 'PUT', 'eventual', value);
    const read = await send(place, 'GET', 'eventual');
    stale += Number(read.text !== value);
    way += read.way / STALE_ROUNDS;
    n = Number(read.receipt.n) || n;
  }
  const percent = part => part > 0 && part < 0.001 ? 'under 0.1 %' :
    `${(100 * part).toFixed(part > 0 && part < 0.1 ? 1 : 0)} %`;
  const mean = meanDelay(found);
  const after = ms => mean > 0 ? (n - 1) / n * Math.exp(-ms / mean) : 0;
  $('staleness').textContent = `Right after an eventual write, ${stale} of ${STALE_ROUNDS} ` +
    `eventual reads returned an old value (${percent(stale / STALE_ROUNDS)}). ` +
    (mean === null ? '' : `Predicted from the delays above: ${percent(after(way))}, and ` +
    `${percent(after(way + 10))} if you read 10 ms later.`);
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
