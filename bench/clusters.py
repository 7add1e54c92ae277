"""bench/clusters.py: clusters whose nodes can be lost, and clients that speak to them: three ringcached, or six redis-server.

Nodes have numbers from 1; the first three own keys. They run where a Place says: on the loopback interface, or each on a machine
of its own in a network of namespaces (t/lib/netlab.py), which can cut it off."""

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import IO, Any, NoReturn, Protocol, TypeVar

import benchlib

OWNERS = (1, 2, 3)
PATIENCE = 60.0  # seconds until a measurement is given up
COPIED = 50  # milliseconds that `wait` gives a write to be copied
GIVE_UP = 0.1  # seconds after which a client of Redis asks another node
LOST = (OSError, EOFError)  # what a client sees of a node that is lost

Result = TypeVar("Result")


class Stuck(Exception):
    """What has been waited for did not come."""


class Place(Protocol):
    """Where nodes run: Loopback, or netlab.Lab."""

    def address(self, node: int) -> str: ...

    def popen(self, node: int, command: list[str], **options: Any) -> "subprocess.Popen[bytes]": ...

    def connect(self, node: int, address: str, port: int, timeout: float) -> Any: ...


class Loopback:
    """All nodes on this machine."""

    def address(self, node: int) -> str:
        return "127.0.0.1"

    def popen(self, node: int, command: list[str], **options: Any) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(command, **options)

    def connect(self, node: int, address: str, port: int, timeout: float) -> Any:
        return socket.create_connection((address, port), timeout)


class Pinned(Loopback):
    def __init__(self, cores: str) -> None:
        self.cores = cores

    def popen(self, node: int, command: list[str], **options: Any) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(["taskset", "-c", self.cores, *command], **options)


def network(count: int, fault: str) -> AbstractContextManager[Place] | None:
    """A network of COUNT machines for FAULT, or None with the reason on standard error."""
    sys.path.append(str(Path(__file__).resolve().parent.parent / "t" / "lib"))
    import netlab  # type: ignore[import]

    if reason := netlab.skip_reason():
        benchlib.tell(f"{fault}: left out, {reason}")
        return None
    lab: AbstractContextManager[Place] = netlab.Lab(count)
    return lab


async def until(condition: Callable[[], Awaitable[Result]], what: str) -> Result:
    """The first true value of CONDITION. A node that does not answer it may do so later."""
    end = time.monotonic() + PATIENCE
    while (left := end - time.monotonic()) > 0:
        try:
            async with asyncio.timeout(left):
                if value := await condition():
                    return value
        except LOST:
            pass
        await asyncio.sleep(0.02)
    raise Stuck(f"not within {PATIENCE:.0f} s: {what}")


class Client:
    """A client on the machine of a node. It sends one request at a time, and connects when it has to."""

    def __init__(self, cluster: "Cluster", machine: int) -> None:
        self.cluster = cluster
        self.machine = machine
        self.at = machine  # the node that it asks
        self.streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def connect(self) -> None:
        place, port = self.cluster.place, self.cluster.ports[self.at]
        # In a thread: it waits for a node that is cut off.
        connection = await asyncio.to_thread(place.connect, self.machine, place.address(self.at), port, self.cluster.patience)
        self.streams = await asyncio.open_connection(sock=connection)

    async def line(self) -> bytes:
        if self.streams is None:
            raise EOFError
        line = await self.streams[0].readline()
        if not line.endswith(b"\n"):
            raise EOFError
        return line

    async def block(self, length: int) -> bytes:
        """A value and the end of its line."""
        if self.streams is None:
            raise EOFError
        return (await self.streams[0].readexactly(length + 2))[:-2]

    async def ask_here(self, request: bytes) -> bytes:
        """The first line of the reply, on the connection that there is."""
        if self.streams is None:
            raise EOFError
        try:
            self.streams[1].write(request)
            async with asyncio.timeout(self.cluster.patience):
                return await self.line()
        except LOST:
            self.close()
            raise

    async def ask(self, request: bytes) -> bytes:
        if self.streams is None:
            await self.connect()
        return await self.ask_here(request)

    def close(self) -> None:
        if self.streams is not None:
            self.streams[1].close()
            self.streams = None

    async def set(self, key: str, value: str) -> bool:
        raise NotImplementedError

    async def append(self, key: str, text: str) -> bool:
        """Whether TEXT stands behind the value of KEY, which need not be there."""
        raise NotImplementedError

    async def is_copied(self) -> bool:
        """Whether another node has what was written last."""
        raise NotImplementedError

    async def get(self, key: str) -> str | None:
        """The value; None where there is none. An error is one of LOST."""
        raise NotImplementedError


