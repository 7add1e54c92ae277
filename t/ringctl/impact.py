#!/usr/bin/python3
"""A change that would evict items or refuse writes says how many, and asks first at a terminal.

Each estimate is compared with what the server then does."""

import json
import os
import pty
import re
import select
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
from ringctl_runner import ringctl_command, run_ringctl  # noqa: E402

VALUE = b"x" * 900
COUNT = 24000  # 22 MB
KEYS = [b"%s:%d" % (b"page" if n % 2 else b"user", n) for n in range(COUNT)]


def filled(*options):
    server = testlib.ringcached(["-m", "64", "-t", "1", *options])
    restartable.write(server, KEYS, VALUE, replicas=0)
    return server


def items(server):
    return int(server.stats()["curr_items"])


def impact(server, *words, **options):
    return json.loads(run_ringctl("--json", *words, at=server.port, **options).stdout)["impact"]


def assert_quiet(server, *words, **options):
    assert run_ringctl(*words, at=server.port, **options).stderr == ""


def await_loss(count, estimate):
    """COUNT returns the items that are left."""
    testlib.wait_for(lambda: abs(COUNT - count() - estimate) < 0.12 * estimate, f"the eviction of about {estimate} items")


def at_terminal(server, answer, *words, stderr=None, secret=None):
    """Returns the exit status and the screen. With an ANSWER of None, no question may come."""
    screen, terminal = pty.openpty()
    command = ["setsid", "-wc", *ringctl_command(*words, at=server.port, secret=secret)]
    shown = b""
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=stderr or terminal) as process:
        while process.poll() is None or select.select([screen], [], [], 0)[0]:
            if select.select([screen], [], [], 0.05)[0]:
                shown += os.read(screen, 4096)
                if shown.endswith(b"Type yes to accept this: "):
                    os.write(screen, answer or b"\n")
    os.close(screen)
    os.close(terminal)
    assert (b"Type yes" in shown) == (answer is not None), shown
    return process.returncode, shown.decode()


def a_lower_limit_asks_first():
    with filled() as server:
        dry = run_ringctl("config", "set", "memory-limit", "8", "--dry-run", at=server.port)
        assert re.search(r"will evict about 1[45],\d{3} of 24,000 items", dry.stderr), dry
        assert "8 means 8 megabytes; for gigabytes, write 8g" in dry.stderr, dry
        assert "write 8g" not in run_ringctl("-n", "config", "set", "maxmemory", "8mb", at=server.port).stderr
        assert "write 8g" in run_ringctl("-n", "config", "set", "MEMORY_LIMIT=8", at=server.port).stderr
        apart = run_ringctl("-n", "config", "set", "memory-limit", "1", "GB", "idle_timeout=2", "min", "threads", "2", at=server.port)
        assert apart.stderr == "" and "memory-limit 1024 megabytes" in apart.stdout and "idle_timeout 120" in apart.stdout, apart
        for stderr in None, subprocess.DEVNULL:
            status, shown = at_terminal(server, b"\n", "config", "set", "memory-limit", "8", stderr=stderr)
            assert status == 1 and "of 24,000 items" in shown, shown
        assert at_terminal(server, None, "config", "set", "memory-limit", "8", "--dry-run")[0] == 0
        assert at_terminal(server, None, "config", "set", "memory-limit", "32")[0] == 0
        assert items(server) == COUNT

        estimate = impact(server, "-n", "config", "set", "memory-limit", "16")["evicted_items"]
        assert at_terminal(server, b"yes\n", "config", "set", "memory-limit", "16")[0] == 0
        await_loss(lambda: items(server), estimate)
        assert "will evict" in at_terminal(server, None, "config", "set", "memory-limit", "12", "--yes")[1]

        # Scripts have no --yes.
        assert "will evict" in run_ringctl("config", "set", "memory-limit", "8", at=server.port).stderr
        assert server.stats()["limit_maxbytes"] == str(8 << 20)


def unset_returns_to_a_lower_limit():
    with testlib.ringcached(["-m", "8", "-t", "1"]) as server:
        assert_quiet(server, "config", "set", "memory-limit", "64")
        restartable.write(server, KEYS, VALUE, replicas=0)
        estimate = impact(server, "config", "unset", "memory-limit")["evicted_items"]
        await_loss(lambda: items(server), estimate)

        restartable.write(server, KEYS, VALUE, replicas=0)
        assert impact(server, "-n", "config", "set", "eviction", "noeviction")["refusing_nodes"] == [f"127.0.0.1:{server.port}"]
        assert_quiet(server, "-n", "config", "set", "eviction", "lru")


