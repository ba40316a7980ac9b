// Continues the code for ioredis or node-redis; see connecting_test.go.
import { setTimeout } from 'node:timers/promises';

for (let n = 0; ; n++) {
  await (db.sadd ?? db.sAdd).call(db, process.env.KEY, `${n}`);
  console.log(`acknowledged ${n}`);
  await setTimeout(50);
}
