"""t/items/paths.py: the ways in which the samples of table.py get from one process to another.

SOURCE and TARGET are the builds that write and read the samples. Each path checks the result."""

import collections
import contextlib
import os
import signal
import tempfile
import time

import table
import testcluster
import testlib
import voting
from ringctl_runner import run_ringctl

Build = collections.namedtuple("Build", "server ringctl is_0_3_0", defaults=[False])


def this_build():
    return Build(None, testlib.ringctl_path())


def ringctl(build, server, *words):
    run_ringctl("-t", "60000", *words, at=server.port, program=build.ringctl)


def standalone(build, *options):
    return testlib.ringcached([*table.OPTIONS, *options], program=build.server)


def store(server, between=lambda: None):
    """Returns the CAS tokens. BETWEEN runs after the writes and before the edits."""
    with table.Client(server) as client:
        client.write()
        between()
        client.edit()
    return table.tokens(server)


# ---------------------------------------------------------------- between nodes

# With these names, one ring point each, and a weight of 100 for the first, the others own 1 in 50,000 keys.
NAMES = ("primary", "replica106", "replica51")


class Nodes(testcluster.Nodes):
    """One node for each of BUILDS. The first node is the primary of all samples."""

    def __init__(self, builds):
        self.builds = builds
        super().__init__(len(builds), [*table.OPTIONS, "--hash-tags", "--ring-points=1"])
        self.launch_all()
        self.wait()
        self.wait_linked()
        if len(builds) > 2:
            self.wait_votes()
        self.wait_recovered()

    def name_of(self, number):
        return NAMES[number]

    def program_of(self, number):
        return self.builds[number].server

    def entry(self, number):
        return "%s*%d" % (super().entry(number), 1 if number else 100)

    def stop(self):
        """One by one, and a node that has exited earlier counts too."""
        return testlib.Cluster.stop(self)

    def expect_one_primary(self):
        stats = self.nodes[0].stats("cluster")
        assert (stats["primary:own_items"], stats["primary:copy_items"]) == (str(len(table.SAMPLES)), "0"), stats


class Pair(Nodes):
    """A primary and its replica. Two nodes have no automatic failover, so the test decides when it happens."""

    def __init__(self, source, target):
        super().__init__([source, target])
        self.primary, self.replica = self.nodes
        self.target = target

    def sent(self, *names):
        stats = self.primary.stats("replication")
        return {name: int(stats[NAMES[1] + ":" + name]) for name in names}

    def fail_over(self):
        self.expect_one_primary()
        voting.stop(self.primary, how=signal.SIGKILL)
        ringctl(self.target, self.replica, "-S", self.secret.name, "failover", "--force", NAMES[0])
        self.nodes.remove(self.primary)


def milliseconds_since(begun):
    return int((time.monotonic() - begun) * 1000) + 1


def replication(source, target):
    with Pair(source, target) as pair, table.Client(pair.primary) as client:
        begun = time.monotonic()
        client.write()
        client.wait_for_replica()
        client.edit()
        client.wait_for_replica()
        late_ms, written = milliseconds_since(begun), table.tokens(pair.primary)
        # A repair would hide a record that the replica has misread.
        repairs = pair.sent("refused", "overruns", "edits_missed", "compared_sent")
        assert not any(repairs.values()), repairs
        pair.fail_over()
        table.check(pair.replica, written, late_ms)


def resync(source, target):
    """The replica restarts empty, after it has acknowledged all writes."""
    with Pair(source, target) as pair, table.Client(pair.primary) as client:
        client.write()
        client.edit()
        client.wait_for_replica()
        written = table.tokens(pair.primary)
        voting.stop(pair.replica, how=signal.SIGKILL)
        begun = time.monotonic()
        pair.replica.start()
        testlib.wait_for(lambda: int(pair.replica.stats()["curr_items"]) >= len(written), "all items at the replica")
        pair.wait_recovered()
        late_ms = milliseconds_since(begun)
        pair.fail_over()
        table.check(pair.replica, written, late_ms)


# ---------------------------------------------------------------- through files

def directory():
    return tempfile.TemporaryDirectory(prefix="ringcache-")


def journaling(build, path):
    """Release 0.3.0 lacks WAITAOF, so it has to sync every write."""
    return standalone(build, "--data-dir=" + path, *(["--sync=always"] if build.is_0_3_0 else []))


