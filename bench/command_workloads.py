"""bench/command_workloads.py: reads tbl/commands.txt, and makes the keys and requests of bench/commands."""

import hashlib
import random
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "t" / "lib"))
from resp import Error, Resp, encode  # noqa: E402

TABLE = Path(__file__).resolve().parent / "tbl" / "commands.txt"
CONTAINERS = {"memory", "object", "xgroup", "xinfo"}

READ = "for _, key in ipairs(%s) do redis.call('GET', key) end return 1"
SCRIPT, UNDECLARED = READ % "KEYS", READ % "ARGV"
LIBRARY = "#!lua name=bench\nredis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys) %s end}" % (READ % "keys")

Command = list[Any]


@dataclass(frozen=True)
class Size:
    name: str
    elements: int  # of a structure
    repeats: int  # of a word with #
    value: bytes
    depth: int  # of the pipeline


SIZES = [Size("small", 10, 2, random.Random(1).randbytes(32), 16), Size("large", 1000, 100, random.Random(1).randbytes(125000), 4)]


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


def data_commands(client: Resp) -> set[str]:
    """The rows of the server's command table that read or write keys, or run a script."""
    commands = client.call("COMMAND")
    rows = commands + [row for command in commands for row in command[9]]
    names = {row[0].decode() for row in rows if {"@read", "@write", "@scripting"} & set(row[6])}
    return {name for name in names if not name.startswith(("script|", "function|"))}


def fill(name: str, key: str, size: Size) -> list[Command]:
    """The commands that make the key @NAME. One whose name ends in 2 shares half of its members with the first."""
    first = size.elements // 2 if name.endswith("2") else 0
    numbers = range(first, first + size.elements)

    def each(pattern: str) -> list[str]:
        return [word for number in numbers for word in pattern.replace("#", str(number)).split(",")]

    makers: dict[str, Callable[[], list[Command]]] = {
        "new": list,
        "string": lambda: [["SET", key, size.value]],
        "zeros": lambda: [["SET", key, bytes(len(size.value))]],
        "number": lambda: [["SET", key, size.elements**4]],
        "text": lambda: [["SET", key, "".join(each("#"))[:300]]],
        "many": lambda: [["SET", f"{key}{number}", "v"] for number in range(size.repeats)],
        "hll": lambda: [["PFADD", key, *each("a#,b#,c#,d#,e#")]],
        "hash": lambda: [["HSET", key, *each("m#,#")]],
        "expiring": lambda: [["HSETEX", key, "EX", 9999, "FIELDS", size.elements, *each("m#,#")]],
        "set": lambda: [["SADD", key, *each("m#")]],
        "list": lambda: [["RPUSH", key, *each("m#")]],
        "zset": lambda: [["ZADD", key, *each("#,m#")]],
        "words": lambda: [["ZADD", key, *each("0,m#")]],
        "geo": lambda: [["GEOADD", key, *each("13.#,52.#,m#")]],
        "stream": lambda: [*(["XADD", key, entry, "f", "v"] for entry in each("1-#")), ["XGROUP", "CREATE", key, "g", 0],
                           ["XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"]],
    }  # fmt: skip
    return makers[name.removesuffix("2")]()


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


def connect(port: int, count: int) -> list[Resp]:
    clients = [Resp(port) for _ in range(count)]
    execute(clients[0], [["SCRIPT", "LOAD", SCRIPT], ["SCRIPT", "LOAD", UNDECLARED], ["FUNCTION", "LOAD", "REPLACE", LIBRARY]])
    return clients


def prepare(clients: list[Resp], line: str, size: Size) -> list[bytes]:
    """Empties the server, fills each client's keys, and checks that LINE can be repeated. Returns each client's request."""
    values = {"$value": size.value, "$script": SCRIPT, "$sha": hashlib.sha1(SCRIPT.encode()).hexdigest(),
              "$undeclared": hashlib.sha1(UNDECLARED.encode()).hexdigest()}  # fmt: skip
    values["$dump"] = execute(clients[0], [*fill("hash", "dumped", size), ["DUMP", "dumped"], ["FLUSHALL", "SYNC"]])[-2]
    requests = []
    for number, client in enumerate(clients):
        prefix = f"client{number}:"
        for name in sorted(set(re.findall(r"@([a-z]+2?)", line))):
            execute(client, fill(name, prefix + name, size))
        commands = [list(expand(text, prefix, size, values)) for text in line.split(" ; ")]
        if number == 0:
            execute(client, commands * 3)
        requests.append(b"".join(encode(*command) for command in commands))
    return requests
