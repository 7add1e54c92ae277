#!/usr/bin/python3
"""The lines of every `stats` answer, in both protocols: names, order and form are those of stats_lines.txt, which tools of users rely on.

    stats_lines.py [--write]

In the file each command is followed by its answer. N stands for any number, "text" for any text; a block of lines that comes again for
another size class, thread, connection or node stands once. --write makes the file from what the server under test answers.
"""

import difflib
import os
import re
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import regions
import testlib

FILE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "stats_lines.txt")
OPAQUE = 0xfeedbeef

# Commands in an order that leaves each of them something to tell.
ALONE = ["", "settings", "items", "slabs", "sizes", "conns", "threads", "detail", "detail x", "detail on", "detail dump", "detail off",
         "cachedump", "cachedump 1", "cachedump x 0", "cachedump 1000 0", "cachedump 1 0", "cachedump 1 1", "replication", "cluster",
         "extstore", "Items", "replication more", "nothing", "sizes_disable", "sizes", "sizes_enable", "pubsub", "pools", "regions", "reset"]
OF_A_CLUSTER = ["", "threads", "replication", "cluster", "node"]
OF_TLS = r"\tSTAT (ssl_(?!enabled)|time_since_server_cert)"
LONG_ENDS = rb"(END|RESET|ERROR|OK|STAT sizes_status (en|dis)abled|(CLIENT|SERVER)_ERROR [^\r]*)\r\n"


def text_answer(c, group):
    """The lines of the answer. A command behind it shows where it ends."""
    c.send(("stats " + group).strip().encode() + b"\r\n")
    c.send(b"mn\r\n")
    answer = c.until(b"MN\r\n")[:-4]
    assert answer.endswith(b"\r\n") and re.search(LONG_ENDS + b"$", answer), answer
    return answer[:-2].decode("latin-1").split("\r\n")


def binary_answer(c, group):
    """The packets of the answer as lines of text: the last one, which is empty, as END."""
    key = group.encode()
    lines = []
    c.send(struct.pack(">BBHBBHIIQ", 0x80, 0x10, len(key), 0, 0, 0, len(key), OPAQUE, 0) + key)
    while True:
        magic, opcode, key, extras, kind, status, body, opaque, cas = struct.unpack(">BBHBBHIIQ", c.exactly(24))
        assert (magic, opcode, extras, kind, opaque, cas) == (0x81, 0x10, 0, 0, OPAQUE, 0), (magic, opcode, extras, kind, opaque, cas)
        body = c.exactly(body).decode("latin-1")
        if status:
            return ["status %d %s" % (status, body)]
        if not body:
            return lines + ["END"]
        lines.append("STAT %s %s" % (body[:key], body[key:].replace("\r\n", "\\r\\n")))


def masked(line):
    """The line with N for numbers, of which decimals keep their places, and "text" for other values."""
    found = re.match(r"STAT (items:|hotkeys:|evictions:|slow:)?(?:(\d+|n\d)(:|(?= )))?(\S*) (.*)", line)
    if not found:
        return re.sub(r"\b\d+\b", "N", line)
    prefix, label, colon, name, value = found.groups(default="")
    if re.fullmatch(r"-?\d+(\.\d+)?", value) and name not in ("id", "cluster_identity"):
        value = re.sub(r"^-?\d+", "N", value)
        value = value[:1] + re.sub(r"\d", "N", value[1:])
    else:
        value = re.sub(r"\b\d+\b", "N", value) if name == "detailed" else "text"
    return "STAT %s%s%s%s %s" % (prefix, "N" if label else "", colon, name, value)


def folded(lines):
    """The masked lines; blocks of one label that are like the block before them are left out. The store has no order of keys."""
    blocks = []
    last = None
    for line in lines:
        found = re.match(r"STAT (?:items:|hotkeys:|evictions:|slow:)?(?:\d+|n\d)\b|ITEM \S+", line)
        label = found.group() if found else None
        if label is None or label != last:
            blocks.append([])
        blocks[-1].append(re.sub("ITEM \\S+", "ITEM key", masked(line)))
        last = label
    return [line for before, block in zip([None, *blocks], blocks) if block != before for line in block]


