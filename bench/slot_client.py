"""bench/slot_client.py: a Redis Cluster client whose requests never wait for each other, except on the connection to one node.

It follows "Redirection and resharding" in the Redis Cluster specification. Nothing in it depends on the kind of server.

- It has one pipelined connection to each node, and drops a connection whose oldest request has timed out.
- It follows MOVED at once. After any other error it tries again in PAUSE seconds, until the request's deadline.
- After MOVED, an error or a timeout it fetches CLUSTER SLOTS in the background, from the nodes in turn, with PAUSE seconds between fetches."""

import asyncio
import binascii
import collections
import dataclasses
import itertools
import time
from collections.abc import Callable, Sequence
from socket import socket
from typing import Any

SLOTS = 16384
PAUSE = 0.05

Address = tuple[str, int]
Command = Sequence[object]
Connect = Callable[[str, int, float], socket]  # blocks; takes a host, a port and a timeout


class Error(str):
    """An error reply."""


def slot_of(key: str) -> int:
    """KEY has no hash tag."""
    return binascii.crc_hqx(key.encode(), 0) % SLOTS


def encode(command: Command) -> bytes:
    words = [str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


async def read_reply(reader: asyncio.StreamReader) -> Any:
    line = (await reader.readuntil(b"\r\n")).decode()
    kind, text = line[0], line[1:-2]
    if kind in "$*" and text == "-1":
        return None
    if kind == "$":
        return (await reader.readexactly(int(text) + 2))[:-2].decode()
    if kind == "*":
        return [await read_reply(reader) for _ in range(int(text))]
    return int(text) if kind == ":" else Error(text) if kind == "-" else text


class Connection:
    """It accepts requests while it connects. When it ends, those without a reply get an Error."""

    def __init__(self, connect: Connect, address: Address, timeout: float) -> None:
        self.opened = time.monotonic()
        self.unsent = b""
        self.writer: asyncio.StreamWriter | None = None
        self.waiting: collections.deque[tuple[float, asyncio.Future[Any]]] = collections.deque()
        self.task = asyncio.create_task(self.run(connect, address, timeout))
        self.task.add_done_callback(self.end)

    async def run(self, connect: Connect, address: Address, timeout: float) -> None:
        try:
            reader, self.writer = await asyncio.open_connection(sock=await asyncio.to_thread(connect, *address, timeout))
            self.writer.write(self.unsent)
            while True:
                reply = await read_reply(reader)
                future = self.waiting.popleft()[1]
                if not future.done():
                    future.set_result(reply)
        except (OSError, EOFError):
            pass

    def end(self, _: object) -> None:
        if self.writer is not None:
            self.writer.transport.abort()
        while self.waiting:
            future = self.waiting.popleft()[1]
            if not future.done():
                future.set_result(Error("connection lost"))

    async def call(self, commands: Sequence[Command]) -> list[Any]:
        if self.task.done():
            return [Error("connection lost")]
        futures = [asyncio.get_running_loop().create_future() for _ in commands]
        self.waiting.extend((time.monotonic(), future) for future in futures)
        if self.writer is None:
            self.unsent += b"".join(map(encode, commands))
        elif not self.writer.is_closing():
            self.writer.write(b"".join(map(encode, commands)))
        return [await future for future in futures]


@dataclasses.dataclass
class Outcome:
    replies: list[Any] | None = None  # None after the deadline
    retried: bool = False  # after an error other than MOVED


class Client:
    def __init__(self, connect: Connect, seeds: list[Address], timeout: float) -> None:
        self.connect, self.timeout = connect, timeout
        self.seeds = itertools.cycle(seeds)
        self.primaries = [seeds[0]] * SLOTS
        self.connections: dict[Address, Connection] = {}
        self.suspect: Address | None = None  # of the last error; it is not asked for the map
        self.is_stale = asyncio.Event()
        self.refresher = asyncio.create_task(self.keep_fresh())

    def close(self) -> None:
        self.refresher.cancel()
        for connection in self.connections.values():
            connection.task.cancel()

    def connection(self, address: Address) -> Connection:
        now, old = time.monotonic(), self.connections.get(address)
        if old is not None and old.waiting and now - old.waiting[0][0] > self.timeout:
            old.task.cancel()
        elif old is not None and (not old.task.done() or now - old.opened < PAUSE / 2):
            return old
        self.connections[address] = Connection(self.connect, address, self.timeout)
        return self.connections[address]

    async def refresh(self) -> bool:
        address = next(self.seeds)
        if address == self.suspect:
            address = next(self.seeds)
        try:
            async with asyncio.timeout(self.timeout):
                ranges, = await self.connection(address).call([("CLUSTER", "SLOTS")])
        except TimeoutError:
            return False
        if isinstance(ranges, Error):
            return False
        for first, last, (host, port, *_), *_ in ranges:
            self.primaries[first:last + 1] = [(host, port)] * (last + 1 - first)
        return True

    async def keep_fresh(self) -> None:
        while await self.is_stale.wait():
            self.is_stale.clear()
            if not await self.refresh():
                self.is_stale.set()
            await asyncio.sleep(PAUSE)

    async def request(self, key: str, commands: Sequence[Command], due: float) -> Outcome:
        """Sends COMMANDS to the primary of KEY. The deadline is the timeout after DUE."""
        outcome, slot = Outcome(), slot_of(key)
        address = self.primaries[slot]
        try:
            async with asyncio.timeout_at(due + self.timeout):
                while True:
                    replies = await self.connection(address).call(commands)
                    error = next((reply for reply in replies if isinstance(reply, Error)), None)
                    if error is None:
                        outcome.replies = replies
                        return outcome
                    self.is_stale.set()
                    if error.startswith("MOVED "):
                        host, _, port = error.split()[2].rpartition(":")
                        self.primaries[slot] = host, int(port)
                    else:
                        outcome.retried, self.suspect = True, address
                        await asyncio.sleep(PAUSE)
                    address = self.primaries[slot]
        except TimeoutError:
            self.suspect = address
            self.is_stale.set()
            return outcome
