// The chains of queues_test.go on BullMQ: REDIS_URL=... CHAINS=n node jobs.mjs
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
const queue = new Queue('jobs', { connection });

async function step({ data: { chain, n } }) {
  await connection.rpush(`bullmq:${chain}`, n);
  await queue.add('step', { chain, n: n + 1 }, { delay: 20 * (n % 2), priority: n % 3, removeOnComplete: 10 });
}

new Worker('jobs', step, { connection, concurrency: 4 }).on('failed', (job, error) => console.error(error));
for (let chain = 0; chain < Number(process.env.CHAINS); chain++) {
  await queue.add('step', { chain, n: 0 });
}
