"""t/lib/grouping.py: what the tests of `ringctl databases` share. CLUSTER is a restartable.Nodes."""

import contextlib
import threading
import time

import testlib
from resp import Error, Resp, encode
from ringctl_runner import run_ringctl

DB = 3
KEYS = [b"", b"{a}", b"{b}", b"x" * 300, b"y" * 300 + b"{c}", *(b"key:%d" % n for n in range(20))]


def connect(node):
    client = Resp(node.port)
    assert client.call("SELECT", DB) == "OK"
    return client


def call(node, *words):
    """Repeats a command until it gets no error."""
    def answer():
        with contextlib.suppress(EOFError, OSError), connect(node) as client:
            reply = client.call(*words)
            return None if any(isinstance(part, Error) for part in (reply if isinstance(reply, list) else [reply])) else [reply]
    return testlib.wait_for(answer, "an answer to %s" % words[0])[0]


def fill(node, value):
    def confirmed():
        with connect(node) as client:
            return client.pipeline([*(("SET", key, value) for key in KEYS), ("WAIT", 1, 5000)]) == ["OK"] * len(KEYS) + [1]
    testlib.wait_for(confirmed, "replicated writes")


def values(cluster):
    return {value for node in cluster.nodes if node.alive() for value in call(node, "MGET", *KEYS)}


def command(cluster, *words):
    node = next(node for node in cluster.nodes if node.alive())
    return [testlib.ringctl_path(), "-t", "60000", "-s", "127.0.0.1:%d" % node.port, "-S", cluster.secret.name, *map(str, words)]


def ringctl(cluster, *words):
    """Returns the exit status and all output."""
    done = run_ringctl(*command(cluster, *words)[1:], status=None, timeout=None)
    return done.returncode, done.output


def expect(cluster, words, status, text):
    found = ringctl(cluster, *words.split())
    assert found[0] == status and text in found[1], found


def change(cluster, verb):
    expect(cluster, f"databases {verb} {DB}", 0, f"database {DB} is " + ("grouped: primary n" if verb == "group" else "not grouped"))
    assert settings(cluster) == {str(DB) if verb == "group" else "none"}


def settings(cluster):
    return {node.stats("cluster")["grouped_databases"] for node in cluster.nodes if node.alive()}


def primary(cluster):
    name = cluster.ringctl("databases")["databases"][0]["primary"]
    return next(node for node in cluster.nodes if node.name == name)


def kill_under_transactions(cluster, victim):
    """Each transaction or script counts up all KEYS and a list. After kill -9 of VICTIM the counts are equal."""
    survivor = next(node for node in cluster.nodes if node is not victim)
    script = "for _, key in ipairs(ARGV) do redis.call('INCR', key) end return redis.call('RPUSH', KEYS[1], 'job')"
    commands = [("MULTI",), *(("INCR", key) for key in KEYS), ("RPUSH", "jobs", "job"), ("EXEC",), ("EVAL", script, 1, "jobs", *KEYS)]
    batch = b"".join(encode(*words) for words in commands)

    def work():
        with contextlib.suppress(EOFError, OSError), connect(victim) as client:
            for _ in range(100000):
                client.socket.sendall(batch * 4)
                for _ in commands * 4:
                    client.read()

    call(survivor, "DEL", "jobs")
    fill(survivor, 0)
    workers = [threading.Thread(target=work, daemon=True) for _ in range(3)]
    for worker in workers:
        worker.start()
    testlib.wait_for(lambda: call(survivor, "LLEN", "jobs") > 50, "transactions")
    time.sleep(cluster.chance.uniform(0.01, 0.05))  # LLEN was answered between two transactions
    victim.kill()
    for worker in workers:
        worker.join()
    testlib.wait_for(lambda: "~" in survivor.stats("cluster")["topology"], "the failover")
    call(survivor, "DEL", "nothing")
    counts = {int(value) for value in values(cluster)} | {call(survivor, "LLEN", "jobs")}
    assert len(counts) == 1, counts