def told(server, groups):
    """What the server answers, as the file has it."""
    out = []
    with server.connect() as text, server.connect() as binary:
        for group in groups:
            lines = folded(text_answer(text, group))
            out += [("stats " + group).strip()] + ["\t" + line for line in lines]
            packets = folded(binary_answer(binary, group))
            out += ["\tbinary: the same"] if packets == lines else ["\tbinary:"] + ["\t\t" + line for line in packets]
    return out


def alone():
    with testlib.ringcached(["-m", "64", "-t", "2", "-D", ":", "-o", "idle_timeout=3600,track_sizes"]) as server:
        with server.connect() as c:
            for key in (b"a:1", b"b:1", b"b:2"):
                assert c.set(key, b"v" * 10) == b"STORED\r\n"
            assert c.set(b"long", b"v" * 1000) == b"STORED\r\n"
        return ["# a node by itself"] + told(server, ALONE)


def plain():
    with testlib.ringcached(["-m", "64", "-t", "2"]) as server:
        return ["# without options, and empty"] + told(server, ["items", "slabs", "sizes", "detail dump"])


def asked():
    """The server forgets within seconds what it was asked for: on a busy machine it is asked again."""
    with testlib.ringcached(["-m", "64"]) as server, server.connect() as c:
        for _ in range(20):
            assert c.get(b"a") is None and c.get(b"b") is None
            lines = told(server, ["hotkeys"])
            if "\tbinary: the same" in lines and any(":key" in line for line in lines):
                break
        return ["# a moment after clients have asked for keys"] + lines


def late():
    with testlib.ringcached(["-m", "64", "--slow-threshold=1"]) as server, server.connect() as c:
        assert c.set(b"k", b"v") == b"STORED\r\n"
        assert c.ask(b"slow_threshold 0\r\n") == b"OK\r\n"
        return ["# when a request was slow"] + told(server, ["slow"])


def missed():
    """More keys than there is room for, some of which are read."""
    with testlib.ringcached(["-m", "2"]) as server, server.connect() as c:
        for begin in range(0, 60000, 1000):
            c.send(b"".join(b"set a:%d 0 0 1\r\nx\r\n" % n for n in range(begin, begin + 1000)))
            assert c.exactly(8000) == b"STORED\r\n" * 1000
        for begin in range(0, 20000, 1000):
            c.send(b"".join(b"get a:%d\r\n" % n for n in range(begin, begin + 1000)) + b"mn\r\n")
            c.until(b"MN\r\n")
        testlib.wait_for(lambda: "prefix:a:reads" in c.stats("misses"), "a prefix")
        return ["# when items were evicted"] + told(server, ["misses", "evictions"])


def follower():
    with testlib.ringcached(["-m", "64", *regions.lone_follower()]) as server:
        testlib.wait_for(lambda: "regions:pages:east:flush_in_ms" in server.stats("regions"), "a checkpoint")
        return ["# with a pool that follows a region"] + told(server, ["regions"])


def two_nodes():
    with testlib.Cluster(2, ["-m", "64", "-t", "2"]) as cluster:
        return ["# one of two nodes"] + told(cluster.nodes[0], OF_A_CLUSTER)


def secure():
    """What a server with TLS tells beside all that."""
    with testlib.ringcached([] if testlib.SPEAKS_TLS else testlib.tls_options()) as server:
        testlib.tls_ports.add(server.port)
        return ["# with TLS, besides"] + [line for line in told(server, ["", "settings"]) if re.match(OF_TLS, line)]


def main():
    lines = [line + "\n" for story in (alone, plain, asked, late, missed, follower, two_nodes) for line in story() if not re.match(OF_TLS, line)]
    lines += [line + "\n" for line in secure()]
    if "--write" in sys.argv[1:]:
        with open(FILE, "w", encoding="utf-8") as f:
            f.writelines(lines)
        return
    with open(FILE, encoding="utf-8") as f:
        expected = f.readlines()
    difference = "".join(difflib.unified_diff(expected, lines, "expected", "answered"))
    assert not difference, "stats answers are not what they were:\n" + difference
    print("stats: %d lines as they were" % len(lines))


if __name__ == "__main__":
    main()
