// The queue of drain_test.go on BullMQ. Each job appends its number to a file.
//   node drain.mjs HOST PORT N                 enqueues N jobs: plain, prioritized and delayed ones
//   REDIS_URL=... DONE=file node drain.mjs     runs them
//   REDIS_URL=... REFUSED=file node drain.mjs  retries a further job for ever, and writes the last error to a file
import { appendFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const [host, port, jobs] = process.argv.slice(2);
const connection = new Redis(host ? `redis://${host}:${port}` : process.env.REDIS_URL, { maxRetriesPerRequest: null });

if (host) {
  const options = [{}, { priority: 1 }, { delay: 1 }, { removeOnComplete: true }];
  const queue = new Queue('mails', { connection });
  await queue.addBulk(Array.from({ length: Number(jobs) }, (_, number) => ({ name: 'mail', data: { number }, opts: options[number % 4] })));
  await connection.quit();
} else if (process.env.REFUSED) {
  const queue = new Queue('mails', { connection }).on('error', (error) => console.error(error.message));
  for (;;) {
    await sleep(20);
    await queue.add('mail', { number: -1 }).catch((error) => writeFile(process.env.REFUSED, error.message));
  }
} else {
  new Worker('mails', (job) => appendFile(process.env.DONE, `${job.data.number}\n`), { connection, concurrency: 4 })
    .on('error', (error) => console.error(error.message));
}
