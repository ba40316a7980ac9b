// Socket.IO with its Redis adapter, as a store of driver.mjs. Each node gets a server with one browser in a room.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/redis-adapter';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';

async function startServer(node) {
  const publisher = createClient({ socket: node });
  const subscriber = publisher.duplicate();
  await Promise.all([publisher.connect(), subscriber.connect()]);
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const io = new Server(http, { adapter: createAdapter(publisher, subscriber) });
  io.on('connection', (socket) => socket.join('room'));
  const browser = connect(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
  browser.on('question', (text, answer) => answer(text));
  await new Promise((resolve) => browser.once('connect', resolve));
  return { io, browser, clients: [publisher, subscriber] };
}

export async function socketIo(nodes) {
  const servers = await Promise.all(nodes.map(startServer));
  const { io } = servers[0];
  return {
    // get returns the number of browsers that the first server finds, and their answers to a broadcast.
    async get(text) {
      const sockets = await io.in('room').fetchSockets();
      const answers = await io.to('room').timeout(5000).emitWithAck('question', text);
      return [sockets.length, ...answers].join(' ');
    },
    async close() {
      for (const server of servers) {
        server.browser.close();
        await server.io.close();
        await Promise.all(server.clients.map((client) => client.close()));
      }
    },
  };
}
