"""t/lib/regions.py: regions of real servers that follow each other.

    east = Region("east", 3, [pool("pages", "deletes", follow="west")])
    west = Region("west", 1, [pool("pages", "deletes", follow="east")])
    with World(east, west, delay=0.04) as world:
        before = world.wait_settled()
        world.cut(how=SILENT)
        east.connect().ask(b"delete pages:1\\r\\n")
        world.heal()
        world.expect_no_flush(before)

Start nodes only from the main thread: a node dies with the thread that started it."""

import collections
import contextlib
import math
import os
import shutil
import signal
import struct
import time
import unittest.mock

import preload
import testcluster
import testlib
import voting
from passwords import hashed
from slow_links import CLOSED, OPEN, SILENT, Network  # noqa: F401

SKEW = 0.25  # seconds by which clocks may differ
OPTIONS = ["-v", "-m", "64"]
# Clients of tests need no login, but they cannot follow.
USERS = "* read,write,flush,dump,watch,script,administer\nfollower %s follow\n" % hashed("secret")
LOGIN = "follower:secret\n"


def pool(name, share, follow=None, max_stale="5s", **more):
    """A value for --pool. The prefix is NAME and a colon, unless MORE has another."""
    settings = {"prefix": name + ":", "share": share, **({"follow": follow, "max-stale": max_stale} if follow else {}), **more}
    return ",".join([name, *("%s=%s" % setting for setting in settings.items())])


def lone_follower():
    """Options of a server whose pool "pages" follows the region "east", which is down."""
    return ["--region=west", "--remote=east,servers=127.0.0.1:%d,tls=no" % testlib.free_ports(1)[0], "--pool=" + pool("pages", "deletes", "east", "60s")]


def parse_stats(stats):
    """`stats regions` without the prefix, and with numbers as such: {"log_bytes": 0, "pages:east:state": "down"}."""
    def number(text):
        for kind in (int, float):
            with contextlib.suppress(ValueError):
                return kind(text)
        return text
    return {name.removeprefix("regions:"): number(value) for name, value in stats.items()}


def sources_in(stats):
    """The statistics of each followed source in parsed STATS, by (pool, source)."""
    found = collections.defaultdict(dict)
    for name, value in stats.items():
        if name.count(":") == 2:
            pool_name, source, field = name.split(":")
            found[pool_name, source][field] = value
    return dict(found)


class Node(testcluster.Node):
    def __init__(self, region, number, options):
        self.region = region
        self.clock_shift = region.clock_shift or 0
        self.source_address = "127.0.1.%d" % (number + 1)
        self.shift_file = os.path.join(region.directory, region.name_of(number) + ".shift")
        with open(self.shift_file, "wb") as f:
            f.write(struct.pack("q", round(self.clock_shift * 1e9)))
        environment = dict(region.environment, CLOCK_SHIFT_FILE=self.shift_file, SOURCE_ADDRESS=self.source_address)
        super().__init__(region, number, options, environment=environment)

    def note_tls(self, ports):
        self.secure = self.region.tls
        super().note_tls(ports)

    def shift_clock(self, seconds):
        """From now on, its wall clock is SECONDS ahead of the real one. The region needs a clock_shift, which may be 0."""
        assert self.region.clock_shift is not None
        self.clock_shift = seconds
        with open(self.shift_file, "r+b") as f:
            f.write(struct.pack("q", round(seconds * 1e9)))

    def paused(self):
        """A context in which the node and its keeper stand still."""
        return voting.paused(self.pid, *voting.children_of(self))

    def region_stats(self):
        return parse_stats(self.stats("regions"))

    def source(self, pool_name, source):
        """{"state": "streaming", "lag_ms": 300, ...}"""
        return sources_in(self.region_stats()).get((pool_name, source), {})


