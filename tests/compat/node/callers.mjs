// A load of make bench-compare: 200 callers share one connection of ioredis with its default settings, and a fifth of
// their commands are writes. It prints the commands per second.
//   node callers.mjs HOST PORT SECONDS
import Redis from 'ioredis';

const [host, port, seconds] = process.argv.slice(2);
const db = new Redis(Number(port), host);
const value = 'v'.repeat(100);

/** @param {number} duration in seconds @returns {Promise<number>} */
async function commandsPerSecond(duration) {
  const begun = performance.now();
  let commands = 0;
  await Promise.all(Array.from({ length: 200 }, async () => {
    while (performance.now() - begun < 1000 * duration) {
      const key = `caller:${Math.floor(Math.random() * 1000)}`;
      await (Math.random() < 0.2 ? db.set(key, value) : db.get(key));
      commands++;
    }
  }));
  return 1000 * commands / (performance.now() - begun);
}

await commandsPerSecond(Number(seconds) / 4); // compiles the hot code
console.log(await commandsPerSecond(Number(seconds)));
db.disconnect();
