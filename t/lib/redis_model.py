"""t/lib/redis_model.py: random writes of every kind for a real Redis, and the contents of a server in a form to compare.

Commands that the server lacks are left out, so one list serves every release."""

import re
import time

from resp import Error, Resp

NEAR_MS = 400
DAY_MS = 86400000

# A word that is one of the letters of KEYS stands for a key of that type; the other placeholders are in fill().
KEYS = "SHLTZXPB"
WRITES = """
SET S v|SET S n NX|SET S v XX GET|SET S n PX ttl|SET S v KEEPTTL|PSETEX S ttl n|SETNX S n|GETSET S n|MSET S n S v|MSETNX S n S n|INCR S
INCRBY S n|INCRBYFLOAT S 0.5|APPEND S n|SETRANGE S n v|GETDEL S|GETEX S PX ttl|GETEX S PERSIST|DELEX S|MSETEX 2 S n S v PX ttl
SETBIT B n 1|BITFIELD B INCRBY u4 n 1|BITOP XOR B B B|PFADD P v v|PFMERGE P P
HSET H f n f n|HSET H f n|HSETNX H f n|HINCRBY H f n|HINCRBYFLOAT H f 0.5|HDEL H f|HGETDEL H FIELDS 1 f
HPEXPIRE H ttl FIELDS 2 f f|HPEXPIRE H ttl NX FIELDS 2 f f|HPEXPIRE H ttl GT FIELDS 1 f|HPERSIST H FIELDS 2 f f|HSETEX H PX ttl FIELDS 1 f n
HSETEX H KEEPTTL FIELDS 2 f n f n|HGETEX H PX ttl FIELDS 1 f
RPUSH L v v v|LPUSH L n|RPUSHX L v|LPOP L|RPOP L 2|LSET L 0 v|LREM L 1 v|LTRIM L 0 5|LINSERT L BEFORE v v|RPOPLPUSH L L|LMOVE L L LEFT RIGHT
LMPOP 2 L L LEFT|SORT L ALPHA STORE L
SADD T v v n|SREM T v|SPOP T|SPOP T 2|SMOVE T T v|SUNIONSTORE T T T|SDIFFSTORE T T T|SINTERSTORE T T T
ZADD Z n v n v|ZADD Z GT n v|ZINCRBY Z n v|ZREM Z v|ZPOPMIN Z|ZREMRANGEBYSCORE Z 0 n|ZUNIONSTORE Z 2 Z Z|ZRANGESTORE Z Z 0 2|ZMPOP 2 Z Z MAX
XADD X id f v|XADD X id f v|XADD X id f v|XADD X MAXLEN ~ 4 LIMIT 50 id f v|XTRIM X MAXLEN 6|XDEL X old|XGROUP CREATE X g 0 MKSTREAM
XREADGROUP GROUP g f COUNT 2 STREAMS X >|XREADGROUP GROUP g f COUNT 2 STREAMS X >|XREADGROUP GROUP g f NOACK COUNT 1 STREAMS X >|XACK X g old
XAUTOCLAIM X g f 0 0 COUNT 2|XGROUP DELCONSUMER X g f|XACKDEL X g mode IDS 2 old old|XDELEX X mode IDS 2 old old
PEXPIRE any ttl|PEXPIRE any ttl|PEXPIRE any ttl|PEXPIRE any ttl|PEXPIRE any ttl|PEXPIRE any ttl GT|PERSIST any|PERSIST any|PERSIST any
DEL any any|UNLINK any|RENAME any same|RENAMENX any same|COPY any same REPLACE|COPY any same DB db|MOVE any db|SELECT db|PUBLISH v v
""".replace("\n", "|").strip("|").split("|")


