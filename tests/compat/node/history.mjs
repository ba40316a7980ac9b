// Gives a queue of BullMQ a history of N completed jobs. Then a job with removeOnComplete must
// complete, which removes nearly all of them with one script: node history.mjs HOST PORT N
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const connection = new Redis({ host: process.argv[2], port: Number(process.argv[3]), maxRetriesPerRequest: null });
const history = Number(process.argv[4]);
const queue = new Queue('mails', { connection });
const worker = new Worker('mails', async () => 'sent', { connection });

async function complete(options) {
  const completed = new Promise((resolve, reject) => {
    worker.once('completed', resolve).once('error', reject).once('failed', (job, error) => reject(error));
  });
  await queue.add('welcome', { to: 'ada@example.org' }, options);
  return completed;
}

// Copies of a completed job take a fraction of the time that so many real ones need.
async function copy(job, copies) {
  for (let first = 0; first < copies; first += 1000) {
    const ids = Array.from({ length: Math.min(1000, copies - first) }, (_, i) => `copy-${first + i}`);
    await Promise.all(ids.map((id) => connection.copy(queue.toKey(job.id), queue.toKey(id))));
    await connection.zadd(queue.toKey('completed'), ids.flatMap((id) => [job.finishedOn - 1, id]));
  }
}

async function report(step) {
  const { completed, failed } = await queue.getJobCounts('completed', 'failed');
  const stored = (await connection.keys(queue.toKey('*[0-9]'))).length;
  console.log(`${step}: ${completed} completed, ${failed} failed, ${stored} stored`);
}

await copy(await complete({}), history - 1);
await report('before');
await complete({ removeOnComplete: 10 });
await report('after');
await worker.close();
await connection.quit();
