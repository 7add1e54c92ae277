"""bench/benchlib.py: what the comparisons share: servers that are started and stopped, runs of ringbench, tables.

Servers listen on 127.0.0.1 on a free port, run on one set of cores, the generator on another."""

import argparse
import dataclasses
import json
import math
import os
import resource
import shlex
import shutil
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NoReturn

CORES = sorted(os.sched_getaffinity(0))
CONNECTIONS = min(16000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] - 1000)
FLOORS = ("floor-epoll", "floor-uring", "floor")


@dataclasses.dataclass(frozen=True)
class Workload:
    title: str
    size: int  # of a value
    ratio: str  # gets to sets
    rate: int  # req/s that three nodes on one core sustain with ease
    depth: int = 1
    multi: int = 1

    def options(self) -> str:
        return f"-v {self.size} -R {self.ratio} -d {self.depth} -m {self.multi}"


# The workloads that bench/cluster and bench/compare share.
STANDARD = {
    "nopipe-32": Workload("no pipeline, 32 B, 90 % gets", 32, "9:1", 10000),
    "depth32-32": Workload("gets of 32 B, depth 32", 32, "1:0", 80000, depth=32),
    "multi50-100": Workload("multi-get of 50, 100 B", 100, "1:0", 1500, multi=50),
    "depth16-set-1k": Workload("sets of 1 KB, depth 16", 1024, "0:1", 20000, depth=16),
}
STANDARD_KEYS = 500000


class HelpFormatter(argparse.RawDescriptionHelpFormatter, argparse.ArgumentDefaultsHelpFormatter):
    """Shows the defaults, and keeps the lines of a script's description."""


def plain_arguments(text: str | None) -> argparse.ArgumentParser:
    """A parser with what every script takes."""
    parser = argparse.ArgumentParser(description=text, formatter_class=HelpFormatter)
    parser.add_argument(
        "--build",
        default=os.environ.get("RC_BUILDDIR", "."),
        help="build directory with ringcached, ringbench and bench/floor",
    )
    parser.add_argument("--json", metavar="FILE", help="write the results to this file")
    return parser


def arguments(text, default_servers):
    """A parser with what every comparison of servers takes."""
    parser = plain_arguments(text)
    parser.add_argument(
        "--servers",
        default=default_servers,
        help="comma-separated: ringcached, ringcached-event, ringcached-uring, memcached, valkey, pogocache, floor-epoll, floor-uring, "
        "floor (io_uring with item memory), or names given by --command",
    )
    parser.add_argument(
        "--command",
        action="append",
        default=[],
        metavar="NAME=COMMAND",
        help="define another server; COMMAND may use {port}, {threads}, {memory} (MiB), {connections} and, with TLS, {certificate}",
    )
    parser.add_argument("--server-cores", default=str(CORES[-1]), help="CPU cores for the servers")
    parser.add_argument("--load-cores", default=str(CORES[0]), help="CPU cores for the load generator")
    return parser


class Bench:
    """The programs and cores of one invocation."""

    def __init__(self, options, tls=False):
        self.build = Path(options.build).resolve()
        self.server_cores = options.server_cores
        self.load_cores = options.load_cores
        self.folder = tempfile.TemporaryDirectory()
        self.certificate = make_certificate(self.folder.name) if tls else None
        self.commands = self.known_commands()
        for text in options.command:
            name, _, command = text.partition("=")
            self.commands[name] = command
        self.names = [n for n in options.servers.split(",") if n]
        for name in self.names:
            if name not in self.commands:
                sys.exit(f"{name}: no such server; known are {', '.join(self.commands)}")
        self.names = [n for n in self.names if self.exists(n)]

    def known_commands(self, build=None):
        user = "-u root" if os.geteuid() == 0 else ""
        common = "-l 127.0.0.1 -p {port} -t {threads} -m {memory} -c {connections}"
        floor = f"{self.build}/bench/floor --port {{port}}"
        if self.certificate:
            common += " -Z -o ssl_chain_cert={certificate},ssl_key={certificate}"
            floor += " --tls {certificate}"
        ringcached = f"{build or self.build}/ringcached {user} {common}"
        return {
            "ringcached": ringcached,
            "ringcached-event": ringcached + " --io=event",
            "ringcached-uring": ringcached + " --io=uring",
            "memcached": f"memcached {user} -U 0 {common}",
            "valkey": "valkey-server --bind 127.0.0.1 --port {port} --io-threads {threads} --maxmemory {memory}mb --save ''",
            "pogocache": "pogocache -h 127.0.0.1 -p {port} --threads {threads} --maxmemory {memory}mb",
            "floor-epoll": floor + " --io epoll",
            "floor-uring": floor + " --io uring",
            "floor": floor + f" --io uring --keys {STANDARD_KEYS}",
        }

    def exists(self, name):
        program = shlex.split(self.commands[name])[0]
        if shutil.which(program):
            return True
        print(f"{name}: left out, there is no {program}", file=sys.stderr)
        return False

    def start(self, name, memory=1024, threads=1, cores=None, wrapper=(), more=(), connections=CONNECTIONS, port=None):
        """A running server, on PORT or a free one. WRAPPER goes before the command, MORE behind it."""
        command = self.commands[name]
        return Server(
            name,
            [*wrapper, *shlex.split(command), *more],
            {"threads": threads, "memory": memory, "connections": connections, "certificate": self.certificate},
            cores or self.server_cores,
            port or free_ports(1)[0],
        )

    def run(self, server, *options, cores=None, wrapper=()):
        """A run of ringbench against SERVER: its JSON."""
        command = [
            "taskset", "-c", cores or self.load_cores, *wrapper,
            str(self.build / "ringbench"), "--json", "--quiet",
            "--server", f"127.0.0.1:{server.port}", "--server-pid", ",".join(map(str, server.pids)),
            *(("--ca", self.certificate) if self.certificate else ()),
            *(str(o) for o in options),
        ]  # fmt: skip
        result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        # Error replies give status 1 and a result, whose counters the reports show.
        if not result.stdout or result.returncode not in (0, 1) or json.loads(result.stdout)["counters"]["mismatches"]:
            server.give_up(f"failed: {shlex.join(command)}")
        return json.loads(result.stdout)

    def prefill(self, server, *options):
        """Sets all keys; a floor has nothing to be filled."""
        if server.name not in FLOORS:
            return self.run(server, "--prefill-only", *options)
        return None


