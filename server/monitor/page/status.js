// The state of the cluster. The server judges it, and this script only shows the result.
const conditions = {
  healthy: ['Healthy', 'good'], unreplicated: ['Not replicated', 'plain'], maintenance: ['Maintenance', 'busy'], changing: ['Shrinking', 'busy'],
  migrating: ['Migrating', 'busy'], following: ['Following', 'busy'],
  degraded: ['Needs attention', 'warn'], 'mass-deletion': ['Mass deletion', 'warn'],
  'at-risk': ['At risk', 'warn'], refusing: ['Writes refused', 'bad'], unavailable: ['Unavailable', 'bad'],
};
const tone = x => conditions[x.condition][1];
const membersOf = c => c.groups.flatMap(g => g.members);
const headline = c => c.condition === 'changing' && membersOf(c).some(m => m.joining) ? 'Growing' : conditions[c.condition][0];
const patience = 8000;
let last = null, heardAt = Date.now(), failed = false, selected = '';

function finding(f) {
  return h('div', 'finding ' + (f.condition === 'healthy' ? 'warn' : tone(f)), h('b', '', f.text), h('div', 'next', h('b', '', 'Next step'), h('p', '', f.next),
    f.commands && h('pre', '', f.commands.map(text => h('span', text.startsWith('#') ? 'muted' : '', text)))));
}

// progress has the recent [time, remaining work] of each task, for the estimate of its end.
let progress = new Map();

function followTasks(tasks) {
  const now = Date.now() / 1000;
  progress = new Map(tasks.map(t => [t.title, [...(progress.get(t.title) || []).slice(-30), [now, t.total - t.done]]]));
}

function estimate(t) {
  if (t.per_second) return ' · ' + bytes(t.per_second) + '/s · about ' + age(1 + (t.total - t.done) / t.per_second) + ' left';
  const seen = progress.get(t.title), [begun, before] = seen[0], [now, left] = seen.at(-1);
  if (left >= before) return now - begun > 20 ? ' · no progress: see the logs of the members' : '';
  return left > 0 ? ' · about ' + age(1 + left * (now - begun) / (before - left)) + ' left' : '';
}

function task(t) {
  if (!t.unit) return h('div', 'task good', h('p', 'bar', h('b', '', t.title), h('span', 'push', '100 %')), h('progress', { value: 1, 'aria-label': t.title }));
  const share = t.total ? Math.min(t.done / t.total, .99) : 0; // a complete task disappears
  const amount = t.unit === 'bytes' ? bytes(t.done) + ' of ' + bytes(t.total) : whole(t.done) + ' of ' + whole(t.total) + ' ' + t.unit;
  if (!t.total && t.unit === 'bytes') { // the size is unknown
    return h('div', 'task busy', h('p', 'bar', h('b', '', t.title), h('span', 'push', bytes(t.done) + ' so far')), h('progress', { 'aria-label': t.title }));
  }
  return h('div', 'task ' + (t.blocked ? 'bad' : 'busy'),
    h('p', 'bar', h('b', '', t.title), t.blocked && h('span', 'bad', 'Blocked: ' + t.blocked),
      h('span', 'push', Math.floor(100 * share) + ' % · ' + amount + (t.blocked ? '' : estimate(t)))),
    h('progress', { value: share, 'aria-label': t.title }));
}

function totals(c) {
  const members = membersOf(c), voting = sum(c.groups, g => g.voting), voters = sum(c.groups, g => g.voters);
  const joining = members.filter(m => m.joining).length;
  const total = (value, name, kind = '') => h('p', kind, h('b', '', value), h('span', 'muted', name));
  const stopped = c.groups.some(g => !g.serving), alarm = stopped ? 'bad' : 'warn';
  return [
    total(voting + ' of ' + voters, 'members vote', voting < voters ? alarm : ''),
    joining && total('+' + joining, 'joining', 'busy'),
    !stopped && total(c.can_lose ? plural(c.can_lose, 'member') : 'No member', c.config === null ? 'may fail' : 'may fail in the weakest group', c.can_lose ? '' : alarm),
    total(whole(sum(c.groups, g => g.keys)), 'keys'), total(bytes(sum(c.groups, g => g.used_bytes)), 'data'),
    total(rate(sum(members, m => m.rate)), 'commands/s'), total(whole(sum(members, m => m.connections)), 'clients'),
    total(percent(ratio(sum(members, m => m.hits), sum(members, m => m.misses))), 'hit ratio, 5 min'), total(whole(sum(members, m => m.evicted)), 'evicted, 5 min'),
  ];
}

