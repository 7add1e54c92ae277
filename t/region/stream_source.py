#!/usr/bin/python3
"""What a source sends after `changes`. The test plays the follower."""

import contextlib
import hashlib
import os
import signal
import socket
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import messages  # noqa: E402
import testlib  # noqa: E402
from forms import full_story  # noqa: E402
from messages import COPIED, COPIED_ITEM, COPY, DELETE, FLUSH, GAP, GREETING, NONE, PING, PONG, PROGRESS, RECORDS, RING, SECOND, SKEW, SUBSCRIBE  # noqa: E402
from passwords import hashed  # noqa: E402
from regions import Region, World, parse_stats, pool  # noqa: E402

POOLS = ["--region=east", "--pool=" + pool("pages", "deletes"), "--pool=" + pool("carts", "values"), "--pool=local,prefix=local:"]


class Follower:
    def __init__(self, server, name=b"pages", connection=None):
        self.c = connection or server.connect()
        assert self.c.ask(b"changes %s\r\n" % name) == b"CHANGES 1\r\n"
        self.number, self.records, self.gaps, self.packed, self.progress = 0, [], [], 0, 0
        assert self.take().type == GREETING

    def take(self):
        m = messages.receive(self.c)
        if m.type == GREETING:
            self.serial, self.greeting = m.number, messages.greeting_of(m)
        elif m.type == RECORDS and m.number == self.number:
            self.records += messages.records_of(m)
            self.packed += m.value > 0
        elif m.type == GAP and m.number == self.number:
            self.gaps.append(m.value)
        elif m.type == PROGRESS and m.number == self.number:
            self.progress = m.value
            self.c.send(messages.message(PING, 0, m.value))
        return m

    def until(self, condition):
        deadline = time.monotonic() + testlib.PATIENCE
        while not condition(m := self.take()):
            assert time.monotonic() < deadline, (self.records[:9], self.gaps, self.progress)
        return m

    def subscribe(self, since, redelete=0):
        self.number, self.records, self.gaps, self.progress = self.number + 1, [], [], 0
        steps = [(RING, since)] if isinstance(since, int) else since
        self.c.send(messages.message(SUBSCRIBE, self.number, self.serial, messages.subscription(steps, redelete)))
        return self

    def catch_up(self, to=None):
        """Returns the keys of all records so far."""
        to = to or time.time_ns()
        self.until(lambda _: self.progress >= to)
        return [record.key for record in self.records]

    def wait_closed(self):
        with contextlib.suppress(EOFError, *testlib.HUNG_UP):
            self.until(lambda _: False)


def delete(server, keys):
    assert server.connect().ask(b"".join(b"delete %s noreply\r\n" % key for key in keys) + b"mn\r\n") == b"MN\r\n"


def after_start():
    """A time that is not before the start of a log that exists now."""
    time.sleep(SKEW / SECOND)
    return time.time_ns()


def stat(server, name):
    return parse_stats(server.stats("regions"))[name]


