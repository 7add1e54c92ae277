#!/usr/bin/python3
"""HTTP: /metrics has all names and types that dashboards and alerts for memcached read (exporter.tsv) and figures that are right, whatever nodes
are called; /healthz and /readyz say how the process is. Clients that flood the port, do not read or never finish are not felt by the cache, nor by
those who ask as they should. promtool reads the metrics."""

import collections
import contextlib
import itertools
import json
import os
import re
import resource
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import regions
import testlib
import timing
from web import ask, http_port, ready_http_port

HERE = os.path.dirname(os.path.abspath(__file__))
CONTRIB = os.path.join(HERE, "..", "..", "contrib")
DASHBOARD = os.path.join(CONTRIB, "grafana", "ringcache.json")
# What the exporter leaves out as well, where a memcached has no external storage, no proxy and no queue for items of a short life.
LEFT_OUT = re.compile(r"memcached_(extstore_|proxy_|slab_temporary_items)")
SAMPLE = re.compile(r'([a-z][a-z0-9_]*)(?:\{((?:[a-z]+="(?:[^"\\\n]|\\[\\"n])*",?)+)\})? (-?[0-9.]+)')
CONNS_MAX = 128
LIFE_MIN = 0.01


def scrape(port):
    """Metrics as Prometheus reads them: type by name, and value by name and labels as they are written. Each name comes once, with its samples."""
    status, headers, body = ask(port, "/metrics")
    assert status == 200 and headers["content-type"].startswith("text/plain; version=0.0.4"), (status, headers)
    types, values, current = {}, {}, None
    for line in body.decode("utf-8").split("\n")[:-1]:
        if line.startswith("# HELP "):
            current = line.split()[2]
            assert current not in types, "%s comes twice" % current
        elif line.startswith("# TYPE "):
            _, _, name, kind = line.split()
            assert name == current and kind in ("counter", "gauge", "histogram"), line
            types[name] = kind
        else:
            found = SAMPLE.fullmatch(line)
            name = found and found.group(1)
            assert name == current or (types[current] == "histogram" and re.sub("_(bucket|sum|count)$", "", name) == current), line
            name += ("{%s}" % found.group(2) if found.group(2) else "")
            assert name not in values, line
            values[name] = float(found.group(3))
    return types, values


# ---------------------------------------------------------------- what is told

def check_names(types, values):
    with open(os.path.join(HERE, "exporter.tsv"), encoding="utf-8") as f:
        wanted = [line.rstrip("\n").split("\t") for line in f if not line.startswith("#")]
    assert len(wanted) > 100
    for name, kind, labels in wanted:
        if LEFT_OUT.match(name):
            assert name not in types, "%s is listed as left out" % name
            continue
        assert types.get(name) == kind, "%s is a %s, not a %s" % (name, types.get(name), kind)
        samples = [v for v in values if re.split("[{]", v)[0] == name]
        assert samples, "%s has no sample" % name
        for sample in samples:
            assert set(re.findall(r'(\w+)="', sample)) == set(filter(None, labels.split(","))), (sample, labels)
    for name, kind in types.items():
        assert name.startswith("ringcache_") or name in [w[0] for w in wanted], "%s is not the exporter's" % name
        if name.startswith("ringcache_"):
            assert name.endswith("_total") == (kind == "counter"), (name, kind)


