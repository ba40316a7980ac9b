// The chains of queues_test.go on BullMQ: REDIS_URL=... CHAINS=n [GATES=dir] node jobs.mjs
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
const queue = new Queue('jobs', { connection });

async function step({ data: { chain, n } }) {
  if (process.env.GATES && n > 0 && n % 10 === 0) {
    const gate = `${process.env.GATES}/bullmq:${chain}:${n}`;
    writeFileSync(gate, '');
    while (existsSync(gate)) await setTimeout(10);
  }
  await connection.rpush(`bullmq:${chain}`, n);
  await queue.add('step', { chain, n: n + 1 }, { delay: 20 * (n % 2), priority: n % 3, removeOnComplete: 10 });
}

new Worker('jobs', step, { connection, concurrency: 4 }).on('failed', (job, error) => console.error(error));
for (let chain = 0; chain < Number(process.env.CHAINS); chain++) {
  await queue.add('step', { chain, n: 0 });
}
