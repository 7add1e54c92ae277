#!/usr/bin/python3
"""--consistent gets one moment of the whole cluster, and its pause touches no other."""

import concurrent.futures
import contextlib
import json
import os
import random
import select
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from backups import Item, assert_same, command, fill, items_of, numbered, ringctl  # noqa: E402
from forms import FULL, full_story, sized  # noqa: E402
from regions import Region, World, pool  # noqa: E402
from resp import Error, Resp  # noqa: E402
from testlib import wait_for  # noqa: E402

OPTIONS = ["-m", "64", "-t", "2", "--scripts"]
ACCOUNTS = ["account:%d" % n for n in range(40)]
QUEUES = ["queue:%d" % n for n in range(12)]
JOBS = sorted("job:%d" % n for n in range(20))
TRANSFER = "redis.call('decr', KEYS[1]) redis.call('incr', KEYS[2])"
SET, STORED = b"set k 0 0 1\r\nv\r\n", b"STORED\r\n"
RENEW = b"backup renew\r\n"
FOREVER = 3600000


def start(stack, port, *words):
    process = stack.enter_context(subprocess.Popen(command(port, "--consistent", *words), stdout=subprocess.PIPE, stderr=subprocess.PIPE))
    stack.callback(process.kill)
    return process


def held_write(server):
    c = server.connect()
    c.send(SET)
    with Resp(server.port) as admin:
        wait_for(lambda: b"blocked_clients:1\r" in admin.call("INFO", "clients"), "a write that waits")
    return c


def pause(server):
    c = server.connect()
    assert c.ask(b"backup pause\r\n").startswith(b"BUSY ")
    return c


def hang_up(c):
    assert c.finish() == b""


def directory_in(stack):
    path = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    path.chmod(0o777)
    return path


# ---------------------------------------------------------------- one moment

def move_things(port, seed, done):
    chance = random.Random(seed)
    with Resp(port) as c:
        while not done.is_set():
            a, b = chance.sample(ACCOUNTS, 2)
            replies = c.pipeline([("MULTI",), ("DECR", a), ("INCR", b), ("EXEC",), ("EVAL", TRANSFER, 2, a, b),
                                  ("LMOVE", *chance.sample(QUEUES, 2), "LEFT", "RIGHT"), ("BLMOVE", *chance.sample(QUEUES, 2), "LEFT", "RIGHT", 0.01)])
            assert not any(isinstance(reply, Error) for reply in replies), replies


def check_under_load(stack, servers):
    """Returns the result of the last backup."""
    port, done = servers[0].port, threading.Event()
    with Resp(port) as c:
        c.pipeline([*(("SET", account, 100) for account in ACCOUNTS), ("RPUSH", QUEUES[0], *JOBS)])
    threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor(8))
    stack.callback(done.set)
    writers = [threads.submit(move_things, servers[n % len(servers)].port, n, done) for n in range(8)]
    for _ in range(sized(2, 50)):
        data, said = ringctl(port, "--json", "backup", "--consistent", "-")
        assert sum(int(item.value) for item in items_of(data) if item.key.startswith(b"account")) == 100 * len(ACCOUNTS)
        lines = [json.loads(line) for line in ringctl(port, "export", "--consistent", "-")[0].splitlines()]
        assert sorted(job for line in lines if line.get("key") in QUEUES for job in line["value"]) == JOBS
    done.set()
    for writer in writers:
        writer.result()
    result = json.loads(said[said.index("{"):])
    assert result["consistency"] == "point-in-time"
    return result


def check_cluster(stack, *options):
    # A failover on a busy machine would rightly fail a backup.
    cluster = stack.enter_context(restartable.Nodes(3, [*OPTIONS, "--failover=off", *options]))
    servers = list(cluster.nodes)
    if FULL:
        servers.append(stack.enter_context(testlib.Server(
            "--sidecar", "--scripts", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name)))
        wait_for(lambda: servers[-1].stats("sidecar")["reachable_nodes"] == "3", "the links of the sidecar")
    assert check_under_load(stack, servers)["paused_ms"] > 0
    return json.loads(ringctl(servers[0].port, "--json", "backup", "/dev/null")[0])["consistency"]


def primaries_without_journals(stack):
    assert check_cluster(stack) == "none"


def primaries_with_journals(stack):
    assert check_cluster(stack, "--data-dir={directory}") == "per-primary"


def one_primary_with_a_journal_needs_no_pause(stack):
    server = stack.enter_context(testlib.ringcached([*OPTIONS, f"--data-dir={directory_in(stack)}"]))
    assert check_under_load(stack, [server])["paused_ms"] == 0


