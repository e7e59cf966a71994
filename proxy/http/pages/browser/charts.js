
// The last minutes of the traffic at all proxies, by namespace

const LINES_MAX = 6;
const SPANS = [12, 24, 48, 120]; // The steps across a chart. Their halves are round times too.
const total = numbers => numbers.reduce((sum, number) => sum + number, 0);

// If there are more namespaces than colours, the least busy ones share a line.
function chooseLines(history) {
  const sorted = history.toSorted((a, b) => total(b.requests) - total(a.requests));
  const rest = sorted.length > LINES_MAX ? sorted.splice(LINES_MAX - 1) : [];
  const lines = history.filter(one => sorted.includes(one));
  if (rest.length > 0) lines.push({...addUp(rest), name: `${rest.length} others`});
  return lines.map((line, i) => ({...line, colour: LEVELS[(i + 4) % LEVELS.length]}));
}

// Percentiles cannot be added up, so the highest stands for all.
function addUp(lines) {
  const each = (member, join) => lines[0].requests.map((_, i) =>
    join(lines.map(one => one[member]?.[i] ?? 0)));
  return {requests: each('requests', total), errors: each('errors', total),
    p99_us: each('p99_us', times => Math.max(...times))};
}

// Returns the top of an axis: the least round number whose half is round too.
function roundUp(highest) {
  const unit = 10 ** Math.floor(Math.log10(highest));
  return [1, 2, 4, 6, 8, 10].map(step => step * unit).find(top => top >= 0.999999 * highest);
}

const spanOf = count => SPANS.find(span => span >= count - 1) ?? count - 1;
const placeOf = top => (value, i, {length}) =>
  `${(300 - 300 * (length - 1 - i) / spanOf(length)).toFixed(1)},` +
  (100 - 100 * value / top).toFixed(1);

// A time of 0 means that there was no request, so the line leads on to the next time.
function drawTimes({colour, p99_us: times}, top) {
  const places = times.map(placeOf(top)).filter((_, i) => times[i] > 0);
  return make('path', {class: colour, d: `M${places.join('L')}h0`});
}

// The namespaces on top of each other, so that the uppermost line is their sum
function drawStack(lines, member, top) {
  let below = lines[0][member].map(() => 0);
  return lines.flatMap(line => {
    const colour = line.colour, values = line[member];
    const above = below.map((value, i) => value + values[i]);
    const [upper, lower] = [above, below].map(points => points.map(placeOf(top)));
    below = above;
    const area = `M${[...upper, ...lower.reverse()].join('L')}Z`;
    return [make('path', {class: colour, d: `M${upper.join('L')}h0`}),
      make('path', {class: `area ${colour}`, d: area})];
  }).reverse(); // Where a namespace is idle, the line of the one below it must show.
}

const axis = (name, labels) => make('div', {class: `axis ${name}`, 'aria-hidden': 'true'},
  ...labels.map(label => make('span', {}, label)));
const ago = seconds => seconds < 60 ? `${seconds} s ago` : `${seconds / 60} min ago`;

// A card; null if there is nothing to draw.
function chart(title, all, member, step) {
  const lines = all.filter(line => line[member]?.some(value => value > 0));
  if (lines.length === 0) return null;
  const isTime = member === 'p99_us', whole = addUp(all)[member];
  const top = roundUp(Math.max(...whole)), seconds = spanOf(whole.length) * step;
  const latest = values => isTime ? shortTime(values.findLast(Boolean)) : rate(values.at(-1));
  const tick = value => isTime && value ? `${(value / 1000).toLocaleString('en')} ms` :
    value.toLocaleString('en');
  const legend = lines.map(line => make('li', {class: line.colour}, make('span', {}),
    `${line.name} ${latest(line[member])}`));
  const label = `${title}: ${legend.map(item => item.textContent).join(', ')}`;
  return make('section', {class: 'card'}, make('h3', {class: 'faint'}, title),
    make('p', {class: 'figure'}, latest(whole)),
    make('div', {class: 'plot'}, axis('up', [top, top / 2, 0].map(tick)),
      make('svg', {class: 'chart', viewBox: '0 0 300 100', preserveAspectRatio: 'none', role: 'img',
        'aria-label': label},
      ...[0, 50, 100].flatMap(at => [make('line', {x1: 0, x2: 300, y1: at, y2: at}),
        make('line', {x1: 3 * at, x2: 3 * at, y1: 0, y2: 104})]),
      ...(isTime ? lines.map(line => drawTimes(line, top)) : drawStack(lines, member, top))),
      axis('across', [ago(seconds), ago(seconds / 2), 'now'])),
    make('ul', {class: 'legend'}, ...legend));
}

const shortTime = us => us ? milliseconds(us / 1000) : '–';

function showCharts({history = [], history_step_seconds: step}) {
  const lines = chooseLines(history);
  const charts = [chart('Requests per second', lines, 'requests', step),
    chart('Response time, p99', lines, 'p99_us', step),
    chart('Errors per second', lines, 'errors', step)].filter(Boolean);
  $('traffic').hidden = charts.length === 0;
  $('charts').replaceChildren(...charts);
}
