#!/usr/bin/python3
"""A cluster that an earlier release set up with `ringctl init queue` starts from its files. This needs no git history.

    stored_init.py [--only NAME]
    stored_init.py --make VERSION    writes init-VERSION.tar.xz with that release; run it in the source root

The nodes have changed cluster users, retained history and a database above 15, so their journals and their backup have
format 4. They end with kill -9. Certificates expire, so the archive has none, and the test uses new ones.
"""

import shutil
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "users")]

import release
import stored_samples
import testlib
import voting
from queue_nodes import Queue
from resp import Resp
from ringctl_runner import run_ringctl

VERSIONS = ["0.5.0"]
JOBS = [b"job%d" % n for n in range(1000)]
DATABASES = "0", "500"


def save_snapshot(queue, node):
    def retained():
        return list(Path(queue.files, node.name, "data/retained").glob("journal-*"))
    assert queue.call(node, "SAVE") == "OK"
    testlib.wait_for(retained, "retained history")


def make(version):
    ringctl = release.programs(version) + "/ringctl/ringctl"
    queue = Queue(ringctl, program=release.server(version))
    for path in queue.files.glob("n?/ringcached.conf"):
        path.write_text(path.read_text() + "databases 1024\n")
    with queue, queue.login(queue.third, "ops") as c:
        for name in "added", "removed":
            queue.add_user(queue.primary, name)
        assert c.call("ACL", "DELUSER", "removed") == 1
        assert c.call("RPUSH", "deleted", *JOBS) == len(JOBS)
        time.sleep(2)
        (queue.files / "before-the-delete").write_text(time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()))
        time.sleep(2)
        assert c.call("DEL", "deleted") == 1
        for database in DATABASES:
            assert c.pipeline([("SELECT", database), ("RPUSH", "q", *JOBS, "taken")]) == ["OK", len(JOBS) + 1]
        save_snapshot(queue, queue.primary)
        for database in DATABASES:
            assert c.pipeline([("SELECT", database), ("BRPOP", "q", 0)]) == ["OK", [b"q", b"taken"]]
        queue.run_ringctl("backup", queue.files / "queue.rcb", program=ringctl)
        voting.power_off(*queue.nodes)
        for path in *queue.files.rglob("*.pem"), *queue.files.rglob("*.key"):
            path.unlink()
        stored_samples.pack(queue.files, "init", version)


def expect_jobs(c):
    for database in DATABASES:
        assert c.pipeline([("SELECT", database), ("LRANGE", "q", 0, -1)]) == ["OK", JOBS]


def the_nodes_start(path, _):
    assert max(segment.read_bytes()[8] for segment in Path(path).glob("n?/data/journal-*.log") if segment.stat().st_size) == 4
    queue = Queue()
    servers = queue.read("admin/servers.conf")
    shutil.copytree(path, queue.files, dirs_exist_ok=True)
    (queue.files / "admin/servers.conf").write_text(servers + "\n")
    for directory in queue.files.glob("n?/data"):
        (directory / "moved").touch()
    with queue:
        for node in queue.nodes:
            for name in "app", "added":
                with queue.login(node, name) as c:
                    expect_jobs(c)
            assert b"removed" not in queue.call(node, "ACL", "USERS")
        assert not list(queue.files.glob("n?/data/set-aside-*"))
        run_ringctl("init", "renew", f"--dir={queue.files}")


def the_backup_and_the_history_are_restored(path, _):
    assert Path(path, "queue.rcb").read_bytes()[8] == 4
    with testlib.ringcached(["--profile=redis", "--databases=1024", "-m", "64", "-t", "1"]) as server, Resp(server.port) as c:
        run_ringctl("restore", Path(path, "queue.rcb"), at=server.port)
        expect_jobs(c)
        assert c.call("FLUSHALL", "SYNC") == "OK"
        run_ringctl("restore", "--until=" + Path(path, "before-the-delete").read_text(), *Path(path).glob("n?/data"), at=server.port)
        assert c.pipeline([("SELECT", 0), ("KEYS", "[dq]*"), ("LRANGE", "deleted", 0, -1)]) == ["OK", [b"deleted"], JOBS]


def main():
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
        return
    arguments = testlib.arguments_of(__doc__)
    for version in VERSIONS:
        testlib.tell([the_nodes_start, the_backup_and_the_history_are_restored], arguments, lambda _: stored_samples.unpack("init", version))


if __name__ == "__main__":
    main()
