// Libraries on top of a client, as stores of driver.mjs. Each counts in its own way.
import assert from 'node:assert';
import { once } from 'node:events';
import { RedisStore as SessionStore } from 'connect-redis';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import Redis from 'ioredis';
import { RedisStore } from 'rate-limit-redis';
import { createClient } from 'redis';
import RedisSessions from 'redis-sessions';
import Redlock from 'redlock';

const hour = 3_600_000;

export function redlock([node]) {
  const db = new Redis(node);
  const locks = new Redlock([db], { retryCount: -1, retryDelay: 10, retryJitter: 5 });
  return {
    async incr(key) {
      const lock = await locks.lock(`lock:${key}`, hour);
      const n = Number(await db.get(key)) + 1;
      await lock.extend(hour);
      await db.set(key, n);
      await lock.unlock();
      return n;
    },
    close: () => db.quit(),
  };
}

export async function rateLimitRedis([node]) {
  const db = new Redis(node);
  const store = new RedisStore({ sendCommand: (command, ...args) => db.call(command, ...args) });
  const server = express()
    .use(rateLimit({ windowMs: hour, limit: 1000, store }))
    .get('/', (request, response) => response.set('Connection', 'close').json(request.rateLimit.used))
    .listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    incr: async () => (await fetch(`http://127.0.0.1:${server.address().port}/`)).json(),
    close() {
      server.close();
      return db.quit();
    },
  };
}

export async function connectRedis([node]) {
  const client = await createClient({ socket: node }).connect();
  const store = new SessionStore({ client });
  const app = express()
    .use(session({ store, secret: 'test', resave: false, saveUninitialized: false }))
    .get('/', (request, response) => {
      request.session.visits = (request.session.visits ?? 0) + 1;
      response.set('Connection', 'close').json(request.session.visits);
    });
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  let cookie = '';
  let last = Promise.resolve(); // one browser: a visit follows the one before
  async function visit() {
    const response = await fetch(`http://127.0.0.1:${server.address().port}/`, { headers: { cookie } });
    cookie ||= response.headers.get('set-cookie').split(';')[0];
    const visits = await response.json();
    assert.equal((await store.all()).length, 1);
    return visits;
  }
  return {
    incr: () => (last = last.then(visit)),
    close() {
      server.close();
      return client.close();
    },
  };
}

// A session is a hash, and sets and sorted sets find it.
export async function redisSessions([node]) {
  const sessions = new RedisSessions.default({ ...node, wipe: 0 });
  const app = 'shop';
  const { token } = await sessions.create({ app, id: 'ada', ip: '127.0.0.1', ttl: 3600, d: { visits: 0 } });
  let last = Promise.resolve();
  async function visit() {
    const visits = (await sessions.get({ app, token })).d.visits + 1;
    await sessions.set({ app, token, d: { visits } });
    assert.equal((await sessions.soid({ app, id: 'ada' })).sessions.length, 1);
    return visits;
  }
  return { incr: () => (last = last.then(visit)), close: () => sessions.quit() };
}
