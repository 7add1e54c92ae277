// ioredis, node-redis or valkey-glide as a Cluster or Sentinel client. See smart_scenario.py.
'use strict';

const readline = require('readline');
const [directory, library, mode, ...ports] = process.argv.slice(2);

const SCRIPT = "return redis.call('INCR', KEYS[1])";
const isCluster = mode === 'cluster';
const seeds = ports.map((port) => ({host: '127.0.0.1', port: Number(port)}));
const password = process.env.APP_PASSWORD;
const login = password && {username: 'app', password};
const load = (name) => require(`${directory}/node_modules/${name}`);
const incrementAll = (batch, keys) => keys.reduce((rest, key) => rest.incr(key), batch);

async function collect(pages) {
  const keys = [];

  for await (const page of pages)
    keys.push(...page);
  return keys;
}

async function ioredis() {
  const Redis = load('ioredis');
  const secure = login && {...login, tls: {}};
  const secureSentinels = login && {sentinelUsername: 'app', sentinelPassword: password, sentinelTLS: {}, enableTLSForSentinelMode: true};
  const open = () => (isCluster ? new Redis.Cluster(seeds, {redisOptions: secure})
    : new Redis({name: 'mymaster', sentinels: seeds, ...secure, ...secureSentinels})).on('error', () => {});
  const values = async (batch) => (await batch.exec()).map(([error, value]) => error ?? value);
  const client = open();

  client.defineCommand('increment', {numberOfKeys: 1, lua: SCRIPT});
  await client.ping();
  return {
    close: () => client.disconnect(),
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    scan: (match) => Promise.all((isCluster ? client.nodes('master') : [client]).map((node) => collect(node.scanStream({match, count: 100})))),
    pipeline: (...keys) => values(incrementAll(client.pipeline(), keys)),
    multi: (...keys) => values(incrementAll(client.multi(), keys)),
    script: (key) => client.increment(key),
    publish: (channel, message) => client.publish(channel, message),
    receive(channel) {
      const subscriber = open();

      return new Promise((resolve, reject) => subscriber.on('message', (_, message) => resolve(message)).subscribe(channel).catch(reject))
        .finally(() => subscriber.disconnect());
    },
  };
}

async function nodeRedis() {
  const {createCluster, createSentinel} = load('redis');
  const secure = login && {...login, socket: {tls: true}};
  // By default it asks for a new map only after 5 s, when the next command has timed out too. That is the same with Redis.
  const client = isCluster ? createCluster({rootNodes: seeds.map((socket) => ({socket})), defaults: secure, topologyRefreshOnReconnectionAttemptStrategy: 1000})
    : createSentinel({name: 'mymaster', sentinelRootNodes: seeds, nodeClientOptions: secure, sentinelClientOptions: secure});

  await client.on('error', () => {}).connect();
  return {
    close: () => client.destroy(),
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    scan: (MATCH) => collect(client.scanIterator({MATCH, COUNT: 100})),
    pipeline: (...keys) => incrementAll(client.multi(), keys).execAsPipeline(),
    multi: (...keys) => incrementAll(client.multi(), keys).exec(),
    script: (key) => client.eval(SCRIPT, {keys: [key]}),
    publish: (channel, message) => client.publish(channel, message),
    receive: (channel) => new Promise((resolve, reject) => client.subscribe(channel, resolve).catch(reject)).finally(() => client.unsubscribe(channel)),
  };
}

async function glide() {
  const {ClusterBatch, ClusterScanCursor, GlideClusterClient, Logger, Script} = load('@valkey/valkey-glide');

  Logger.init('off');
  // The default of 250 ms would make the test depend on the speed of the machine.
  const open = () => GlideClusterClient.createClient({addresses: seeds, requestTimeout: 5000, advancedConfiguration: {connectionTimeout: 5000}});
  const client = await open();

  async function* pages(match) {
    for (let cursor = new ClusterScanCursor(), keys; !cursor.isFinished(); yield keys)
      [cursor, keys] = await client.scan(cursor, {match, count: 100});
  }
  return {
    close: () => client.close(),
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    scan: (match) => collect(pages(match)),
    pipeline: (...keys) => client.exec(incrementAll(new ClusterBatch(false), keys), true),
    multi: (...keys) => client.exec(incrementAll(new ClusterBatch(true), keys), true),
    script: (key) => client.invokeScript(new Script(SCRIPT), {keys: [key]}),
    publish: (channel, message) => client.publish(message, channel),
    async receive(channel) {
      const subscriber = await open();

      await subscriber.subscribeLazy([channel]);
      return (await subscriber.getPubSubMessage().finally(() => subscriber.close())).message;
    },
  };
}

async function serve(connect) {
  let requests;

  for await (const line of readline.createInterface({input: process.stdin})) {
    const [name, ...words] = line.split(' ');

    try {
      if (name === 'connect') {
        await requests?.close();
        requests = await connect();
      }
      console.log(['ok', await requests[name]?.(...words)].flat(2).join(' '));
    } catch (error) {
      console.log('error', error.constructor.name, JSON.stringify(error.message));
    }
  }
}

serve({ioredis, 'node-redis': nodeRedis, 'valkey-glide': glide}[library]);