def save_snapshot(server, path):
    """Afterwards, a load cannot fall back on the earlier records."""
    first = min(name for name in os.listdir(path) if name.startswith("journal-"))
    assert server.connect().ask(b"snapshot\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: server.stats("journal")["snapshots"] != "0" and first not in os.listdir(path), "a snapshot that replaces the log")


def crash(build, server):
    """Runs kill -9 when the journal has all writes."""
    if not build.is_0_3_0:
        with table.Client(server) as client:
            assert client.redis.pipeline([("SET", "last", ""), ("DEL", "last"), ("WAITAOF", 1, 0, 0)]) == ["OK", 1, [1, 0]]
    assert server.stop(signal.SIGKILL) == -signal.SIGKILL


def write_journal(build, path, snapshot):
    """SNAPSHOT is None, "before edits" or "last". Returns the CAS tokens."""
    with journaling(build, path) as server:
        written = store(server, lambda: snapshot == "before edits" and save_snapshot(server, path))
        if snapshot == "last":
            save_snapshot(server, path)
        assert server.stats("journal")["snapshots"] == ("1" if snapshot else "0")
        crash(build, server)
    return written


def check_journal(build, path, written, samples=table.SAMPLES):
    with journaling(build, path) as server:
        table.check(server, written, samples=samples)


def write_backup(build, path):
    with standalone(build) as server:
        store(server)
        ringctl(build, server, "backup", path)


def check_restore(build, path, samples=table.SAMPLES):
    with standalone(build) as server:
        ringctl(build, server, "restore", path)
        table.check(server, None, samples=samples)


def through_journal(source, target, snapshot):
    with directory() as path:
        written = write_journal(source, path, snapshot)
        if target.is_0_3_0 and not source.is_0_3_0:
            # As doc/upgrading.md requires after a crash: only a clean stop logs edited strings in a form that 0.3.0 reads.
            with journaling(source, path) as server:
                server.stats()  # a stop during the load would leave the journal as it is
        check_journal(target, path, written)


def journal(source, target):
    through_journal(source, target, None)


def snapshot(source, target):
    through_journal(source, target, "last")


def snapshot_and_edits(source, target):
    through_journal(source, target, "before edits")


def backup(source, target):
    with directory() as path:
        write_backup(source, path + "/cache.rcb")
        check_restore(target, path + "/cache.rcb")


def restored_journal(source, target):
    """ringctl loads the journal itself, and then treats it as a backup."""
    with directory() as path:
        write_journal(source, path, "before edits")
        check_restore(target, path)


# ---------------------------------------------------------------- cached copies

@contextlib.contextmanager
def sidecar_of(cluster, build):
    secret = run_ringctl("sidecar-secret", secret=cluster.secret, program=build.ringctl).output
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(secret.encode())
        with standalone(build, "--sidecar", "--join=" + cluster.address_of(0), "--secret=" + file.name) as sidecar:
            testlib.wait_for(lambda: sidecar.stats()["health"] == "ok", "a sidecar that is ready")
            yield sidecar


def near_stat(client, name):
    return int(client.text.stats("near")[name])


def from_copy(client, sample, read, *arguments):
    """Repeats READ until a cached copy answers it, and returns that result."""
    def attempt():
        before = near_stat(client, "hits")
        result = read(*arguments)
        return near_stat(client, "hits") > before and [result]
    return testlib.wait_for(attempt, "a cached copy of " + sample.name)[0]


def check_copy(client, sample, name, token, is_this_build):
    begun = time.time()
    table.expect(sample, "the type", from_copy(client, sample, client.redis.call, "TYPE", sample.key), sample.type)
    # A copy answers no stream command.
    value = table.content(client, sample) if sample.type == "stream" else from_copy(client, sample, table.content, client, sample)
    table.expect(sample, "the value", value, sample.value)
    if sample.has_meta:
        found = from_copy(client, sample, table.meta, client, sample, name)
        if not is_this_build:
            found.pop("is_base64", None)  # earlier builds ignore this mark in a cached copy
        table.expect_meta(sample, found, token, sample.marks)

    def time_left():
        return time.time(), client.redis.call("PTTL", sample.key), time.time()

    # A copy counts its TTL from the request for it, so it may end early by the time that the fetch took.
    asked, left, answered = from_copy(client, sample, time_left)
    expiry = -1 if left == -1 else int(asked * 1000) + left
    table.expect_expiry(sample, expiry, early_ms=int((answered - begun) * 1000) + 1)


def check_refusal(client, sample):
    """The primary refuses a copy, and answers each read itself."""
    hits, refusals = near_stat(client, "hits"), near_stat(client, "refusals")

    def is_refused():
        table.expect(sample, "the type", client.redis.call("TYPE", sample.key), sample.type)
        return near_stat(client, "refusals") > refusals
    testlib.wait_for(is_refused, "the refusal of " + sample.name)
    table.expect(sample, "the value", table.content(client, sample), sample.value)
    table.expect(sample, "the count of cached reads", near_stat(client, "hits") - hits, 0)


def cached_copy(source, target):
    """A sidecar requires automatic failover, and so three nodes."""
    with Nodes([source] * 3) as cluster:
        primary = cluster.nodes[0]
        written = store(primary)
        cluster.expect_one_primary()
        names = primary.connect().metadump()
        with sidecar_of(cluster, target) as sidecar, table.Client(sidecar) as client:
            for sample in table.SAMPLES:
                client.select(sample)
                if sample.is_cacheable:
                    check_copy(client, sample, table.name_of(sample, names), written[sample.name], target == this_build())
                else:
                    check_refusal(client, sample)
        table.check(primary, written)


ALL = [replication, resync, journal, snapshot, snapshot_and_edits, backup, restored_journal, cached_copy]


def run(paths, arguments, source, target):
    for path in paths:
        if testlib.is_selected(path, arguments):
            begun = time.monotonic()
            path(source, target)
            print("%-32s %.1f s" % (path.__name__, time.monotonic() - begun), flush=True)
