"""The cells of bench/memory: a type, a kind of content and a number of elements. Fills a server with one, and measures it."""

import dataclasses
import itertools
import math
import random
import socket
from collections.abc import Callable, Iterator, Sequence

import benchlib

NOW = 1767225600000  # Unix time in milliseconds
KEYS_MAX = 3000
EACH = 50  # elements in one command
BATCH = 1 << 16  # bytes that are sent before their replies are read
END = b"$3\r\nend\r\n"
INDEX_BYTES = 8.9  # for each key in a large index of Ringcache. A small one is allocated in advance, and would seem to be free.

# 64 bytes and 128 or 512 elements are Valkey's limits for its compact forms.
SIZES = (8, 16, 32, 64, 65, 100, 250, 500, 1000, 2000, 4000, 8192)
COUNTS = (1, 3, 10, 30, 100, 128, 129, 250, 500, 512, 513, 1000, 3000, 10000, 100000)
QUICK_SIZES = (8, 64, 1000)
QUICK_COUNTS = (1, 10, 128, 500, 3000)

Maker = Callable[[random.Random, int], bytes]  # makes a word of the element with this number


def text(size: int) -> Maker:
    return lambda chance, _: b"t" + chance.randbytes(size // 2).hex()[:size - 1].encode()


def between(low: int, high: int) -> Maker:
    return lambda chance, _: b"%d" % chance.randrange(low, high)


def distinct(low: int, high: int) -> Maker:
    """Scattered numbers that do not repeat within HIGH - LOW elements."""
    return lambda _, n: b"%d" % (low + n * 2654435761 % (high - low))


def rising(start: int, step: int) -> Maker:
    return lambda chance, n: b"%d" % (start + n * step + chance.randrange(step))


def field(_: random.Random, n: int) -> bytes:
    return b"field:%d" % n


def fraction(chance: random.Random, _: int) -> bytes:
    return repr(chance.random() * 1000).encode()


def price(chance: random.Random, _: int) -> bytes:
    return b"%.2f" % (chance.random() * 100)


def word(constant: bytes) -> Maker:
    return lambda _chance, _n: constant


def entry_id(chance: random.Random, n: int) -> bytes:
    return rising(NOW, 20)(chance, n) + b"-0"


COUNTER, AMOUNT = between(0, 100), between(0, 30000)
INTEGERS = {"small integers": rising(0, 1), "7-digit ids": distinct(10**6, 10**7), "9-digit ids": distinct(10**8, 10**9),
            "10-digit ids": distinct(10**9, 10**10), "timestamps": rising(NOW, 1000)}
ID = INTEGERS["7-digit ids"]
TEXTS = {f"{size} B": text(size) for size in SIZES}
# For each type its command, and the words of an element for each kind of content.
TYPES: dict[str, tuple[bytes, dict[str, tuple[Maker, ...]]]] = {
    "string": (b"SET", {name: (maker,) for name, maker in (TEXTS | INTEGERS).items()}),
    "hash": (b"HSET", {name: (field, maker) for name, maker in TEXTS.items()} | {
        "counters": (field, COUNTER), "amounts": (field, AMOUNT), "timestamps": (field, INTEGERS["timestamps"]),
        "id to id": (ID, between(10**8, 10**9)), "number to counter": (INTEGERS["small integers"], COUNTER)}),
    "set": (b"SADD", {name: (maker,) for name, maker in (TEXTS | INTEGERS).items()}),
    "list": (b"RPUSH", {name: (maker,) for name, maker in (TEXTS | INTEGERS | {"counters": COUNTER}).items()}),
    "zset": (b"ZADD", {
        **{name: (AMOUNT, maker) for name, maker in TEXTS.items()},
        "ids by counter": (COUNTER, ID), "ids by timestamp": (INTEGERS["timestamps"], ID), "ids by price": (price, ID),
        "ids by fraction": (fraction, ID), "16 B by timestamp": (INTEGERS["timestamps"], text(16))}),
    "stream": (b"XADD", {name: (entry_id, word(b"data"), maker) for name, maker in TEXTS.items()} | {
        "readings": (entry_id, word(b"sensor"), COUNTER, word(b"temperature"), price, word(b"pressure"), AMOUNT),
        "events": (entry_id, word(b"user_id"), ID, word(b"action"), text(8), word(b"created_at"), INTEGERS["timestamps"])}),
}

USAGES = {
    "bulk": f"{EACH} elements in each command",
    "single": "one element in each command",
    "turns": "the same, and all keys grow in turns",
    "scattered": "the same, and each command goes to a random key",
    "reverse": "LPUSH, or members in the opposite order",
    "halved": "twice as many elements, of which a random half is deleted; a list or a stream loses its older half",
    "steady": "twice as many elements, and each of the later ones replaces the oldest: a queue, or a capped stream",
}
REMOVERS = {"hash": b"HDEL", "set": b"SREM", "zset": b"ZREM"}

Command = tuple[bytes, ...]  # without its key


def bulks(*words: bytes) -> bytes:
    return b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


@dataclasses.dataclass(frozen=True)
class Cell:
    type: str
    content: str
    count: int
    usage: str = "bulk"

    def __str__(self) -> str:
        return f"{self.type}, {self.count} x {self.content}" + (f", {self.usage}" if self.usage != "bulk" else "")

    def size(self) -> int:
        """About the bytes of one key's data."""
        return self.count * sum(len(make(random.Random(0), self.count)) for make in TYPES[self.type][1][self.content])

    def keys(self, data: int) -> int:
        """How many keys have about DATA bytes."""
        return max(1, min(KEYS_MAX * max(1, data >> 20), data // (self.size() + 10 * self.count)))

    def removal(self, element: Command, left: int) -> Command:
        """Removes ELEMENT, or the oldest element of a list or a stream. LEFT elements remain."""
        if self.type in REMOVERS:
            return REMOVERS[self.type], element[self.type == "zset"]
        return (b"LPOP",) if self.type == "list" else (b"XTRIM", b"MAXLEN", b"%d" % left)

    def commands(self) -> list[Command]:
        """What each key gets."""
        (add, contents), chance, count = TYPES[self.type], random.Random(0), self.count
        made = 2 * count if self.usage in ("halved", "steady") else count
        elements = [tuple(make(chance, n) for make in contents[self.content]) for n in range(made)]
        each = EACH if self.usage in ("bulk", "halved") and self.type != "stream" else 1
        if self.usage == "reverse" and self.type != "stream":
            add, elements = b"LPUSH" if self.type == "list" else add, elements[::-1]
        adds = [(add, *(w for element in elements[i:i + each] for w in element)) for i in range(0, made, each)]
        if self.usage == "halved":
            return adds + [self.removal(element, made - 1 - i) for i, element in enumerate(chance.sample(elements, count))]
        if self.usage == "steady":
            return adds[:count] + [c for new, old in zip(adds[count:], elements) for c in (new, self.removal(old, count))]
        return adds

    def requests(self, keys: range) -> Iterator[bytes]:
        parts = [(b"*%d\r\n" % (1 + len(command)) + bulks(command[0]), bulks(*command[1:])) for command in self.commands()]
        names = [bulks(b"object:%09d" % key) for key in keys]
        step = max(1, BATCH // 4 // max(len(head) + len(tail) for head, tail in parts))
        if self.usage == "turns":
            return (head + (tail + head).join(names[i:i + step]) + tail for head, tail in parts for i in range(0, len(names), step))
        if self.usage == "scattered":
            order, own = names * len(parts), {name: iter(parts) for name in names}
            random.Random(0).shuffle(order)
            return (name.join(next(own[name])) for name in order)
        gaps = [[tail + head for (_, tail), (head, _) in itertools.pairwise([(b"", b""), *parts[i:i + step], (b"", b"")])]
                for i in range(0, len(parts), step)]
        return (name.join(between_names) for name in names for between_names in gaps)


def add_size(size: int) -> None:
    for _, contents in TYPES.values():
        contents[f"{size} B"] = (*contents["8 B"][:-1], text(size))


def cells(counts: Sequence[int], usages: Sequence[str]) -> list[Cell]:
    return [Cell(name, content, count, usage) for name, (_, contents) in TYPES.items() for content in contents
            for count in ((1,) if name == "string" else counts) for usage in (("bulk",) if name == "string" else usages)]


def random_cells(seed: int, usages: Sequence[str]) -> Iterator[Cell]:
    """Cells between those of the sweep, without end. Two thirds have text."""
    chance = random.Random(seed)
    numbers = {name: [content for content in contents if not content.endswith(" B")] for name, (_, contents) in TYPES.items()}
    while True:
        name = chance.choice([name for name in TYPES if name != "string"])
        count, size = (round(math.exp(chance.uniform(math.log(span[0]), math.log(span[-1])))) for span in (COUNTS, SIZES))
        add_size(size)
        yield Cell(name, chance.choice((f"{size} B", f"{size} B", chance.choice(numbers[name]))), count, chance.choice(usages))


def is_quick(cell: Cell) -> bool:
    return cell.count in QUICK_COUNTS and (cell.content not in TEXTS or int(cell.content.split()[0]) in QUICK_SIZES)


def exchange(connection: socket.socket, requests: bytes) -> bytes:
    connection.sendall(requests + b"*2\r\n" + bulks(b"ECHO", b"end"))
    replies = b"\n"
    while not replies.endswith(END):
        more = connection.recv(1 << 16)
        replies += more
        if not more or b"\n-" in replies:
            raise ConnectionError(f"unexpected reply {replies[-200:]!r}")
    return replies


def fill(port: int, requests: Iterator[bytes]) -> None:
    with socket.create_connection(("127.0.0.1", port), 60) as connection:
        batch = bytearray()
        for request in requests:
            batch += request
            if len(batch) >= BATCH:
                exchange(connection, bytes(batch))
                batch.clear()
        exchange(connection, bytes(batch))


def chunk_bytes(slabs: dict[str, str]) -> int:
    """The bytes of the chunks in use, from the reply to "stats slabs"."""
    classes = [name.split(":")[0] for name in slabs if name.endswith(":used_chunks")]
    return sum(int(slabs[f"{n}:used_chunks"]) * int(slabs[f"{n}:chunk_size"]) for n in classes)


def allocated(server: benchlib.Server) -> float:
    """Bytes with the allocator's rounding and the index, but without free chunks and client buffers."""
    if server.name == "ringcached":
        return chunk_bytes(server.stats("slabs")) + int(server.stats()["curr_items"]) * INDEX_BYTES
    with socket.create_connection(("127.0.0.1", server.port), 60) as connection:
        lines = exchange(connection, b"*2\r\n" + bulks(b"INFO", b"memory")).decode().split()
    return next(int(line.split(":")[1]) for line in lines if line.startswith("used_memory:"))


def measure(server: benchlib.Server, cell: Cell, keys: int) -> tuple[float, float]:
    """Allocated and resident bytes for each key, on a new server. One small key goes first, for what a server allocates only once."""
    fill(server.port, Cell(cell.type, cell.content, 1).requests(range(keys, keys + 1)))
    allocated(server)
    before, resident = allocated(server), server.resident()
    fill(server.port, cell.requests(range(keys)))
    return (allocated(server) - before) / keys, (server.resident() - resident) / keys
