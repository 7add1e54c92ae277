#!/usr/bin/python3
"""A migration by the steps of doc/migration.md. Three instances of an application read through the cache, and change a database.
No read is stale, and in every step the hit ratio is within 2 points of what the same requests get from memcached alone."""

import zlib

from oldpool import PATIENT_NODES, OldServer, names, testlib, wait_stat, warm_from

KEYS = names(b"row:", 2000)
WRITES, DELETES = 0.01, 0.01


class Pool:
    """Client-side sharding, as gomemcache does it."""

    def __init__(self, servers):
        self.clients = [server.connect() for server in servers]

    def of(self, key):
        return self.clients[zlib.crc32(key) % len(self.clients)]

    def get(self, key):
        return self.of(key).get(key)

    def set(self, key, value):
        assert self.of(key).set(key, value) == b"STORED\r\n"

    def delete(self, key):
        assert self.of(key).ask(b"delete %s\r\n" % key) in (b"DELETED\r\n", b"NOT_FOUND\r\n")


class Instance:
    def __init__(self, cache):
        self.cache = cache
        self.also_delete = None

    def read(self, database, key):
        """Whether it was a hit."""
        value = self.cache.get(key)
        assert value in (None, database[key]), "stale read of %r: %r instead of %r" % (key, value, database[key])
        if value is None:
            self.cache.set(key, database[key])
        return value is not None

    def change(self, database, key, deletes):
        if self.also_delete is not None:
            self.also_delete.delete(key)
        if deletes:
            self.cache.delete(key)
        else:
            self.cache.set(key, database[key])


def run(step, instances, control, database, arguments):
    """CONTROL gets the same requests, and stays with a memcached of its own."""
    chance, reads, hits, control_hits = arguments.chance, 0, 0, 0
    for _ in range(arguments.requests):
        instance, key, dice = chance.choice(instances), KEYS[int(len(KEYS) * chance.random() ** 3)], chance.random()
        if dice < WRITES + DELETES:
            database[key] = b"%d" % (int(database[key]) + 1)
            for one in (instance, control):
                one.change(database, key, dice < DELETES)
        else:
            reads += 1
            hits += instance.read(database, key)
            control_hits += control.read(database, key)
    print("%-40s hit ratio %.1f %%, memcached alone %.1f %%" % (step, 100 * hits / reads, 100 * control_hits / reads), flush=True)
    assert hits / reads >= control_hits / reads - 0.02


def main():
    arguments = testlib.arguments_of(__doc__, requests=1500)
    with OldServer() as a, OldServer() as b, OldServer() as alone:
        database = dict.fromkeys(KEYS, b"0")
        for n, old in enumerate((a, b)):
            old.put([key for key in KEYS if zlib.crc32(key) % 2 == n], b"0")
        alone.put(KEYS, b"0")
        instances, control = [Instance(Pool([a, b])) for _ in range(3)], Instance(Pool([alone]))
        # On a busy machine, a replica may answer for a slow primary and be behind (doc/guarantees.md).
        with testlib.Cluster(3, [warm_from(a, b), "--warm-hash=gomemcache", *PATIENT_NODES, "-t", "2", "--replicas=0"]) as cluster:
            cluster.wait_linked()
            wait_stat(cluster.nodes, "servers_warming", "2")
            for instance in instances:
                instance.also_delete = Pool([cluster])
            run("all delete in Ringcache first", instances, control, database, arguments)
            for n, instance in enumerate(instances):
                instance.cache, instance.also_delete = Pool([cluster.nodes[n]]), None
                run("%d of 3 have switched" % (n + 1), instances, control, database, arguments)
            # The long tail of keys that hours of traffic would bring.
            cluster.connect().ask(b"get %s\r\n" % b" ".join(KEYS), b"END\r\n")
            a.kill()
            b.kill()
            run("the old pool is off", instances, control, database, arguments)


main()