def messages_of_a_standalone_source(*_):
    with testlib.Server(*POOLS) as server:
        f = Follower(server)
        g = f.greeting
        assert (g.region, g.epoch, g.prefix, g.share, g.members, g.steps) == (b"east", 0, b"pages:", messages.DELETES, [], [(RING, 0)]), g
        before = time.time_ns()
        f.c.send(messages.message(PING, 77))
        pong = f.take()
        assert pong[:2] == (PONG, 77) and before <= pong.value <= time.time_ns(), pong
        f.subscribe(1).catch_up(1)
        assert len(f.gaps) == 1 and f.gaps[0] <= time.time_ns() + SKEW, f.gaps
        assert stat(server, "pages:followers") == 1

        since = after_start()
        keys = [b"pages:%d" % i for i in range(3000)]
        delete(server, [b"local:1", b"carts:1", *keys])
        middle = time.time_ns() + SECOND // 50  # the log merges changes within 10 ms
        assert server.connect().ask(b"flush_prefix pages:x\r\n") == b"OK\r\n"
        assert sorted(f.subscribe(since).catch_up()) == sorted([*keys, b"pages:x"])
        assert f.progress <= time.time_ns() - SKEW and f.packed > 0 and not f.gaps
        assert [record.key for record in f.records if record.kind != DELETE] == [b"pages:x"]

        # Each range has its own checkpoint, and a flush concerns all ranges.
        f.subscribe([(RING // 4, since), (RING // 2, middle), (RING, NONE)])
        wanted = [key for key in keys if int.from_bytes(hashlib.md5(key).digest()[:4], "little") < RING // 4]
        assert sorted(f.catch_up(middle)) == sorted([*wanted, b"pages:x"])
        assert [record.kind for record in f.records if record.key == b"pages:x"] == [FLUSH]

        # Another setting keeps the subscription, another prefix ends it, and an outdated subscription is ignored.
        serial, admin = f.serial, server.connect()
        assert admin.ask(b"pools set pages ttl=60s\r\n") == b"OK\r\n"
        assert f.until(lambda m: m.type == GREETING).number == serial
        assert admin.ask(b"pools set pages prefix=p:\r\n") == b"OK\r\n"
        f.until(lambda _: f.greeting.prefix == b"p:")
        f.number, f.gaps = 99, []
        f.c.send(messages.message(SUBSCRIBE, 99, serial, messages.subscription([(RING, 1)])) + messages.message(PING, 78))
        f.until(lambda m: m[:2] == (PONG, 78))
        f.c.send(messages.message(PING, 79))
        f.until(lambda m: m[:2] == (PONG, 79))
        assert f.serial != serial and not f.gaps
        f.subscribe(since).catch_up(1)
        assert f.gaps
        assert admin.ask(b"pools set pages share=no\r\n") == b"OK\r\n"
        f.wait_closed()

        assert admin.set(b"carts:kept", b"value") == b"STORED\r\n"
        f = Follower(server, b"carts").subscribe(time.time_ns())
        f.c.send(messages.message(COPY, 5, 1))
        assert f.until(lambda m: m.type == COPIED).number == 5
        assert [record[:2] for record in f.records] == [(COPIED_ITEM, b"carts:kept")], f.records

        wishes = [messages.subscription([(9, 0), (9, 0)]), messages.subscription([], redelete=21), messages.subscription([], kind=63)]
        for bad in (messages.message(PROGRESS), messages.message(PING, body=b"x"), *(messages.message(SUBSCRIBE, 1, 1, wish) for wish in wishes)):
            broken = Follower(server, b"carts")
            broken.c.send(bad)
            assert broken.c.rest() == b""
        assert server.stop(signal.SIGUSR1) == 0


def a_stop_sends_the_last_changes(*_):
    for io, how in (("event", signal.SIGTERM), ("auto", signal.SIGUSR1)):
        with testlib.Server(*POOLS, "--io=" + io) as server:
            f = Follower(server).subscribe(time.time_ns())
            f.catch_up(1)
            keys = [b"pages:%d" % i for i in range(100)]
            delete(server, keys)
            server.process.send_signal(how)
            with contextlib.suppress(EOFError, *testlib.HUNG_UP):
                while True:
                    m = messages.receive(f.c)
                    f.records += messages.records_of(m) if m.type == RECORDS else []
            assert sorted(record.key for record in f.records) == sorted(keys), len(f.records)
            assert server.wait() == 0 and "has not received" not in server.output()


@full_story
def many_followers_leave_time_for_clients(*_):
    """The work is counted in bytes: a client's request waits for a part of one round over the followers."""
    with testlib.Server(*POOLS, "-t", "1") as server:
        followers, since, c = [Follower(server) for _ in range(200)], after_start(), server.connect()
        delete(server, [b"pages:" + hashlib.sha512(b"%d" % i).hexdigest().encode() for i in range(1000)])
        with server.standing_still():
            for f in followers:
                f.subscribe(since)
        sent = [0]
        while sent[-1] < 200 * 1000 * 64:
            sent.append(int(c.stats("regions")["regions:pages:sent_bytes"]))
        assert len(set(sent)) > 8, sent
        assert len(followers[0].catch_up()) == len(followers[-1].catch_up()) == 1000


def deletes_are_repeated(*_):
    with testlib.Server(*POOLS) as server:
        f = Follower(server).subscribe(after_start(), redelete=1)
        assert server.connect().ask(b"delete pages:1\r\nflush_prefix pages:x\r\n", b"OK\r\n") == b"NOT_FOUND\r\nOK\r\n"
        f.catch_up()
        firsts = f.records[:2]
        checkpoint = max(record.time for record in firsts) + SKEW
        again = Follower(server).subscribe(checkpoint, redelete=1)
        again.until(lambda _: again.records)
        assert time.time_ns() >= min(record.time for record in firsts) + SECOND
        repeats = [record._replace(time=record.time + SECOND) for record in firsts]
        for follower, expected in ((again, repeats), (f, firsts + repeats)):
            follower.until(lambda _, follower=follower, expected=expected: len(follower.records) >= len(expected))
            assert sorted(follower.records) == sorted(expected) and not follower.gaps, follower.records


def refusals_and_permissions(*_):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as folder:
        def write_users(*lines):
            with open(folder + "/next", "w", encoding="ascii") as f:
                f.writelines("%s %s %s\n" % (name, hashed("pw"), rest) for name, rest in lines)
            os.rename(folder + "/next", folder + "/users")

        def logged_in(name):
            c = server.connect()
            assert c.set(b"auth", name + b" pw") == b"STORED\r\n"
            return c

        write_users(("wide", "follow pa"), ("narrow", "follow pages:a"), ("gone", "follow"), ("stays", "follow"))
        with testlib.Server(*POOLS, "--pool=" + pool("a", "deletes"), "--pool=inner,prefix=a:b", "--users=" + folder + "/users", user="root") as server:
            assert logged_in(b"narrow").ask(b"changes pages\r\n") == b"CLIENT_ERROR not permitted\r\n"
            assert logged_in(b"wide").ask(b"changes carts\r\n") == b"CLIENT_ERROR not permitted\r\n"
            assert logged_in(b"gone").ask(b"changes local\r\n") == b"SERVER_ERROR no such pool is shared\r\n"
            assert logged_in(b"gone").ask(b"changes a\r\n") == b"SERVER_ERROR another pool has a part of that pool's prefix\r\n"
            wide, gone, stays = (Follower(server, connection=logged_in(name)).subscribe(1) for name in (b"wide", b"gone", b"stays"))
            testlib.wait_for(lambda: any("stays" in line and "changes pages" in line for line in server.output().splitlines()), server.output)
            write_users(("wide", "follow carts:"), ("stays", "follow"))
            server.process.send_signal(signal.SIGHUP)
            wide.wait_closed()
            gone.wait_closed()
            testlib.wait_for_value(lambda: logged_in(b"stays").stats("regions")["regions:pages:followers"], "1", "followers")
            stays.catch_up(1)


@full_story
def a_slow_reader_gets_a_gap_and_a_silent_one_is_dropped(_, chance):
    with testlib.Server(*POOLS, "--region-backlog=1", "-o", "idle_timeout=1") as server:
        narrow = socket.socket()
        narrow.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        narrow.connect(("127.0.0.1", server.port))
        f = Follower(server, connection=testlib.Connection(testlib.secured(narrow, server.port))).subscribe(after_start())
        f.catch_up(1)
        sent = []
        while len(sent) < 10 or sent[-1] > sent[-10] + 10000:
            delete(server, [b"pages:" + chance.randbytes(120).hex().encode() for _ in range(1000)])
            f.c.send(messages.message(PING))
            time.sleep(0.02)
            sent.append(stat(server, "pages:sent_bytes"))
            assert sent[-1] < 20 << 20, "the output is not bounded"
        f.catch_up()
        assert f.gaps and len(f.records) < 1000 * len(sent)
        time.sleep(3)
        f.catch_up()
        testlib.wait_for_value(lambda: stat(server, "pages:followers"), 0, "followers")


@full_story
def a_node_greets_again_and_needs_its_lease(*_):
    east = Region("east", 3, [pool("pages", "deletes")])
    with World(east):
        followers = [Follower(node) for node in east.nodes]
        assert all(sorted(port for _, _, port in f.greeting.members) == sorted(node.port for node in east.nodes) for f in followers)
        since = after_start()
        keys = [b"pages:%d" % i for i in range(300)]
        delete(east, keys)
        shares = [f.subscribe(since).catch_up() for f in followers]
        assert all(shares) and sorted(sum(shares, [])) == sorted(keys)

        f, serial = followers[0], followers[0].serial
        east.kill_node(east.nodes[2])
        f.until(lambda _: f.serial != serial)
        assert set(shares[0]) < set(f.subscribe(since).catch_up()) and not f.gaps

        with east.nodes[1].paused():
            paused_at = time.time_ns()
            for number in range(1, 13):
                time.sleep(0.25)
                f.c.send(messages.message(PING, number))
                f.until(lambda m, number=number: m[:2] == (PONG, number))
            assert f.progress < paused_at + 3 * SECOND // 2, "progress without a quorum"


if __name__ == "__main__":
    testlib.tell([messages_of_a_standalone_source, a_stop_sends_the_last_changes, many_followers_leave_time_for_clients,
                  deletes_are_repeated, refusals_and_permissions, a_slow_reader_gets_a_gap_and_a_silent_one_is_dropped,
                  a_node_greets_again_and_needs_its_lease], testlib.arguments_of(__doc__), lambda _: contextlib.nullcontext())