def check_figures(server, port):
    """A few commands change what they should, and nothing else of the commands."""
    _, before = scrape(port)
    with server.connect() as c:
        assert c.set(b"a", b"1") == b"STORED\r\n" and c.get(b"a") == b"1" and c.get(b"b") is None
        assert c.ask(b"cas a 0 0 1 12345678\r\n2\r\n") == b"EXISTS\r\n"
        assert c.ask(b"delete b\r\n") == b"NOT_FOUND\r\n"
    want = {'command="set",status="hit"': 1, 'command="get",status="hit"': 1, 'command="get",status="miss"': 1,
            'command="cas",status="badval"': 1, 'command="delete",status="miss"': 1}

    def changes():
        _, now = scrape(port)
        return {name[len("memcached_commands_total{"):-1]: int(now[name] - before[name]) for name in now
                if name.startswith("memcached_commands_total") and now[name] != before[name]}
    testlib.wait_for(lambda: changes() == want, lambda: "%s, not %s" % (changes(), want))
    stats = server.stats()
    _, values = scrape(port)
    assert values["memcached_limit_bytes"] == float(stats["limit_maxbytes"]) == 64 << 20
    assert values["memcached_current_items"] == float(stats["curr_items"])
    assert values['memcached_version{version="%s"}' % stats["version"]] == values["memcached_up"] == 1
    assert abs(values["memcached_process_start_time_seconds"] - time.time()) < 120
    assert values["memcached_process_resident_memory_bytes"] > 1 << 20


def check_latencies(server, port):
    """Each request is in a bucket, and in all that end later."""
    name = 'ringcache_request_duration_seconds_%s{protocol="meta",request="get_hit"'
    with server.connect() as c:
        for _ in range(10):
            assert c.ask(b"mg a\r\n") == b"HD\r\n"
    testlib.wait_for(lambda: scrape(port)[1].get(name % "count" + "}") == 10, "ten requests in the histogram")
    _, values = scrape(port)
    buckets = [values[sample] for sample in values if sample.startswith(name % "bucket")]
    assert len(buckets) == 22 and buckets == sorted(buckets) and buckets[-2:] == [10, 10], buckets
    assert 1e-7 < values[name % "sum" + "}"] < 10


def check_paths(port):
    assert ask(port, "/healthz")[0] == ask(port, "/readyz")[0] == ask(port, "/metrics?x=1")[0] == 200
    for path, method, want in (("/v1", "GET", 404), ("/metrics/", "GET", 404), ("/metrics", "POST", 405), ("/healthz", "DELETE", 405),
                               ("/nothing", "PUT", 404), ("/readyz", "PATCH", 405), ("/metrics", "ANYTHING", 405)):
        status, headers, body = ask(port, path, method, b"x" * 100)
        assert status == want and headers["content-type"] == "application/json" and json.loads(body)["error"], (path, method, status, body)
        assert (want == 405) == (headers.get("allow") == "GET, HEAD"), headers
    for line in (b"nonsense\r\n\r\n", b"GET\r\n\r\n", b"\0\xff\r\n\r\n", b"GET /metrics HTTP/1.1\r\nno header\r\n\r\n"):
        with testlib.Connection(port) as c:
            c.send(line)
            assert c.finish().startswith(b"HTTP/1.1 400 "), line


def check_nodes():
    """A name with quotes and a backslash is one label of all that is told of the other node. /readyz says when a node is whole."""
    odd = 'a"b\\c'
    ports = testlib.free_ports(6)
    secret = testlib.Secret()
    peers = "--peers=%s=127.0.0.1:%d/%d,n1=127.0.0.1:%d/%d" % (odd, *ports[:4])
    # The first node has to serve alone, which a node with automatic failover refuses.
    options = [peers, "--secret=" + secret.name, "--peer-timeout=3000", "--failover=off", "-m", "64", "-t", "2"]
    first = testlib.Node(ports[0], ["--node=" + odd, "--http=127.0.0.1:%d" % ports[4], *options])
    seen = []
    # It waits a second for the other one, which is not there.
    while not seen or seen[-1] != 200:
        with contextlib.suppress(OSError):
            seen.append(ask(ports[4], "/readyz")[0])
        first.assert_alive()
        time.sleep(0.01)
    assert set(seen) == {200, 503} and ask(ports[4], "/healthz")[0] == 200, seen
    with testlib.Node(ports[2], ["--node=n1", "--http=127.0.0.1:%d" % ports[5], *options]) as second, first:
        label = '{node="%s"}' % odd.replace("\\", "\\\\").replace('"', '\\"')
        second.wait_serving()
        testlib.wait_for(lambda: scrape(ports[5])[1].get("ringcache_replication_links" + label) == 2, "links with a label")
        _, values = scrape(ports[4])
        assert values["ringcache_cluster_nodes"] == 2 and "ringcache_cluster_lag_seconds" + label in values
        assert not [v for v in values if "cluster" in v and 'node="n1"' in v], "a node tells of the other one"


