#!/usr/bin/python3
"""Sends every Redis command its largest legal input on three nodes. No node fails over, another client's GET
always succeeds, and memory stays below the peak that --check-config states. Prints the longest pauses of that GET.

    largest.py [--divisor 100] [--command NAME]

The short form divides all counts by 100.
"""

import functools
import hashlib
import multiprocessing
import os
import re
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import sized
from largest_inputs import INPUTS, PLURALS
from redis_nodes import RedisNodes
from resp import Error, Resp, encode

OPTIONS = ["-m", "1024", "-t", "1", "--scripts"]
ARGUMENTS_MAX = 1 << 20
TABLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "proto", "resp", "tbl")
FAILURE = re.compile(r"peer |interrupted|OOM|locked|unknown command|wrong number of arguments|syntax error|Script stopped|NOSCRIPT")


def rows():
    """The names of all rows that a client can execute, except for the HELP subcommands."""
    text = "".join(open(os.path.join(TABLES, name), encoding="utf-8").read() for name in os.listdir(TABLES))
    return {name for name, rest in re.findall(r'^RESP\(\w+, "([a-z][a-z_|-]*)",(.*)', text, re.M)
            if "RESP_INTERNAL" not in rest and " container," not in rest and not name.endswith("|help")}


def row_of(words, names):
    return "|".join(words[:2]) if "|".join(words[:2]) in names else words[0]


