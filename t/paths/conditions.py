"""t/paths/conditions.py: the conditions under which the samples run, and what each one observes."""

import collections
import concurrent.futures
import contextlib
import itertools
import re

import places
import samples
import testlib
from resp import Error
from senders import CLIENTS, Redis

# Describes each key. Lifetimes are rounded to 10,000 s. A HyperLogLog is shown without its cached count.
INSPECT = """
local function rounded(ttl) return ttl < 0 and ttl or math.floor(ttl / 10000 + 0.5) end
local read = {
    none = function(key) return 0 end,
    string = function(key) return (redis.call('GET', key):gsub('^HYLL............', '')) end,
    list = function(key) return redis.call('LRANGE', key, 0, -1) end,
    zset = function(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end,
    set = function(key) local all = redis.call('SMEMBERS', key); table.sort(all); return all end,
    hash = function(key) return {redis.call('HMGET', key, 'a', 'b', 'c'), rounded(redis.call('HTTL', key, 'FIELDS', 1, 'a')[1])} end,
    stream = function(key) return {redis.call('XINFO', 'STREAM', key), redis.call('XINFO', 'GROUPS', key)} end,
}
local found = {}
for i, key in ipairs(KEYS) do
    local kind = redis.call('TYPE', key).ok
    found[i] = cjson.encode({kind, read[kind](key), rounded(redis.call('TTL', key))})
end
return found"""
serials = itertools.count()


def comparable(sample, replies):
    if sample.varies == "?":
        return sorted({reply if isinstance(reply, Error) else type(reply).__name__ for reply in replies})
    if sample.varies == "*":
        replies = [sorted(reply) if isinstance(reply, list) else reply for reply in replies]
    texts = ["-" + reply if isinstance(reply, Error) else repr(reply) for reply in replies]
    return [re.sub(r"(?<!-)\d+", "N", text) for text in texts] if sample.varies == "~" else texts


class Plain(contextlib.ExitStack):
    """One condition at one place. run() fills in seen[sample's number][aspect] with lists of strings."""

    def __init__(self, place, user="admin", outside=None):
        """OUTSIDE is the index of the key that lacks the tenant's prefix."""
        super().__init__()
        self.place, self.user, self.outside = place, user, outside
        self.admin = self.connect(place.primary)
        self.servers = {place.server, *place.nodes}
        self.seen, self.clients = {}, {}
        self.begin()

    def begin(self):
        pass

    def takes(self, sample):
        return True

    def connect(self, server):
        return self.enter_context(Redis(server.port, "admin"))

    def client(self, protocol, number=0):
        if (protocol, number) not in self.clients:
            self.clients[protocol, number] = self.enter_context(CLIENTS[protocol](self.place.port, self.user))
        return self.clients[protocol, number]

    def case_of(self, sample):
        prefixes = ["in:"] * len(sample.keys)
        if prefixes and self.outside is not None:
            prefixes[self.outside] = "out:"
        return samples.Case(sample, prefixes, self.place.tags, self.place.other_tag)

    def fences(self):
        """A new key on each primary. Its event follows all earlier events of that node."""
        return [b"in:{%s}:fence:%d:" % (tag.encode(), next(serials)) for tag in self.place.tags]

    def note(self, aspect, text):
        if samples.number_in(text) in self.seen:
            self.seen[samples.number_in(text)][aspect].append(text)

    def inspect(self, aspect):
        for tag in self.place.tags:
            keys = [key for key in self.keys if b"{%s}" % tag.encode() in key]
            for key, value in zip(keys, self.admin.must(["EVAL_RO", INSPECT, len(keys), *keys])):
                self.note(aspect, (key + b" " + value).decode("latin-1"))

    def run(self, way, cases):
        self.seen = {case.sample.number: collections.defaultdict(list) for case in cases}
        self.keys = [key for case in cases for key in case.keys]
        self.admin.must(["SELECT", 1], ["DEL", *self.keys], ["SELECT", 0], ["DEL", *self.keys], *(words for case in cases for words in case.setup))
        self.observe(way, cases)
        self.inspect("keys")
        return self.seen

    def observe(self, way, cases):
        for case in cases:
            self.send(self.client(case.sample.protocol), way, case)

    def send(self, c, way, case):
        try:
            self.seen[case.sample.number]["replies"] = comparable(case.sample, getattr(c, way)(case))
        except (AssertionError, EOFError, OSError) as error:
            raise AssertionError("%s, %s/%s" % (case.sample, self.place.name, way)) from error