def check_contrib(port):
    """A voting cluster and a journal have all metrics that our dashboard reads. Latencies come after a second."""
    types = testlib.wait_for(lambda: "ringcache_request_duration_seconds" in scrape(port)[0] and scrape(port)[0], "latencies")
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory, \
            testlib.Server("--http=127.0.0.1:0", "--data-dir=" + directory, user="root") as server:
        types |= {name: kind for name, kind in scrape(http_port(server))[0].items() if name.startswith("ringcache_journal_")}
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory, \
            testlib.Server("--http=127.0.0.1:0", "--flash=%s/flash:16m" % directory, user="root") as server:
        types |= {name: kind for name, kind in scrape(http_port(server))[0].items() if name.startswith("ringcache_flash_")}
    with testlib.Server("--http=127.0.0.1:0", *regions.lone_follower()) as server:
        testlib.wait_for(lambda: "regions:pages:east:flush_in_ms" in server.stats("regions"), "a checkpoint")
        types |= {name: kind for name, kind in scrape(http_port(server))[0].items() if name.startswith("ringcache_regions_")}
    with open(DASHBOARD, encoding="utf-8") as f:
        names = {re.sub("_bucket$", "", name) for name in re.findall(r"\b(?:memcached|ringcache)_[a-z0-9_]+", f.read())}
    assert len(names) > 5 and names <= set(types), names - set(types)
    with open(DASHBOARD, encoding="utf-8") as f:
        assert json.load(f)["title"] == "Ringcache"


def check_end():
    """A node that has others take its keys before it ends is not ready meanwhile. That takes a tenth of a second, so two nodes are looked at."""
    seen = set()
    with testlib.Cluster(3, ["--failover=auto", "--http=127.0.0.1:0", "-v", "-m", "64", "-t", "1"]) as cluster:
        check_contrib(http_port(cluster.nodes[2]))
        for node in cluster.nodes[:2]:
            port = http_port(node)
            testlib.wait_for(lambda: ask(port, "/readyz")[0] == 200, "a node that is ready")
            node.process.send_signal(signal.SIGTERM)
            with contextlib.suppress(OSError, AssertionError):
                while True:
                    seen.add(ask(port, "/readyz")[0])
    assert 503 in seen, seen


# ---------------------------------------------------------------- who disturbs

REQUESTS = (b"", b"GET /metrics HTTP/1.1\r\n\r\n", b"GET /metrics HTTP/1.1\r\nX: ",
            b"POST /metrics HTTP/1.1\r\nContent-Length: 100000000\r\n\r\n" + b"x" * 100000)


