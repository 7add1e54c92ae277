"""bench/command_workloads.py: reads tbl/commands.txt and tbl/unequal.txt, and makes and sends the requests of bench/commands."""

import functools
import hashlib
import random
import re
import socket
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchlib import Server, cpu_seconds
from clusters import ThreeNodes

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "t" / "lib"))
from resp import Error, Resp, encode  # noqa: E402

TABLE = Path(__file__).resolve().parent / "tbl" / "commands.txt"
UNEQUAL = TABLE.with_name("unequal.txt")
CONTAINERS = {"memory", "object", "xgroup", "xinfo"}
PING, PONG = b"*1\r\n$4\r\nPING\r\n", b"+PONG\r\n"

READ = "for _, key in ipairs(%s) do redis.call('GET', key) end return 1"
SCRIPT, UNDECLARED = READ % "KEYS", READ % "ARGV"
LIBRARY = "#!lua name=bench\nredis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys) %s end}" % (READ % "keys")

Command = list[Any]


@dataclass(frozen=True)
class Size:
    name: str
    elements: int  # of a structure
    second: int  # elements of a key whose name ends in 2
    repeats: int  # of a word with #
    width: float  # bytes of a string for each element
    depth: int  # of the pipeline
    connections: int


@dataclass(frozen=True)
class Cell:
    command: str
    title: str
    line: str
    size: Size


SIZES = [Size("small", 10, 10, 2, 3.2, 16, 20), Size("large", 1000, 1000, 100, 125, 4, 20)]


class Target:
    """Servers, and a client at each of PORTS.

    A PING ends each pipeline, so that its replies need no parsing. With IS_ALONE, a client sends
    just one command, whose reply must be one line."""

    def __init__(self, server: Server | ThreeNodes, ports: list[int], is_alone: bool = False) -> None:
        self.server = server
        self.ping, self.pong = (b"", b"\r\n") if is_alone else (PING, PONG)
        self.clients = [Resp(port) for port in ports]
        self.buffer = bytearray(1 << 20)

    def read_to_pong(self, connection: socket.socket) -> None:
        tail = b""
        while not tail.endswith(self.pong):
            if not (count := connection.recv_into(self.buffer)):
                self.server.give_up("closed a connection")
            if not tail and self.buffer.startswith(b"-"):
                self.server.give_up(f"replied with {self.buffer[:min(count, 200)]!r}")
            tail = tail[-len(PONG):] + self.buffer[max(0, count - len(PONG)):count]

    def cpu(self) -> float:
        return sum(map(cpu_seconds, self.server.pids))

    def measure(self, requests: list[bytes], seconds: float) -> float:
        """Microseconds of CPU time per pipeline."""
        pipelines = [request + self.ping for request in requests]
        before, end, count = self.cpu(), time.monotonic() + seconds, 0
        while count == 0 or time.monotonic() < end:
            for client, pipeline in zip(self.clients, pipelines):
                client.socket.sendall(pipeline)
            for client in self.clients[:len(pipelines)]:
                self.read_to_pong(client.socket)
            count += len(pipelines)
        time.sleep(0.002)  # the kernel updates the CPU time when the server sleeps
        return (self.cpu() - before) * 1e6 / count


def read_table() -> tuple[dict[str, str], set[str]]:
    """The line of each command, and the commands that are left out."""
    workloads, skipped = {}, set()
    for line in TABLE.read_text().splitlines():
        words = line.lower().split()
        if line.startswith("skip "):
            skipped.update(line.partition(":")[0].split()[1:])
        elif words and not line.startswith("#"):
            workloads["|".join(words[:2]) if words[0] in CONTAINERS else words[0]] = line
    return workloads, skipped


def equal_cells(workloads: dict[str, str]) -> list[Cell]:
    return [Cell(name, f"{name.replace('|', ' ')}, {size.name}", line, size) for name, line in workloads.items() for size in SIZES]


def unequal_cells() -> list[Cell]:
    """They have few connections, because large keys take long to fill."""
    cells, sizes = [], []
    for line in UNEQUAL.read_text().splitlines():
        words = line.split()
        if line.startswith("sizes "):
            sizes = [Size(word, int(word.split("+")[0]), int(word.split("+")[-1]), 100, 125, 4, 4) for word in words[1:]]
        elif words and not line.startswith("#"):
            cells += [Cell(words[0].lower(), f"{line.partition(' ; ')[0]}, {size.name}", line, size) for size in sizes]
    return cells


def data_commands(client: Resp) -> set[str]:
    """The rows of the server's command table that read or write keys, or run a script."""
    commands = client.call("COMMAND")
    rows = commands + [row for command in commands for row in command[9]]
    names = {row[0].decode() for row in rows if {"@read", "@write", "@scripting"} & set(row[6])}
    return {name for name in names if not name.startswith(("script|", "function|"))}


