"""redis-py as a Cluster or Sentinel client. See smart_scenario.py."""

import logging
import os
import sys

import redis

MODE, *PORTS = sys.argv[1:]
SEEDS = [("127.0.0.1", int(port)) for port in PORTS]
LOGIN = {"username": "app", "password": os.environ["APP_PASSWORD"], "ssl": True} if "APP_PASSWORD" in os.environ else {}


class Requests:
    client = None

    def connect(self):
        if MODE == "cluster":
            # By default, a transaction that meets a dead node fetches no new map: each pipeline counts its errors from 0 to 5.
            self.client = redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*seed) for seed in SEEDS], reinitialize_steps=1, **LOGIN)
        else:
            self.client = redis.Sentinel(SEEDS, sentinel_kwargs=LOGIN, **LOGIN).master_for("mymaster")
        return [self.client.exists("up")]

    def set(self, key, value):
        return [self.client.set(key, value)]

    def get(self, key):
        return [self.client.get(key)]

    def scan(self, pattern):
        return list(self.client.scan_iter(pattern, count=100))

    def pipeline(self, *keys, transaction=False):
        pipeline = self.client.pipeline(transaction=transaction)
        for key in keys:
            pipeline.incr(key)
        return pipeline.execute()

    def multi(self, *keys):
        return self.pipeline(*keys, transaction=True)

    def script(self, key):
        return [self.client.register_script("return redis.call('INCR', KEYS[1])")([key])]

    def publish(self, channel, message):
        return [self.client.publish(channel, message)]

    def receive(self, channel):
        with self.client.pubsub(ignore_subscribe_messages=True) as subscriber:
            subscriber.subscribe(channel)
            return [next(subscriber.listen())["data"]]


logging.disable()  # version 4 logs each redirection with a traceback
requests = Requests()
for line in sys.stdin:
    name, *words = line.split()
    try:
        if requests.client is None:
            requests.connect()
        print("ok", *(word.decode() if isinstance(word, bytes) else word for word in getattr(requests, name)(*words)), flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print("error", type(error).__name__, error, flush=True)
        # Version 4.3.4 never recovers if the first node of its map fails, also with Redis.
        if "cannot pickle" in str(error):
            requests.client = None
