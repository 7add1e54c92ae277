#!/usr/bin/python3
"""Pub/sub on real servers: permissions, and what subscribers see while a node is killed.

test_pubsub.c and test_notify.c have the cases that need no sockets and no users."""

import contextlib
import os
import signal
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import resp  # noqa: E402
import testlib  # noqa: E402

NOPERM = "NOPERM No permissions to access a channel"
DEPTH = 20


def subscribed(client, command, name):
    assert client.call(command, name)[:2] == [command.encode(), name.encode()]
    return client


def has_no_message(client):
    return client.call("PING") == [b"pong", b""]


# ---------------------------------------------------------------- permissions

def write_users(file, app_prefix):
    hashed = passwords.hashed("pw")
    with open(file, "w") as users:
        users.write("* all\napp %s read,write %s\nplain %s read,write\n" % (hashed, app_prefix, hashed))


def logged_in(server, name):
    client = resp.Resp(server.port)
    assert client.call("AUTH", name, "pw") == "OK"
    return client


def channels_obey_prefixes(server):
    with logged_in(server, "app") as app, subscribed(resp.Resp(server.port), "subscribe", "other") as other:
        for line in ("SUBSCRIBE app:a other", "SSUBSCRIBE other", "PSUBSCRIBE *", "PSUBSCRIBE app*", "PUBLISH other m", "SPUBLISH other m",
                     "PUBSUB NUMSUB other"):
            assert app.call(*line.split()) == NOPERM, line
        subscribed(other, "subscribe", "app:b")
        assert app.call("PUBSUB", "CHANNELS") == [b"app:b"]
        subscribed(app, "psubscribe", "app:*")


def notifications_need_watch(server):
    with logged_in(server, "plain") as plain, resp.Resp(server.port) as watcher, resp.Resp(server.port) as admin:
        subscribed(watcher, "subscribe", "__keyspace@0__:secret")
        for line in ("SUBSCRIBE __keyspace@0__:secret", "PSUBSCRIBE __key*__:*", "PUBLISH __keyspace@0__:secret del",
                     "PUBSUB NUMSUB __keyspace@0__:secret"):
            assert plain.call(*line.split()) == NOPERM, line
        assert plain.call("PUBSUB", "CHANNELS", "__*") == []
        subscribed(plain, "psubscribe", "*")
        subscribed(plain, "psubscribe", "?_keyspace@0__:*")
        assert admin.call("SET", "secret", "v", "PX", 1) == "OK"
        assert [watcher.read()[2] for _ in range(3)] == [b"set", b"expire", b"expired"]
        assert has_no_message(plain)


def a_reload_ends_subscriptions(server, file):
    with subscribed(logged_in(server, "app"), "subscribe", "app:a") as app, resp.Resp(server.port) as admin:
        write_users(file, "elsewhere:")
        os.kill(server.pid, signal.SIGHUP)

        def is_closed():
            admin.call("PUBLISH", "app:a", "m")
            try:
                return app.read() is None
            except (EOFError, ConnectionError):
                return True
        testlib.wait_for(is_closed, "the end of a subscription that is no longer permitted")


def permissions():
    with tempfile.NamedTemporaryFile(prefix="ringcache-users-") as users:
        write_users(users.name, "app:")
        with testlib.ringcached(["-t", "2", "--users=" + users.name, "--notify-keyspace-events=KA"]) as server:
            channels_obey_prefixes(server)
            notifications_need_watch(server)
            a_reload_ends_subscriptions(server, users.name)


# ---------------------------------------------------------------- a node is killed

class Publisher(threading.Thread):
    """Publishes numbered messages on a channel of its own, until it is stopped or disconnected."""

    def __init__(self, node, name):
        super().__init__(daemon=True)
        self.client, self.channel = resp.Resp(node.port), b"numbers:%d" % name
        self.confirmed, self.stops = 0, threading.Event()
        self.wrong = []
        self.start()

    def run(self):
        with self.client, contextlib.suppress(EOFError, ConnectionError):
            while not self.stops.wait(0.005):
                replies = self.client.pipeline([("PUBLISH", self.channel, self.confirmed + i) for i in range(DEPTH)])
                self.wrong += [reply for reply in replies if reply not in range(4)]
                self.confirmed += DEPTH

    def wait_progress(self):
        """A node may disconnect its clients if the machine pauses it for longer than its lease."""
        goal = self.confirmed + 10 * DEPTH
        testlib.wait_for(lambda: self.confirmed >= goal or not self.is_alive(), "replies to PUBLISH")


def read_without_gaps(client, living):
    """Reads until CLIENT has all confirmed messages of the LIVING publishers. False if it is disconnected first."""
    counts = {}
    with contextlib.suppress(EOFError, ConnectionError):
        while any(counts.get(publisher.channel, 0) < publisher.confirmed for publisher in living):
            _, _, channel, number = client.read()
            assert int(number) == counts.get(channel, 0), (channel, number, counts)
            counts[channel] = int(number) + 1
        return True
    return False


def subscribers_see_no_gap(cluster):
    subscribers = [subscribed(resp.Resp(node.port), "psubscribe", "numbers:*") for node in cluster.nodes]
    publishers = [Publisher(node, i) for i, node in enumerate(cluster.nodes)]
    for publisher in publishers:
        publisher.wait_progress()
    cluster.nodes[2].kill()
    for publisher in publishers[:2]:
        publisher.wait_progress()
    for publisher in publishers:
        publisher.stops.set()
        publisher.join()
        assert not publisher.wrong, publisher.wrong
    for client in subscribers:
        with client:
            complete = read_without_gaps(client, publishers[:2])
            print("all messages" if complete else "disconnected")


def a_restarted_node_takes_part(cluster):
    node = cluster.nodes[2]
    node.start()
    testlib.wait_for(lambda: node.stats("pubsub")["notify_keyspace_events"] == "xE", "the setting on the restarted node")

    def message_arrives():
        with contextlib.suppress(EOFError, ConnectionError), resp.Resp(node.port) as client, resp.Resp(cluster.nodes[0].port) as publisher:
            subscribed(client, "subscribe", "back")
            return publisher.call("PUBLISH", "back", "m") > 0 and client.read() == [b"message", b"back", b"m"]
    testlib.wait_for(message_arrives, "a message on the restarted node")


def a_node_is_killed():
    with testlib.Cluster(3, ["-t", "2"]) as cluster:
        cluster.wait_linked()
        cluster.wait_recovered()
        with resp.Resp(cluster.nodes[0].port) as admin:
            assert admin.call("CONFIG", "SET", "notify-keyspace-events", "Ex") == "OK"
        subscribers_see_no_gap(cluster)
        a_restarted_node_takes_part(cluster)


if __name__ == "__main__":
    permissions()
    a_node_is_killed()
