
// The last minutes of the traffic at all proxies, by namespace

const POINTS_MIN = 12, LINES_MAX = 6;
const total = numbers => numbers.reduce((sum, number) => sum + number, 0);

// If there are more namespaces than colours, the least busy ones share a line.
function chooseLines(history) {
  const sorted = history.toSorted((a, b) => total(b.requests) - total(a.requests));
  const rest = sorted.length > LINES_MAX ? sorted.splice(LINES_MAX - 1) : [];
  const lines = history.filter(one => sorted.includes(one));
  if (rest.length > 0) lines.push({...addUp(rest), name: `${rest.length} others`});
  return lines.map((line, i) => ({...line, colour: LEVELS[(i + 4) % LEVELS.length]}));
}

function addUp(lines) {
  const each = value => lines[0].requests.map((_, i) => total(lines.map(one => value(one, i))));
  const requests = each((one, i) => one.requests[i]);
  return {requests, errors: each((one, i) => one.errors[i]),
    mean_us: each((one, i) => one.mean_us[i] * one.requests[i] / (requests[i] || 1))};
}

const xOf = (i, count) => {
  const last = Math.max(count, POINTS_MIN) - 1;
  return (300 * (last + 1 - count + i) / last).toFixed(1);
};
const yOf = (value, top) => (100 - 90 * value / top).toFixed(1);

// A line with gaps where there is nothing
function drawLine(colour, points, top) {
  let path = '', pen = 'M';
  points.forEach((value, i) => {
    if (value > 0)
      path += `${pen}${xOf(i, points.length)},${yOf(value, top)}${pen === 'M' ? 'h0' : ''}`;
    pen = value > 0 ? 'L' : 'M';
  });
  return make('path', {class: colour, d: path});
}

// The namespaces on top of each other, so that the uppermost line is their sum
function drawStack(lines, member, top) {
  let below = lines[0][member].map(() => 0);
  return lines.flatMap(({colour, [member]: values}) => {
    const above = below.map((value, i) => value + values[i]);
    const edge = points => points.map((value, i) => `${xOf(i, points.length)},${yOf(value, top)}`);
    const area = `M${[...edge(above), ...edge(below).reverse()].join('L')}Z`;
    below = above;
    return [make('path', {class: `area ${colour}`, d: area}),
      drawLine(colour, above.map((value, i) => values[i] && value), top)];
  });
}

// A card; null if there is nothing to draw.
function chart(title, all, member, show, step) {
  const lines = all.filter(line => line[member].some(value => value > 0));
  if (lines.length === 0) return null;
  const isSum = member !== 'mean_us', whole = addUp(all)[member];
  const highest = Math.max(...isSum ? whole : lines.flatMap(line => line[member]));
  const unit = 10 ** Math.floor(Math.log10(highest)), top = Math.ceil(highest / unit) * unit;
  const legend = lines.map(line => make('li', {class: line.colour}, make('span', {}),
    `${line.name} ${show(line[member].at(-1))}`));
  const label = `${title}: ${legend.map(item => item.textContent).join(', ')}`;
  return make('section', {class: 'card'}, make('h3', {class: 'faint'}, title),
    make('p', {class: 'figure'}, show(whole.at(-1))),
    make('div', {class: 'axis'}, make('span', {}, show(top))),
    make('svg', {class: 'chart', viewBox: '0 0 300 104', preserveAspectRatio: 'none', role: 'img',
      'aria-label': label},
    ...[10, 55, 100].map(y => make('line', {x1: 0, x2: 300, y1: y, y2: y})),
    ...(isSum ? drawStack(lines, member, top) :
      lines.map(line => drawLine(line.colour, line[member], top)))),
    make('div', {class: 'axis'},
      make('span', {}, `${duration(Math.max(whole.length, POINTS_MIN) * step)} ago`),
      make('span', {}, 'now')),
    make('ul', {class: 'legend'}, ...legend));
}

const meanTime = us => us ? milliseconds(us / 1000) : '–';

function showCharts({history = [], history_step_seconds: step}) {
  const lines = chooseLines(history);
  const charts = [chart('Requests per second', lines, 'requests', rate, step),
    chart('Mean response time', lines, 'mean_us', meanTime, step),
    chart('Errors per second', lines, 'errors', rate, step)].filter(Boolean);
  $('traffic').hidden = charts.length === 0;
  $('charts').replaceChildren(...charts);
}