class Writer:
    """Writes to CLIENT. A TTL is at most NEAR_MS, or about a day."""

    def __init__(self, client, random, keys=4, databases=2):
        self.client, self.random, self.keys, self.databases = client, random, keys, databases
        self.last_id = self.first_key = 0
        self.writes = [write for write in WRITES if client.call("COMMAND", "INFO", write.split()[0]) != [None]]
        # These releases replicate HINCRBYFLOAT as HSET, which drops the field's expiry on their own replicas too.
        if re.search(rb"redis_version:8\.0\.[0-3]\s", client.call("INFO", "server")):
            self.writes = [write for write in self.writes if not write.startswith("HINCRBYFLOAT")]

    def fill(self, template):
        random, kind = self.random, self.random.choice(KEYS)
        self.last_id += " id " in template
        choices = {"v": lambda: "v%d" % random.randrange(6), "n": lambda: random.randrange(9), "f": lambda: "f%d" % random.randrange(4),
                   "g": lambda: "g%d" % random.randrange(2), "db": lambda: random.randrange(self.databases),
                   "ttl": lambda: random.choice([random.randrange(1, NEAR_MS), NEAR_MS, DAY_MS + random.randrange(DAY_MS)]),
                   "id": lambda: "%d-1" % self.last_id, "old": lambda: "%d-1" % max(1, self.last_id - random.randrange(30)),
                   "mode": lambda: random.choice(["KEEPREF", "DELREF", "ACKED"])}
        choices |= {word: lambda word=word: "%s:%d" % (word if word in KEYS else kind, self.first_key + random.randrange(self.keys))
                    for word in [*KEYS, "any", "same"]}
        return [choices[word]() if word in choices else word for word in template.split()]

    def write(self, count):
        commands = []
        for _ in range(count // 5):
            group = [self.fill(self.random.choice(self.writes)) for _ in range(5)]
            commands += [["MULTI"], *group, ["EXEC"]] if self.random.randrange(8) == 0 else group
        self.client.pipeline(commands)

    def settle(self):
        """Waits until the near deadlines are over."""
        time.sleep(NEAR_MS / 1000 + 0.05)


def stream_of(client, key):
    groups = [dict(zip(group[::2], group[1::2])) for group in client.call("XINFO", "GROUPS", key)]
    return client.call("XRANGE", key, "-", "+"), [
        (group[b"name"], group[b"last-delivered-id"], [row[:2] + row[3:] for row in client.call("XPENDING", key, group[b"name"], "-", "+", 10**6)])
        for group in groups]


def hash_of(client, key):
    words = client.call("HGETALL", key)
    times = client.call("HPEXPIRETIME", key, "FIELDS", len(words) // 2, *words[::2])
    return {field: (value, Time(-1 if isinstance(times, Error) else times[n])) for n, (field, value) in enumerate(zip(words[::2], words[1::2]))}


class Time(int):
    """A deadline, which moves a little when a key changes its node."""

    def __eq__(self, other):
        return abs(self - other) < 3000

    __hash__ = int.__hash__


def value_of(client, key):
    kind = client.call("TYPE", key)
    if kind == "string":
        value = client.call("GET", key)
        return ("hll", client.call("PFCOUNT", key)) if value.startswith(b"HYLL") else value
    return {"list": lambda: client.call("LRANGE", key, 0, -1), "set": lambda: set(client.call("SMEMBERS", key)),
            "zset": lambda: [(member, float(score)) for member, score in zip(*[iter(client.call("ZRANGE", key, 0, -1, "WITHSCORES"))] * 2)],
            "hash": lambda: hash_of(client, key), "stream": lambda: stream_of(client, key), "none": lambda: None}[kind]()


def contents(port, databases=range(3)):
    """The value and the deadline of each key, by its database and name."""
    found = {}
    with Resp(port) as client:
        for db in databases:
            client.call("SELECT", db)
            for key in client.call("KEYS", "*"):
                if (value := value_of(client, key)) not in (None, {}):
                    found[db, key] = value, Time(client.call("PEXPIRETIME", key))
    return found


def differences(source, target):
    return {key: (source.get(key), target.get(key)) for key in source.keys() | target.keys() if source.get(key) != target.get(key)}
