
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

const chosen = () => namespaces.find(one => one.name === $('ns').value) ||
  {name: $('ns').value, n: 3, rs: 2, ws: 2, timeout_ms: 0};
/** @type {() => HTMLInputElement} */
const checkedLevel = () => document.querySelector('#levels :checked');
// A number takes the place of the level, which is chosen again when the number is deleted.
let lastLevel = 'strong';
const level = () => checkedLevel()?.value ?? lastLevel;

// The fewest and the most nodes that a request at this level waits for.
function waitsFor(name) {
  const {n, rs, ws} = chosen(), most = Math.max(rs, ws);
  return {eventual: [1, 1], bounded: [1, rs], session: [1, most], all: [n, n]}[name] ??
    [Math.min(rs, ws), most];
}

function showLevels() {
  const {n} = chosen();
  lastLevel = level();
  const cards = Object.entries(PROMISES).map(([name, promise]) => {
    const [least, most] = waitsFor(name), count = least === most ? least : `${least} to ${most}`;
    const radio = make('input', {type: 'radio', name: 'level', value: name,
      ...(name === lastLevel && !$('count').value && {checked: ''})});
    return make('label', {class: `level ${name}`},
      make('span', {class: 'dots', title: `waits for ${count} of ${n}`, 'aria-hidden': 'true'},
        '●'.repeat(least) + '◐'.repeat(most - least) + '○'.repeat(n - most)),
      radio, make('b', {}, name), make('span', {class: 'aside'}, ` waits for ${count} of ${n}.`),
      make('small', {}, promise));
  });
  $('levels').replaceChildren($('levels').firstElementChild, ...cards);
}
$('ns').addEventListener('change', showLevels);
$('count').addEventListener('input', showLevels);
$('levels').addEventListener('change', () => { $('count').value = ''; });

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
  stable: (of, {n}) => of !== 'yes' ? 'It is not certain yet that a majority has this version.' :
    n === '1' ? 'The only node has this version. If its disk is lost, so is the value.' :
      'A majority has this version, so no single failure loses it.',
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

