// Uses ioredis with nothing but a URL; see proxy_test.go.
import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';

const db = new Redis(process.env.REDIS_URL).on('close', () => console.log('error: the connection has closed'));
for (let n = 0; ; n++) {
  await db.rpush(process.env.KEY, n);
  console.log(`acknowledged ${n}`);
  await setTimeout(5);
}
