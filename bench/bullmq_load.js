// Adds BullMQ jobs while a worker runs them, for bench/redis.
//
//     node bullmq_load.js DIRECTORY PORT JOBS CONCURRENCY
//
// DIRECTORY has node_modules/bullmq. At most CONCURRENCY jobs are unfinished at any time.
'use strict';

const [directory, port, jobs, concurrency] = process.argv.slice(2).map((word, i) => i > 0 ? Number(word) : word);
const {Queue, Worker} = require(`${directory}/node_modules/bullmq`);

const connection = {host: '127.0.0.1', port};
const queue = new Queue('mail', {connection, defaultJobOptions: {removeOnComplete: 1000}});
const worker = new Worker('mail', async (job) => job.data.n, {connection, concurrency});
let added = 0, completed = 0;

function fail(error) {
  console.error(error);
  process.exit(1);
}

function add() {
  if (added < jobs)
    queue.add('welcome', {n: added++, text: 'x'.repeat(200)}).catch(fail);
}

worker.on('completed', () => ++completed === jobs ? process.exit(0) : add());
worker.on('failed', (job, error) => fail(error));
worker.on('error', fail);
for (let i = 0; i < concurrency; i++)
  add();
