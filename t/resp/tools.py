#!/usr/bin/python3
"""Debian's redis-cli, redis-benchmark and Prometheus exporter work unchanged, and the commands for tools obey permissions."""

import os
import pty
import re
import select
import subprocess
import sys
import tempfile
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import resp  # noqa: E402
import testlib  # noqa: E402

KEYS = 200


def command_of(program, node, *arguments):
    return [program, "-h", "127.0.0.1", "-p", str(node.port), *arguments]


def run(program, node, *arguments, stdin=b""):
    done = subprocess.run(command_of(program, node, *arguments), input=stdin, capture_output=True, timeout=testlib.PATIENCE, check=False)
    assert done.returncode == 0 and not done.stderr, done
    return done.stdout.decode()


class Terminal:
    """redis-cli, as a person sees it."""

    def __init__(self, node, *arguments):
        self.fd, theirs = pty.openpty()
        environment = dict(os.environ, TERM="dumb", REDISCLI_HISTFILE=os.devnull, REDISCLI_RCFILE=os.devnull)
        self.process = subprocess.Popen(command_of("redis-cli", node, *arguments), stdin=theirs, stdout=theirs, stderr=theirs, env=environment)
        os.close(theirs)

    def expect(self, pattern, typed=""):
        os.write(self.fd, typed.encode())
        shown, deadline = "", time.monotonic() + testlib.PATIENCE
        while not re.search(pattern, shown):
            assert time.monotonic() < deadline and select.select([self.fd], [], [], testlib.PATIENCE)[0], shown
            shown += os.read(self.fd, 65536).decode()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.fd)


def cli_sees_all_nodes(first, second):
    commands = b"".join(resp.encode("SET", "key:%d" % i, "x" * (i + 1)) for i in range(KEYS))
    assert "errors: 0, replies: %d" % KEYS in run("redis-cli", first, "--pipe", stdin=commands)
    assert sorted(run("redis-cli", second, "--scan").split()) == sorted("key:%d" % i for i in range(KEYS))
    assert run("redis-cli", second, "-3", "--scan", "--pattern", "*:17").split() == ["key:17"]
    assert re.search(r"Biggest string found .*key:199.* has 200 bytes", run("redis-cli", second, "--bigkeys"))
    assert "Sampled %d keys" % KEYS in run("redis-cli", first, "--memkeys")
    with Terminal(second, "--stat") as terminal:
        terminal.expect(r"\n%d +[\d.]+K +\d+ +0 +\d+ " % KEYS)
    with Terminal(first) as terminal:
        terminal.expect(r"127.0.0.1:\d+> ")
        terminal.expect(r"cursor \[MATCH pattern\] \[COUNT count\] \[TYPE type\]", "help scan\n")
        terminal.expect(r'"xxx"', "get key:2\n")


def exporter_reports_metrics(node):
    address = "127.0.0.1:%d" % testlib.free_ports(1)[0]
    command = ["prometheus-redis-exporter", "-redis.addr", "redis://127.0.0.1:%d" % node.port, "-web.listen-address", address,
               "-connection-timeout", "%ds" % testlib.PATIENCE, "-export-client-list", "-include-config-metrics", "-count-keys", "db0=key:1?"]
    with subprocess.Popen(command, env={"PATH": os.environ["PATH"]}, stderr=subprocess.PIPE, text=True) as exporter:
        try:
            testlib.wait_for(lambda: testlib.listens(int(address.split(":")[1])), "the exporter")
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://%s/metrics" % address, timeout=testlib.PATIENCE) as page:
                metrics = page.read().decode()
        finally:
            exporter.kill()
        log = exporter.stderr.read()
    assert "level=error" not in log, log
    for line in ("redis_up 1", 'redis_db_keys{db="db0"} ', 'redis_db_keys{db="db15"} 0', "redis_config_maxclients 1024",
                 'redis_commands_total{cmd="scan"}', "redis_memory_max_bytes 6.7108864e+07", "redis_slowlog_length",
                 'redis_keys_count{db="db0",key="key:1?"} 10', 'name="redis_exporter"'):
        assert line in metrics, (line, metrics)