class Cluster:
    """Processes that are one cache."""

    name: str
    count: int
    patience: float  # of a client with a request, in seconds
    primaries = len(OWNERS)
    spare = 2  # further free ports
    others: list[int] = []  # machines that are no nodes, and stay with most of them

    def __init__(self, place: Place, directory: str) -> None:
        ports = benchlib.free_ports(2 * self.count + self.spare)
        self.place = place
        self.directory = Path(directory)
        self.nodes = range(1, self.count + 1)
        self.ports = dict(zip(self.nodes, ports))
        self.peer_ports = dict(zip(self.nodes, ports[self.count:]))
        self.spare_ports = ports[-self.spare:]
        self.processes: dict[int, "subprocess.Popen[bytes]"] = {}
        self.log: IO[bytes] = tempfile.TemporaryFile(dir=directory)

    def command(self, node: int) -> list[str]:
        raise NotImplementedError

    def client(self, machine: int) -> Client:
        raise NotImplementedError

    async def found(self) -> None:
        """Waits until the nodes that have been started replace each other."""
        raise NotImplementedError

    async def owner(self, key: str) -> int:
        raise NotImplementedError

    async def give_back(self, node: int) -> None:
        """Waits until NODE, which runs again, has its keys, and all keys have their copies."""
        raise NotImplementedError

    def start(self, node: int) -> None:
        self.processes[node] = self.place.popen(node, self.command(node), stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)

    def lose(self, node: int, fault: str) -> None:
        if fault == "cut":
            getattr(self.place, "partition")([node], [*self.others, *(n for n in self.nodes if n != node)])
        else:
            self.processes[node].send_signal(signal.SIGKILL if fault == "crash" else signal.SIGSTOP)

    def bring_back(self, node: int, fault: str) -> None:
        if fault == "cut":
            getattr(self.place, "heal")()
        elif fault == "freeze":
            self.processes[node].send_signal(signal.SIGCONT)
        else:
            self.processes[node].wait()
            self.start(node)

    def stop(self) -> None:
        for process in self.processes.values():
            process.send_signal(signal.SIGCONT)
            process.terminate()
        for process in self.processes.values():
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def output(self) -> str:
        """The end of what the nodes have said."""
        self.log.seek(0)
        return self.log.read()[-8000:].decode(errors="replace")


# ---------------------------------------------------------------- ringcached


class RingcacheClient(Client):
    """It asks the node of its machine for everything."""

    async def set(self, key: str, value: str) -> bool:
        return await self.ask(f"set {key} 0 0 {len(value)}\r\n{value}\r\n".encode()) == b"STORED\r\n"

    async def append(self, key: str, text: str) -> bool:
        return await self.ask(f"ms {key} {len(text)} MA N0\r\n{text}\r\n".encode()) == b"HD\r\n"

    async def is_copied(self) -> bool:
        return await self.ask_here(b"wait 1 %d\r\n" % COPIED) == b"WAIT 1\r\n"

    async def get(self, key: str) -> str | None:
        head = await self.ask(f"get {key}\r\n".encode())
        if head == b"END\r\n":
            return None
        if not head.startswith(b"VALUE "):
            raise ConnectionError(head.decode())
        value = await self.block(int(head.split()[3]))
        await self.line()
        return value.decode()

    async def stats(self, name: str) -> dict[str, str]:
        found = {}
        line = await self.ask(f"stats {name}\r\n".encode())
        while line.startswith(b"STAT "):
            _, key, value = line.decode().rstrip("\r\n").split(" ", 2)
            found[key] = value
            line = await self.line()
        return found