// look returns the word for the state of a member, and its colour.
function look(g, m) {
  if (m.state === 'down' && m.certificate_fault) return ['wrong certificate', 'bad'];
  if (m.state === 'down' && m.new && !m.joining) return ['not started', 'bad'];
  if (m.state === 'down') return m.joining ? ['joining, no answer', 'warn'] : [m.drained ? 'drained, down' : 'down', 'bad'];
  if (m.state === 'crowded') return ['no free connection', 'warn'];
  if (m.low_disk) return [m.votes ? 'disk full' : m.state, 'bad'];
  if (m.state === 'joining' || m.state === 'leaving') return [m.state, 'busy'];
  if (m.state === 'new') return ['new machine', 'warn'];
  if (m.state === 'disk lost' && g.serving) return ['recovering', 'warn'];
  if (!m.votes) return [m.state, 'bad'];
  if (m.cause || !g.serving) return [m.state === 'waiting' ? 'has its data' : m.state, 'warn'];
  return m.drained ? [m.state === 'leader' ? 'drained, leads' : 'drained', 'busy'] : [m.state, 'good'];
}

function member(g, m, mixed) {
  const [state, kind] = look(g, m), counts = !m.joining && !m.leaving;
  const lines = m.cause
    ? [m.address, m.cause + (m.silent_seconds === null ? '' : ' · silent for ' + age(m.silent_seconds))]
    : [m.address + (mixed ? ' · ' + m.version : '') + ' · up ' + age(m.uptime_seconds),
      m.resident_bytes && percent(m.cores) + ' CPU · ' + bytes(m.resident_bytes) + ' resident',
      bytes(m.free_bytes) + ' disk free' + (!counts ? '' : m.lag !== null ? ' · lag ' + whole(m.lag) : m.rate ? ' · ' + rate(m.rate) + ' commands/s' : '')];
  return h('a', { class: 'member ' + kind + (counts ? '' : ' outside'), href: '#details', 'data-address': m.address },
    h('p', 'bar', h('b', '', 'Member ' + m.member), h('span', kind === 'good' && m.state !== 'leader' ? 'state' : 'state strong', state)),
    [...lines, !counts && (m.joining ? 'counts once it has caught up' : 'no longer counts'), m.priority && 'priority ' + m.priority].filter(Boolean).map(text => h('small', '', text)));
}

function sourceState(s) {
  if (s.state === 'copying') return 'copying, ' + plural(s.staged_keys, 'key') + ' so far';
  return s.state + (s.offset ? ' at offset ' + whole(s.offset) : '') + (s.lag_bytes === null ? '' : ' · lag ' + bytes(s.lag_bytes));
}

function group(c, g, mixed) {
  const masters = c.config !== null && g.group === 0;
  const reserve = g.serving ? 'can lose ' + (g.can_lose || 'none') : g.needed + ' needed';
  const content = masters ? ['config ' + whole(c.config)] : [
    g.members.every(m => m.cause) ? 'content unknown' : (c.config === null ? '' : plural(g.shards, 'shard') + ' · ') + plural(g.keys, 'key'),
    g.limit_bytes && bytes(g.used_bytes) + ' of data, limit ' + bytes(g.limit_bytes)];
  if (g.migration) content.push('move: ' + g.migration.phase);
  if (g.source) content.push('follows ' + g.source.address, sourceState(g.source));
  if (g.source?.copies_begun > 1) content.push(plural(g.source.copies_begun, 'attempt') + ' at a full copy');
  for (const r of g.replicas || []) content.push('replica ' + r.address + ' · ' + (r.refused ? 'refused' : r.copying ? 'copying' : 'lag ' + bytes(r.lag_bytes)));
  return h('section', { class: 'group', id: 'group-' + g.group },
    h('div', '', h('h3', '', masters ? 'Shardmasters' : 'Group ' + g.group + (g.leaving ? ', leaving' : '')),
      h('span', !g.serving ? 'bad' : g.can_lose ? '' : 'warn', g.voting + ' of ' + g.voters + ' vote, ' + reserve),
      content.map(text => h('small', '', text))),
    h('div', 'members', g.members.map(m => member(g, m, mixed))));
}

