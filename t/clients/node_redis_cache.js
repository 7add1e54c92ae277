// node_redis_cache.js DIRECTORY PORT PORT: node-redis caches reads through the first node, and writes through the second.
const assert = require('assert');
const [directory, here, there] = process.argv.slice(2);
const { createClient, BasicClientSideCache } = require(directory + '/node_modules/redis');

async function until(condition) {
  for (let i = 0; !(await condition()); i++) {
    assert(i < 2000, 'timed out: ' + condition);
    await new Promise(resolve => setTimeout(resolve, 5));
  }
}

(async () => {
  const cache = new BasicClientSideCache();
  const reader = await createClient({ url: 'redis://127.0.0.1:' + here, RESP: 3, clientSideCache: cache }).connect();
  const writer = await createClient({ url: 'redis://127.0.0.1:' + there }).connect();
  for (let i = 0; i < 30; i++) {
    const key = 'node:' + i;
    for (const value of ['old', 'new']) {
      await writer.set(key, value);
      await writer.hSet('hash' + key, 'field', value);
      await until(async () => await reader.get(key) === value && await reader.hGet('hash' + key, 'field') === value);
      const hits = cache.stats().hitCount;
      await until(async () => await reader.get(key) === value && cache.stats().hitCount > hits);
    }
  }
  await writer.flushAll();
  await until(() => cache.size() === 0);
  reader.destroy();
  writer.destroy();
})();