def benchmark_runs(node):
    report = run("redis-benchmark", node, "-t", "ping,set,get,incr,mset", "-n", "200", "-c", "4", "-P", "8", "-r", "100", "--csv")
    assert re.findall(r'^"([A-Z_]+)', report, re.M) == ["PING_INLINE", "PING_MBULK", "SET", "GET", "INCR", "MSET"], report


def whole_table_is_described(node):
    for version in (2, 3):
        with resp.Resp(node.port, version=version) as client:
            commands, count, docs, pong = client.pipeline([["COMMAND"], ["COMMAND", "COUNT"], ["COMMAND", "DOCS"], ["PING"]])
            assert len(commands) == count == len(docs) // (4 - version) and pong == "PONG"
            assert {row[0]: row[1:6] for row in commands}[b"mset"] == [-3, ["write", "denyoom"], 1, -1, 2]
            assert {row[0]: row[2] for row in commands}[b"fcall"] == {row[0]: row[2] for row in commands}[b"eval"] == ["write", "movablekeys"]
            for words in (["MEMORY", "STATS"], ["MEMORY", "DOCTOR"], ["MEMORY", "MALLOC-STATS"], ["ROLE"], ["TIME"], ["LASTSAVE"], ["ACL", "CAT", "read"]):
                reply, pong = client.pipeline([words, ["PING"]])
                assert reply and not isinstance(reply, resp.Error) and pong == "PONG", (words, reply)


def wait_counts_replicas(first, second):
    """Half of the keys have their primary on the second node, and the others their replica."""
    with resp.Resp(first.port) as client:
        assert client.pipeline([["SET", "waited:%d" % i, "v"] for i in range(20)] + [["WAIT", 1, 0]])[-1] == 1
        before = first.stats()["cmd_set"]
        own = next(i for i in range(100) if client.call("SET", i, "v") and first.stats()["cmd_set"] != before)
        with second.standing_still():
            assert client.pipeline([["SET", own, "w"], ["WAIT", 1, 20]]) == ["OK", 0]
        assert client.call("WAIT", 1, 0) == 1


def logged_in(node, user):
    client = resp.Resp(node.port)
    assert client.call("AUTH", user, "pw") == "OK"
    return client


def permissions_are_those_of_memcached(node):
    with logged_in(node, "app") as app, resp.Resp(node.port) as admin:
        for line in ("SLOWLOG GET", "SLOWLOG RESET", "LATENCY RESET", "CLIENT KILL ID 1", "BGSAVE",
                     "CONFIG RESETSTAT", "CONFIG SET maxmemory 32mb", "CONFIG SET notify-keyspace-events KEA"):
            assert app.call(*line.split()).startswith("NOPERM "), line
        for line in ("SCAN 0", "KEYS app:*", "RANDOMKEY", "INFO", "DBSIZE", "CONFIG GET *", "COMMAND COUNT", "LATENCY LATEST"):
            assert not isinstance(app.call(*line.split()), resp.Error), line
        assert app.call("ACL", "WHOAMI") == b"app" and admin.call("ACL", "WHOAMI") == b"default"
        assert b" user=app " in admin.call("CLIENT", "LIST") and b" user=default " not in app.call("CLIENT", "LIST")
        assert admin.call("CLIENT", "KILL", "USER", "app") == 1
        assert app.file.read() == b""
        replies = admin.pipeline([["MULTI"], ["CLIENT", "KILL", "ID", admin.call("CLIENT", "ID"), "SKIPME", "no"], ["PING"], ["EXEC"]])
        assert replies[-1] == [1, "PONG"] and admin.file.read() == b""


def main():
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* all\napp %s read,write app:\n" % passwords.hashed("pw"))
        users.flush()
        # Exact counts need a cluster that never changes.
        with testlib.Cluster(2, ["-t", "2", "--users=" + users.name, "--failover=off", "--peer-timeout=30000"]) as cluster:
            cluster.wait_linked()
            cluster.wait_recovered()
            first, second = cluster.nodes
            cli_sees_all_nodes(first, second)
            exporter_reports_metrics(second)
            benchmark_runs(first)
            whole_table_is_described(first)
            wait_counts_replicas(first, second)
            permissions_are_those_of_memcached(second)


if __name__ == "__main__":
    main()
