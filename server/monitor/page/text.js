// Data from the server is inserted as text, never as markup.
const $ = id => document.getElementById(id);

function say(el, text) { text = String(text); if (el.textContent !== text) el.textContent = text; }
function cls(el, name) { if (el.className !== name) el.className = name; }
function add(parent, tag, name) { const el = document.createElement(tag); if (name) el.className = name; parent.append(el); return el; }

// Number formatting.
const whole = n => n === null || n === undefined ? '–' : Math.round(n).toLocaleString('en-US');
function digits(n) { return n >= 100 ? n.toFixed(0) : n >= 10 ? n.toFixed(1) : n.toFixed(2); }
function seconds(s) {
  if (s === null || s === undefined) return '–';
  if (s < 1e-3) return digits(s * 1e6) + ' µs';
  return s < 1 ? digits(s * 1e3) + ' ms' : digits(s) + ' s';
}
function bytes(n) {
  if (n === null || n === undefined) return '–';
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  while (n >= 1024 && i < units.length - 1) { n /= 1024; i++; }
  return (i === 0 ? n : digits(n)) + ' ' + units[i];
}
function rate(n) { return n === null || n === undefined ? '–' : n < 10 ? String(Math.round(n * 10) / 10) : whole(n); }
function age(s) {
  s = Math.floor(s);
  if (s < 60) return s + ' s';
  if (s < 3600) return Math.floor(s / 60) + ' min ' + s % 60 + ' s';
  if (s < 86400) return Math.floor(s / 3600) + ' h ' + Math.floor(s % 3600 / 60) + ' min';
  return Math.floor(s / 86400) + ' d ' + Math.floor(s % 86400 / 3600) + ' h';
}
const percent = share => share === null ? '–' : (share > 0 && share < .1 || share > .99 && share < 1 ? (100 * share).toFixed(1) : whole(100 * share)) + ' %';
const ratio = (hits, misses) => hits + misses > 0 ? hits / (hits + misses) : null;
// Times are in UTC, like those in the findings of the server. Each function takes ms since the Unix epoch.
const day = ms => new Date(ms).toISOString().slice(0, 10);
const clock = ms => new Date(ms).toISOString().slice(11, 19);
const moment = ms => day(ms) + ' ' + clock(ms) + ' UTC';
const plural = (n, word) => whole(n) + ' ' + word + (n === 1 ? '' : 's');

const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
const sum = (items, of) => items.reduce((total, item) => total + of(item), 0);

// h describes an element. Its attributes may be just a class. Its children are one text, or
// further descriptions; false ones are left out.
function h(tag, attributes, ...children) {
  if (typeof attributes === 'string') attributes = attributes ? { class: attributes } : {};
  return { tag, attributes, children: children.flat().filter(Boolean) };
}

// render gives an element the described children. It changes only the differences, so the
// selection and the focus survive.
function render(parent, children) {
  children = children.filter(Boolean);
  if (typeof children[0] !== 'object') return parent.firstElementChild ? parent.replaceChildren(children.join('')) : say(parent, children.join(''));
  if (!parent.firstElementChild) parent.replaceChildren();
  while (parent.children.length > children.length) parent.lastChild.remove();
  children.forEach((child, i) => {
    let el = parent.children[i] || add(parent, child.tag);
    if (el.localName !== child.tag) el.replaceWith(el = document.createElement(child.tag));
    for (const name of el.getAttributeNames()) if (!(name in child.attributes)) el.removeAttribute(name);
    for (const [name, value] of Object.entries(child.attributes)) if (el.getAttribute(name) !== String(value)) el.setAttribute(name, value);
    render(el, child.children);
  });
}

// table describes a table. Each column is [heading, class, function from a row to its cell].
function table(columns, rows) {
  columns = columns.filter(Boolean);
  // A phone has no space for the wide columns, so their values go below the longest cell.
  const wide = columns.filter(([, kind]) => kind.includes('wide'));
  const host = Math.max(columns.findIndex(([, kind]) => kind.includes('long')), 0);
  const below = row => wide.map(([name, , of]) => h('small', 'narrow muted', name + ' ' + (of(row) ?? '')));
  const cell = (row, [, kind, of], i) => i === host && wide.length ? h('td', kind, h('span', '', of(row)), below(row)) : h('td', kind, of(row));
  return h('div', 'scroll', h('table', '',
    h('thead', '', h('tr', '', columns.map(([name, kind]) => h('th', { class: kind, scope: 'col' }, name)))),
    h('tbody', '', rows.map(row => h('tr', '', columns.map((column, i) => cell(row, column, i)))))));
}

// poll passes the JSON at a path to take, with a pause between two requests. It returns a
// function that asks again at once. Only the newest request counts.
function poll(path, take) {
  let timer, newest = 0;
  async function ask() {
    clearTimeout(timer);
    const own = ++newest;
    let value = null;
    try {
      const r = await fetch(location.origin + path(), { signal: AbortSignal.timeout(12e3), cache: 'no-store' });
      if (r.ok) value = await r.json();
    } catch { /* take gets null */ }
    if (own !== newest) return;
    timer = setTimeout(ask, 1000);
    take(value);
  }
  ask();
  return ask;
}