// backupState returns the state of a group's archive in a few words, their colour, and what follows from it.
function backupState(g) {
  if (g.members.every(m => m.cause)) return ['Unknown.', '', 'No member answers.'];
  if (!g.archive) return ['No continuous backup.', 'warn', g.archive_command && 'Turn it on with: ' + g.archive_command];
  const encryption = g.backups_encrypted ? ' Backups are encrypted.' : ' Backups are not encrypted.';
  if (g.archive.failing) return ['The archive fails.', 'bad', 'diskvctl status shows the error.' + encryption];
  if (g.archive.lost_files) return ['The archive has lost files.', 'warn', 'Earlier moments cannot be restored. Find out what has deleted them.' + encryption];
  const lag = g.archive.lag_seconds;
  // A member that has restarted knows only the lag since then.
  if (!g.serving) return ['The archive is on.', 'warn', 'The group is down, so it may lack the last writes' + (lag < 1 ? '.' : ', of at least ' + age(lag) + '.') + encryption];
  return ['The archive is on.', '', (lag < 1 ? 'It is up to date.' : 'It lacks the writes of the last ' + age(lag) + '.') + encryption];
}

function backups(c) {
  return c.groups.map(g => {
    const [state, kind, text] = backupState(g);
    return h('p', 'note', c.config !== null && h('span', '', capital(g.name) + ': '), h('span', kind, state), h('span', '', ' ' + text));
  });
}

// timeColumn is a column of a table, for a function from a row to ms since the Unix epoch.
const timeColumn = of => ['time, UTC', 'time tight', row => [h('span', '', day(of(row)) + ' '), h('span', '', clock(of(row)))]];

// privacy explains the data that the visitor does not see.
function privacy(c, granted, what, rule) {
  if (!granted) return h('p', 'muted', what + ' are hidden. They need the login of a user with a password and ' + rule + '.');
  return c.config !== null && h('p', 'muted', what + ' of other groups are on the pages of their members.');
}

// shownEvents is the number of events that the page shows until the visitor asks for all.
const shownEvents = 6;
let allEvents = false;

function events(c) {
  if (c.events.length === 0) return [h('p', 'muted', 'The running members have seen no event.')];
  return [table([
    timeColumn(e => e.time), ['ago', 'num spare tight apart', e => age(Math.max(heardAt - e.time, 0) / 1000)],
    c.config !== null && ['group', 'apart', e => e.group], ['event', 'long apart', e => h('span', e.fault ? 'warn' : '', e.text + (e.keys ? ' It removed ' + plural(e.keys, 'key') + '.' : ''))],
  ], allEvents ? c.events : c.events.slice(0, shownEvents)),
  c.events.length > shownEvents && h('p', 'muted', h('button', '', allEvents ? 'Show fewer' : 'Show all ' + c.events.length))];
}

function slow(c) {
  if (c.slow.length === 0) return [h('p', 'muted', 'No recent command of a client was slow.')];
  return [table([
    timeColumn(s => s.time * 1000),
    ['at', 'wide', s => s.member], ['duration', 'num', s => seconds(s.seconds)], ['slowest stage', 'apart', s => s.stage],
    ['command', 'long', s => [h('code', '', s.command + ' ' + (s.arguments || '')), s.others && h('span', 'muted', ' and ' + whole(s.others) + ' more in its pipeline or script')]], c.rights.arguments && ['client', 'wide', s => s.client],
  ], c.slow), privacy(c, c.rights.arguments, 'Arguments', '+slowlog|get')];
}

