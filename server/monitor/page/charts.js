// The charts. Each has one or two lines, and shows their current values.
const periods = { '5m': '5 min', '1h': '1 h', '6h': '6 h', '24h': '24 h' };
let period = '5m', series = null, hover = null;

const line = (key, cls, column) => ({ key, cls, of: p => p[column] });
const quantiles = name => [['p99', 'two'], ['p50', 'one']].map(([key, cls]) => ({ key, cls, of: p => p[name + '_' + key] / 1e6 || null }));
const charts = [
  { name: 'Commands/s', show: rate, lines: [line('writes', 'two', 'writes'), line('reads', 'one', 'reads')] },
  { name: 'Latency', show: seconds, lines: quantiles('command') },
  { name: 'Errors and redirects/s', show: rate, lines: [line('', 'two', 'errors')] },
  { name: 'Hit ratio', show: percent, lines: [{ key: '', cls: 'one', of: p => ratio(p.hits, p.misses) }] },
  { name: 'Evicted keys/s', show: rate, lines: [line('', 'two', 'evictions')] },
  { name: 'Connections, with members', show: whole, lines: [line('', 'one', 'connections')] },
  { name: 'Commit', show: seconds, lines: quantiles('commit') },
  { name: 'Disk sync', show: seconds, lines: quantiles('sync') },
  { name: 'Follower lag in slots', show: whole, lines: [line('', 'two', 'lag')] },
  { name: 'Missing members of a group', show: whole, lines: [line('', 'two', 'absent')] },
  { name: 'Processor, of one core', show: percent, lines: [line('', 'one', 'cores')] },
  { name: 'Memory', show: bytes, binary: true, lines: [line('resident', 'two', 'resident'), line('data', 'one', 'data')] },
];
const svgNS = 'http://www.w3.org/2000/svg';

function makeChart(c) {
  const fig = add($('charts'), 'figure');
  const cap = add(fig, 'figcaption');
  say(add(cap, 'span', 'name'), c.name);
  const keys = add(cap, 'span', 'keys');
  for (const l of c.lines) l.label = add(keys, 'span', 'key ' + l.cls);
  const plot = add(fig, 'div', 'plot');
  const svg = document.createElementNS(svgNS, 'svg');
  svg.setAttribute('viewBox', '0 0 300 100');
  svg.setAttribute('preserveAspectRatio', 'none');
  svg.setAttribute('role', 'img');
  svg.setAttribute('aria-label', c.name);
  plot.append(svg);
  const path = name => { const p = document.createElementNS(svgNS, 'path'); p.setAttribute('class', name); svg.append(p); return p; };
  for (const l of c.lines) l.path = path(l.cls);
  c.at = path('at');
  c.top = add(plot, 'span', 'top');
  c.empty = add(plot, 'span', 'empty');
  const axis = add(fig, 'div', 'axis');
  c.left = add(axis, 'span');
  c.right = add(axis, 'span');
  plot.addEventListener('pointermove', e => { const r = plot.getBoundingClientRect(); hover = (e.clientX - r.left) / r.width; drawCharts(); });
  plot.addEventListener('pointerleave', () => { hover = null; drawCharts(); });
}

// ceil is the next of 1, 2, 5 times a power of ten.
function ceil(v) {
  const p = Math.pow(10, Math.floor(Math.log10(v)));
  for (const m of [1, 2, 5, 10]) if (v <= m * p * 1.0001) return m * p;
  return 10 * p;
}

function drawCharts() {
  if (!series) return;
  const { points, step, end, length } = series, begin = end - length;
  const x = p => ((p.time - begin) / length * 300).toFixed(1);
  const distance = p => Math.abs(p.time - begin - hover * length);
  const at = hover !== null && points.length > 0 ? points.reduce((a, b) => distance(b) < distance(a) ? b : a) : null;
  const shown = at || points.at(-1);
  for (const c of charts) {
    const values = c.lines.flatMap(l => points.map(l.of)).filter(v => v !== null), max = Math.max(0, ...values);
    const top = max === 0 ? 1 : c.binary ? 2 ** Math.ceil(Math.log2(max)) : ceil(max);
    for (const l of c.lines) {
      let d = '', before = 0;
      for (const p of points) {
        if (l.of(p) === null) { before = 0; continue; }
        const place = x(p) + ' ' + (98 - l.of(p) / top * 96).toFixed(1);
        // A point alone is a dot: a line of no length with round ends.
        d += (p.time - before <= 3 * step ? '' : 'M' + place) + 'L' + place;
        before = p.time;
      }
      l.path.setAttribute('d', d);
      say(l.label, l.key + ' ' + c.show(shown ? l.of(shown) : null));
    }
    c.at.setAttribute('d', at ? 'M' + x(at) + ' 0V100' : '');
    say(c.top, max > 0 ? c.show(top) : '');
    say(c.empty, values.length > 0 ? '' : 'no data yet');
    say(c.left, periods[series.period] + ' ago');
    say(c.right, at ? clock(at.time * 1000) : 'now');
  }
}

function showPeriods() {
  render($('periods'), Object.entries(periods).map(([value, name]) => h('button', { value, 'aria-pressed': value === period }, name)));
}

charts.forEach(makeChart);
showPeriods();
const askCharts = poll(() => '/charts.json?period=' + period, s => {
  if (!s) return;
  series = { ...s, period, points: s.points.map(p => Object.fromEntries(s.columns.map((name, i) => [name, p[i]]))) };
  drawCharts();
});
$('periods').addEventListener('click', e => {
  period = e.target.value || period;
  showPeriods();
  askCharts();
});
