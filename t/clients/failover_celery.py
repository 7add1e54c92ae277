"""A task for Celery. Run by itself, this file enqueues tasks. See queue_failover.py."""

import os
import time

import celery
import kombu
import redis

app = celery.Celery(broker=os.environ["REDIS_URL"])


@app.task(name="note")
def note(number):
    with open(os.environ["JOB_LOG"], "a") as log:
        log.write("%d\n" % number)


if __name__ == "__main__":
    for number in range(1, 1000000):
        try:
            note.delay(number)
            note(number)
            time.sleep(0.002)
        except (kombu.exceptions.KombuError, redis.RedisError):
            time.sleep(0.01)
