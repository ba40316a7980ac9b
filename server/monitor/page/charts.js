// The charts. Each has one or two lines for the whole cluster, or one for each member, and shows their current values.
const periods = { '5m': '5 min', '1h': '1 h', '6h': '6 h', '24h': '24 h' };
const tickSeconds = { '5m': 60, '1h': 900, '6h': 7200, '24h': 21600 };
const views = { each: 'each member', all: 'together' };
let period = '5m', view = 'each', series = null, hover = null;

const line = (key, cls, column) => ({ key, cls, of: p => p[column] });
const p99 = name => p => p[name + '_p99'] / 1e6 || null;
const quantiles = name => [['p99', 'two'], ['p50', 'one']].map(([key, cls]) => ({ key, cls, of: p => p[name + '_' + key] / 1e6 || null }));
// A chart with the function each can show the members apart. Its detail then follows its name.
const charts = [
  { name: 'Keys', show: whole, lines: [line('', 'one', 'keys')] },
  { name: 'Commands/s', show: rate, lines: [line('writes', 'two', 'writes'), line('reads', 'one', 'reads')], each: p => p.reads + p.writes },
  { name: 'Latency', show: seconds, lines: quantiles('command'), each: p99('command'), detail: 'p99' },
  { name: 'Errors and redirects/s', show: rate, lines: [line('', 'two', 'errors')], each: p => p.errors },
  { name: 'Hit ratio', show: percent, lines: [{ key: '', cls: 'one', of: p => ratio(p.hits, p.misses) }] },
  { name: 'Evicted keys/s', show: rate, lines: [line('', 'two', 'evictions')] },
  { name: 'Connections of clients and members', show: whole, lines: [line('', 'one', 'connections')], each: p => p.connections },
  { name: 'Commit latency', show: seconds, lines: quantiles('commit') },
  { name: 'fsync latency', show: seconds, lines: quantiles('sync'), each: p99('sync'), detail: 'p99' },
  { name: 'Follower lag in slots', show: whole, lines: [line('', 'two', 'lag')] },
  { name: 'Missing members of a group', show: whole, lines: [line('', 'two', 'absent')] },
  { name: 'CPU, of one core', show: percent, lines: [line('', 'one', 'cores')], each: p => p.cores },
  { name: 'Memory', show: bytes, binary: true, lines: [line('resident', 'two', 'resident'), line('data', 'one', 'data')], each: p => p.resident, detail: 'resident' },
];
const svgNS = 'http://www.w3.org/2000/svg';

function makeChart(c) {
  const fig = add($('charts'), 'figure');
  const cap = add(fig, 'figcaption');
  c.title = add(cap, 'span', 'name');
  c.keys = add(cap, 'span', 'keys');
  const plot = add(fig, 'div', 'plot');
  const svg = document.createElementNS(svgNS, 'svg');
  svg.setAttribute('viewBox', '0 0 300 100');
  svg.setAttribute('preserveAspectRatio', 'none');
  svg.setAttribute('role', 'img');
  svg.setAttribute('aria-label', c.name);
  plot.append(svg);
  c.svg = svg;
  c.top = add(plot, 'span', 'top');
  c.empty = add(plot, 'span', 'empty');
  c.axis = add(fig, 'div', 'axis');
  plot.addEventListener('pointermove', e => { const r = plot.getBoundingClientRect(); hover = (e.clientX - r.left) / r.width; drawCharts(); });
  plot.addEventListener('pointerleave', () => { hover = null; drawCharts(); });
}

// ceil is the next of 1, 2, 5 times a power of ten.
function ceil(v) {
  const p = Math.pow(10, Math.floor(Math.log10(v)));
  for (const m of [1, 2, 5, 10]) if (v <= m * p * 1.0001) return m * p;
  return 10 * p;
}

const apart = () => view === 'each' && series.members.length > 1;

// linesOf returns the lines that a chart shows now, each with its points.
function linesOf(c) {
  if (!apart() || !c.each) return c.lines.map(l => ({ ...l, points: series.points }));
  return series.members.map(m => ({ key: '', cls: 'm' + m.member, of: c.each, points: m.points }));
}

