// Continues the code for BullMQ in libraries.md; see connecting_test.go.
import { setTimeout } from 'node:timers/promises';

async function handle(job) {
  await db.sadd(process.env.KEY, job.data.n);
}

for (let n = 0; ; n++) {
  await queue.add('record', { n });
  console.log(`acknowledged ${n}`);
  await setTimeout(50);
}
