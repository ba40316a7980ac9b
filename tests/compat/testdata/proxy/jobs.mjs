// Uses BullMQ with nothing but a URL; see proxy_test.go.
import { setTimeout } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const connection = { url: process.env.REDIS_URL };
const db = new Redis(connection.url);
const report = (error) => console.log(`error: ${error}`);
const queue = new Queue('jobs', { connection }).on('error', report);
new Worker('jobs', (job) => db.rpush(process.env.KEY, job.data.n), { connection }).on('error', report);

for (let n = 0; ; n++) {
  await queue.add('record', { n });
  console.log(`acknowledged ${n}`);
  await setTimeout(50);
}