def a_slow_reader_does_not_prolong_the_pause(stack):
    server = stack.enter_context(testlib.ringcached(OPTIONS))
    items = sorted([*numbered(1200, 16000), Item(b"large", b"0123456789" * 90000, 7), Item(b"empty", b"")])
    fill(server.connect(), items)
    backup = start(stack, server.port, "backup", "-")
    data = backup.stdout.read(1)
    assert server.connect().ask(SET) == STORED
    assert_same(items_of(data + backup.stdout.read()), items)
    assert b"writes were paused for" in backup.stderr.read() and backup.wait() == 0


def the_file_has_its_kind(stack):
    server = stack.enter_context(testlib.ringcached(OPTIONS))
    for options, name, text in ([], "none", "\nnot a point in time"), (["--consistent"], "point-in-time", "\na point in time"):
        data, said = ringctl(server.port, "backup", *options, "-")
        assert text in said and text.encode() in ringctl(server.port, "restore", "--dry-run", "-", input=data)[0]
        assert json.loads(ringctl(server.port, "--json", "restore", "--dry-run", "-", input=data)[0])["consistency"] == name


# ---------------------------------------------------------------- an export without the option

def export_across(stack, port, items, event):
    """Calls EVENT after the first byte. Returns the exported values by key, and the summary."""
    process = stack.enter_context(subprocess.Popen(command(port, "export", "-"), stdout=subprocess.PIPE, stderr=subprocess.PIPE))
    stack.callback(process.kill)
    first = process.stdout.read(1)
    event()
    values = sorted((line["key"].encode(), line["value"].encode()) for line in map(json.loads, (first + process.stdout.read()).splitlines()))
    said = process.stderr.read().decode()
    assert process.wait() == 0 and [key for key, _ in values] == [item.key for item in items], said
    return dict(values), said


@full_story
def an_export_takes_a_moment_if_it_can(stack):
    server = stack.enter_context(testlib.ringcached([*OPTIONS, f"--data-dir={directory_in(stack)}"]))
    items = numbered(1200, 16000)
    fill(server.connect(), items)
    with contextlib.ExitStack() as backups:
        for _ in range(8):
            assert backups.enter_context(server.connect()).ask(b"backup moment\r\n").startswith(b"OK ")
        assert "\nnot a point in time" in export_across(stack, server.port, items, lambda: None)[1]
    wait_for(lambda: b"\na point in time" in ringctl(server.port, "export", "--format=rdb", "/dev/null")[0], "a free moment")
    values, said = export_across(stack, server.port, items, lambda: fill(server.connect(), numbered(1200, 10)))
    assert values == {item.key: item.value for item in items} and "\na point in time" in said


@full_story
def an_export_outlasts_a_primary(stack):
    cluster = stack.enter_context(restartable.Nodes(3, [*OPTIONS, "--data-dir={directory}", "--durable", "--profile=redis"], kill_at_end=True))
    primary, replica = cluster.by_role(b"x")[:2]
    items = numbered(1200, 16000)
    fill(primary.connect(), items)
    assert "\nnot a point in time" in export_across(stack, replica.port, items, primary.kill)[1]


def a_pipe_outlasts_its_moment(stack):
    a, b = b"ITEM 1 0 0 1\r\na1\r\n", b"ITEM 1 0 0 1\r\nb2\r\n"
    replies = {b"backup moment\r\n": b"OK 0 0 2 m\r\n" + a + b"SERVER_ERROR no room\r\n", b"backup\r\n": b"OK 0 0 2\r\n" + b + a + b"END\r\n"}
    relay = stack.enter_context(Relay(stack.enter_context(testlib.ringcached(OPTIONS)), replies))
    data, said = ringctl(relay.server_address[1], "export", "-")
    assert [json.loads(line)["key"] for line in data.splitlines()] == ["a", "b"] and "\nnot a point in time" in said, said
    data, said = ringctl(relay.server_address[1], "backup", "-")
    assert [item.key for item in items_of(data)] == [b"a", b"b"] and "\nnot a point in time" in said, said
    assert b"\nnot a point in time" in ringctl(relay.target, "restore", "--dry-run", "-", input=data)[0]


# ---------------------------------------------------------------- other pauses

