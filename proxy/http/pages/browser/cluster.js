
// How the cluster is. The proxy makes the sentences, so that quorate status says the same.

// After so many requests somebody relies on the cluster, and wants to see first how it is.
const USED_MIN = 1000;
let namespaces = [], nodeNames = [], isArranged = false;

function showSummary(text, well) {
  $('summary').className = `summary ${well ? 'good' : 'bad'}`;
  if ($('summary').textContent !== text) $('summary').textContent = text;
  document.title = `${well ? '✓' : '✗'} Quorate`;
}

function diskCell(node) {
  const free = node.disk_free_bytes;
  if (free === null) return '?';
  const part = free / node.disk_bytes;
  return make('td', {}, size(free),
    make('span', {class: 'wide'}, ` (${Math.round(100 * part)} %)`),
    make('span', {class: 'track', 'aria-hidden': 'true'}, measure('', part)));
}

function nodeRow(node) {
  const signs = {up: '● up', slow: '▲ slow', silent: '■ silent'};
  const zone = node.zone ? [make('div', {class: 'faint'}, `zone ${node.zone}`)] : [];
  const silence = node.state === 'silent' ? ` for ${duration(node.silent_seconds)}` : '';
  return row(make('div', {}, node.name, ...zone),
    make('td', {}, make('span', {class: `state ${node.state}`}, signs[node.state] + silence)),
    node.stored_bytes === null ? '?' : size(node.stored_bytes),
    diskCell(node), node.remarks.join(', ') || '–',
    wide(node.latency_us === null || silence ? '–' : milliseconds(node.latency_us / 1000)),
    wide(node.partitions.toLocaleString('en')));
}

function showPlan(plan) {
  $('plan').hidden = !plan || plan.state !== 'running';
  if (!$('plan').hidden) $('plan').textContent = plan.summary;
}

function showCluster(cluster) {
  showSummary(cluster.summary, cluster.well);
  $('cluster').textContent = `cluster ${cluster.cluster}, map ${cluster.epoch}`;
  $('release').textContent = `release ${cluster.build}`;
  $('troubles').hidden = cluster.troubles.length < 2;
  $('troubles').replaceChildren(...cluster.troubles.map(text => make('li', {}, text)));
  $('nodes').replaceChildren(...cluster.nodes.map(nodeRow));
  $('repair').textContent = cluster.repair || 'Nothing: all replicas are equal.';
  $('audit').hidden = !cluster.promises;
  $('promises').textContent = cluster.promises;
  nodeNames = cluster.nodes.map(node => node.name);
}

// Once, so that nothing moves under somebody's hands.
function arrange(cluster, sample) {
  if (isArranged) return;
  isArranged = true;
  const requests = LEVELS.reduce((sum, level) => sum + sample.of[level].requests, 0);
  if (!cluster.well || requests >= USED_MIN) $('trying').before($('watching'));
}

// Looking again and again, while somebody sees it

async function look() {
  let answers;
  try {
    answers = await Promise.all([ask('/v1/cluster?timeout=3s'), ask('/metrics')]);
  } catch (error) {
    showSummary('This proxy does not answer.', false);
    return;
  }
  const refused = answers.find(answer => !answer.ok);
  $('login').hidden = !refused || ![401, 403].includes(refused.status);
  $('watching').hidden = Boolean(refused);
  if (refused) {
    const problem = await refused.json();
    showSummary(refused.status === 403 ? 'This token is not allowed to watch the cluster.' :
      refused.status === 401 ? 'This page needs a token.' : problem.title, false);
    return;
  }
  const cluster = await answers[0].json(), sample = readMetrics(await answers[1].text());
  arrange(cluster, sample);
  showCluster(cluster);
  showCharts(sample);
  const plan = cluster.plan && await ask(cluster.plan);
  showPlan(plan && plan.ok && await plan.json());
}

let timer;
async function lookOn() {
  clearTimeout(timer);
  if (document.hidden) return;
  await look();
  clearTimeout(timer);
  timer = setTimeout(lookOn, EVERY_MS);
}
document.addEventListener('visibilitychange', lookOn);

async function showNamespaces() {
  const answer = await ask('/v1/namespaces');
  if (!answer.ok) return;
  ({namespaces} = await answer.json());
  $('kinds').hidden = $('browsing').hidden = false;
  document.querySelectorAll('#try button').forEach(button => { button.disabled = false; });
  $('namespaces').replaceChildren(...namespaces.map(ns => row(ns.name, ns.kind, ns.read, ns.write,
    `read ${ns.rs}, write ${ns.ws} of ${ns.n}`, wide(`${ns.timeout_ms} ms`))));
  for (const id of ['ns', 'keys-ns'])
    $(id).replaceChildren(...namespaces.map(ns => make('option', {}, ns.name)));
  showLevels();
}

$('login').addEventListener('submit', event => {
  event.preventDefault();
  sessionStorage.setItem('token', $('token').value.trim());
  $('token').value = '';
  showNamespaces();
  lookOn();
});
