// Fills the servers with BullMQ jobs, and has a worker finish all of them. See full_server.py.
'use strict';

const assert = require('assert/strict');
const [directory, db, port] = process.argv.slice(2);
const {Queue, Worker} = require(`${directory}/node_modules/bullmq`);

const options = {connection: {host: '127.0.0.1', port: Number(port), db: Number(db)}};

async function main() {
  const queue = new Queue('full', options);
  const left = new Set();

  await assert.rejects(async () => {
    for (let n = 0; n < 100000; n++) {
      await queue.add('job', {n, text: 'x'.repeat(3000)});
      left.add(n);
    }
  }, /OOM/);
  const count = left.size;
  assert.equal(await queue.getWaitingCount(), count);
  const worker = new Worker('full', async (job) => assert(left.delete(job.data.n)), {...options, concurrency: 8});
  await new Promise((resolve, reject) => {
    let completed = 0;

    worker.on('completed', () => ++completed === count && resolve());
    worker.on('failed', (job, error) => reject(error));
    // The periodic search for stalled jobs begins with a SET, so Redis refuses it too.
    worker.on('error', (error) => error.command?.args.includes('bull:full:stalled-check') || reject(error));
  });
  assert.equal(await queue.getCompletedCount(), count);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
