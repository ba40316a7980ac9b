// A load of make bench-compare: 50 callers each add a job to a queue of BullMQ, and add the next one when a worker has completed it.
// It prints the jobs per second.
//   node completions.mjs HOST PORT SECONDS
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const [host, port, seconds] = process.argv.slice(2);
const connection = new Redis(Number(port), host, { maxRetriesPerRequest: null });
const callers = 50;
const queue = new Queue('measured', { connection });
const worker = new Worker('measured', async () => {}, { connection, concurrency: callers });

/** @type {Array<() => void>} by caller */
const resume = [];
worker.on('completed', (job) => resume[job.data.caller]());
worker.on('error', (error) => { throw error; });

/** @param {number} duration in seconds @returns {Promise<number>} */
async function jobsPerSecond(duration) {
  const begun = performance.now();
  let jobs = 0;
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    while (performance.now() - begun < 1000 * duration) {
      const completed = new Promise((resolve) => { resume[caller] = resolve; });
      await queue.add('mail', { caller }, { removeOnComplete: true });
      await completed;
      jobs++;
    }
  }));
  return 1000 * jobs / (performance.now() - begun);
}

await jobsPerSecond(Number(seconds) / 4); // compiles the hot code
console.log(await jobsPerSecond(Number(seconds)));
process.exit(0);
