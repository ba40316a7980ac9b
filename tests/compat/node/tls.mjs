// Increments a counter with both libraries over TLS: node tls.mjs URL CA_FILE
import { readFileSync } from 'node:fs';
import Redis from 'ioredis';
import { createClient } from 'redis';

const url = process.argv[2];
const ca = readFileSync(process.argv[3]);
for (const client of [new Redis(url, { tls: { ca } }), await createClient({ url, socket: { tls: true, ca } }).connect()]) {
  await client.incr('n');
  await client.quit();
}
