"""t/bench/ringbench.py: the load generator against the floor and against the server, and the comparisons in small.

Against the floor replies are counted; against the server values are verified, a spoiled value is noticed, and a trace misses
as often as it must."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from certificates import Certificates, SecureServer  # noqa: E402
from forms import FULL, sized  # noqa: E402
from testlib import PATIENCE, Server, skip_part  # noqa: E402

build = Path(os.environ.get("RC_BUILDDIR", "."))
source = Path(os.environ.get("srcdir", "."))
ringbench = build / "ringbench"
failures = 0


def check(name, good, detail=""):
    global failures
    print(f"{'ok' if good else 'FAILED'}: {name} {'' if good else detail}", flush=True)
    failures += not good


def run(port, *options, status=0):
    """The JSON of a run; None where it ends with another status, which is a failure unless STATUS names it."""
    command = [str(ringbench), "-j", "-q", "-s", f"127.0.0.1:{port}", *map(str, options)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    check(f"exit {status}: {' '.join(map(str, options))}", result.returncode == status, result.stderr)
    return json.loads(result.stdout) if result.stdout else None


class Floor:
    def __init__(self, *options):
        command = [str(build / "bench/floor"), *options]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        line = self.process.stdout.readline().strip()
        self.port = int(line) if line else 0

    def alive(self):
        """io_uring may be missing or forbidden: the floor says so at once and ends."""
        try:
            self.process.wait(0.3)
        except subprocess.TimeoutExpired:
            return True
        print(self.process.stderr.read().strip())
        skip_part("no io_uring here")
        return False

    def stop(self):
        self.process.terminate()
        self.process.communicate()


def counters(result):
    return result["counters"] if result else {}


def keeps_rate(floor, *options):
    """Never more than was asked for; on a busy machine less, but not each time."""
    rates = []
    while not any(rate > 4000 for rate in rates) and len(rates) < 20:
        result = run(floor.port, "-r", 5000, "-T", 0.5, *options)
        rates.append(result["requests_per_second"] if result else 0)
    check("the rate is kept", max(rates) > 4000 and all(rate < 5500 for rate in rates), rates)


def against_floor(io):
    floor = Floor("--io", io, "--value-size", "5000", "--multi", "3")
    if not floor.alive():
        return
    for wire in ("text", "meta", "binary"):
        sizes = ["-P", wire, "-v", 5000, "-n", 2000, "-d", 7, "-c", 5, "-k", 100]
        c = counters(run(floor.port, *sizes, "-R", "0:1"))
        check("sets are stored", c.get("set_requests") == 2000 and c.get("not_stored") == 0, c)
        keys = 3 if wire == "text" else 1
        c = counters(run(floor.port, *sizes, "-R", "1:0", "-m", keys))
        check("gets hit", c.get("hits") == 2000 * keys and c.get("misses") == 0, c)
    floor.stop()
    floor = Floor("--io", io)
    keeps_rate(floor, "-t", 2, "-c", 4)
    keeps_rate(floor, "-c", 3, "-d", 20, "--burst", 10)
    c = counters(run(floor.port, "-n", 5000, "-d", 16, "--window", "-p", "zipf:0.9", "-w", 0.05))
    check("a window answers all", c.get("get_requests", 0) + c.get("set_requests", 0) >= 5000, c)
    floor.stop()


def floor_with_items(nodes):
    """Values that span receive buffers come back in order from all nodes, in both protocols."""
    floor = Floor("--io", "uring", "--keys", "200", "--nodes", str(nodes), "--value-size", "1500", "--multi", "200")
    if not floor.alive():
        return
    items = [(b"k%019d" % n, b"%03d" % n * 500) for n in range(200)]
    steps = [(b"set %s 0 0 1500\r\n%s\r\n" % item, b"STORED\r\n") for item in items[:100]]
    steps += [(b"*3\r\n$3\r\nSET\r\n$20\r\n%s\r\n$1500\r\n%s\r\n" % item, b"+OK\r\n") for item in items[100:]]
    steps += [(b"*2\r\n$3\r\nGET\r\n$20\r\n%s\r\n" % key, b"$1500\r\n%s\r\n" % value) for key, value in items]
    steps += [(b"get", b""), *((b" " + key, b"VALUE %s 0 1500\r\n%s\r\n" % (key, value)) for key, value in items), (b"\r\n", b"END\r\n")]
    steps += [(b"*201\r\n$4\r\nMGET\r\n", b"*200\r\n"), *((b"$20\r\n%s\r\n" % key, b"$1500\r\n%s\r\n" % value) for key, value in items)]
    requests, replies = map(b"".join, zip(*steps))
    try:
        with socket.create_connection(("127.0.0.1", floor.port), PATIENCE) as client:
            client.sendall(requests)
            check(f"a floor of {nodes} returns what was set", client.makefile("rb").read(len(replies)) == replies)
        c = counters(run(floor.port, "-v", 1500, "-k", 200, "-d", 9, "-R", "1:1", "-n", 3000))
        check("many clients are served", c.get("hits", 0) + c.get("set_requests", 0) == 3000, c)
    finally:
        floor.stop()


def over_tls():
    """Servers that the authority has certified are loaded, others not."""
    with tempfile.TemporaryDirectory() as folder:
        certificates = Certificates(folder)
        certificates.make_alone("alone")
        both = certificates.file("both.pem")
        Path(both).write_bytes(b"".join(Path(certificates.file(name)).read_bytes() for name in ("n1.pem", "n1.key")))
        floor = Floor("--tls", both, "--value-size", "40000")
        load = ["-n", 2000, "-d", 7, "-c", 5, "-k", 100, "-R", "1:1", "-v", 40000, "--idle", 3]
        for way in (["--tls"], ["--ca", certificates.file("ca.pem")]):
            c = counters(run(floor.port, *load, *way))
            check("all are answered over TLS", c.get("misses") == 0 and c.get("get_requests", 0) + c.get("set_requests", 0) == 2000, c)
        run(floor.port, *load, "--ca", certificates.file("alone.pem"), status=1)
        run(floor.port, *load, "--ca", certificates.file("n1.key"), status=1)
        floor.stop()
        with SecureServer(["127.0.0.1"], "-m", "64", "-t", "1", *certificates.options()) as cache:
            load = ["-k", 500, "-v", "loguniform:1-100000", "--verify", "-f", "-n", 5000, "-R", "1:1", "-d", 9, "-c", 6]
            c = counters(run(cache.port, *load, "--ca", certificates.file("ca.pem")))
            check("all values are right over TLS", c.get("mismatches") == 0 and c.get("misses") == 0, c)


def verified(cache, wire):
    load = ["-P", wire, "-k", 500, "-v", "loguniform:1-20000", "-K", "uniform:5-60", "--verify"]
    c = counters(run(cache.port, *load, "-f", "-n", sized(4000, 20000), "-R", "1:1", "-d", 9, "-c", 6, "--resize"))
    check("all values are right", c.get("mismatches") == 0 and c.get("misses") == 0, c)
    run(cache.port, *load, "--prefill-only")
    c = counters(run(cache.port, *load, "-n", 300, "-m", 40, "-R", "1:0", "--resize"))
    check("multi-gets are right", c.get("hits") == 12000 and c.get("mismatches") == 0, c)
    run(cache.port, "-P", wire, "-k", 1, "-v", 300, "--prefill-only", "-K", 10)
    reply = cache.connect().ask(b"append k000000000 0 0 1\r\nx\r\n")
    check("the value is spoiled", reply == b"STORED\r\n", reply)
    c = counters(
        run(cache.port, "-P", wire, "-k", 1, "-v", 300, "-K", 10, "-R", "1:0", "-n", 10, "-c", 1, "--verify", status=1)
    )
    check("a spoiled value is noticed", c.get("mismatches") == 10, c)


def replayed(cache, wire):
    lines = ["# a trace"]
    lines += [f"{i} g {k} 12 100 0" for i, k in enumerate([901, 902, 901, 903, 901, 901, 902])]
    lines += ["8 d 901 12 0 0", "9 g 901 12 100 0", "10 set 904 12 50 0", "11 g 904 12 50 0"]
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as trace:
        trace.write("\n".join(lines))
        trace.flush()
        words = ["-P", wire, "--replay", trace.name, "--relabel", 2, "-d", 8, "-c", 3]
        result = run(cache.port, *words)
    c = counters(result)
    check("a trace misses as it must", c.get("misses") == 8 and c.get("get_requests") == 18, c)
    check("missed bytes", c.get("missed_bytes") == 8 * 112, c)
    check("flush", cache.connect().ask(b"flush_all\r\n") == b"OK\r\n")


def strange_error():
    """An error that is no text is shown as one."""

    def serve():
        connection, _ = listener.accept()
        with connection:
            while connection.recv(4096):
                connection.sendall(b"SERVER_ERROR \xff\xfe\r\n")

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        result = run(listener.getsockname()[1], "-n", 3, "-c", 1, "-R", "1:0", status=1)
        thread.join(PATIENCE)
    check("an error that is no text", result and result["first_error"] == "SERVER_ERROR ??", result)


def comparison(*words):
    result = subprocess.run(
        [sys.executable, str(source / "bench" / words[0]), "--build", str(build), *words[1:]],
        capture_output=True, text=True, timeout=4 * PATIENCE, check=False,
    )  # fmt: skip
    check(" ".join(words), result.returncode == 0 and "| ringcached" in result.stdout, result.stderr)


def chart():
    with tempfile.NamedTemporaryFile() as results:
        comparison("compare", "--peers", "--servers", "ringcached", "--workloads", "resp-multi50-100", "--keys", "100", "--warmup", "0",
                   "--json", results.name, *short)
        picture = subprocess.check_output([sys.executable, source / "bench/chart", "--label", "ringcached", "a<b", results.name])
    words = set(ElementTree.fromstring(picture).itertext())
    check("the chart shows the server", {"One node, Redis protocol", "a<b"} <= words, words)


def sharded():
    """Two unconnected servers get the keys that the ring gives them."""
    keys = [b"k%019d" % n for n in range(40)]
    owners = subprocess.check_output([build / "t/cluster/owners", "native", "a,x,1", "b,x,2"], input=b"\n".join(keys)).split()
    with Server("-t", "1") as a, Server("-t", "1") as b:
        words = ("--shard", f"a=127.0.0.1:{a.port}/1,b=127.0.0.1:{b.port}/2", "-R", "0:1", "-n", 2000)
        run(a.port, *words, "-k", len(keys), "-c", 2, "-t", 2)
        for index, server in enumerate((a, b)):
            client = server.connect()
            found = [client.ask(b"touch %s 0\r\n" % key) == b"TOUCHED\r\n" for key in keys]
            check("a node gets its own keys", found == [int(owner) == index for owner in owners], found)
        run(a.port, *words, "-k", 1, status=1)
        run(a.port, *words, "-c", 1, status=1)
        run(a.port, *words, "-p", "hot", status=2)


def values_from_a_file(server):
    def records(*values):
        return b"".join(len(value).to_bytes(4, "little") + value for value in values)

    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "values")
        options = ("--values", path, "-K", 31, "-k", 100, "-n", 500, "-c", 1, "--verify")
        path.write_bytes(records(b"", b"one\r\n", b"x" * 70000))
        result = run(server.port, *options, "--refill", "--resize")
        check("values from a file are read back", result["counters"]["hits"] > 300, result)
        path.write_bytes(records(b"", b"two\r\n", b"x" * 70000))
        result = run(server.port, *options, "--resize", "-R", "1:0", status=1)
        check("another file's values are noticed", result["counters"]["mismatches"] > 0, result)
        for damaged in (b"", b"a line of text\n", *(records(b"one", b"two")[:-cut] for cut in range(1, 7))):
            path.write_bytes(damaged)
            check("a damaged file is refused", run(server.port, *options, status=1) is None)


def wrong_options():
    for words in (["-c", "0"], ["-m", "1001"], ["-P", "http"], ["-v", "9-1"], ["-d", "0"], ["--burst", "2"], ["--tls", "--unix", "x"], ["--nothing"]):
        run(1, *words, status=2)
    run(1, status=1)


wrong_options()
strange_error()
against_floor("epoll")
against_floor("uring")
floor_with_items(1)
floor_with_items(3)
over_tls()
sharded()
with Server("-m", "64", "-t", "1") as cache:
    for protocol in ("text", "meta", "binary"):
        verified(cache, protocol)
        replayed(cache, protocol)
    values_from_a_file(cache)
short = ("--rounds", "1", "--seconds", "0.1")
comparison("compare", "--servers", "ringcached,floor-epoll", "--workloads", "nopipe-32", "--warmup", "0", *short)
chart()
if FULL:
    comparison("compare", "--tls", "--servers", "ringcached,floor-epoll", "--warmup", "0", *short)
    comparison("scaling", "--servers", "ringcached", "--workloads", "gets,evict", *short)
comparison("connections", "--servers", "ringcached", "--count", "100", *short)
print(f"{failures} failures" if failures else "all passed")
sys.exit(1 if failures else 0)