class Rules(Plain):
    """The paths could all be wrong together, so the rules themselves are checked too."""

    def send(self, c, way, case):
        super().send(c, way, case)
        sample = case.sample
        if way == "alone" and sample.protocol == "redis" and sample.name not in places.PERMITTED[self.user] | {"hello"}:
            assert "NOPERM" in self.seen[sample.number]["replies"][0], str(sample)


class Full(Plain):
    """Lowers the memory limit far below what is in use."""

    def begin(self):
        self.admins = [self.connect(node) for node in self.place.nodes]

    def takes(self, sample):
        return bool(sample.keys) and not sample.flushes

    def send(self, c, way, case):
        super().send(c, way, case)
        for reply in self.seen[case.sample.number]["replies"]:
            assert "memory" not in reply or re.search("OOM command not allowed|storing object| 130 ", reply), (str(case.sample), reply)

    def limit(self, size, is_full):
        """Waits until all nodes know. The probes need no memory, so only the check of the room refuses them."""
        writes = [["SETRANGE", "{%s}:probe" % tag, 0, "x"] for tag in self.place.tags]
        probes = [["EVAL", "return redis.pcall(unpack(ARGV))", 0, *words] for words in writes]
        if len(self.admins) > 1:
            probes += writes
        for c in self.admins:
            c.must(["CONFIG", "SET", "maxmemory", size])
        testlib.wait_for(lambda: all(isinstance(reply, Error) == is_full for c in self.admins for reply in c.pipeline(probes)), "the limit " + size)

    def observe(self, way, cases):
        for tag in self.place.tags:
            self.admin.must(["SET", "{%s}:probe" % tag, "x"], *(["SETRANGE", "{%s}:ballast:%d" % (tag, i), 500000, "x"] for i in range(8)))
        self.limit("2mb", True)
        super().observe(way, cases)
        self.limit("64mb", False)


class PausedWrites(Plain):
    """Each sample has its own connection, which either finishes during the pause or is held."""

    MODE = "WRITE"

    def begin(self):
        self.local = self.connect(self.place.server)

    def held(self):
        return int(re.search(rb"blocked_clients:(\d+)", self.local.must(["INFO", "clients"]))[1])

    def wait(self, runs):
        testlib.wait_for(lambda: sum(not run.done() for run in runs) == self.held(), "each client to finish or be held")
        self.inspect("paused_keys")

    def observe(self, way, cases):
        with contextlib.ExitStack() as stack:
            clients = [self.client(case.sample.protocol, case.sample.number) for case in cases]
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(cases)))
            self.local.must(["CLIENT", "PAUSE", 600000, self.MODE])
            stack.callback(self.local.must, ["CLIENT", "UNPAUSE"])
            runs = [pool.submit(self.send, c, way, case) for c, case in zip(clients, cases)]
            self.wait(runs)
            for case, run in zip(cases, runs):
                self.seen[case.sample.number]["held"] = [] if run.done() else ["held"]
        for run in runs:
            run.result()


class PausedAll(PausedWrites):
    """INFO is held too, so nothing shows when all clients are held. A slow machine can only hide a fault."""

    MODE = "ALL"

    def takes(self, sample):
        return bool(sample.keys)

    def wait(self, runs):
        concurrent.futures.wait(runs, 0.015)


class Observed(Plain):
    """events() returns what an observer has seen since the last call."""

    def observe(self, way, cases):
        self.events()
        super().observe(way, cases)
        for text in self.events():
            self.note("events", text)

    @staticmethod
    def until(fences, read):
        events, missing = [], [fence.decode() for fence in fences]
        while missing:
            for text in read():
                events.append(text)
                missing = [fence for fence in missing if fence not in text]
        return events