class Region(testcluster.Nodes):
    """A standalone server if COUNT is 1, or else a cluster with automatic failover. A World starts it.

    POOLS are values for --pool. In OPTIONS, {dir} stands for a directory of the node's own. With TLS, its client port
    speaks TLS. With USERS, its followers log in. SPARE is the number of nodes that may join; followers know their
    addresses from the start. CLOCK_SHIFT is in seconds. The output() of a node includes that of its earlier runs."""

    node_class = Node

    def __init__(self, name, count=1, pools=(), options=(), tls=False, users=False, spare=0, clock_shift=None):
        self.name, self.count, self.pools = name, count, list(pools)
        self.options = [option.replace("{dir}", "{directory}") for option in options]
        self.tls, self.has_users, self.clock_shift = tls or testlib.SPEAKS_TLS, users, clock_shift
        super().__init__(count, ["--state-dir={directory}"])
        for _ in range(spare):
            self.add_address()
        self.directory = self.logs = self.folder.name
        self.remotes = []  # values for --remote
        self.environment = {}
        if users:
            self.users_file, self.login_file = self.write("users", USERS), self.write("login", LOGIN)

    def write(self, name, text):
        """Returns the path of the new private file."""
        path = os.path.join(self.directory, name)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as f:
            f.write(text)
        return path

    def name_of(self, number):
        return "%s%d" % (self.name, number)

    def as_remote(self, ports=None):
        """The value of --remote with which a follower reaches this region, at PORTS if they are not the nodes' own."""
        servers = ",".join("127.0.0.1:%d" % port for port in ports or [port for port, _ in self.ports.values()])
        return ",".join([self.name, "servers=" + servers, "ca=" + testlib.certificate() if self.tls else "tls=no",
                         *(["user=" + self.login_file] if self.has_users else [])])

    def launch(self, number, *more, join=()):
        options = [*OPTIONS, "--region=" + self.name, *("--remote=" + remote for remote in self.remotes), *("--pool=" + text for text in self.pools)]
        options += testlib.tls_options() if self.tls and not testlib.SPEAKS_TLS else []
        options += ["--users=" + self.users_file] if self.has_users else []
        if self.count > 1:
            options += [*self.common, *self.membership(number, join)]
        return self.launch_with(number, [*options, *self.options, *more])

    @property
    def port(self):
        return self.chance.choice(self.running()).port

    def wait(self):
        """Until all running nodes serve. If all nodes run, also until each has its keys and no resync is due."""
        for node in self.running():
            node.wait_serving()
        if self.count > 1 and self.alive():
            self.wait_votes()
            self.wait_recovered()
            for node in self.nodes:
                testlib.wait_for(lambda: self._all_linked(node), "links of all nodes")

    def join(self):
        """Adds a spare node, and returns it when it has its keys."""
        node = self.launch(len(self.nodes), join=self.numbers).wait_serving()
        testlib.wait_for(lambda: node.name + "=" in self.nodes[0].stats("cluster")["topology"], "the new member")
        self.ringctl("wait")
        self.wait()
        return node

    def leave(self):
        """Removes the node that has joined last, which becomes a spare again."""
        self.ringctl("nodes", "remove", self.nodes[-1].name)
        self.stop_node(self.nodes.pop())
        shutil.rmtree(self.directory_of(len(self.nodes)))
        self.wait()

    def kill_node(self, node, with_keeper=False):
        """With the keeper it is like a power cut, which the other nodes notice later."""
        if with_keeper:
            voting.power_off(node)
        else:
            voting.stop(node, how=signal.SIGKILL)

    def stop_node(self, node):
        """A planned stop, with a handover."""
        voting.stop(node)
        assert node.process.returncode == 0, "%s ended with %d: %s" % (node.name, node.process.returncode, node.output()[-8000:])

    def start_node(self, *nodes):
        voting.start(*nodes)
        self.wait()

    def roll(self):
        """A rolling restart."""
        for node in self.nodes:
            self.stop_node(node)
            self.start_node(node)

    def sources(self):
        """The statistics of each source at each running node, by (node's name, pool, source)."""
        assert not any(node.has_crashed() for node in self.nodes), "a node has crashed"
        return {(node.name, *key): fields for node in self.running() for key, fields in sources_in(node.region_stats()).items()}

    def total(self, field, pool_name=None):
        """The sum of FIELD, such as "flushes", over the sources of all running nodes."""
        return sum(fields[field] for (_, name, _), fields in self.sources().items() if pool_name in (None, name))

    def wait_state(self, state, pool_name=None):
        """Until every source is in STATE at every running node that has keys. Returns sources()."""
        def reached():
            sources = {key: fields for key, fields in self.sources().items() if pool_name in (None, key[1])}
            return {fields["state"] for fields in sources.values()} - {"standby"} == {state} and sources
        return testlib.wait_for(reached, lambda: "the state %s: %s" % (state, self.sources()))


