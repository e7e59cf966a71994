
// Trying it

// The two that explain the others come first.
const PROMISES = {
  eventual: 'The first node answers. Fastest, but for a moment you may read an old value.',
  strong: 'A majority agrees. Every read sees the newest value, as with a single copy.',
  session: 'You see your own writes, and never an older value than before.',
  bounded: 'For reads: the value is at most one second old.',
  quorum: 'A majority answers. You see every completed strong write.',
  all: 'Every node takes part. Fails if one of them is down.',
};

const chosen = () => namespaces.find(one => one.name === $('ns').value) || {n: 3, rs: 2, ws: 2};
/** @type {() => HTMLInputElement} */
const checkedLevel = () => document.querySelector('#levels :checked');
const level = () => checkedLevel().value;

// How many nodes a request at this level waits for.
function waitsFor(name) {
  const {n, rs, ws} = chosen();
  return {session: rs, quorum: rs, strong: ws, all: n}[name] || 1;
}

function showLevels() {
  const {n} = chosen();
  const checked = checkedLevel();
  const before = checked ? checked.value : 'strong';
  const cards = Object.entries(PROMISES).map(([name, promise]) => {
    const count = waitsFor(name);
    const radio = make('input', {type: 'radio', name: 'level', value: name,
      ...(name === before && {checked: ''})});
    return make('label', {class: `level ${name}`},
      make('span', {class: 'dots', title: `waits for ${count} of ${n}`, 'aria-hidden': 'true'},
        '●'.repeat(count) + '○'.repeat(n - count)),
      radio, make('b', {}, name), make('span', {class: 'aside'}, ` waits for ${count} of ${n}.`),
      make('small', {}, promise));
  });
  $('levels').replaceChildren($('levels').firstElementChild, ...cards);
}
$('ns').addEventListener('change', showLevels);
// A number takes the place of the level, until a level is chosen again.
$('levels').addEventListener('click', () => { $('count').value = ''; });

// What each member of a receipt means; `of` is its value.
const nodes = of => plural(of, 'node');
const MEANINGS = {
  level: () => 'The level that was reached: never weaker than the request allowed.',
  asked: () => 'The level that was asked for.',
  n: of => `This key is stored on ${nodes(of)}.`,
  r: of => `${nodes(of)} had to reply.`,
  w: of => `${nodes(of)} had to acknowledge the write.`,
  dw: of => `${of} of them had to have it on disk.`,
  replies: of => `${nodes(of)} had replied when this answer was sent.`,
  acks: of => `${nodes(of)} had this version then.`,
  disk: of => `${of} of them had it on disk, where it survives a power failure.`,
  rtt: of => of === '1' ? 'The proxy waited for the nodes once.' :
    `The proxy waited for the nodes ${of} times, one after the other.`,
  hedges: of => `The proxy asked ${plural(of, 'extra node')}, because one was slow.`,
  version: () => 'The name of this version of the value. It is also its ETag.',
  stable: of => of === 'yes' ? 'A majority has this version, so no single failure loses it.' :
    'It is not certain yet that a majority has this version.',
  repaired: of => of === 'yes' ? 'Nodes that lacked the newest value were given it first.' :
    'No node had to be repaired first.',
  namespace: of => `The write went to the namespace with the id ${of}.`,
  superseded: () => 'A node already had something newer, so this write may never be seen.',
  bound: of => `The value is out of date by ${of} ms at most.`,
  sloppy: of => of === 'yes' ? 'Other nodes had to stand in for some that keep this key.' :
    'No other node had to stand in.',
  hints: of => `${nodes(of)} stood in, and will hand the write over later.`,
  epoch: () => 'The version of the list of nodes that store this key.',
  replicas: () => 'The nodes that replied.',
  zones: of => of.includes(' ') ? 'The nodes that replied are in these zones.' :
    'All nodes that replied are in this zone.',
  snapshot: () => 'The id of the snapshot that was read.',
};

// The key in the form. `ttl`: of what is written there; none if it is empty.
const formKey = () => ({ns: chosen(), key: $('key').value, ttl: ''});