class Inputs:
    def __init__(self, client, divisor):
        self.c, self.divisor, self.count = client, divisor, 500000 // divisor
        longest = b"return 1 --" + b"x" * (1000000 // divisor)
        values = 600000 // divisor
        self.words = {"KEY": b"k" * 65536, "OTHERKEY": b"o" * 65536, "VALUE": b"1" * 980000, "HALF": b"h" * 490000, "MESSAGE": b"m" * ((8 << 20) // divisor),
                      "NAME": b"n" * 1024, "GLOB": b"*m*1*" * 20 + b"x", "MANY": 10000000, "MINUS": -3000000 // divisor, "LONGEST": longest,
                      "SHA": hashlib.sha1(longest).hexdigest(),
                      "LIBRARY": b"#!lua name=large\nredis.register_function{function_name='f', callback=function() end, flags={'no-writes'}} " + longest,
                      "JOIN": f"local t = {{}} for i = 1, {values} do t[i] = i / 3 end return #table.concat(t)",
                      "ENCODE": f"local t = {{}} for i = 1, {values} do t[i] = i / 3 end return #cjson.encode(t)"}

    @functools.cache
    def plural(self, name, count, spare=0):
        """COUNT repetitions, or as many as fit beside SPARE other arguments."""
        make = PLURALS[name]
        count = count or (ARGUMENTS_MAX - spare) // len(make(0))
        return [word for n in range(count if count <= 10000 else count // self.divisor) for word in make(n)]

    def fill(self, key, length, *command):
        if self.c.call(length, key) == self.count:
            return False
        self.c.call("DEL", key)
        make = PLURALS[command[1]] if command[0] != "XADD" else None
        for first in range(0, self.count, 5000):
            numbers = range(first, min(first + 5000, self.count))
            commands = [(command[0], key, *(word for n in numbers for word in make(n)))] if make else [
                ("XADD", key, f"{n + 1}-0", "f", n) for n in numbers]
            assert not any(isinstance(reply, Error) for reply in self.c.pipeline(commands))
        return True

    def prepare(self, word):
        fills = {"HASH": ("HLEN", "HSET", "pairs"), "SET": ("SCARD", "SADD", "members"), "LIST": ("LLEN", "RPUSH", "members"),
                 "ZSET": ("ZCARD", "ZADD", "scores"), "STREAM": ("XLEN", "XADD")}
        if word in fills:
            self.fill(word, *fills[word])
        if word == "STREAM" and (isinstance(pending := self.c.call("XPENDING", word, "g"), Error) or pending[0] != self.count):
            self.c.pipeline([("XGROUP", "DESTROY", word, "g"), ("XGROUP", "CREATE", word, "g", 0)])
            while self.c.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 20000, "STREAMS", word, ">"):
                pass
        elif word in ("TEXT", "LEFTS", "RIGHTS"):
            self.c.call("SET", word, b"\xff" * 1040000 if word == "TEXT" else word.encode()[:4] * 2890)
        elif word == "NEW":
            self.c.call("DEL", word)

    def expand(self, words):
        if words == ["exec"]:
            count = 250000 // self.divisor
            return [("MULTI",), *(("SET", b"m%d" % n, b"v" * 490) for n in range(count)), ("EXEC",)]
        command = []
        for word in words:
            self.prepare(word)
            if word == "DUMP":
                self.prepare("ZSET")
                command.append(self.c.call("DUMP", "ZSET"))
            elif word == "FUNCTIONS":
                command.append(self.c.call("FUNCTION", "DUMP"))
            elif len(word) > 1 and word[0] in "*/":
                count, _, name = word[1:].rpartition(":")
                command += self.plural(name, int(count or 0), len(words))
            else:
                command.append(250000 // self.divisor if word == "250000" else self.words.get(word, word))
        return [command]


class Neighbour(multiprocessing.Process):
    """Reads a key of each primary through each node."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.ports, self.errors = [node.port for node in cluster.nodes], multiprocessing.SimpleQueue()
        self.longest, self.rounds = multiprocessing.Value("d"), multiprocessing.Value("q")
        self.keys = list({cluster.holders(key)[0]: key for key in (b"neighbour:%d" % n for n in range(12))}.values())
        with Resp(self.ports[0]) as c:
            assert all(c.call("SET", key, "here") == "OK" for key in self.keys)

    def run(self):
        testlib.die_with_parent()
        clients = [Resp(port) for port in self.ports]
        while True:
            for c, key in ((c, key) for c in clients for key in self.keys):
                begun = time.monotonic()
                reply = c.call("GET", key)
                self.longest.value = max(self.longest.value, time.monotonic() - begun)
                if reply != b"here":
                    self.errors.put(repr(reply))
            self.rounds.value += 1
            time.sleep(0.002)

    def take_report(self):
        """The longest pause since the last call, in milliseconds, and the replies that were wrong."""
        rounds, errors = self.rounds.value, set()
        while self.rounds.value == rounds:
            assert self.is_alive(), "the other client has lost its connection"
            time.sleep(0.001)
        while not self.errors.empty():
            errors.add(self.errors.get())
        longest, self.longest.value = self.longest.value, 0
        return round(longest * 1000), errors


def exchange(port, data):
    """Sends DATA, and returns the first bytes of the replies. Another process would parse them, so they are only read."""
    end = b"$7\r\nthe-end\r\n"
    with Resp(port, timeout=300) as c:
        writer = threading.Thread(target=c.socket.sendall, args=(data + encode("RESET") + encode("ECHO", "the-end"),))
        writer.start()
        first = last = c.socket.recv(1 << 20)
        while not last.endswith(end) and (more := c.socket.recv(1 << 20)):
            last = last[-len(end):] + more
        writer.join()
    return first[:200].decode("latin-1")


def peak_of(node):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as status:
        return int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) >> 10


def main():
    arguments = testlib.arguments_of(__doc__, divisor=sized(100, 1), command="")
    names = rows() - {"psync", "replconf", "sync"}  # a cluster does not know them
    assert len(names) > 250 and names == {row_of(words, names) for words in INPUTS}, names ^ {row_of(words, names) for words in INPUTS}
    pauses = []
    with RedisNodes(3, OPTIONS) as cluster:
        cluster.wait_recovered()
        epoch, neighbour = cluster.ringctl("nodes")["epoch"], Neighbour(cluster)
        inputs = Inputs(Resp(cluster.nodes[0].port), arguments.divisor)
        neighbour.start()
        for words in (words for words in INPUTS if words[0] in arguments.command.split() or not arguments.command):
            print(*words, flush=True)
            data = b"".join(encode(*command) for command in inputs.expand(words))
            before, begun = neighbour.take_report()[1], time.monotonic()
            ports = [ports.cluster for ports in cluster.redis_ports] if words[0] in ("cluster", "asking") else [node.port for node in cluster.nodes]
            reply = exchange(arguments.chance.choice(ports), data)
            pause, errors = neighbour.take_report()
            errors = (errors | before) - ({"None"} if words[0] in ("flushdb", "flushall") else set())
            pauses.append((pause, row_of(words, names), round((time.monotonic() - begun) * 1000)))
            assert not errors and not (reply[0] == "-" and FAILURE.search(reply.split("\r")[0])), (words, reply, errors)
        neighbour.terminate()
        assert cluster.ringctl("nodes")["epoch"] == epoch, "a node has failed over"
        check = subprocess.run([*cluster.nodes[0].command(), "--check-config"], capture_output=True, text=True, check=True)
        peaks, limit = [peak_of(node) for node in cluster.nodes], int(re.search(r"at most (\d+) MiB", check.stderr)[1])
        print(f"peak memory: {peaks} MiB, of at most {limit}")
        assert max(peaks) <= limit or testlib.is_sanitized()
    for pause, name, took in sorted(pauses, reverse=True)[:sized(3, 40)]:
        print(f"longest pause of another client: {pause} ms, during {name}, which took {took} ms")


if __name__ == "__main__":
    main()