function pathOf({ns, key}, route = 'kv') {
  return `/v1/${route}/${ns.name}/` + encodeURIComponent(key).replace(/[!'()*]/g,
    sign => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

const nameOf = ({ns, key}) => `${ns.name}/${escaped(key)}`;
const patienceFor = ({ns}) => ns.timeout_ms + PATIENCE_MS;
const random = () => hex(crypto.getRandomValues(new Uint8Array(16)));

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
  const answer = await askText(`${place.origin || ''}${pathOf(place)}?${query}`, options,
    patienceFor(place));
  const spent = performance.now() - began;
  const timing = /total;dur=([\d.]+)/.exec(answer.headers.get('Server-Timing') || '');
  const isAbsent = method === 'GET' && answer.status === 404 &&
    problemOf(answer).type === '/problems/key-not-found';
  return {...answer, ok: answer.ok || isAbsent, ms: timing ? Number(timing[1]) : spent,
    receipt: readReceipt(answer.headers.get('Consistency-Receipt') || ''),
    session: answer.headers.get('Session-Token')};
}

// Requests at every level carry the tab's session, so that a later read at level session sees them.
async function sendInSession(place, method, name, value) {
  let session = sessionStorage.getItem('session');
  if (!session) {
    const begun = await askText('/v1/sessions:begin');
    if (!begun.ok) return {...begun, receipt: {}, isUnsent: true};
    session = begun.headers.get('Session-Token');
  }
  const answer = await send({...place, session}, method, name, value);
  // An answer that comes while the user signs out must not leave the session to the next one.
  if (answer.session && !isLeaving) sessionStorage.setItem('session', answer.session);
  return answer;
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

function button(text, action) {
  const made = make('button', {type: 'button'}, text);
  made.addEventListener('click', action);
  return made;
}

const FATES = {
  applied: 'The write took effect.',
  'not-applied': 'The write did not take effect, and never will.',
  'in-flight': 'The write has not taken effect, but still may.',
  unknown: 'Nobody can tell any more whether the write took effect.',
};

// These are buttons, because a link could not send the token.
function remedies({type, operation}) {
  const said = make('div', {});
  const say = text => said.replaceChildren(make('p', {}, text));
  if (operation?.startsWith('/v1/')) return [button('What became of the write?', async () => {
    const answer = await askText(operation);
    if (answer.ok) say(FATES[JSON.parse(answer.text).state]);
    else said.replaceChildren(...explain(problemOf(answer)));
  }), said];
  if (!['/problems/bad-session-token', '/problems/session-unsatisfied'].includes(type)) return [];
  return [button('Begin a new session', () => {
    sessionStorage.removeItem('session');
    say('The next request begins a new session, which may not see your earlier writes.');
  }), said];
}

// The proxy's advice is for programs, and names parameters that this form does not have.
function adviceFor(method, name, problem) {
  if (method === 'PUT' && name === 'bounded') return 'Choose another level to write.';
  if (problem.type !== '/problems/bad-session-token') return problem.do;
  return 'This happens after the cluster was reset. Begin a new session.';
}

function describeFailure(method, name, answer) {
  const problem = problemOf(answer);
  problem.do = adviceFor(method, name, problem);
  const lead = method === 'GET' ? '' :
    answer.isUnsent || problem.outcome === 'not-applied' ? 'Nothing was written. ' :
      problem.outcome === 'applied' ? `${FATES.applied} ` : 'The write may have taken effect. ';
  return [...explain(problem, lead), ...remedies(problem)];
}

const SHOWN_CHARACTERS_MAX = 2000;
function describeValue(text) {
  // A character can take two units, and must not be cut between them.
  const shown = [...text.slice(0, 2 * SHOWN_CHARACTERS_MAX)].slice(0, SHOWN_CHARACTERS_MAX)
    .join('');
  const value = make('pre', {}, escaped(shown, /(?![\t\r\n])\p{C}/gu));
  return shown === text ? [value] : [value, make('p', {class: 'faint'},
    `The value goes on. Only its first ${plural(SHOWN_CHARACTERS_MAX, 'character')} are shown.`)];
}

function describeSuccess({ns}, method, name, answer) {
  const first = method === 'PUT' ? 'Written.' :
    answer.status === 404 ? 'There is no such key.' : 'Found.';
  return [make('p', {}, make('strong', {}, first), ` It took ${milliseconds(answer.ms)}.`),
    ...(method === 'GET' && answer.status === 200 ? describeValue(answer.text) : []),
    ...(answer.status === 404 && ns.kind === 'crdt' ? [make('p', {}, 'A counter, timeline or ' +
      'set may have this name. This form reads only keys, and the list below shows the rest.')] :
      []),
    ...(answer.receipt.n ? [copies(method, name, answer.receipt)] : []),
    ...(method === 'PUT' && 2 * answer.receipt.w <= answer.receipt.n ? [make('p', {class: 'faint'},
      'This form keeps a session, whose writes wait for a majority while one is near.')] : [])];
}

// An answer stays on the screen while the form and the cluster change, so it names key and time.
const caption = place => make('p', {class: 'faint'},
  make('bdi', {}, nameOf(place)), ` at ${new Date().toLocaleTimeString()}`);

function showAnswer(place, method, name, answer) {
  const explained = Object.entries(answer.receipt).map(([member, of]) => make('div', {},
    make('dt', {}, `${member}: ${of}`),
    make('dd', {}, member in MEANINGS ? MEANINGS[member](of, answer.receipt) : '')));
  $('answer').replaceChildren(caption(place),
    ...(answer.ok ? describeSuccess(place, method, name, answer) :
      describeFailure(method, name, answer)),
    ...(explained.length ? [make('details', answer.ok ? {open: ''} : {},
      make('summary', {}, 'The receipt: what the nodes have confirmed'),
      make('dl', {}, ...explained))] : []));
  // On a phone the answer is below the screen. Its first lines are enough, so the form stays near.
  $('answer').children[1].scrollIntoView({block: 'nearest'});
}

let isBusy = false;
function enableButtons() {
  for (const id of ['read', 'write', 'compare', 'ask-replicas'])
    $(id).disabled = isBusy || !$('ns').value;
}

// The form does one thing at a time, so no answer or write can overtake a later one.
async function useForm(action) {
  const key = /** @type {HTMLInputElement} */ ($('key'));
  key.setCustomValidity(!/^\.\.?$/.test(key.value) ? '' :
    'Browsers drop the keys . and .. from an address. Use curl --path-as-is for this key.');
  if (isBusy || !key.form.reportValidity()) return;
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  isBusy = true;
  enableButtons();
  try {
    await action(formKey());
  } finally {
    isBusy = false;
    enableButtons();
    // A button loses the focus while it is disabled.
    if (document.activeElement === document.body) focused.focus({preventScroll: true});
  }
}

$('try').addEventListener('submit', event => {
  event.preventDefault();
  const method = event.submitter?.getAttribute('value') ?? 'GET', name = level();
  const number = $('count').value && `${method === 'PUT' ? 'w' : 'r'}=${$('count').value}`;
  useForm(async place => {
    // A read can repair the replicas, so it outdates their table as a write does.
    $('replicas').replaceChildren();
    $('answer').replaceChildren(
      make('p', {}, `${method === 'PUT' ? 'Writing' : 'Reading'} ${nameOf(place)} …`));
    const answer = await sendInSession(place, method, number || name, $('value').value);
    showAnswer(place, method, number ? answer.receipt.asked : name, answer);
  });
});

// Whoever presses Enter in this field has chosen the value, and wants it written.
$('value').addEventListener('keydown', event => {
  if (event.key !== 'Enter' || event.isComposing) return;
  event.preventDefault();
  $('write').click();
});
