
// What the proxy counts, as differences between two looks at its metrics

const EVERY_MS = 5000, SAMPLES_MAX = 61, POINTS_MIN = 12;
const samples = [];
const FAILED = ['unavailable', 'timeout', 'refused', 'unsatisfied'];

function readMetrics(text) {
  const sample = {at: performance.now(), of: {}};
  for (const level of LEVELS) sample.of[level] = {requests: 0, errors: 0, within: new Map()};
  const line =
    /^quo_request(s_total|_duration_seconds_bucket)\{.*level="(\w+)",\w+="([^"]+)"\} (\d+)/gm;
  for (const [, kind, level, label, digits] of text.matchAll(line)) {
    const of = sample.of[level], count = Number(digits);
    if (!of) continue; // a level of a later release
    if (kind === 's_total') {
      of.requests += count;
      if (FAILED.includes(label)) of.errors += count;
    } else {
      const bound = label === '+Inf' ? Infinity : Number(label);
      of.within.set(bound, (of.within.get(bound) || 0) + count);
    }
  }
  return sample;
}

// Milliseconds within which this part of the requests between two samples was answered.
function quantile(before, after, part) {
  const bounds = [...after.within.keys()].sort((a, b) => a - b);
  const counts = bounds.map(bound => after.within.get(bound) - (before.within.get(bound) || 0));
  const wanted = part * counts[counts.length - 1];
  if (!(wanted > 0)) return null;
  const at = counts.findIndex(count => count >= wanted);
  const low = at > 0 ? bounds[at - 1] : 0, under = at > 0 ? counts[at - 1] : 0;
  if (bounds[at] === Infinity) return 1000 * low;
  return 1000 * (low + (bounds[at] - low) * (wanted - under) / (counts[at] - under));
}

function series(value) {
  const lines = {};
  for (const level of LEVELS) {
    lines[level] = samples.slice(1).map((after, i) => {
      const seconds = (after.at - samples[i].at) / 1000;
      const got = value(samples[i].of[level], after.of[level], seconds);
      return got === null || got < 0 ? null : got; // below 0: the proxy began anew
    });
  }
  return lines;
}

// All levels together
function sumOf(sample) {
  const within = new Map();
  for (const of of Object.values(sample.of))
    for (const [bound, count] of of.within) within.set(bound, (within.get(bound) || 0) + count);
  return {within};
}

const xOf = (i, count) => {
  const last = Math.max(count, POINTS_MIN) - 1;
  return (300 * (last + 1 - count + i) / last).toFixed(1);
};
const yOf = (value, top) => (100 - 90 * value / top).toFixed(1);

// A line with gaps where nothing is known
function drawLine(level, points, top) {
  let path = '', pen = 'M';
  points.forEach((value, i) => {
    if (value !== null)
      path += `${pen}${xOf(i, points.length)},${yOf(value, top)}${pen === 'M' ? 'h0' : ''}`;
    pen = value === null ? 'M' : 'L';
  });
  return make('path', {class: level, d: path});
}

// The levels on top of each other, so that the uppermost line is their sum
function drawStack(levels, lines, top) {
  let below = lines[levels[0]].map(() => 0);
  return levels.flatMap(level => {
    const above = below.map((value, i) => value + (lines[level][i] || 0));
    const edge = points => points.map((value, i) => `${xOf(i, points.length)},${yOf(value, top)}`);
    const area = `M${[...edge(above), ...edge(below).reverse()].join('L')}Z`;
    below = above;
    const line = above.map((value, i) => lines[level][i] > 0 ? value : null);
    return [make('path', {class: `area ${level}`, d: area}), drawLine(level, line, top)];
  });
}

// A card; null if there is nothing to draw. `say`: what the legend tells of a level, if the figure
// is not the sum of the levels.
function chart(title, lines, show, figure, say) {
  const used = LEVELS.filter(level => lines[level].some(value => value > 0));
  if (used.length === 0) return null;
  const isSum = !say;
  const highest = Math.max(...lines[used[0]].map((_, i) => used.reduce((most, level) =>
    isSum ? most + lines[level][i] : Math.max(most, lines[level][i]), 0)));
  const step = 10 ** Math.floor(Math.log10(highest));
  const top = Math.ceil(highest / step) * step;
  const legend = used.map(level =>
    make('li', {class: level}, make('span', {}),
      `${level} ${isSum ? show(lines[level].at(-1) || 0) : say(level)}`));
  const seconds = (Math.max(samples.length, POINTS_MIN) - 1) * EVERY_MS / 1000;
  const label = `${title}: ${legend.map(item => item.textContent).join(', ')}`;
  return make('section', {class: 'card'}, make('h3', {class: 'faint'}, title),
    make('p', {class: 'figure'}, figure),
    make('div', {class: 'axis'}, make('span', {}, show(top))),
    make('svg', {class: 'chart', viewBox: '0 0 300 104', preserveAspectRatio: 'none', role: 'img',
      'aria-label': label},
    ...[10, 55, 100].map(y => make('line', {x1: 0, x2: 300, y1: y, y2: y})),
    ...(isSum ? drawStack(used, lines, top) :
      used.map(level => drawLine(level, lines[level], top)))),
    make('div', {class: 'axis'}, make('span', {}, `${duration(seconds)} ago`),
      make('span', {}, 'now')),
    make('ul', {class: 'legend'}, ...legend));
}

function showCharts(sample) {
  samples.push(sample);
  if (samples.length > SAMPLES_MAX) samples.shift();
  const rate = number => number < 10 ? number.toFixed(1) : Math.round(number).toLocaleString('en');
  const whole = (level, part) =>
    milliseconds(quantile(samples[0].of[level], samples.at(-1).of[level], part) || 0);
  const sum = lines => LEVELS.reduce((all, level) => all + (lines[level].at(-1) || 0), 0);
  const requests = series((a, b, s) => (b.requests - a.requests) / s);
  const errors = series((a, b, s) => (b.errors - a.errors) / s);
  const halves = series((a, b) => quantile(a, b, 0.5));
  const half = quantile(sumOf(samples[0]), sumOf(sample), 0.5) || 0;
  const charts = [
    chart('Requests per second', requests, rate, rate(sum(requests))),
    chart('Median response time', halves, milliseconds, milliseconds(half),
      level => `${whole(level, 0.5)}, 99 % within ${whole(level, 0.99)}`),
    chart('Errors per second', errors, rate, rate(sum(errors)))].filter(Boolean);
  $('traffic').hidden = charts.length === 0;
  $('charts').replaceChildren(...charts);
}
