// Starts three workers of BullMQ, and ends when the queue has found them: node workers.mjs HOST PORT
import { setTimeout } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';

const connection = new Redis({ host: process.argv[2], port: Number(process.argv[3]), maxRetriesPerRequest: null });
const queue = new Queue('jobs', { connection });
await queue.waitUntilReady();
for (let i = 0; i < 3; i++) { // each has one connection of its own, so each meets another member
  await new Worker('jobs', async () => {}, { connection }).waitUntilReady();
}
while ((await queue.getWorkers()).length !== 3) await setTimeout(10);
process.exit(0);