function pathOf({ns, key}) {
  return `/v1/kv/${ns.name}/` + encodeURIComponent(key).replace(/[!'()*]/g,
    sign => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

const random = () => Array.from(crypto.getRandomValues(new Uint8Array(16)),
  byte => byte.toString(16).padStart(2, '0')).join('');

function readReceipt(text) {
  const receipt = {};
  const members = /([a-z]+)(?:=("[^"]*"|\([^)]*\)|[^,]*))?(?:, |$)/g;
  for (const [, name, of] of text.matchAll(members))
    receipt[name] = of === undefined ? 'yes' : of === '?0' ? 'no' : of.replace(/["()]/g, '');
  return receipt;
}

// `name` is a level, or a number such as w=2. `place` may have the `origin` of another proxy, and
// the token of a `session`.
async function send(place, method, name, value) {
  const options = {method, headers: {}};
  if (place.session) options.headers['Session-Token'] = place.session;
  let query = name.includes('=') ? name :
    `level=${name}${name === 'bounded' ? '&max-stale=1s' : ''}`;
  if (method === 'PUT') {
    if (place.ttl) query += `&ttl=${place.ttl}`;
    options.body = value;
    options.headers['Content-Type'] = 'text/plain; charset=utf-8';
    if (place.ns.require_idempotency_key) options.headers['Idempotency-Key'] = `"${random()}"`;
  }
  const began = performance.now();
  const answer = await ask(`${place.origin || ''}${pathOf(place)}?${query}`, options);
  const text = await answer.text();
  const spent = performance.now() - began;
  const timing = /total;dur=([\d.]+)/.exec(answer.headers.get('Server-Timing') || '');
  const ms = timing ? Number(timing[1]) : spent;
  return {ok: answer.ok || answer.status === 404, status: answer.status, text, ms,
    receipt: readReceipt(answer.headers.get('Consistency-Receipt') || ''),
    session: answer.headers.get('Session-Token')};
}

// What went wrong, and what to do about it
function problemOf(answer) {
  try {
    const {title, detail, do: advice} = JSON.parse(answer.text);
    return [`${title}.`, `${detail} ${advice}`];
  } catch {
    return [`The answer was ${answer.status}.`, ''];
  }
}

// The nodes that keep the key: those that replied in time, and the others.
function copies(method, name, receipt) {
  const answered = (receipt.replicas || '').split(' ').filter(Boolean);
  const others = nodeNames.length === Number(receipt.n) ?
    nodeNames.filter(node => !answered.includes(node)) :
    Array(Math.max(receipt.n - answered.length, 0)).fill('another node');
  const later = method === 'PUT' ? 'gets it in the background' : 'not waited for';
  return make('ul', {class: `copies ${name}`},
    ...answered.map(node => make('li', {class: 'answered'}, `✓ ${node}`)),
    ...others.map(node => make('li', {}, `${node}: ${later}`)));
}

function sentences(method, answer) {
  if (!answer.ok) return problemOf(answer);
  const first = method === 'PUT' ? 'Written.' :
    answer.status === 404 ? 'There is no such key.' : 'Found.';
  return [first, `It took ${milliseconds(answer.ms)}.`];
}

function showAnswer(method, name, answer) {
  const {receipt} = answer, [first, rest] = sentences(method, answer);
  const explained = Object.entries(receipt).map(([member, of]) => make('div', {},
    make('dt', {}, `${member}: ${of}`),
    make('dd', {}, member in MEANINGS ? MEANINGS[member](of) : '')));
  $('answer').replaceChildren(
    make('p', {}, make('strong', answer.ok ? {} : {class: 'bad'}, first), ` ${rest}`),
    ...(method === 'GET' && answer.status === 200 ?
      [make('pre', {}, escaped(answer.text.slice(0, 2000), /(?![\t\r\n])\p{C}/gu))] : []),
    ...(answer.ok && receipt.n ? [copies(method, name, receipt)] : []),
    ...(explained.length ? [make('details', answer.ok ? {open: ''} : {},
      make('summary', {}, 'The receipt: what the nodes have confirmed'),
      make('dl', {}, ...explained))] : []));
}

$('try').addEventListener('submit', async event => {
  event.preventDefault();
  const method = event.submitter?.getAttribute('value') ?? 'GET', name = level();
  const number = $('count').value && `${method === 'PUT' ? 'w' : 'r'}=${$('count').value}`;
  const answer = await send(formKey(), method, number || name, $('value').value);
  showAnswer(method, number ? answer.receipt.asked : name, answer);
});

// What each node has of the key
$('ask-replicas').addEventListener('click', async () => {
  const answer = await ask(`${pathOf(formKey())}/replicas`);
  const found = await answer.json();
  const head = ['Node', 'State', 'ETag', 'Changed', 'Answered in'];
  const line = one => row(one.node, one.state, make('td', {class: 'wide'}, one.etag || '–'),
    one.changed || '–', one.state === 'silent' ? 'no answer' : milliseconds(one.ms));
  const table = () => make('table', {}, make('thead', {}, make('tr', {}, ...head.map(name =>
    make('th', {scope: 'col', ...(name === 'ETag' && {class: 'wide'})}, name)))),
  make('tbody', {}, ...found.replicas.map(line)));
  $('replicas').replaceChildren(make('p', {}, answer.ok ? found.summary : found.detail),
    ...(answer.ok ? [make('div', {class: 'scroll', tabindex: '0', role: 'region',
      'aria-label': 'What each node has'}, table())] : []));
});
