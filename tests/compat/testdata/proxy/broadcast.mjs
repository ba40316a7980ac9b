// Uses Socket.IO and its Redis adapter with nothing but URLs; see proxy_faults_test.go. One server broadcasts the numbers
// through $SENDER_URL, and a browser at the other one stores them.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { createAdapter } from '@socket.io/redis-adapter';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';

const report = (error) => console.log(`error: ${error}`);
const open = (url) => createClient({ url }).on('error', report).connect();
process.on('unhandledRejection', report);

async function startServer(url) {
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const subscriber = await open(url);
  const io = new Server(http, { adapter: createAdapter(await open(url), subscriber) });
  await subscriber.ping(); // behind the subscriptions
  return { io, port: http.address().port };
}

const db = await open(process.env.REDIS_URL);
const [sender, receiver] = await Promise.all([process.env.SENDER_URL, process.env.REDIS_URL].map(startServer));
const browser = connect(`http://127.0.0.1:${receiver.port}`, { transports: ['websocket'] });
browser.on('number', (n) => db.rPush(process.env.KEY, String(n)));
await new Promise((resolve) => browser.once('connect', resolve));

for (let n = 0; ; n++) {
  sender.io.emit('number', n);
  console.log(`acknowledged ${n}`);
  await setTimeout(20);
}
