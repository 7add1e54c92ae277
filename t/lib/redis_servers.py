"""t/lib/redis_servers.py: real Redis servers for tests: one server, its replica, a Redis Cluster, and data of every type."""

import os
import shutil
import time

import testlib
from resp import Error, Resp


def program():
    """REDIS_SERVER selects another release, or Valkey."""
    return os.environ.get("REDIS_SERVER") or shutil.which("redis-server")


class Redis(testlib.Server):
    """A server on 127.0.0.1 with its files in DIRECTORY, or in self.directory.name. restart() keeps the port."""

    def __init__(self, *args, port_option="--port", path=None, directory=None):
        self.own_directory = directory
        self.own_port = testlib.free_ports(1)[0]
        super().__init__("--bind", "127.0.0.1", "--save", "", "--repl-diskless-sync-delay", "0", "--port", "0",
                         port_option, str(self.own_port), *map(str, args), program=path or program(), listen=False, user=None, verbose=0)

    def command(self):
        return [*super().command(), "--dir", str(self.own_directory or self.directory.name)]

    def wait_started(self):
        self.port = self.own_port
        self.wait_output("Ready to accept")

    @property
    def url(self):
        return f"redis://127.0.0.1:{self.port}"

    def ask(self, *words):
        """The reply to one command, on a connection of its own."""
        with Resp(self.port) as client:
            return client.call(*words)

    def pipeline(self, commands):
        """The replies to COMMANDS, none of which may fail."""
        with Resp(self.port) as client:
            return checked(client.pipeline(commands))

    def info(self, name):
        return dict(line.split(":", 1) for line in self.ask("INFO").decode().splitlines() if ":" in line).get(name)

    def replica(self, *args):
        """A new replica of this server that has synchronized."""
        replica = Redis("--replicaof", "127.0.0.1", self.port, *args, path=self.program)
        replica.wait_synchronized()
        return replica

    def wait_synchronized(self):
        testlib.wait_for(lambda: self.info("master_link_status") == "up", "the link to the primary")


def checked(replies):
    errors = [reply for reply in replies if isinstance(reply, Error)]
    assert not errors, errors[:3]
    return replies