def refusals_are_announced():
    with filled("-M") as server, server.connect() as c:
        assert "from the command line" in run_ringctl("config", "get", "eviction", at=server.port).stdout
        done = run_ringctl("config", "set", "memory-limit", "8m", at=server.port)
        assert re.search(r"will refuse writes that add data on \S+: 24,000 items take 2\d\.\d MiB .* would be 8.0 MiB", done.stderr), done
        assert "will evict" not in done.stderr
        assert c.ask(restartable.sets([b"new"], 20 * VALUE)[0]).startswith(b"SERVER_ERROR out of memory")
        assert_quiet(server, "config", "set", "memory-limit", "12")
        assert "evict up to" in run_ringctl("-n", "config", "set", "eviction", "volatile-lru", at=server.port).stderr
        assert "refuse new connections" in run_ringctl("-n", "config", "set", "conn-limit", "1", at=server.port).stderr
        estimate = impact(server, "config", "set", "eviction", "lru")["evicted_items"]
        await_loss(lambda: items(server), estimate)


def pools_count_their_own_keys():
    with filled() as server:
        assert_quiet(server, "pools", "set", "carts", "--prefix=cart:", "--max=4m")
        assert_quiet(server, "pools", "set", "users", "--prefix=user:", "--max=50%", "--eviction=noeviction")
        testlib.wait_for_value(lambda: server.stats("pools")["pools:users:items"], str(COUNT // 2), "the move into the pool")
        assert "to the pool users" in run_ringctl("-n", "pools", "set", "users", "--max=6m", at=server.port).stderr
        assert "to the pool users" in run_ringctl("-n", "config", "set", "memory-limit", "20", at=server.port).stderr
        assert "max" in run_ringctl("-n", "pools", "set", "users", "--max=lots", at=server.port, status=1).stderr

        change = "pools", "set", "pages", "--prefix=page:", "--max=4m"
        assert "nothing was changed" in run_ringctl("--dry-run", *change, at=server.port).stdout
        assert at_terminal(server, b"no\n", *change)[0] == 1
        assert "pages" not in run_ringctl("pools", "list", at=server.port).stdout
        estimate = impact(server, *change)["evicted_items"]
        await_loss(lambda: items(server), estimate)

        assert_quiet(server, "pools", "set", "default", "--max=8m")
        assert "will evict" in run_ringctl("-n", "pools", "remove", "users", at=server.port).stderr


def hidden_keys_do_not_stop_a_change():
    change = "pools", "set", "pages", "--prefix=page:", "--max=4m"
    with filled("-X") as server:
        assert "may refuse writes" in run_ringctl("-n", *change, "--eviction=noeviction", at=server.port).stderr
        assert "will evict up to" in run_ringctl(*change, at=server.port).stderr
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o755)
        run_ringctl("--users", directory + "/users", "users", "add", "operator", "administer", input=b"long-password\n")
        os.chmod(directory + "/users", 0o644)
        with testlib.ringcached(["-t", "1", f"--users={directory}/users"]) as server:
            assert "pool pages" in run_ringctl(*change, at=f"redis://operator:long-password@127.0.0.1:{server.port}").stdout


def a_cluster_counts_each_key_once():
    with testlib.Cluster(3, ["-m", "20", "-t", "1"]) as cluster:
        node, login = cluster.nodes[0], dict(secret=cluster.secret)
        restartable.write(node, KEYS, VALUE)
        status, shown = at_terminal(node, b"\n", "nodes", "remove", "n2", **login)
        assert status == 1 and re.search(r"n0 will evict items, about [\d,]+ of 24,000", shown), shown
        assert at_terminal(node, b"\n", "replicas", "2", **login)[0] == 1
        assert_quiet(node, "-n", "config", "set", "min-replicas", "1", **login)

        result = impact(node, "config", "set", "memory-limit", "8", **login)
        assert result["items"] == COUNT, result
        testlib.wait_for(lambda: all(int(one.stats()["bytes"]) <= 8 << 20 for one in cluster.nodes), "the lower limit")
        await_loss(lambda: sum(map(items, cluster.nodes)) / 2, result["evicted_items"])

        cluster.nodes[2].stop()
        testlib.wait_for(lambda: node.stats("cluster")["n2:state"] == "unreachable", "the node's exit")
        done = run_ringctl("-n", "config", "set", "min-replicas", "1", at=node.port, **login)
        assert re.search(r"will refuse the writes of [5-7]\d% of the keys", done.stderr), done


def too_few_replicas_are_announced():
    with testlib.Cluster(2, ["-t", "1", "--min-replicas=1"]) as cluster:
        status, shown = at_terminal(cluster.nodes[0], b"\n", "replicas", "0", secret=cluster.secret)
        assert status == 1 and "will refuse the writes of 100% of the keys" in shown, shown


if __name__ == "__main__":
    testlib.run_each([a_lower_limit_asks_first, unset_returns_to_a_lower_limit, refusals_are_announced, pools_count_their_own_keys,
                      hidden_keys_do_not_stop_a_change, a_cluster_counts_each_key_once, too_few_replicas_are_announced],
                     testlib.arguments_of(__doc__), lambda story: story())
