#!/usr/bin/python3
"""Random Redis commands get the same replies as from the reference, in RESP2 and RESP3, on one node and through a cluster.

The reference is valkey-server if it is on PATH, otherwise redis-server. Three clients and a subscriber take turns; in the cluster
they connect to different nodes. A failing stream is reduced to the commands that matter, and printed.

    diff.py --rounds 2000 [--only standalone|cluster] [--families strings,keys,...] [--replicas 1]
"""

import itertools
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from diff_commands import CLIENTS, SCAN_ALL, SUBSCRIBER, SWAP_DUMPS, Round
from diff_replies import DIFFERENCES, PROGRESS_FIELDS, Context, changes_counts, same, same_pushes
from diff_structures import TYPES
from forms import sized

FAMILIES = "strings,keys,several,sort,transactions,keyspace,channels,events,scripts,functions," + ",".join(TYPES)
OPTIONS = ["-t", "2", "-m", "256", "-I", "32m", "--scripts"]
ROUND_COMMANDS = 150
REDUCING_SECONDS = 20
BARRIER = (b"PING", b"barrier")
QUEUED = (b"+", b"QUEUED")


class Mismatch(Exception):
    pass


class Reference(testlib.Server):
    def __init__(self, program):
        port = testlib.free_ports(1)[0]
        super().__init__("--bind", "127.0.0.1", "--save", "", "--hz", "500", "--port", str(port),
                         program=program, listen=False, user=None, verbose=0)
        self.port = port
        version = testlib.run("--version", program=program)[1]
        self.is_valkey, self.is_7_2, self.is_8 = "Valkey" in version, "v=7.2." in version, "Redis server v=8." in version
        self.has_our_progress = self.is_8 and "v=8.0." not in version  # see changes_counts
        self.wait_output("Ready to accept")

    def command(self):
        return [*super().command(), "--dir", self.directory.name]


class Client(testlib.Connection):
    """Keeps the type of every reply."""

    def send_all(self, commands):
        self.send(b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words) for words in commands))

    def reply(self):
        line = self.line()
        kind, text = line[:1], line[1:-2]
        if kind in b"$=*%~>" and text == b"-1":
            return kind, None
        if kind in b"$=":
            data = self.exactly(int(text) + 2)
            assert data.endswith(b"\r\n"), data[-20:]
            return kind, data[:-2]
        if kind in b"*%~>":
            return kind, tuple(self.reply() for _ in range(int(text) * (2 if kind == b"%" else 1)))
        return kind, text

    def call(self, *words):
        self.send_all([words])
        return self.reply()

    def until_barrier(self):
        self.send_all([BARRIER])
        return list(itertools.takewhile(lambda reply: reply[1] not in (BARRIER[1], ((b"$", b"pong"), (b"$", BARRIER[1]))), iter(self.reply, None)))

    def scan_all(self, options):
        """The keys, or the first reply that has none."""
        cursor, keys = b"0", set()
        while True:
            reply = self.call(b"SCAN", cursor, *options)
            if reply[0] != b"*":
                return reply
            (_, cursor), (_, found) = reply[1]
            keys.update(found)
            if cursor == b"0":
                return sorted(keys)


def short(thing):
    if isinstance(thing, (tuple, list)):
        return "(%s)" % " ".join(map(short, thing))
    return repr(thing)[1:] if thing is not None and len(thing) < 130 else "nil" if thing is None else "%s...[%d]" % (repr(thing[:30])[1:], len(thing))


