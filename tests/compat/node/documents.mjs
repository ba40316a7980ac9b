// Libraries that keep documents and search them, as stores of driver.mjs. incr adds a document, requires that searches find it and
// all earlier ones, and returns their number. first tries the rest of the library on those documents, and deletes some.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { Annotation, Command, END, START, StateGraph, interrupt } from '@langchain/langgraph';
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from '@langchain/redis';
import { EntityId, Repository, Schema } from 'redis-om';

const urlOf = ({ host, port }) => `redis://${host}:${port}`;

// connect uses the release of node-redis that a library depends on.
const connect = (library, node) => createRequire(import.meta.resolve(library))('redis').createClient({ url: urlOf(node) }).connect();

const upTo = (n) => Array.from({ length: n }, (_, i) => i + 1);
const parity = (n) => (n % 2 ? 'odd-one' : 'even-one');

// The number in a text is an angle, so the texts with the nearest numbers are the most similar.
function embed(text) {
  const angle = Number(text.match(/\d+/)[0]) / 20;
  return [Math.cos(angle), Math.sin(angle), 0];
}
const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };

// A graph stops for an answer, and continues from its checkpoint.
export async function langgraphCheckpointer([node]) {
  const checkpointer = await RedisSaver.fromUrl(urlOf(node), { defaultTTL: 60, refreshOnRead: true });
  const graph = new StateGraph(Annotation.Root({ answers: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) }))
    .addNode('ask', ({ answers }) => ({ answers: [interrupt(answers.length + 1)] }))
    .addEdge(START, 'ask')
    .addEdge('ask', END)
    .compile({ checkpointer });
  const thread = { configurable: { thread_id: 'ada@example.com/1' } };
  async function history(options) {
    const all = [];
    for await (const state of graph.getStateHistory(thread, { limit: 1000, ...options })) all.push(state);
    return all.sort((a, b) => a.metadata.step - b.metadata.step);
  }
  const steps = async (options) => (await history(options)).map((state) => state.metadata.step);
  return {
    async incr() {
      const n = (await graph.invoke({ answers: [] }, thread)).__interrupt__[0].value;
      assert.deepEqual((await graph.invoke(new Command({ resume: n }), thread)).answers, upTo(n));
      assert.deepEqual(await steps(), upTo(3 * n).map((i) => i - 2), 'each run leaves three checkpoints');
      return n;
    },
    async first() {
      assert.deepEqual((await steps({ filter: { source: 'input' } })).slice(0, 3), [-1, 2, 5]);
      const [past] = await history({ filter: { step: 4 } });
      assert.deepEqual(past.values.answers, [1, 2]);
      assert.deepEqual(await steps({ before: past.config }), [-1, 0, 1, 2, 3]);
      await checkpointer.deleteThread(thread.configurable.thread_id);
      assert.deepEqual(await steps(), []);
    },
    close: () => checkpointer.end(),
  };
}

export async function langgraphStore([node]) {
  const store = await RedisStore.fromConnString(urlOf(node), { index: { dims: 3, embed: embeddings }, ttl: { defaultTTL: 60 } });
  const notes = ['notes', 'user-1'];
  // The library asks for no order by similarity, so Redis gives none either.
  const byScore = (a, b) => (b.score ?? 0) - (a.score ?? 0);
  const numbers = async (options) => (await store.search(notes, { limit: 1000, ...options })).sort(byScore).map((item) => item.value.n);
  return {
    async incr() {
      const n = (await store.getStatistics()).totalDocuments + 1;
      await store.put(notes, `note:${n}`, { n, text: `note ${n}` });
      assert.equal((await store.get(notes, `note:${n}`)).value.n, n);
      assert.deepEqual(await numbers({ query: `near ${n}` }), upTo(n).reverse());
      return n;
    },
    async first() {
      await store.put(['drafts', 'user-2'], 'note:1', { n: 0, text: 'note 1' });
      assert.deepEqual(await store.listNamespaces({ maxDepth: 1 }), [['drafts'], ['notes']]);
      assert.deepEqual(await numbers({ filter: { n: { $lt: 3 } } }), [2, 1]);
      assert.deepEqual(await numbers({ offset: 1, limit: 2 }), (await numbers()).slice(1, 3));
      await store.delete(notes, 'note:1');
      assert.equal(await store.get(notes, 'note:1'), null);
      assert.deepEqual(await numbers({ query: 'near 0', limit: 2 }), [2, 3]);
    },
    close: () => store.close(),
  };
}