def disturb(port):
    """Until it is killed: thousands of connections, of which some are silent, some ask and do not read, some send without an end. Tells when there
    are as many as there shall be. Then each new one replaces the oldest, and every tenth is one that reads the metrics."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 11000), hard))
    connections = collections.deque()
    for number, request in enumerate(itertools.cycle(REQUESTS)):
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        s.setblocking(False)
        with contextlib.suppress(OSError):
            s.connect(("127.0.0.1", port))
        connections.append(s)
        with contextlib.suppress(OSError):
            s.send(request)
        if len(connections) == min(hard, 11000) - 1000:
            print(len(connections), flush=True)
        if len(connections) >= min(hard, 11000) - 1000:
            connections.popleft().close()
            if number % 10 == 0:
                with contextlib.suppress(AssertionError, OSError):
                    ask(port, "/metrics")


def longest_get(client):
    """In a fifth of a second."""
    longest = 0
    begin = last = time.monotonic()
    while last < begin + 0.2:
        assert client.get(b"a") is not None
        now = time.monotonic()
        longest, last = max(longest, now - last), now
    return longest


def sockets_of(server):
    links = []
    for entry in os.listdir("/proc/%d/fd" % server.pid):
        with contextlib.suppress(OSError):
            links.append(os.readlink("/proc/%d/fd/%s" % (server.pid, entry)))
    return sum(link.startswith("socket:") for link in links)


def check_probes(port, path, count):
    """COUNT connections ask one after the other, the last ones too late for a flood. A request that
    comes within LIFE_MIN is answered, and no answer is cut short."""
    begun = time.monotonic()
    with contextlib.ExitStack() as stack:
        probes = []
        for c in [stack.enter_context(testlib.Connection(port)) for _ in range(count)]:
            with contextlib.suppress(ConnectionError):
                c.send(b"GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" % path)
            probes.append((c, time.monotonic() - begun > LIFE_MIN / 2))
            time.sleep(0.001)
        for c, is_late in probes:
            head, _, body = c.rest().partition(b"\r\n\r\n")
            if head or not is_late:
                assert head.startswith(b"HTTP/1.1 200 "), head
                assert b"\r\nContent-Length: %d\r\n" % len(body) in head + b"\r\n", (head, len(body))


def check_disturbers(server, port):
    """Beside them no get has to wait in most moments (the machine may be busy), and probes get their answers."""
    client = server.connect()
    memory, sockets = server.rss(), sockets_of(server)
    with subprocess.Popen([sys.executable, __file__, "--disturb", str(port)], stdout=subprocess.PIPE, preexec_fn=testlib.die_with_parent) as disturber:
        try:
            count = int(disturber.stdout.readline())
            longest = statistics.median(longest_get(client) for _ in range(9))
            print("beside %d disturbers a get takes %.1f ms at most" % (count, 1000 * longest), flush=True)
            timing.check(longest < 0.05, "a get took %.3f s" % longest)
            for _ in range(5):
                check_probes(port, b"/healthz", 1)
                check_probes(port, b"/metrics", 30)
                assert sockets_of(server) <= sockets + CONNS_MAX + 8, "%d sockets" % sockets_of(server)
            assert disturber.poll() is None
        finally:
            disturber.kill()
    grown = server.rss() - memory
    assert grown < 32 << 20 or testlib.is_sanitized(), "%d MB more" % (grown >> 20)


def check_promtool(port):
    """Its advice may be about names of the exporter alone."""
    done = subprocess.run(["promtool", "check", "metrics"], input=ask(port, "/metrics")[2], capture_output=True, check=False)
    said = (done.stdout + done.stderr).decode()
    wrong = [line for line in said.splitlines() if not line.startswith("memcached_")]
    assert done.returncode in (0, 3) and not wrong, said


def timed(story, *arguments):
    begun = time.monotonic()
    story(*arguments)
    print("%-20s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


def main():
    with testlib.Server("--http=127.0.0.1:0", "-m", "64", "-t", "1") as server:
        port = ready_http_port(server)
        with server.connect() as c:
            assert c.set(b"a", b"0") == b"STORED\r\n"
        testlib.wait_for(lambda: scrape(port)[1]["memcached_current_items"] == 1, "an item")
        timed(check_names, *scrape(port))
        timed(check_figures, server, port)
        timed(check_latencies, server, port)
        timed(check_paths, port)
        if shutil.which("promtool"):
            timed(check_promtool, port)
        timed(check_disturbers, server, port)
    timed(check_nodes)
    timed(check_end)
    if not shutil.which("promtool"):
        testlib.skip("there is no promtool (Debian: prometheus); all else is good")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--disturb"]:
        disturb(int(sys.argv[2]))
    timing.run(main)
