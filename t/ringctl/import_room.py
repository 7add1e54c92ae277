#!/usr/bin/env python3
"""`ringctl import` warns if a node or a pool has no room for the source, and says little if it is full."""

import os
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import journaled  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from following import Follower  # noqa: E402
from forms import full_story  # noqa: E402
from redis_servers import Redis  # noqa: E402

SMALL = ["-t", "1", "-m", "16", "-M"]
VALUE = 100 << 10


def fill(source, mib, prefix="key:", db=0):
    source.pipeline([("FLUSHALL",), ("SELECT", db), *[("SETRANGE", f"{prefix}{n}", VALUE - 1, "x") for n in range(int(mib * (1 << 20) / VALUE))],
                     ("SELECT", 0)])


def run_import(target, source, *options):
    return subprocess.run([testlib.ringctl_path(), "-s", f"127.0.0.1:{target.port}", "import", source.url, *options],
                          capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)


def warning(target, source, *options):
    done = run_import(target, source, "--dry-run", *options)
    assert done.returncode == 0 and done.stderr.count("may not fit") <= 1, done
    return done.stderr


def one_primary_with_headroom():
    """Three nodes hold what one holds, less an eighth if the ceiling is as low as -m. What passes the dry run does fit."""
    with journaled.Nodes(3, ["--durable", "--placement=single", "--memory-ceiling=16", *SMALL]) as cluster, Redis() as source:
        target = cluster.nodes[2]
        cluster.ringctl("wait")
        fill(source, 14)
        assert "on node n0, which has room for 13." in warning(target, source)
        fill(source, 11)
        assert warning(target, source) == ""
        done = run_import(target, source, "--strict")
        assert (done.returncode, done.stderr) == (0, ""), done
        fill(source, 4, "more:")
        assert "on node n0, which has room for 2." in warning(target, source)


def one_key_fills_the_target():
    with journaled.Nodes(3, ["--profile=redis", *SMALL]) as cluster, Redis() as source:
        cluster.ringctl("wait")
        for _ in range(120):
            source.pipeline([("RPUSH", "queue", *(os.urandom(1000) for _ in range(100)))])
        assert warning(cluster.nodes[0], source, "--strict") == ""
        done = run_import(cluster.nodes[0], source, "--strict")
        assert (done.returncode, done.stderr) == (0, ""), done


def grouped_databases_and_hash_tags():
    with testlib.Cluster(3, ["--replicas=0", "--hash-tags", *SMALL]) as cluster, Redis() as source:
        target = cluster.nodes[0]
        subprocess.run([testlib.ringctl_path(), "-s", f"127.0.0.1:{target.port}", "-S", cluster.secret.name, "databases", "group", "1"],
                       capture_output=True, timeout=testlib.PATIENCE, check=True)
        fill(source, 20, "{tag}")
        assert "room for 16.0 MiB" in warning(target, source)
        fill(source, 20)
        assert warning(target, source) == "" and "room for 16.0 MiB" in warning(target, source, "--redis-db=1")
        fill(source, 20, db=1)
        assert "room for 16.0 MiB" in warning(target, source)
        with Follower(target.port, source.url) as follower:
            follower.wait_output("may not fit: it needs about")  # "about": before the first key


@full_story
def weights():
    ports, secret = testlib.free_ports(4), testlib.Secret()
    common = ["--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d*9" % tuple(ports), "--secret=" + secret.name, "--replicas=0", *SMALL]
    with testlib.Node(ports[0], ["--node=a", *common]) as a, testlib.Node(ports[2], ["--node=b", *common]), Redis() as source:
        fill(source, 22)
        testlib.wait_for(lambda: "on node b, which has room for 16.0 MiB" in warning(a, source), "the warning")
        fill(source, 14)
        assert warning(a, source) == ""


def pools():
    options = ["-t", "1", "-m", "32", "-M", "--pool=small,prefix=s%20,max=8m", "--pool=kept,prefix=s%20k,min=20m"]
    with testlib.ringcached(options) as target, Redis() as source:
        fill(source, 9, "s ", db=2)
        assert "in pool small on the target, which has room for 8.0 MiB" in warning(target, source)
        fill(source, 14, "s k")
        assert warning(target, source) == ""
        fill(source, 14)
        assert "in pool default on the target, which has room for 12.0 MiB" in warning(target, source)


@full_story
def a_full_target_gets_few_lines():
    with testlib.ringcached(["-t", "1", "-m", "8", "-M"]) as target, Redis() as source:
        fill(source, 20)
        with Follower(target.port, source.url) as follower:
            follower.wait_output("ringctl config set memory-limit")
            summary = follower.finish(1, "keys that the target refuses: ")
            assert follower.output().count("cannot copy key") == 3 and follower.output().count("ringctl: ") < 12, follower.output()
        assert summary["doubtful"] > len(summary["doubtful_keys"]) == 100, summary
        with testlib.Server("-s", f"127.0.0.1:{target.port}", "import", "--follow", "--flush", source.url,
                            program=testlib.ringctl_path(), listen=False, user=None, verbose=0) as text:
            text.wait_output("incomplete: ")
            text.process.send_signal(signal.SIGINT)
            assert text.wait() == 1 and text.output().count("may not fit") == 1, text.output()
            assert "--json lists up to 100 keys" in text.output() and "Then start again with --flush" in text.output(), text.output()
        done = run_import(target, source, "--redis-db=1")
        assert "is full" in done.stdout and len((done.stdout + done.stderr).splitlines()) < 20, done


if __name__ == "__main__":
    if not shutil.which("redis-server"):
        testlib.skip("redis-server is not installed")
    voting.run([one_primary_with_headroom, one_key_fills_the_target,
                grouped_databases_and_hash_tags, weights, pools, a_full_target_gets_few_lines], __doc__)