class Ringcache(Cluster):
    name = "ringcached"
    count = 3
    patience = PATIENCE

    def __init__(self, place: Place, directory: str, build: Path, more: list[str], etcd: bool = False) -> None:
        """With ETCD one decides who owns keys, on the machine behind the nodes."""
        super().__init__(place, directory)
        self.build = build
        self.secret = self.directory / "secret"
        self.secret.touch(0o600)
        self.secret.write_text(os.urandom(16).hex() + "\n")
        peers = ",".join(f"n{n}={place.address(n)}:{self.ports[n]}/{self.peer_ports[n]}" for n in self.nodes)
        self.options = [*self.tuning(), f"--peers={peers}", f"--secret={self.secret}", *more]
        if os.geteuid() == 0:
            self.options += ["-u", "root"]
        if etcd:
            self.start_etcd()

    def tuning(self) -> list[str]:
        return ["-U", "0", "-m", "64", "-t", "2", "--failover=auto"]

    def start_etcd(self) -> None:
        machine = self.count + 1
        url, peers = (f"http://{self.place.address(machine)}:{port}" for port in self.spare_ports)
        self.others = [machine]
        self.options.append(f"--authority=etcd:{url}")
        self.processes[machine] = self.place.popen(machine, [
            "etcd", "--data-dir", str(self.directory / "etcd"), "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls",
            peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", f"default={peers}"], stdin=subprocess.DEVNULL, stdout=self.log,
            stderr=self.log)  # fmt: skip

    def command(self, node: int) -> list[str]:
        return [f"{self.build}/ringcached", "-l", self.place.address(node), "-p", str(self.ports[node]), f"--node=n{node}", *self.options]

    def client(self, machine: int) -> RingcacheClient:
        return RingcacheClient(self, machine)

    async def stats(self, name: str) -> list[dict[str, str]]:
        """Of all nodes."""
        clients = [self.client(node) for node in self.nodes]
        try:
            return [await client.stats(name) for client in clients]
        finally:
            for client in clients:
                client.close()

    async def found(self) -> None:
        async def is_founded() -> bool:
            return all(int(figures["epoch"]) >= 2 for figures in await self.stats("cluster"))

        await until(is_founded, "a cluster that is founded")
        await until(self.is_whole, "copies of all keys")

    async def owner(self, key: str) -> int:
        words = [f"{self.build}/ringctl/ringctl", "-j", "-s", f"{self.place.address(1)}:{self.ports[1]}", "-S", str(self.secret), "ring", key]
        with self.place.popen(1, words, stdout=subprocess.PIPE) as process:
            answer = process.communicate()[0]
        if process.returncode != 0:
            sys.exit("ringctl does not tell who owns a key")
        return int(json.loads(answer)["owner"][1:])

    async def is_whole(self) -> bool:
        """Whether no node has lost its keys, by the same list everywhere, and all have compared what they hold."""
        lists = {figures["topology"] for figures in await self.stats("cluster")}
        return len(lists) == 1 and "~" not in lists.pop() and all(
            value == figures["epoch"] for figures in await self.stats("replication") for key, value in figures.items() if key.endswith(":compared"))

    async def give_back(self, node: int) -> None:
        await until(self.is_whole, f"node {node} that has its keys back")


class DurableRingcache(Ringcache):
    def command(self, node: int) -> list[str]:
        return [*super().command(node), "--durable", f"--data-dir={self.directory}/n{node}"]


class ThreeNodes:
    """A cluster with the face of a benchlib.Server. Clients connect to its first node."""

    name = "cluster"

    def __init__(self, bench: benchlib.Bench, memory: int, stack: ExitStack, more: Sequence[str] = (), is_durable: bool = False) -> None:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        kind = DurableRingcache if is_durable else Ringcache
        self.cluster = kind(Pinned(bench.server_cores), directory, bench.build, ["-t", "1", "-m", str(memory), "--scripts", *more])
        stack.callback(self.cluster.stop)
        for node in self.cluster.nodes:
            self.cluster.start(node)
        try:
            asyncio.run(self.cluster.found())
        except Stuck as stuck:
            self.give_up(str(stuck))
        self.pids = [process.pid for process in self.cluster.processes.values()]
        self.port, self.pid = self.cluster.ports[1], self.pids[0]

    def give_up(self, why: str) -> NoReturn:
        sys.exit(f"{self.name}: {why}\n{self.cluster.output()}")

    def stats(self, name: str) -> list[dict[str, str]]:
        return asyncio.run(self.cluster.stats(name))

    def keys(self, owners: list[int]) -> list[str]:
        """One key for each node in OWNERS, of which that node is the primary."""
        candidates = (f"key:{n}" for n in range(1000))
        return [next(key for key in candidates if asyncio.run(self.cluster.owner(key)) == owner) for owner in owners]


# ---------------------------------------------------------------- redis-server


class RedisClient(Client):
    """It asks the owner of a key, and where that gives no answer the node of its machine, which tells who is the owner."""

    async def ask(self, request: bytes) -> bytes:
        for _ in self.cluster.nodes:
            try:
                reply = await super().ask(request)
            except LOST:
                self.at = self.machine
                raise
            if not reply.startswith(b"-MOVED "):
                return reply
            self.close()
            port = int(reply.rsplit(b":", 1)[1])
            self.at = next(node for node, its in self.cluster.ports.items() if its == port)
        raise ConnectionError("nodes disagree about the owner")

    async def set(self, key: str, value: str) -> bool:
        return await self.ask(f"SET {key} {value}\r\n".encode()) == b"+OK\r\n"

    async def append(self, key: str, text: str) -> bool:
        return (await self.ask(f"APPEND {key} {text}\r\n".encode())).startswith(b":")

    async def is_copied(self) -> bool:
        return await self.ask_here(b"WAIT 1 %d\r\n" % COPIED) == b":1\r\n"

    async def get(self, key: str) -> str | None:
        return await self.text(f"GET {key}")

    async def text(self, command: str) -> str | None:
        """The reply to a COMMAND that has a text."""
        head = await self.ask(command.encode() + b"\r\n")
        if not head.startswith(b"$"):
            raise ConnectionError(head.decode())
        return None if head == b"$-1\r\n" else (await self.block(int(head[1:]))).decode()


class Redis(Cluster):
    """The first half of the nodes are primaries, and the second half their replicas."""

    name = program = "redis-server"
    settings: dict[str, object] = {"cluster-node-timeout": 1000}
    count = 6
    patience = GIVE_UP

    def command(self, node: int) -> list[str]:
        folder = self.directory / str(node)
        folder.mkdir(exist_ok=True)
        options = {
            "bind": self.place.address(node), "port": self.ports[node], "cluster-port": self.peer_ports[node], "dir": folder,
            "cluster-enabled": "yes", "protected-mode": "no", "save": "", "repl-diskless-sync-delay": 0, **self.settings,
        }  # fmt: skip
        return [self.program, *(word for name, value in options.items() for word in (f"--{name}", str(value)))]

    def client(self, machine: int) -> RedisClient:
        return RedisClient(self, machine)

    async def tell(self, node: int, command: str) -> str:
        """What NODE answers, as far as it is a text."""
        client = self.client(node)
        try:
            head = await client.ask(command.encode() + b"\r\n")
            if head.startswith(b"-"):
                raise ConnectionError(head.decode())
            return (await client.block(int(head[1:]))).decode() if head.startswith(b"$") else head[1:].decode().rstrip()
        finally:
            client.close()

    async def found(self) -> None:
        for node in self.nodes:
            await until(lambda: self.tell(node, "PING"), f"node {node} that answers")
        owners = self.nodes[:self.primaries]
        for node in owners:
            await self.tell(node, f"CLUSTER ADDSLOTSRANGE {(node - 1) * 16384 // len(owners)} {node * 16384 // len(owners) - 1}")
        for node in self.nodes:
            await self.tell(node, f"CLUSTER SET-CONFIG-EPOCH {node}")
        for node in self.nodes[1:]:
            await self.tell(1, f"CLUSTER MEET {self.place.address(node)} {self.ports[node]} {self.peer_ports[node]}")
        for node in owners:
            primary = await self.tell(node, "CLUSTER MYID")
            await until(lambda: self.tell(node + len(owners), f"CLUSTER REPLICATE {primary}"), f"a replica of node {node}")
        for node in owners:
            await until(lambda: self.has_replica(node), f"a copy of what node {node} has")

    async def owner(self, key: str) -> int:
        slot = int(await self.tell(1, f"CLUSTER KEYSLOT {key}"))
        return next(node for node in OWNERS if slot < node * 16384 // 3)

    async def says(self, node: int, *lines: str) -> bool:
        return set(lines) <= set((await self.tell(node, "INFO replication")).split("\r\n"))

    async def has_replica(self, node: int) -> bool:
        """Whether NODE owns its keys, has a replica that is up to date, and all nodes are content."""
        states = [await self.tell(n, "CLUSTER INFO") for n in self.nodes]
        text = await self.tell(node, "INFO replication")
        return "role:master" in text and "state=online" in text and all("cluster_state:ok" in state for state in states)

    async def are_linked(self) -> bool:
        texts = [await self.tell(n, "CLUSTER NODES") for n in self.nodes]
        return not any("fail" in text or "disconnected" in text for text in texts)

    async def take_back(self, node: int) -> bool:
        """Makes NODE the owner of its keys. It gives up after 5 s where a message has been lost."""
        if await self.says(node, "role:slave", "master_link_status:up"):
            await self.tell(node, "CLUSTER FAILOVER")
            end = time.monotonic() + 5.5
            while time.monotonic() < end and not await self.says(node, "role:master"):
                await asyncio.sleep(0.02)
        return await self.says(node, "role:master")

    async def give_back(self, node: int) -> None:
        await until(lambda: self.says(node, "role:slave"), f"node {node} that has heard of its successor")
        await until(self.are_linked, f"nodes that know node {node} again")
        await until(lambda: self.take_back(node), f"node {node} that has its keys back")
        await until(lambda: self.has_replica(node), f"a copy of what node {node} has")