class Run:
    """One stream of commands, on new connections to both servers."""

    def __init__(self, reference, ports, exact_times):
        self.pairs = [(Client(reference.port), Client(port)) for port, _ in zip(itertools.cycle(ports), range(CLIENTS + 1))]
        self.ports = ports
        self.has_our_progress = reference.has_our_progress
        self.queued = [[] for _ in self.pairs]
        self.context = Context(reference, exact_times)
        self.began = time.monotonic()

    def close(self):
        """Unlike a disconnect, these have taken effect when they are answered."""
        for client in self.pairs[SUBSCRIBER]:
            client.send_all([(b"RESET",)])
            client.until(b"+RESET\r\n")
        for client in itertools.chain(*self.pairs):
            client.close()

    def play(self, stream):
        self.pipeline(0, [(b"CONFIG", b"SET", b"notify-keyspace-events", b""), (b"FUNCTION", b"FLUSH"), (b"FLUSHALL",)])
        for (number, is_dialogue), steps in itertools.groupby(stream, lambda step: (step[0], step[1][0] in (SCAN_ALL, SWAP_DUMPS))):
            commands = [command for _, command in steps]
            testlib.compress_if_asked(self.ports)
            if number != SUBSCRIBER and not is_dialogue:
                self.pipeline(number, commands)
                continue
            for command in commands:
                (self.dialogue if is_dialogue else self.subscriber)(number, command)
        self.receive([])

    def pipeline(self, number, commands):
        reference, ours = self.pairs[number]
        reference.send_all(commands)
        ours.send_all(commands)
        for command in commands:
            self.compare(number, command, reference.reply(), ours.reply())

    def compare(self, number, command, theirs, ours):
        self.context.elapsed = time.monotonic() - self.began
        if not self.has_our_progress and changes_counts(command):
            self.context.ignored = PROGRESS_FIELDS
        queued, name = self.queued[number], command[0].upper()
        if name == b"EXEC" and theirs[0] == ours[0] == b"*" and theirs[1] and len(theirs[1]) == len(ours[1] or ()):
            is_same = all(same(*parts, self.context) for parts in zip(queued, theirs[1], ours[1]))
        else:
            is_same = same(command, theirs, ours, self.context)
        if not is_same:
            raise Mismatch("%s\n  reference: %s\n  ringcache: %s" % (short(command), short(theirs), short(ours)))
        if theirs == QUEUED:
            queued.append(command)
        elif name == b"MULTI" and theirs[0] == b"+":
            queued.clear()

    def dialogue(self, number, command):
        pair = self.pairs[number]
        if command[0] == SCAN_ALL:
            self.compare(number, command, *(client.scan_all(command[1:]) for client in pair))
            return
        dumps = [client.call(b"DUMP", command[1]) for client in pair]
        self.compare(number, (b"DUMP", command[1]), *dumps)
        if dumps[0][0] == b"$" and dumps[0][1] is not None:
            self.compare(number, command, *(client.call(b"RESTORE", command[2], b"0", dump[1], b"REPLACE") for client, dump in zip(pair, dumps[::-1])))
            self.pipeline(number, [(b"GET", command[2])])

    def subscriber(self, number, command):
        self.receive([])
        if command[0] == b"HELLO":
            self.pipeline(number, [command])
        else:
            self.receive([command])

    def receive(self, commands):
        """Messages may arrive after the publisher's reply. The reference shows how many to wait for."""
        reference, ours = self.pairs[SUBSCRIBER]
        reference.send_all(commands)
        ours.send_all(commands)
        expected, received = reference.until_barrier(), []
        try:
            received.extend(ours.reply() for _ in expected)
            received += ours.until_barrier()
        except TimeoutError:
            pass
        if not same_pushes(expected, received):
            raise Mismatch("the subscriber, after %s\n  only reference: %s\n  only ringcache: %s\n  (%d and %d replies)" % (
                short(commands), short([r for r in expected if expected.count(r) > received.count(r)]),
                short([r for r in received if received.count(r) > expected.count(r)]), len(expected), len(received)))


def reduced(stream, problem, attempt):
    """A shorter stream that fails at the same command, and its mismatch."""
    end, size = time.monotonic() + REDUCING_SECONDS, len(stream) // 2
    while size > 0:
        for at in reversed(range(0, len(stream), size)):
            shorter = stream[:at] + stream[at + size:]
            found = time.monotonic() < end and attempt(shorter)
            if found and found.partition("\n")[0] == problem.partition("\n")[0]:
                stream, problem = shorter, found
        size //= 2
    return stream, problem


def play_rounds(reference, ports, arguments, kind):
    for number in range(arguments.rounds):
        families = [name for name in arguments.families.split(",") if name not in TYPES or number % 3 > 0]
        plan = kind(arguments.chance, families, reference, len(ports) > 1)

        def attempt(stream):
            run = Run(reference, ports, plan.deadlines)
            try:
                run.play(stream)
                return None
            except Mismatch as mismatch:
                return str(mismatch)
            finally:
                run.close()

        stream = plan.commands(ROUND_COMMANDS)
        problem = attempt(stream)
        if problem:
            stream, problem = reduced(stream, problem, attempt)
            raise AssertionError("round %d:\n%s\n%s" % (number, "\n".join("  %d> %s" % (who, short(command)) for who, command in stream), problem))


def standalone(server, chance, reference, arguments, kind=Round):
    play_rounds(reference, [server.port], arguments, kind)


def cluster(nodes, chance, reference, arguments, kind=Round):
    nodes.wait_linked()
    play_rounds(reference, [node.port for node in nodes.nodes], arguments, kind)


def setting(story, arguments):
    if story is standalone:
        return testlib.ringcached(OPTIONS)
    # A pause must not change a reply. A failover can lose writes, and a replica that answers for a silent primary can be behind.
    return testlib.Cluster(3, [*OPTIONS, "--failover=off", "--peer-timeout=60000", "--replicas=%d" % arguments.replicas])


def check_manual():
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "doc", "redis-differences.md"), encoding="utf-8") as page:
        text = page.read()
    missing = [name for name in DIFFERENCES if "| %s |" % name not in text]
    assert not missing, "doc/redis-differences.md does not list these differences: %s" % missing


def main():
    arguments = testlib.arguments_of(__doc__, rounds=sized(15, 45), replicas=0, families=FAMILIES)
    program = shutil.which("valkey-server") or shutil.which("redis-server")
    if program is None:
        testlib.skip("redis-server is not installed")
    print("reference:", program)
    testlib.tell([standalone, cluster], arguments, lambda story: setting(story, arguments), Reference(program), arguments)
    check_manual()


if __name__ == "__main__":
    main()