// ticks returns the round times of the axis, without those whose label would not fit.
function ticks() {
  const { end, length } = series, step = tickSeconds[series.period], all = [];
  for (let t = Math.ceil((end - .95 * length) / step) * step; t < end - .05 * length; t += step) all.push(t);
  return all;
}

// shareOf returns the place of a time in the period, from 0 to 1.
const shareOf = time => 1 - (series.end - time) / series.length;
const xOf = time => (300 * shareOf(time)).toFixed(1);

function trace(l, top) {
  let d = '', before = 0;
  for (const p of l.points) {
    if (l.of(p) === null) { before = 0; continue; }
    const place = xOf(p.time) + ' ' + (98 - l.of(p) / top * 96).toFixed(1);
    // A point alone is a dot: a line of no length with round ends.
    d += (p.time - before <= 3 * series.step ? '' : 'M' + place) + 'L' + place;
    before = p.time;
  }
  return d;
}

// setPaths gives a drawing one path for each [class, data].
function setPaths(svg, paths) {
  while (svg.children.length > paths.length) svg.lastChild.remove();
  paths.forEach(([name, d], i) => {
    const path = svg.children[i] || svg.appendChild(document.createElementNS(svgNS, 'path'));
    path.setAttribute('class', name);
    path.setAttribute('d', d);
  });
}

// drawChart shows the values at a time, and marks that if the visitor points at it.
function drawChart(c, time, pointed) {
  const lines = linesOf(c), values = lines.flatMap(l => l.points.map(l.of)).filter(v => v !== null), max = Math.max(0, ...values);
  const top = max === 0 ? 1 : c.binary ? 2 ** Math.ceil(Math.log2(max)) : ceil(max);
  const upright = times => times.map(t => 'M' + xOf(t) + ' 0V100').join(''), labelled = pointed ? [time] : ticks();
  setPaths(c.svg, [['grid', upright(ticks())], ...lines.map(l => [l.cls, trace(l, top)]), ['at', upright(pointed ? [time] : [])]]);
  say(c.title, c.name + (apart() && c.detail ? ', ' + c.detail : ''));
  render(c.keys, lines.map(l => {
    const p = l.points.findLast(p => p.time === time);
    return h('span', 'key ' + l.cls, l.key + ' ' + c.show(p ? l.of(p) : null));
  }));
  say(c.top, max > 0 ? c.show(top) : '');
  say(c.empty, values.length > 0 ? '' : 'no data yet');
  render(c.axis, labelled.map(t => h('span', '', clock(t * 1000).slice(0, pointed ? 8 : 5))));
  labelled.forEach((t, i) => { c.axis.children[i].style.left = Math.min(Math.max(100 * shareOf(t), 5), 93) + '%'; });
}

function drawCharts() {
  if (!series) return;
  const { points, members } = series, distance = p => Math.abs(shareOf(p.time) - hover);
  const at = hover !== null && points.length > 0 ? points.reduce((a, b) => distance(b) < distance(a) ? b : a) : null;
  for (const c of charts) drawChart(c, (at || points.at(-1))?.time, at !== null);
  render($('legend'), apart() ? members.map(m => h('span', 'key m' + m.member, 'Member ' + m.member))
    : [h('span', '', 'sums of all members; latency, lag, CPU and memory of the highest one')]);
  $('views').hidden = members.length < 2;
}

function showChoices() {
  const buttons = (names, chosen) => Object.entries(names).map(([value, name]) => h('button', { value, 'aria-pressed': value === chosen }, name));
  render($('periods'), buttons(periods, period));
  render($('views'), buttons(views, view));
}

charts.forEach(makeChart);
showChoices();
const askCharts = poll(() => '/charts.json?period=' + period, s => {
  if (!s) return;
  const named = points => points.map(p => Object.fromEntries(s.columns.map((name, i) => [name, p[i]])));
  series = { ...s, period, points: named(s.points), members: (s.members || []).map(m => ({ ...m, points: named(m.points) })) };
  drawCharts();
});
$('periods').addEventListener('click', e => {
  period = e.target.value || period;
  showChoices();
  askCharts();
});
$('views').addEventListener('click', e => {
  view = e.target.value || view;
  showChoices();
  drawCharts();
});
