// The four questions on call. The server has escaped each name.
const keyName = row => [h('code', '', row.name), row.db > 0 && h('span', 'muted', ' in database ' + row.db)];
const perSecond = n => bytes(Math.round(n)) + '/s';
const signed = n => n === null ? '–' : (n > 0 ? '+' : n < 0 ? '−' : '') + rate(Math.abs(n)) + '/s';

// topic describes one question, with its table or the reason why it has none.
function topic(title, scope, rows, columns, empty) {
  return h('section', '', h('div', 'bar', h('h2', '', title), h('span', 'muted', scope)), rows.length ? table(columns, rows) : h('p', 'muted', empty));
}

function scanTopics(c) {
  const { scan, prefixes, queues } = c.top, scope = c.config === null ? '' : 'of this group, ';
  const when = scan.age_seconds === null ? 'scanning, ' + percent(scan.progress) : 'scanned ' + age(scan.age_seconds) + ' ago';
  const none = text => scan.age_seconds === null ? 'The first scan is running.' : text;
  return [
    topic('Memory by prefix', scope + when, prefixes, [
      ['memory', 'num tight', p => bytes(p.memory_bytes)], prefixes.some(p => p.disk_bytes) && ['disk', 'num tight', p => bytes(p.disk_bytes)],
      ['keys', 'num tight', p => whole(p.keys)], ['without TTL', 'num tight wide', p => whole(p.keys_without_ttl)],
      ['prefix', 'long apart', keyName], ['largest key', 'long wide', p => p.largest_key],
    ], none('There are no keys.')),
    topic('Longest queues', scope + 'growth over 30 s', queues, [
      ['length', 'num tight', q => q.length === null ? 'on disk' : whole(q.length)], ['growth', 'num tight', q => signed(q.growth_per_second)],
      ['empty in', 'num tight wide', q => q.empty_in_seconds !== null ? age(q.empty_in_seconds) : q.growth_per_second > 0 ? 'never' : '–'],
      ['size', 'num tight wide', q => bytes(q.bytes)], queues.some(q => q.disk_bytes) && ['on disk', 'num tight', q => bytes(q.disk_bytes)],
      ['type', 'apart tight wide', q => q.type], ['queue', 'long apart', keyName],
    ], none('There is no list, sorted set or stream.')),
  ];
}

function oncall(c) {
  if (!c.top) return [];
  const { programs, hot_keys: hot, needs, scan } = c.top, own = 'at this member; diskvctl top adds up all';
  return [
    ...(scan ? scanTopics(c) : []),
    c.rights.clients && topic('Busiest programs', own, programs, [
      ['commands/s', 'num tight', p => rate(p.commands_per_second)], ['in', 'num tight wide', p => perSecond(p.bytes_in_per_second)],
      ['out', 'num tight wide', p => perSecond(p.bytes_out_per_second)], ['connections', 'num tight wide', p => whole(p.connections)],
      ['program', 'long apart', p => [p.host, p.name, p.library].filter(Boolean).join(' · ') || '–'], ['user', 'wide', p => p.user || '–'],
    ], 'No client sends commands.'),
    scan && topic('Hottest keys', own, hot, [['commands/s', 'num tight', k => rate(k.commands_per_second)], ['key', 'long apart', keyName]], 'No key gets many commands.'),
    needs.length > 0 && h('section', '', h('h2', '', 'Keys and programs'),
      h('p', 'muted', 'Some prefixes, queues, programs or hot keys are hidden. They need the login of a user with a password and ' + needs.join(' and ') + '.')),
  ];
}
