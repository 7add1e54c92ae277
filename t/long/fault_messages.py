"""t/long/fault_messages.py: the clients of random_faults.py that publish and leave without reading, and their subscribers."""

import collections
import contextlib
import itertools
import socket
import struct
import threading
import time

import job_judge
from fault_queues import Connection
from ledger_client import Load
from resp import Error, encode

CHANNEL = "blocks"
TAGS = ["{block%d}" % n for n in range(12)]  # enough to reach every primary
LARGE = b"x" * 50000
SCRIPT = "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', '%s', KEYS[1])" % CHANNEL
# The commands of one block. Unread large replies fill the client's socket.
FORMS = {
    "set": lambda key, _: [("MULTI",), ("SET", key, 1), ("PUBLISH", CHANNEL, key), ("EXEC",)],
    "publish first": lambda key, _: [("MULTI",), ("PUBLISH", CHANNEL, key), ("INCR", key), ("EXEC",)],
    "large reply": lambda key, large: [("MULTI",), ("INCR", key), ("GET", large), ("PUBLISH", CHANNEL, key), ("EXEC",)],
    "two tags": lambda key, _: [("MULTI",), ("INCR", key), ("GET", TAGS[0] + "large"), ("PUBLISH", CHANNEL, key), ("EXEC",)],
    "script": lambda key, _: [("EVAL", SCRIPT, 1, key)],
}
numbers = itertools.count(1)


def store_large_values(cluster):
    """Returns why that has failed, or None."""
    try:
        with Connection(cluster, cluster.nodes[0]) as c:
            return next((reply for reply in c.pipeline([("SET", tag + "large", LARGE) for tag in TAGS]) if reply != "OK"), None)
    except (OSError, EOFError) as error:
        return repr(error)


def count_runs(cluster, pipelines):
    """How often each block has written its key, or None if a read fails."""
    runs = {}
    with contextlib.suppress(OSError, EOFError), Connection(cluster, cluster.nodes[0]) as c:
        for pipeline in pipelines:
            values = c.pipeline([("GET", key) for key in pipeline.keys])
            if any(isinstance(value, Error) for value in values):
                return None
            runs.update((key, int(value or 0)) for key, value in zip(pipeline.keys, values))
        return runs
    return None


class Leaver(Load):
    """Sends pipelines through random nodes, and closes each connection with a FIN or a reset."""

    pause = 0.2

    def __init__(self, cluster, seed):
        self.cluster, self.pipelines = cluster, []
        super().__init__(None, seed)

    def step(self):
        pick, number = self.chance.choice, next(numbers)
        node, form = pick(self.cluster.nodes), pick(list(FORMS))
        tags = self.chance.choices(self.chance.sample(TAGS, pick((1, len(TAGS), len(TAGS)))), k=pick((5, 20, 60)))
        keys = [b"%s%d:%d" % (tag.encode(), number, n) for n, tag in enumerate(tags)]
        requests = b"".join(encode(*words) for key, tag in zip(keys, tags) for words in FORMS[form](key, tag + "large"))
        with contextlib.suppress(OSError, EOFError), Connection.of_application(self.cluster, node) as c:
            if pick((False, True)):
                c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.pipelines.append(job_judge.Pipeline(keys, node, time.monotonic(), form))
            c.socket.sendall(requests)
            time.sleep(pick((0, 0, 0.002, 0.02)))


class Subscription(threading.Thread):
    """Counts the messages on one connection. A subscriber that may have missed a message is disconnected, which ends the thread."""

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.heard, self.connection = collections.Counter(), Connection(cluster, node)
        if isinstance(reply := self.connection.call("SUBSCRIBE", CHANNEL), Error):
            self.connection.close()
            raise ConnectionRefusedError(reply)
        self.since = time.monotonic()
        self.connection.socket.settimeout(None)
        self.start()

    def run(self):
        with contextlib.suppress(OSError, EOFError), self.connection as c:
            while isinstance(message := c.read(), list):
                self.heard[message[2]] += 1

    def end(self):
        with contextlib.suppress(OSError):
            # The shutdown of a TLS socket would drop the state that the reading thread uses.
            socket.socket.shutdown(self.connection.socket, socket.SHUT_RDWR)
        self.join()


class Subscriber(Load):
    """Stays subscribed on one node."""

    pause = 0.1

    def __init__(self, cluster, node):
        self.cluster, self.node, self.subscriptions = cluster, node, []
        self.step()
        super().__init__(None, 0)

    def step(self):
        if not self.subscriptions or not self.subscriptions[-1].is_alive():
            with contextlib.suppress(OSError, EOFError):
                self.subscriptions.append(Subscription(self.cluster, self.node))

    def finish(self):
        super().finish()
        for subscription in self.subscriptions:
            subscription.end()