class Notified(Observed):
    def begin(self):
        self.admin.must(["CONFIG", "SET", "notify-keyspace-events", "KAmn"])
        self.callback(self.admin.must, ["CONFIG", "SET", "notify-keyspace-events", ""])
        self.listener = self.connect(self.place.primary)
        self.listener.must(["PSUBSCRIBE", "__keyspace@*"])

    def events(self):
        fences = self.fences()
        self.admin.must(*(["SET", fence, 1] for fence in fences))
        return self.until(fences, lambda: [b" ".join(self.listener.read()[2:]).decode()])

    def note(self, aspect, text):
        assert not text.endswith(":hash keymiss"), "the key exists: " + text
        super().note(aspect, text)


class Invalidating(Observed):
    """Another client has cached all keys."""

    def begin(self):
        self.listener = self.connect(self.place.server)
        self.tracking = ["CLIENT", "TRACKING", "on", "REDIRECT", self.listener.must(["CLIENT", "ID"])]
        self.listener.must(["SUBSCRIBE", "__redis__:invalidate"])

    def invalidated(self, reader):
        fences = self.fences()
        reader.must(*(["GET", fence] for fence in fences))
        self.admin.must(*(["SET", fence, 1] for fence in fences))
        return set(self.until(fences, lambda: [key.decode() for key in self.listener.read()[2] or self.keys]))

    def observe(self, way, cases):
        with Redis(self.place.port, self.user) as reader:
            reader.must(self.tracking)
            self.invalidated(reader)
            self.use(reader, way, cases)
            for key in self.invalidated(reader):
                self.note("events", key)

    def use(self, reader, way, cases):
        reader.must(*(["TYPE", key] for key in self.keys))
        Plain.observe(self, way, cases)


class Tracked(Invalidating):
    """The client itself caches what it reads. Then all keys change."""

    def takes(self, sample):
        return sample.protocol == "redis"

    def use(self, reader, way, cases):
        for case in cases:
            self.send(reader, way, case)
        self.inspect("tracked_keys")
        self.admin.must(*(["SET", key, 1] for key in self.keys))


class Monitored(Observed):
    def begin(self):
        self.listener = self.connect(self.place.primary)
        self.listener.must(["MONITOR"])
        self.speakers = [self.connect(server) for server in self.servers]
        local = self.connect(self.place.server)

        def is_heard():
            local.must(["ECHO", "probe"])
            return any("probe" in line for line in self.lines([self.admin]))
        testlib.wait_for(is_heard, "the monitor")

    def lines(self, speakers):
        fences = [c.must(["ECHO", self.fences()[0]]) for c in speakers]
        return self.until(fences, self.next_line)

    def next_line(self):
        line = self.listener.file.readline()
        assert line, "the monitor was disconnected"
        return [] if line.endswith(b'"-"\r\n') or b"redis.pcall" in line else [line.decode().split("] ", 1)[1].strip()]

    def events(self):
        return self.lines(self.speakers)

    def observe(self, way, cases):
        self.numbers = {'"%s"' % b'" "'.join(case.words).decode("latin-1"): case.sample.number for case in cases if case.sample.protocol == "redis"}
        super().observe(way, cases)

    def note(self, aspect, text):
        if text in self.numbers:
            self.seen[self.numbers[text]][aspect].append(text)
        else:
            super().note(aspect, text)


class Audited(Observed):
    def begin(self):
        self.logs = [(self.connect(server), self.enter_context(open(server.log_path, errors="replace"))) for server in self.servers]

    def read_log(self, c, log):
        fence, parts = self.fences()[0], []

        def has_fence():
            parts.append(log.read())
            return fence.decode() in "".join(parts)
        c.must(["TYPE", fence])
        testlib.wait_for(has_fence, "the audit log")
        return "".join(parts)

    def events(self):
        """Leaves out the script around a sample, and administrative lines, whose rate is limited."""
        text = "".join(self.read_log(c, log) for c, log in self.logs)
        return sorted(" ".join(found) for found in re.findall(r"audit: (\S+) at \S+ (?!eval |eval_ro |flush)(.*)", text))