class RedisCluster:
    """COUNT primaries with equal ranges of slots. The first REPLICAS of them have a replica each. Redis takes two seconds to form it."""

    def __init__(self, count=2, replicas=0, options=(), path=None):
        buses = testlib.free_ports(count + replicas)
        self.nodes = [Redis("--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-node-timeout", 2000, "--hz", 100, *options, path=path)
                      for bus in buses]
        self.primaries, self.replicas = self.nodes[:count], self.nodes[count:]
        for n, node in enumerate(self.nodes):
            node.id = node.ask("CLUSTER", "MYID")
            node.pipeline([("CLUSTER", "SET-CONFIG-EPOCH", n + 1)])
        for n, node in enumerate(self.primaries):
            node.pipeline([("CLUSTER", "ADDSLOTSRANGE", 16384 * n // count, 16384 * (n + 1) // count - 1)])
        for n, node in enumerate(self.nodes):
            node.pipeline([("CLUSTER", "MEET", "127.0.0.1", other.port, bus) for other, bus in zip(self.nodes[:n], buses)])
        for primary, replica in zip(self.primaries, self.replicas):
            testlib.wait_for(lambda: replica.ask("CLUSTER", "REPLICATE", primary.id) == "OK", "the replica to know its primary")
        for replica in self.replicas:
            replica.wait_synchronized()
        for node in self.nodes:
            testlib.wait_for(lambda: b"state:ok" in node.ask("CLUSTER", "INFO")
                             and node.ask("CLUSTER", "NODES").count(b"slave") == replicas, "the cluster")
        self.url = self.nodes[0].url

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def pipeline(self, commands):
        """Sends COMMANDS, each of which has a key, to every primary. Returns the replies of the keys' owners."""
        replies = [Error("no node has the slot")] * len(commands)
        for node in self.primaries:
            with Resp(node.port) as client:
                replies = [old if isinstance(new, Error) and new.startswith("MOVED") else new
                           for old, new in zip(replies, client.pipeline(commands))]
        return checked(replies)

    def fail_over(self, n=0):
        """Promotes the replica of primary N, whether that is alive or not, and swaps the two in the lists."""
        old, new = self.primaries[n], self.replicas[n]
        if old.alive():
            offset = int(old.info("master_repl_offset"))
            testlib.wait_for(lambda: int(new.info("master_repl_offset")) >= offset, "the replica to catch up")
        new.pipeline([("CLUSTER", "FAILOVER", "TAKEOVER")])
        self.primaries[n], self.replicas[n] = new, old
        for node in filter(Redis.alive, self.nodes):
            testlib.wait_for(lambda: new.port in [owners[2][1] for owners in node.ask("CLUSTER", "SLOTS")], "the new primary")

    def move_slot(self, slot, giver, taker, finish=True):
        """Migrates the keys of SLOT. Without FINISH the slot stays in the state MIGRATING."""
        taker.pipeline([("CLUSTER", "SETSLOT", slot, "IMPORTING", giver.id)])
        giver.pipeline([("CLUSTER", "SETSLOT", slot, "MIGRATING", taker.id)])
        if keys := giver.ask("CLUSTER", "GETKEYSINSLOT", slot, 1000000):
            giver.pipeline([("MIGRATE", "127.0.0.1", taker.port, "", 0, 60000, "KEYS", *keys)])
        for node in (taker, giver) if finish else ():
            node.pipeline([("CLUSTER", "SETSLOT", slot, "NODE", taker.id)])


def every_type(prefix="", large=600):
    """Commands that write each type in its small and its large encoding, with and without a TTL. Each command has one key."""
    many, later = range(large), int(time.time()) * 1000 + 86400123
    commands = [
        ("SET", "string", "text"), ("SET", "empty", ""), ("SET", "integer", -12345), ("SET", "binary \r\n\0é", bytes(range(256))),
        ("SET", "compressible", "abc" * 5000), ("SET", "long key " * 40, "v"), ("SET", "expiring", "v", "PXAT", later),
        ("SETBIT", "bitmap", 1000, 1), ("PFADD", "hll", "a", "b", "c"), ("PFADD", "hll:large", *range(10 * large)),
        ("RPUSH", "list", "a", 1, "", "a"), ("RPUSH", "list:large", *[f"element {n:020}" for n in many]),
        ("SADD", "set", "a", "b", 3), ("SADD", "set:integers", 1, -2, 2**40), ("SADD", "set:large", *[f"m{n}" for n in many]),
        ("HSET", "hash", "a", 1, "b", ""), ("PEXPIREAT", "hash", later), ("HSET", "hash:large", *[w for n in many for w in (f"f{n}", n)]),
        ("ZADD", "zset", 1, "a", -2.5, "b", "inf", "c", 0.1, "d"), ("ZADD", "zset:large", *[w for n in many for w in (n / 7, f"m{n}")]),
        ("GEOADD", "geo", 13.4, 52.5, "Berlin"),
        *[("XADD", "stream", f"{n}-1", "n", n, *["more", "x"] * (n % 2)) for n in range(1, 6)], ("XDEL", "stream", "4-1"),
        ("XGROUP", "CREATE", "stream", "workers", 0), ("XGROUP", "CREATE", "stream", "idle", "$"),
        ("XREADGROUP", "GROUP", "workers", "ada", "COUNT", 2, "STREAMS", "stream", ">"),
        ("XREADGROUP", "GROUP", "workers", "bob", "COUNT", 1, "STREAMS", "stream", ">"),
        ("XGROUP", "CREATECONSUMER", "stream", "workers", "eve"), ("XGROUP", "CREATE", "stream:empty", "g", "$", "MKSTREAM"),
        *[("XADD", "stream:large", f"7-{n}", "n", n) for n in many]]
    key_at = {"XGROUP": 2, "XREADGROUP": 7}
    return [(*words[:(at := key_at.get(words[0], 1))], prefix + words[at], *words[at + 1:]) for words in commands]


EVERY_TYPE_KEYS = 23