function indexes(c) {
  if (!c.indexes) return [];
  const head = h('h2', '', 'Indexes'), named = c.indexes.some(x => x.name), note = privacy(c, named, 'Names of indexes', '+ft._list');
  if (!named) {
    const all = of => sum(c.indexes, of), building = all(x => x.progress < 1);
    return [head, h('p', '', whole(c.indexes.length) + ' in all: ' + bytes(all(x => x.bytes)) + ', ' + plural(all(x => x.docs), 'document') + ', ' +
      whole(all(x => x.failures)) + ' left out' + (building ? ', ' + building + ' still being built.' : '.')), note];
  }
  return [head, table([
    ['memory', 'num tight', x => bytes(x.bytes)], ['documents', 'num tight', x => whole(x.docs)], ['left out', 'num tight', x => whole(x.failures)],
    ['built', 'num tight', x => Math.floor(100 * x.progress) + ' %'], c.indexes.some(x => x.db) && ['database', 'apart tight', x => String(x.db)],
    ['index', 'long apart', x => x.name ? h('code', '', x.name) : h('span', 'muted', 'hidden')],
  ], c.indexes), note];
}

function largest(c) {
  if (!c.largest) return [];
  const { time, keys } = c.largest, own = c.groups.find(g => g.members.some(m => m.address === c.self));
  const scope = c.config !== null && own ? 'of ' + own.name + ', ' : '';
  const head = h('div', 'bar', h('h2', '', 'Largest keys'), h('span', 'muted', scope + (time ? 'found at ' + moment(time * 1000) : 'searching')));
  if (keys.length === 0) return [head, time && h('p', 'muted', 'There are no keys.')];
  const note = privacy(c, c.rights.keys, 'Names of keys', '+scan');
  if (!keys.some(k => k.name)) return [head, h('p', '', 'The largest key has ' + bytes(keys[0].bytes) + ', and the type ' + keys[0].type + '.'), note];
  return [head, table([
    ['data', 'num tight', k => bytes(k.bytes)], ['type', 'apart tight', k => k.type], keys.some(k => k.db) && ['database', 'apart tight', k => String(k.db)],
    ['key', 'long apart', k => k.name ? h('code', '', k.name) : h('span', 'muted', 'hidden')],
  ], keys), note];
}

function clients(c) {
  const usage = [['connections', 'num', u => whole(u.connections)], ['blocked', 'num', u => whole(u.blocked)],
    ['subscribed', 'num wide', u => whole(u.subscribed)], ['unread replies', 'num wide', u => bytes(u.unsent_bytes)]];
  const busy = membersOf(c).filter(m => m.connections > 0);
  if (busy.length === 0) return [h('p', 'muted', 'No client is connected.')];
  return [table([['at', '', m => m.name], ...usage], busy),
    c.programs.length > 0 && table([...['host', 'user', 'name', 'library'].map(name => [name, name === 'host' ? 'long' : 'long wide', p => p[name] || '–']), ...usage], c.programs),
    privacy(c, c.rights.clients, 'Hosts, users and names', '+client|list')];
}

const ownOf = s => s.members.find(m => m.member === s.member);
const percentOfAll = (part, all) => percent(all > 0 ? Math.min(part / all, 1) : null);
const valueFacts = v => [
  { 'value files': bytes(v.file_bytes), 'their garbage': percentOfAll(v.garbage_bytes, v.file_bytes), 'damaged files': whole(v.damaged_files), 'repaired values': whole(v.repaired) },
  { 'cached values': bytes(v.cached_bytes), 'cold reads': percentOfAll(v.cold_reads, v.reads), 'cold read p50': seconds(v.p50 || null), 'cold read p99': seconds(v.p99 || null) },
];
const consensusFacts = s => [
  { 'chosen slot': whole(s.slots.commit), applied: whole(s.slots.applied), accepted: whole(s.slots.last), 'first in log': whole(s.slots.log_start), undecided: whole(s.slots_undecided) },
  { ballot: s.ballot, 'elections started': whole(s.elections), 'leader changes': whole(s.leader_changes), epoch: whole(ownOf(s).epoch), starts: whole(ownOf(s).boot) },
];
const facts = s => [
  { log: bytes(s.disk.log_bytes), 'since snapshot': bytes(s.disk.log_bytes_since_snapshot), snapshot: s.disk.snapshot_slot ? bytes(s.disk.snapshot_bytes) : 'none', 'disk free': bytes(s.disk.free_bytes) },
  { keys: whole(s.keys), 'with expiry': whole(s.expires), sessions: whole(s.sessions), connections: whole(s.clients), 'queued commands': whole(s.commands_queued) },
  { data: bytes(s.memory.used_bytes), 'limit of data': bytes(s.memory.limit_bytes || null), 'resident memory': bytes(s.process.resident_bytes || null),
    'CPU time': s.process.processor_seconds ? age(s.process.processor_seconds) : '–', 'certificate until': s.certificate ? day(s.certificate.expires * 1000) + ' UTC' : '–' },
  ...(s.values ? valueFacts(s.values) : []),
];

