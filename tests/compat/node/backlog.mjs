// The backlog of cold_test.go on BullMQ. Each job appends its number to the list "done".
//   node backlog.mjs HOST PORT N     enqueues N jobs: plain, prioritized and delayed ones
//   REDIS_URL=... node backlog.mjs   runs them
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const [host, port, jobs] = process.argv.slice(2);
const connection = new Redis(host ? `redis://${host}:${port}` : process.env.REDIS_URL, { maxRetriesPerRequest: null });

if (host) {
  const options = [{}, { priority: 1 }, { delay: 1 }];
  const text = 'long enough for a value file '.repeat(5);
  const queue = new Queue('mails', { connection });
  await queue.addBulk(Array.from({ length: Number(jobs) }, (_, number) => ({ name: 'mail', data: { number, text }, opts: options[number % 3] })));
  await connection.quit();
} else {
  new Worker('mails', (job) => connection.rpush('done', job.data.number), { connection, concurrency: 4 })
    .on('failed', (job, error) => console.error(error));
}
