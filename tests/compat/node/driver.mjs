// Carries out what the scenarios want with a client of Node.js, as
//
//   node driver.mjs ioredis|node-redis|redlock|rate-limit-redis|connect-redis|socket.io cluster|plain|sentinel HOST:PORT...
//
// Any other name is an export of documents.mjs. That takes long to load, as does Socket.IO.
//
// One request in JSON a line comes on standard input, and a reply goes to standard
// output for each, in the order in which they are done:
//
//   {"id": 1, "op": "set", "key": "k", "value": "v"}    {"id": 1, "value": null}
//   {"id": 2, "op": "incr", "key": "k"}                 {"id": 2, "error": "ERR value is not ..."}
//
// "first" runs what a user of the client writes first and replies with what it did.
import { createInterface } from 'node:readline';
import { ioredis } from './ioredis.mjs';
import { connectRedis, rateLimitRedis, redisSessions, redlock } from './libraries.mjs';
import { nodeRedis } from './node-redis.mjs';

const [name, mode, ...addrs] = process.argv.slice(2);
const open = { ioredis, 'node-redis': nodeRedis, redlock, 'rate-limit-redis': rateLimitRedis, 'connect-redis': connectRedis, 'redis-sessions': redisSessions }[name];
const nodes = addrs.map((addr) => {
  const colon = addr.lastIndexOf(':');
  return { host: addr.slice(0, colon), port: Number(addr.slice(colon + 1)) };
});

// LangChain would send traces to its makers if the user's environment asked for that.
for (const variable of Object.keys(process.env)) {
  if (/^LANG(CHAIN|SMITH)_/.test(variable)) delete process.env[variable];
}

const load = async () => (name === 'socket.io' ? (await import('./socket-io.mjs')).socketIo : (await import('./documents.mjs'))[name]);
const store = await (open ?? (await load()))(nodes, mode === 'cluster', mode === 'sentinel');
const operations = {
  set: ({ key, value }) => store.set(key, value),
  get: ({ key }) => store.get(key),
  incr: ({ key }) => store.incr(key),
  incrall: ({ keys }) => store.incrAll(keys),
  first: () => store.first(),
};

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  operations[request.op](request).then(
    (value) => answer({ id: request.id, value: value ?? null }),
    (error) => answer({ id: request.id, error: `${error.message || error}${request.op === 'first' ? `\n${error.stack}` : ''}` }),
  );
}
await store.close();

function answer(reply) {
  process.stdout.write(`${JSON.stringify(reply)}\n`);
}
