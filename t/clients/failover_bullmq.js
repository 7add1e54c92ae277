// A producer or a worker of BullMQ. See queue_failover.py.
'use strict';

const fs = require('fs');
const {setTimeout: sleep} = require('timers/promises');
const [directory, role] = process.argv.slice(2);
const {Queue, Worker} = require(`${directory}/node_modules/bullmq`);

const connection = {url: process.env.REDIS_URL};
const log = (number) => fs.appendFileSync(process.env.JOB_LOG, `${number}\n`);

async function produce() {
  const queue = new Queue('mail', {connection, defaultJobOptions: {removeOnComplete: true}});

  queue.on('error', () => {});
  for (let number = 1; number < 1e6; number++)
    await queue.add('note', {number}).then(() => log(number), () => sleep(10));
}

if (role === 'producer')
  produce();
else // By default, a job whose worker did not get it waits for up to a minute.
  new Worker('mail', async (job) => log(job.data.number), {connection, concurrency: 4, lockDuration: 5000, stalledInterval: 2000, runRetryDelay: 500})
    .on('error', () => {});