class World:
    """Starts REGIONS, each with a --remote for every other. With a DELAY (seconds, one way; it may be 0), each follower
    reaches each node of a source through a proxy. With OWN_ADDRESSES, a node's connections come from its source_address."""

    def __init__(self, *regions, delay=None, own_addresses=False):
        self.regions = regions
        self.cleanup = contextlib.ExitStack()
        self.network = None if delay is None else Network()
        self.proxies = {}  # by (follower, source): one for each node
        for follower, source in [(one, other) for one in regions for other in regions if one is not other]:
            if self.network:
                self.proxies[follower, source] = [self.network.proxy(port, delay) for port, _ in source.ports.values()]
            follower.remotes.append(source.as_remote([proxy.port for proxy in self.proxies.get((follower, source), [])]))
        self._preload("shifted_clock", [region for region in regions if region.clock_shift is not None])
        self._preload("source_address", regions if own_addresses else [])

    def _preload(self, name, regions):
        if regions:
            with unittest.mock.patch.dict(os.environ):
                self.cleanup.enter_context(preload.library(name))
                for region in regions:
                    libraries = [*region.environment.get("LD_PRELOAD", "").split(), os.environ["LD_PRELOAD"]]
                    region.environment = {"LD_PRELOAD": " ".join(libraries), "ASAN_OPTIONS": os.environ["ASAN_OPTIONS"]}

    def __enter__(self):
        try:
            for region in self.regions:
                region.launch_all()
            for region in self.regions:
                for node in region.nodes:
                    node.wait_serving()
                region.wait()
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise
        return self

    def __exit__(self, kind, value, trace):
        with self.cleanup:
            if self.network:
                self.cleanup.callback(self.network.close)
            for region in self.regions:
                self.cleanup.callback(region.kill)
            for region in self.regions:
                if kind is not None:
                    print(region.last_output())
                else:
                    status = region.stop()
                    assert status == 0, "a node ended with %d: %s" % (status, region.last_output())

    def links(self, follower=None, source=None, node=None):
        """The proxies through which FOLLOWER reads from NODE of SOURCE. None stands for all."""
        return [proxy for (one, other), proxies in self.proxies.items() if follower in (None, one) and source in (None, other)
                for proxy in proxies if node is None or proxy.target == node.fixed]

    def cut(self, follower=None, source=None, node=None, how=CLOSED):
        """HOW is CLOSED or SILENT."""
        self.network.set_state(self.links(follower, source, node), how)

    def heal(self, follower=None, source=None, node=None):
        self.network.set_state(self.links(follower, source, node), OPEN)

    def sources(self):
        return {key: fields for region in self.regions for key, fields in region.sources().items()}

    def wait_settled(self):
        """Until all sources stream, every change made before the call is applied, and no copy runs. Returns losses()."""
        def settled():
            sources = [fields for fields in self.sources().values() if fields["state"] != "standby"]
            waited = time.monotonic() - begun
            return sources and all(fields["state"] == "streaming" and not fields["copying"] and
                                   fields.get("lag_ms", math.inf) / 1000 < waited - margin for fields in sources)
        shifts = [node.clock_shift for region in self.regions for node in region.nodes]
        margin = max(shifts) - min(shifts)
        begun = time.monotonic()
        testlib.wait_for(settled, lambda: "sources that stream and have caught up: %s" % self.sources())
        return self.losses()

    def losses(self):
        """The counters of flushes and gaps that are not zero, by (node's name, its pid, pool, source, counter)."""
        pids = {node.name: node.pid for region in self.regions for node in region.nodes}
        return collections.Counter({(name, pids[name], *rest, field): fields[field] for (name, *rest), fields in self.sources().items()
                                    for field in ("flushes", "gaps") if fields[field]})

    def expect_no_flush(self, before):
        """Waits until all has settled. No running node may have counted a flush or a gap since BEFORE, a result of losses()."""
        more = self.wait_settled() - before
        assert not more, "flushes or gaps: %s" % dict(more)