def string(size: Size, elements: int) -> bytes:
    return random.Random(1).randbytes(round(elements * size.width))


def fill(name: str, key: str, size: Size) -> list[Command]:
    """The commands that make the key @NAME. One whose name ends in 2 has half of the smaller key's members in common with the first."""
    first, count = (size.elements - min(size.elements, size.second) // 2, size.second) if name.endswith("2") else (0, size.elements)
    numbers = range(first, first + count)
    ids = [10**6 + number * 2654435761 % (9 * 10**6) for number in numbers]

    def each(pattern: str) -> list[str]:
        return [word for number in numbers for word in pattern.replace("#", str(number)).split(",")]

    makers: dict[str, Callable[[], list[Command]]] = {
        "new": list,
        "string": lambda: [["SET", key, string(size, count)]],
        "zeros": lambda: [["SET", key, bytes(len(string(size, count)))]],
        "number": lambda: [["SET", key, size.elements**4]],
        "text": lambda: [["SET", key, "".join(each("#"))[:300]]],
        "many": lambda: [["SET", f"{key}{number}", "v"] for number in range(size.repeats)],
        "hll": lambda: [["PFADD", key, *each("a#,b#,c#,d#,e#")]],
        "hash": lambda: [["HSET", key, *each("m#,#")]],
        "expiring": lambda: [["HSETEX", key, "EX", 9999, "FIELDS", size.elements, *each("m#,#")]],
        "set": lambda: [["SADD", key, *each("m#")]],
        "ids": lambda: [["SADD", key, *ids]],
        "numbers": lambda: [["RPUSH", key, *ids]],
        "zids": lambda: [["ZADD", key, *(word for pair in zip(numbers, ids) for word in pair)]],
        "list": lambda: [["RPUSH", key, *each("m#")]],
        "zset": lambda: [["ZADD", key, *each("#,m#")]],
        "words": lambda: [["ZADD", key, *each("0,m#")]],
        "geo": lambda: [["GEOADD", key, *each("13.#,52.#,m#")]],
        "stream": lambda: [*(["XADD", key, entry, "f", "v"] for entry in each("1-#")), ["XGROUP", "CREATE", key, "g", 0],
                           ["XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"]],
    }  # fmt: skip
    return makers[name.removesuffix("2")]()


@functools.lru_cache(maxsize=64)
def encoded_fill(name: str, size: Size) -> tuple[bytes, int]:
    """The requests that make the key @NAME of client 0, and their number."""
    commands = fill(name, prefix_of(0) + name, size)
    return b"".join(encode(*command) for command in commands), len(commands)


def prefix_of(client: int) -> str:
    return f"client{client:02}:"


def expand(text: str, prefix: str, size: Size, values: dict[str, Any]) -> Iterator[Any]:
    for word in text.replace("@", prefix).replace("$n", str(size.repeats)).split():
        if "#" not in word:
            yield values.get(word, word)
            continue
        for number in range(size.repeats):
            yield from word.replace("#", str(number)).split(",")


def execute(client: Resp, commands: list[Command]) -> list[Any]:
    replies: list[Any] = client.pipeline(commands)
    for command, reply in zip(commands, replies):
        if isinstance(reply, Error):
            sys.exit(f"{command[0]} failed: {reply}")
    return replies


def load_scripts(client: Resp) -> None:
    execute(client, [["SCRIPT", "LOAD", SCRIPT], ["SCRIPT", "LOAD", UNDECLARED], ["FUNCTION", "LOAD", "REPLACE", LIBRARY]])


def prepare(clients: list[Resp], line: str, size: Size) -> list[bytes]:
    """Empties the server, fills each client's keys, and checks that LINE can be repeated. Returns each client's request."""
    values = {"$value": string(size, size.elements), "$script": SCRIPT, "$sha": hashlib.sha1(SCRIPT.encode()).hexdigest(),
              "$undeclared": hashlib.sha1(UNDECLARED.encode()).hexdigest()}  # fmt: skip
    if "$dump" in line:
        values["$dump"] = execute(clients[0], [*fill("hash", "dumped", size), ["DUMP", "dumped"]])[-1]
    execute(clients[0], [["FLUSHALL", "SYNC"]])
    requests = []
    for number, client in enumerate(clients):
        prefix = prefix_of(number)
        for name in sorted(set(re.findall(r"@([a-z]+2?)", line))):
            data, count = encoded_fill(name, size)
            client.socket.sendall(data.replace(prefix_of(0).encode(), prefix.encode()))
            if errors := [reply for _ in range(count) if isinstance(reply := client.read(), Error)]:
                sys.exit(f"cannot fill @{name}: {errors[0]}")
        commands = [list(expand(text, prefix, size, values)) for text in line.split(" ; ")]
        if number == 0:
            execute(client, commands * 3)
        requests.append(b"".join(encode(*command) for command in commands))
    return requests