def make_secret(folder):
    """Returns the path of a new secret for a cluster."""
    secret = Path(folder, "secret")
    secret.touch(0o600)
    secret.write_text(os.urandom(16).hex() + "\n")
    return secret


def make_certificate(folder):
    """A file with a certificate for 127.0.0.1, which has signed itself, and its key."""
    path = f"{folder}/certificate.pem"
    command = [
        "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench",
        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", path, "-out", path,
    ]  # fmt: skip
    subprocess.run(command, check=True, stderr=subprocess.DEVNULL)
    return path


class Server:
    def __init__(self, name, command, values, cores, port):
        self.name = name
        self.port = port
        filled = [c.format(port=self.port, **values) for c in command]
        self.log = tempfile.TemporaryFile()
        self.process = subprocess.Popen(
            ["taskset", "-c", cores, *filled], stdout=self.log, stderr=self.log
        )
        self.pid = self.process.pid
        self.pids = [self.pid]
        self.tls = ssl.create_default_context(cafile=values["certificate"]) if values.get("certificate") else None
        try:
            self.wait_ready()
        except BaseException:
            self.stop()
            raise

    def wait_ready(self):
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                self.give_up(f"ended with {self.process.returncode}")
            try:
                socket.create_connection(("127.0.0.1", self.port), 1).close()
                return
            except OSError:
                time.sleep(0.01)
        self.give_up("does not listen")

    def give_up(self, why: str) -> NoReturn:
        """Ends the comparison with what the server said."""
        self.log.seek(0)
        sys.exit(f"{self.name}: {why}\n{self.log.read().decode(errors='replace')}")

    def stats(self, name=""):
        """The reply to stats as a dictionary."""
        found = {}
        plain = socket.create_connection(("127.0.0.1", self.port), 10)
        with self.tls.wrap_socket(plain, server_hostname="127.0.0.1") if self.tls else plain as connection:
            connection.sendall(f"stats {name}".strip().encode() + b"\r\n")
            with connection.makefile("r", encoding="latin-1") as lines:
                for line in lines:
                    words = line.split(None, 2)
                    if words[0] != "STAT":
                        break
                    found[words[1]] = words[2].strip() if len(words) > 2 else ""
        return found

    def resident(self):
        """Bytes of memory that the process holds."""
        for line in Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) * 1024
        return 0

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.stop()


def cpu_seconds(pid):
    """CPU time of all threads of a process."""
    total = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        total += int((task / "schedstat").read_text().split()[0])
    return total / 1e9


# A port belongs to the benchmark that has bound its name, also while its server is down.
_port_claims = []


def free_ports(count):
    """Ports below those that connections get of their own, and below those that tests of nodes take (t/lib/testlib.py)."""
    ports = []
    for port in range(2000 + os.getpid() % 8000, 12000):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                claim = socket.socket(socket.AF_UNIX)
                claim.bind("\0ringcache-bench-port-%d" % port)
                _port_claims.append(claim)
                ports.append(port)
            except OSError:
                continue
        if len(ports) == count:
            return ports
    sys.exit("there are no free ports")


class Spread:
    """Median, minimum and maximum of samples; not numbers where there is none: a run may have been too short for the clock."""

    def __init__(self, samples):
        self.samples = list(samples) or [math.nan]
        self.median = statistics.median(self.samples)
        self.low = min(self.samples)
        self.high = max(self.samples)

    def text(self, digits=2, scale=1):
        parts = (f"{x / scale:.{digits}f}" for x in (self.median, self.low, self.high))
        return "{} ({}-{})".format(*parts)

    def figures(self):
        return {
            "median": self.median,
            "min": self.low,
            "max": self.high,
            "samples": self.samples,
        }


def table(head, rows):
    """Prints a Markdown table."""
    rows = [[str(cell) for cell in row] for row in rows]
    widths = [max(len(row[i]) for row in [head, *rows]) for i in range(len(head))]

    def line(row):
        return "| " + " | ".join(c.ljust(w) for c, w in zip(row, widths)) + " |"

    print(line(head))
    print("|" + "|".join("-" * (w + 2) for w in widths) + "|")
    for row in rows:
        print(line(row))
    print(flush=True)


def tell(text):
    print(text, file=sys.stderr, flush=True)


def save(path, figures):
    if path:
        Path(path).write_text(json.dumps(figures, indent=2) + "\n")