const definitions = list => h('dl', '', Object.entries(list).flatMap(([name, value]) => [h('dt', '', name), h('dd', '', value)]));
const consensus = c => c.details ? consensusFacts(c.details).map(definitions) : [];

function details(c) {
  const s = c.details, m = membersOf(c).find(m => m.address === c.selected);
  const head = h('div', 'bar', h('h2', '', capital(m ? m.name : c.selected)), h('span', 'muted', 'click a member above for its details'));
  if (!s) return [head, h('p', '', 'The member does not answer.')];
  const notes = [s.address + ' · ' + s.disk.dir + ' · diskv ' + s.version + ' · cluster ' + s.cluster,
    ...(s.why ? [capital(s.why)] : s.members.filter(peer => peer.problem).map(peer => 'Connection to member ' + peer.member + ': ' + peer.problem))];
  return [head, ...notes.map(text => h('p', 'note', text)),
    h('div', 'facts', facts(s).map(definitions)),
    s.commands.length > 0 && table([
      ['command', 'long', x => x.name], ['calls', 'num', x => whole(x.calls)], ['failed', 'num', x => whole(x.failed)], ['refused', 'num', x => whole(x.rejected)],
      ...['p50', 'p99'].map(q => [q, 'num', x => x.calls ? seconds(x[q]) : '–']),
    ], s.commands)];
}

function show(c) {
  const members = membersOf(c), versions = [...new Set(members.map(m => m.version).filter(Boolean))];
  say($('what'), versions.join(' and ') + ' · seen from ' + (members.find(m => m.address === c.self)?.name || c.self));
  cls($('outlook'), 'banner ' + tone(c));
  say($('state'), headline(c));
  say($('summary'), c.summary);
  render($('findings'), c.findings.map(finding));
  followTasks(c.tasks);
  render($('tasks'), c.tasks.map(task));
  render($('groups'), c.groups.map(g => group(c, g, versions.length > 1)));
  for (const [id, describe] of Object.entries({ totals, backups, events, slow, oncall, indexes, largest, clients, details, consensus })) render($(id), describe(c));
  $('main').hidden = false;
}

// showFresh marks the page as live or stale.
function showFresh() {
  const gone = failed || !document.hidden && Date.now() - heardAt > patience; // a hidden tab asks seldom
  document.body.classList.toggle('stale', gone);
  $('gone').hidden = !gone;
  cls($('fresh'), 'push ' + (gone ? 'gone' : last ? 'live' : ''));
  say($('fresh'), gone ? 'stale' : last ? 'live' : 'loading');
  say($('gone-text'), location.host + ' has not answered since ' + moment(heardAt) + (last ? '. The data below is stale.' : '.'));
  document.title = (gone ? 'No answer · ' : last ? headline(last) + ' · ' : '') + 'diskv';
}

const askCluster = poll(() => '/cluster.json?member=' + encodeURIComponent(selected), c => {
  failed = !c;
  if (c) {
    heardAt = Date.now();
    show(last = c);
  }
  showFresh();
});
setInterval(showFresh, 1000);
document.addEventListener('visibilitychange', askCluster);
$('events').addEventListener('click', e => {
  if (!e.target.closest('button')) return;
  allEvents = !allEvents;
  render($('events'), events(last));
});
$('groups').addEventListener('click', e => {
  selected = e.target.closest('.member')?.dataset.address || selected;
  askCluster();
});