@full_story
def http_restore_and_import_wait(stack):
    directory = directory_in(stack)
    cluster = stack.enter_context(restartable.Nodes(3, [*OPTIONS, "--failover=off", "--http=127.0.0.1:0"]))
    port, http = cluster.nodes[0].port, web.http_port(cluster.nodes[0])
    c = stack.enter_context(Resp(port))
    for verb, name in ("backup", "a.rcb"), ("export", "b.rdb"):
        c.pipeline([("SET", name, "x" * 500_000), *(("RPUSH", name + queue, *JOBS) for queue in QUEUES)])
        ringctl(port, verb, directory / name)
        c.call("FLUSHALL", "SYNC")
    c.call("MSET", "deleted", 1, "flushed", 1)
    threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor(8))
    owners = [pause(node) for node in cluster.nodes]
    tools = [threads.submit(ringctl, port, verb, "--force", directory / name) for verb, name in (("restore", "a.rcb"), ("import", "b.rdb"))]
    requests = [threads.submit(web.ask, http, *request) for request in (
        ("/v1/cache/put", "PUT", b"v"), ("/v1/cache/large", "PUT", b"v" * 500_000), ("/v1/cache/deleted", "DELETE"), ("/v1/prefixes/flushed", "DELETE"))]
    for _ in range(4):
        assert not [writer.result() for writer in concurrent.futures.wait(tools + requests, 0.4).done]
        assert [owner.ask(RENEW).split()[2] for owner in owners] == [b"0"] * 3
    assert [item.key for item in items_of(ringctl(port, "backup", "--consistent", "-")[0])] == [b"deleted", b"flushed"]
    for owner in owners:
        hang_up(owner)
    assert all(tool.result() for tool in tools) and all(request.result()[0] < 300 for request in requests)
    assert len(c.call("KEYS", "*")) == 2 * (1 + len(QUEUES)) + 2


def pauses_do_not_end_each_other(stack):
    server = stack.enter_context(testlib.ringcached(OPTIONS))
    admin = stack.enter_context(Resp(server.port))
    assert admin.call("CLIENT", "PAUSE", FOREVER, "WRITE") == "OK"
    ringctl(server.port, "backup", "--consistent", "/dev/null")
    writer = held_write(server)
    assert admin.call("CLIENT", "UNPAUSE") == "OK" and writer.line() == STORED

    first, second = pause(server), pause(server)
    hang_up(first)
    assert admin.pipeline([("CLIENT", "PAUSE", 20, "ALL"), ("GET", "k")]) == ["OK", b"v"]
    writer = held_write(server)
    hang_up(second)
    assert writer.line() == STORED


def only_who_may_pause_clients_can(stack):
    directory, port = directory_in(stack), testlib.free_ports(1)[0]
    rules = {"admin": "+@all", "reader": "+@read +slowlog +info", "nearly": "+@all -client|pause"}
    (directory / "redis.conf").write_text(f'bind 127.0.0.1\nport {port}\ndir {directory}\nmaxmemory 64mb\nsave ""\nuser default off\n' +
                                          "".join(f"user {name} on >pw ~* {rule}\n" for name, rule in rules.items()))
    stack.enter_context(testlib.Server(f"--redis-conf={directory}/redis.conf", listen=False)).wait_output("started release")
    for name in rules:
        (directory / name).touch(0o600)
        (directory / name).write_text(name + ":pw\n")
        words = "--user", directory / name, "backup", "/dev/null"
        if FULL:
            ringctl(port, *words)
        said = ringctl(port, "--consistent", *words, status=int(name != "admin"))[1]
        assert name == "admin" or "needs the administer permission" in said, said


# ---------------------------------------------------------------- lapses

class Relay(socketserver.ThreadingTCPServer):
    """Passes connections on to SERVER. From the first items, which set READING, it withholds them until GO.
    It answers the requests in REPLIES itself."""

    def __init__(self, server, replies=()):
        super().__init__(("127.0.0.1", 0), None)
        self.replies = replies
        self.target, self.reading, self.go = server.port, threading.Event(), threading.Event()
        threading.Thread(target=self.serve_forever, args=[0.01]).start()

    def finish_request(self, request, _):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target)) as server:
            while data := (source := select.select([request, server], [], [])[0][0]).recv(1 << 16):
                if data in self.replies:
                    request.sendall(self.replies[data])
                    continue
                if b"ITEM " in data:
                    self.reading.set()
                    self.go.wait()
                (request if source is server else server).sendall(data)

    def server_close(self):
        self.go.set()
        self.shutdown()
        super().server_close()


class Midway:
    """A backup that is in its pause."""

    def __init__(self, stack, first=b"version\r\n"):
        self.server = stack.enter_context(testlib.ringcached(OPTIONS))
        fill(self.server.connect(), numbered(10, 10))
        self.server.connect().ask(first)
        self.file = directory_in(stack) / "backup"
        self.relay = stack.enter_context(Relay(self.server))
        self.process = start(stack, self.relay.server_address[1], "backup", self.file)
        assert self.relay.reading.wait(testlib.PATIENCE)

    def finish(self, status, text):
        self.relay.go.set()
        said = self.process.communicate()[1].decode()
        assert self.process.returncode == status and text in said, (self.process.returncode, said)
        assert list(self.file.parent.iterdir()) == ([] if status else [self.file])