export async function langchain([node]) {
  const redisClient = await connect('@langchain/redis', node);
  const plain = new RedisVectorStore(embeddings, { redisClient, indexName: 'plain', ttl: 3600, customSchema: { kind: { type: 'TAG' }, n: { type: 'NUMERIC' } } });
  const customSchema = [{ name: 'kind', type: 'tag' }, { name: 'n', type: 'numeric' }, { name: 'at', type: 'geo' }, { name: 'title', type: 'text' }];
  const fluent = new FluentRedisVectorStore(embeddings, { redisClient, indexName: 'fluent', customSchema });
  const numbers = async (store, near, k, filter) => (await store.similaritySearch(`near ${near}`, k, filter)).map((page) => page.metadata.n);
  let n = 0;
  return {
    async incr() {
      n++;
      const page = { pageContent: `page ${n}`, metadata: { n, kind: [parity(n)], at: `${n},50`, title: n === 2 ? 'running foxes' : 'a dog' } };
      for (const store of [plain, fluent]) {
        await store.addDocuments([page]); // the plain one takes its key from FT.INFO
        assert.deepEqual(await numbers(store, n, 1000), upTo(n).reverse());
      }
      return n;
    },
    async first() {
      const found = await plain.similaritySearchVectorWithScoreAndMetadata(embed('0'), 2, { kind: ['odd-one', 'other'], n: { min: 2 } });
      assert.deepEqual(found.map(([page]) => page.pageContent), ['page 3', 'page 5']);
      assert.deepEqual(await numbers(fluent, 0, 2, Tag('kind').ne('odd-one').and(Num('n').gt(2))), [4, 6]);
      assert.deepEqual(await numbers(fluent, 0, 9, Text('title').match('fox').or(Geo('at').within(5, 50, 10))), [2, 5]);
      assert.deepEqual(await numbers(fluent, 0, 9, Text('title').fuzzy('runing')), [2]);
      await plain.delete({ ids: ['0'] });
      assert.deepEqual(await numbers(plain, 0, 2), [2, 3]);
      await plain.delete({ deleteAll: true });
      assert.deepEqual([await plain.checkIndexExists(), await redisClient.keys('doc:plain:*')], [false, []]);
    },
    close: () => redisClient.quit(),
  };
}

export async function redisOM([node]) {
  const client = await connect('redis-om', node);
  const fields = {
    n: { type: 'number', sortable: true }, kind: { type: 'string' }, small: { type: 'boolean' }, day: { type: 'date', sortable: true },
    at: { type: 'point' }, genres: { type: 'string[]' }, title: { type: 'text' },
  };
  const repositories = ['JSON', 'HASH'].map((dataStructure) => new Repository(new Schema(`album${dataStructure}`, fields, { dataStructure }), client));
  for (const albums of repositories) await albums.createIndex();
  const day = (n) => new Date(Date.UTC(2020, 0, n));
  const numbers = async (search) => (await search.sortAscending('n').return.all({ pageSize: 4 })).map((album) => Number(album[EntityId]));
  return {
    async incr() {
      const n = (await repositories[0].search().count()) + 1;
      for (const albums of repositories) {
        await albums.save(`${n}`, {
          n, kind: parity(n), small: n < 4, day: day(n), at: { longitude: n, latitude: 50 }, genres: ['rock', `top ${n}`], title: n === 2 ? 'running foxes' : 'a dog',
        });
        assert.deepEqual(await numbers(albums.search()), upTo(n));
      }
      return n;
    },
    async first() {
      for (const albums of repositories) {
        const where = (field) => albums.search().where(field);
        assert.deepEqual(await numbers(where('kind').equals('odd-*').and('small').is.true()), [1, 3]);
        assert.deepEqual(await numbers(where('day').before(day(3)).or('genres').contains('top 5')), [1, 2, 5]);
        assert.deepEqual(await numbers(where('at').inRadius((circle) => circle.origin(4, 50).radius(80).kilometers)), [3, 4, 5]);
        assert.deepEqual(await numbers(where('title').matches('fox runs')), [2]);
        assert.deepEqual(await numbers(where('title').matches('boxes', { fuzzyMatching: true })), [2]);
        await albums.remove('1');
        await albums.expire('2', 0);
        assert.deepEqual((await albums.search().min('day')).genres, ['rock', 'top 3']);
        await albums.dropIndex();
        await albums.dropIndex(); // it knows the error
      }
    },
    close: () => client.quit(),
  };
}
