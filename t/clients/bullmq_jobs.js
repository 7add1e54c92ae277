// BullMQ's jobs, retries, delays, flows and events. See job_queues.py.
'use strict';

const assert = require('assert/strict');
const [directory, db, name, ...ports] = process.argv.slice(2);
const {FlowProducer, Queue, QueueEvents, Worker} = require(`${directory}/node_modules/bullmq`);

const JOBS = 200;
const at = (node) => ({connection: {host: '127.0.0.1', port: Number(ports[node]), db: Number(db)}});
const squared = [];

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function perform(job) {
  if (job.name === 'sum') {
    return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  }
  if (job.attemptsMade < job.data.failures) {
    throw new Error('not yet');
  }
  await job.updateProgress(50);
  squared.push(job.data.n);
  return job.data.n ** 2;
}

async function main() {
  const queue = new Queue(name, at(0));
  const flows = new FlowProducer(at(1));
  const events = new QueueEvents(name, {...at(2), lastEventId: '0'});
  const workers = [1, 2].map((node) => new Worker(name, perform, {...at(node), concurrency: 4}));
  const all = [...workers, events, flows, queue];
  const result = (job) => job.waitUntilFinished(events);

  all.forEach((part) => part.on('error', fail).setMaxListeners(0));
  await Promise.all(all.map((part) => part.waitUntilReady()));

  const numbers = [...Array(JOBS).keys()];
  const jobs = await queue.addBulk(numbers.map((n) => ({
    name: 'square',
    data: {n, failures: n % 10 === 0 ? 1 : 0},
    opts: {attempts: 2, backoff: 10, priority: n % 3, delay: n % 7 === 0 ? 50 : 0},
  })));
  assert.deepEqual(await Promise.all(jobs.map(result)), numbers.map((n) => n * n));
  assert.deepEqual(squared.sort((a, b) => a - b), numbers);
  await assert.rejects(result(await queue.add('square', {failures: 1})), /not yet/);

  await queue.pause();
  const children = [1, 2, 3].map((n) => ({name: 'square', queueName: name, data: {n}}));
  const flow = await flows.add({name: 'sum', queueName: name, children});
  assert.equal(await flow.job.getState(), 'waiting-children');
  await queue.resume();
  assert.equal(await result(flow.job), 14);

  assert.deepEqual(await queue.getJobCounts('completed', 'failed', 'active'), {completed: JOBS + 4, failed: 1, active: 0});
  assert.equal((await queue.clean(0, 50)).length, 50);
  await Promise.all(workers.map((worker) => worker.close()));
  await queue.obliterate();
  assert.equal(await queue.getJob(jobs[JOBS - 1].id), undefined);
  await Promise.all(all.map((part) => part.close()));
}

main().catch(fail);