def a_new_topology_before_the_read_repeats_the_pause(stack):
    class Once(dict):
        __getitem__ = dict.pop

    server = stack.enter_context(testlib.ringcached(OPTIONS))
    fill(server.connect(), numbered(10, 10))
    relay = stack.enter_context(Relay(server, Once({b"backup renew\r\n": b"NONE 7 0\r\n"})))
    relay.go.set()
    backup = start(stack, relay.server_address[1], "backup", "-")
    data, said = backup.communicate()
    assert backup.returncode == 0 and b"starting again" in said, said
    assert len(items_of(data)) == 10


def an_unpause_fails_the_backup(stack):
    backup = Midway(stack)
    writer = held_write(backup.server)
    ringctl(backup.server.port, "unpause")
    assert writer.line() == STORED
    backup.finish(1, "has lapsed: ringctl unpause")


def the_pause_dies_with_ringctl(stack):
    backup = Midway(stack)
    writer = held_write(backup.server)
    backup.process.kill()
    assert writer.line() == STORED


@full_story
def a_stopped_ringctl_loses_its_pause(stack):
    backup = Midway(stack)
    writer = held_write(backup.server)
    assert not select.select([writer.socket], [], [], 4)[0], "the pause was not renewed"
    backup.process.send_signal(signal.SIGSTOP)
    assert writer.line() == STORED
    backup.process.send_signal(signal.SIGCONT)
    backup.finish(1, "not renewed in time")


def a_crash_fails_the_backup(stack):
    backup = Midway(stack)
    backup.server.kill()
    backup.finish(3, "no file was changed")


@full_story
def a_late_change_repeats_the_read(stack):
    backup = Midway(stack, b"flush_all 4\r\n")
    c = backup.server.connect()
    wait_for(lambda: c.get(b"item:1") is None, "the delayed flush")
    backup.finish(0, "reading again")
    assert items_of(backup.file.read_bytes()) == []


@full_story
def a_node_that_dies_fails_only_the_backup_under_way(stack):
    """An endless script keeps the backup in its pause."""
    cluster = stack.enter_context(testlib.Cluster(3, [*OPTIONS, "--script-timeout=600000"]))
    cluster.wait_recovered()
    primary, replica, other = cluster.by_role(b"x")
    stack.enter_context(Resp(primary.port)).send("EVAL", "redis.call('set', KEYS[1], 1) while true do end", 1, "x")
    assert "look for a long script" in ringctl(other.port, "backup", "--consistent", "/dev/null", status=1)[1]
    backup = start(stack, other.port, "backup", "/dev/null")
    with Resp(other.port, timeout=1) as c, contextlib.suppress(TimeoutError):
        wait_for(lambda: c.call("PUBLISH", "channel", "message") is None, "the pause")
    cluster.nodes.remove(primary)
    primary.kill()
    assert b"has lapsed" in backup.communicate()[1] and backup.returncode == 3
    wait_for(lambda: start(stack, replica.port, "backup", "/dev/null").wait() == 0, "a backup without the node")


@full_story
def a_followed_region_waits_but_is_never_flushed(stack):
    east, west = Region("east", 1, [pool("pages", "deletes")]), Region("west", 1, [pool("pages", "deletes", "east", "6s")])
    world = stack.enter_context(World(east, west))
    before = world.wait_settled()
    reader = west.nodes[0].connect()
    assert reader.set(b"pages:1", b"v") == reader.set(b"pages:2", b"v") == STORED
    owner = pause(west.nodes[0])
    east.nodes[0].connect().ask(b"delete pages:1\r\n")
    wait_for(lambda: owner.ask(RENEW) and reader.get(b"pages:1") is None, "the delete")
    assert b"max-stale" in owner.ask(RENEW)
    world.expect_no_flush(before)
    assert reader.get(b"pages:2") == b"v"


def run_story(story):
    with contextlib.ExitStack() as stack:
        story(stack)


if __name__ == "__main__":
    testlib.run_each([pauses_do_not_end_each_other, a_slow_reader_does_not_prolong_the_pause, only_who_may_pause_clients_can,
                      an_unpause_fails_the_backup, the_pause_dies_with_ringctl, a_crash_fails_the_backup, a_stopped_ringctl_loses_its_pause,
                      a_late_change_repeats_the_read, a_node_that_dies_fails_only_the_backup_under_way, a_followed_region_waits_but_is_never_flushed,
                      an_export_takes_a_moment_if_it_can, an_export_outlasts_a_primary, a_pipe_outlasts_its_moment, http_restore_and_import_wait,
                      a_new_topology_before_the_read_repeats_the_pause,
                      primaries_without_journals, the_file_has_its_kind, one_primary_with_a_journal_needs_no_pause, primaries_with_journals],
                     testlib.arguments_of(__doc__), run_story)
