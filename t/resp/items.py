"""t/resp/items.py: databases, long keys and expiries in milliseconds survive restarts, a backup, and
the trip to a replica and back."""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import modes  # noqa: E402
import testlib  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

AT = (int(time.time()) + 86400) * 1000 + 123
KEYS = [b"", b"plain", b"\xf5\n\xc1\x81k", b"{tag}a", b"x" * 300 + b"{tag}", b"y" * 65536]
TRANSIT_MS = 11000  # the most that a replica adds to an expiry


def items():
    """Database, key, value and expiry; -1 is none."""
    for db in 0, 1, 15:
        for n, key in enumerate(KEYS):
            yield db, key, b"%d:%d" % (db, n), AT + 173 * n
        yield db, b"lasting", b"v", -1
        yield db, b"z" * 1000, b"large" * 20000, AT + 876


def fill(server):
    with Resp(server.port) as client:
        for db, key, value, at in items():
            client.call("SELECT", db)
            if db == 1 or at < 0:
                assert client.call("SET", key, value) == "OK"
                assert at < 0 or client.call("PEXPIREAT", key, at) == 1
            else:
                assert client.call("SET", key, value, "PXAT", at) == "OK"


def wrong(server, late=0):
    """The items that SERVER does not have as they were set."""
    found = []
    with Resp(server.port) as client:
        for db, key, value, at in items():
            _, got, expiry = client.pipeline([("SELECT", db), ("GET", key), ("PEXPIRETIME", key)])
            if got != value or not isinstance(expiry, int) or not at <= expiry <= at + (late if at > 0 else 0):
                found.append((db, key[:10], str(got)[:40], expiry, at))
    return found


def ringctl(server, *arguments):
    run_ringctl("-t", "60000", *arguments, at=server.port, timeout=None)


def memory_file(directory):
    with testlib.Server("-t", "1", "-m", "16", "-e", f"{directory}/items") as server:
        fill(server)
        for _ in range(2):
            assert server.stop() == 0
            server.start()
            assert wrong(server) == [], wrong(server)


def journal_and_backup(directory):
    with testlib.Server("-t", "1", "-m", "16", f"--data-dir={directory}/journal", "--sync=always") as server:
        fill(server)
        for _ in range(2):
            server.restart()
            assert wrong(server) == [], wrong(server)
        ringctl(server, "backup", f"{directory}/backup")
    with testlib.Server("-t", "1", "-m", "16") as server:
        ringctl(server, "restore", f"{directory}/backup")
        assert wrong(server) == [], wrong(server)


def memcached_commands(_directory):
    with testlib.Server("-t", "1") as server, Resp(server.port) as client:
        old = server.connect()
        assert old.ask(b"set n 7 0 1\r\n9\r\n") == b"STORED\r\n"
        assert client.call("PEXPIREAT", "n", AT) == 1
        assert old.ask(b"incr n 1\r\n") == b"10\r\n"
        assert old.ask(b"append n 0 0 1\r\n0\r\n") == b"STORED\r\n"
        assert old.ask(b"mg n f\r\n") == b"HD f7\r\n"
        assert client.pipeline([("GET", "n"), ("PEXPIRETIME", "n")]) == [b"100", AT]
        assert old.ask(b"touch n 0\r\n") == b"TOUCHED\r\n"
        assert client.call("PTTL", "n") == -1
        assert client.call("PEXPIRE", "n", 1) == 1
        testlib.wait_for(lambda: old.ask(b"mg n\r\n") == b"EN\r\n", "the expiry")
        for words in b"p", b"p1x", b"p-1", b"p" + b"9" * 19, b"p1 p1", b"d", b"b b", b"x":
            assert old.ask(b"restore k 0 0 1 %s\r\nv\r\n" % words).startswith(b"CLIENT_ERROR"), words


def replicas(_directory):
    """Without failovers n0 stays a primary, and gets its items back by a resync."""
    options = ["-t", "1", "-m", "16", "--hash-tags", "--failover=off", "--peer-timeout=60000"]
    with testlib.Cluster(2, options) as cluster:
        first, second = cluster.nodes
        cluster.wait_linked()
        # Slots require an early tag in a long key.
        long_key = "{tag}" + "b" * 300 if modes.MODE == "slots" else "b" * 300 + "{tag}"
        assert len({cluster.ringctl("ring", f"--redis-db={db}", key)["point"]
                    for db, key in ((0, "tag"), (0, "a{tag}"), (9, long_key))}) == 1
        with Resp(first.port) as client:
            testlib.wait_for(lambda: client.call("DEL", "plain") == 0, "Redis writes")
        fill(first)
        done = subprocess.run([testlib.ringctl_path(), "-t", "60000", "-s", f"127.0.0.1:{first.port}", "-S", cluster.secret.name, "downgrade"],
                              capture_output=True, text=True, check=False)
        obstacle = modes.MODE if modes.MODE and not modes.FLASH else "--hash-tags"
        assert done.returncode == 1 and obstacle in done.stderr, done
        count = str(len(list(items())))
        testlib.wait_for(lambda: all(node.stats()["curr_items"] == count for node in cluster.nodes), "replicas")
        with Resp(first.port) as client:
            for db, key, _, at in items():
                assert at < 0 or client.pipeline([("SELECT", db), ("PEXPIREAT", key, at)]) == ["OK", 1]
            assert client.call("WAIT", 1, 0) == 1
        first.restart()
        testlib.wait_for(lambda: wrong(second, 2 * TRANSIT_MS) == [], "the items that n0 had")
        assert second.stop() == 0
        first.restart()
        with Resp(first.port) as client:
            assert client.call("PUBSUB", "NUMPAT") == 0, "with --hash-tags, a member that is down cannot run release 0.2.0"


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in memory_file, journal_and_backup, memcached_commands, replicas:
        if testlib.is_selected(story, arguments):
            with tempfile.TemporaryDirectory() as directory:
                Path(directory).chmod(0o777)
                story(directory)


main()
