#!/usr/bin/python3
"""--sidecar with real processes: clients, faults, users and credentials. --crowd=300 is the long form."""

import base64
import contextlib
import os
import signal
import socket
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import sized  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Error, Resp  # noqa: E402

KEYS = [b"app:%d" % n for n in range(20)]
LARGE = b"x" * 700000
STORED = b"STORED\r\n"
FORBIDDEN = b"CLIENT_ERROR not permitted\r\n"
FOLDER = tempfile.TemporaryDirectory()


def file_of(name, text):
    path = Path(FOLDER.name, name)
    path.touch(0o600)
    path.write_text(text)
    return str(path)


def derive(secret, name="sidecar.secret"):
    status, text = testlib.run("-S", secret, "sidecar-secret", program=testlib.ringctl_path())
    assert status == 0 and Path(secret).read_text() not in text, text
    return file_of(name, text)


def sidecar_of(cluster, *options, secret=None, **more):
    return testlib.Server("--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + (secret or derive(cluster.secret.name)), *options, **more)


def wait_stat(server, name, value, group="sidecar"):
    testlib.wait_for(lambda: server.stats(group)[name] == str(value), lambda: "%s = %s in %s" % (name, value, server.stats(group)))


def is_disconnected(client):
    try:
        client.read()
    except (EOFError, ConnectionError):
        return True
    return False


# ---------------------------------------------------------------- clients

def memcached_and_rest(sidecar, node):
    near, far = sidecar.connect(), node.connect()
    for value in (b"one", LARGE, b"two"):
        assert all(near.set(key, value) == STORED and near.get(key) == far.get(key) == value for key in KEYS[:6])
    assert near.ask(b"wait 1 30000\r\n").split()[-1] == b"1"
    testlib.wait_for(lambda: near.get(KEYS[0]) == b"two" and sidecar.stats("near")["hits"] != "0", "a local hit")
    assert far.set(KEYS[0], b"three") == STORED and near.get(KEYS[0]) == b"three"
    assert near.ask(b"config get cluster\r\n", b"END\r\n").split(b"\n")[2] == b"127.0.0.1|127.0.0.1|%d" % sidecar.port
    for flush in (b"flush_prefix app:", b"flush_all"):
        assert near.ask(b"set app:0 0 0 1\r\nx\r\n%s\r\nget app:0\r\n" % flush, b"END\r\n") == STORED + b"OK\r\nEND\r\n"
        assert not any(map(far.get, KEYS))
    port = web.ready_http_port(sidecar)
    assert web.ask(port, "/v1/cache/rest", "PUT", b"value")[0] == 204 and far.get(b"rest") == b"value"
    assert b"\nringcache_sidecar_reachable_nodes 3\n" in web.ask(port, "/metrics")[2]
    assert sidecar.stats()["curr_items"] == "0" and sidecar.stats("cluster")["nodes"] == "3" and not voting.children_of(sidecar)


def redis(sidecar, node):
    with Resp(sidecar.port) as near, Resp(node.port) as far:
        assert near.call("FLUSHALL") == "OK"
        assert near.pipeline([["MULTI"], *(["INCR", key] for key in KEYS), ["EXEC"]])[-1] == [1] * 20
        assert near.call("WAIT", 1, 30000) == 1
        assert near.call("WATCH", KEYS[0]) == "OK" and far.call("INCR", KEYS[0]) == 2
        assert near.pipeline([["MULTI"], ["INCR", KEYS[1]], ["EXEC"]])[-1] is None
        assert near.call("DBSIZE") == 20 and set(near.call("KEYS", "*")) == set(KEYS)
        assert isinstance(near.call("CLUSTER", "SLOTS"), Error)
        sha = far.call("SCRIPT", "LOAD", "redis.call('publish', 'c', 'm'); return redis.call('mget', unpack(KEYS))")
        if "LuaJIT" not in str(sha):
            assert near.call("EVALSHA", sha, 19, *KEYS[1:]) == [b"1"] * 19 and near.call("EVALSHA", sha, 1, KEYS[0]) == [b"2"]
        near.send("BLPOP", "queue", 0)
        assert far.call("RPUSH", "queue", "job") == 1 and near.read() == [b"queue", b"job"]
        assert near.pipeline([["MULTI"], ["FLUSHDB"], ["PUBSUB", "NUMPAT"], ["DBSIZE"], ["EXEC"]])[-1] == ["OK", 0, 0]


def transactions(sidecar, node):
    """The keys have several primaries, and one node coordinates."""
    with Resp(sidecar.port, version=3) as near, Resp(node.port) as far:
        for changed in (None, *KEYS[:6]):
            assert near.call("WATCH", *KEYS[:3]) == near.call("WATCH", *KEYS[3:6]) == "OK"
            assert not changed or far.call("SET", changed, 1) == "OK"
            assert near.pipeline([["MULTI"], ["MSET", *KEYS], ["EXEC"]])[-1] == (None if changed else ["OK"])
        assert near.pipeline([["WATCH", *KEYS], ["MULTI"], ["EXEC"]])[-1] == []
        assert near.call("DEL", *KEYS) == 13 and near.call("SADD", KEYS[0], *range(1000)) == 1000
        for old, new in zip(KEYS, KEYS[1:6]):
            assert near.call("RENAME", old, new) == "OK"
        assert near.call("SUNIONSTORE", *KEYS) == far.call("SCARD", KEYS[0]) == 1000 and near.call("DEL", *KEYS) == 2
        assert near.call("XREAD", "BLOCK", 1, "STREAMS", *KEYS[:6], *"$" * 6) is None
        shas = [far.call("SCRIPT", "LOAD", "for _, k in ipairs(ARGV) do redis.call('incr', k) end return %d" % n) for n in range(3)]
        if "LuaJIT" not in str(shas):
            assert near.call("EVALSHA", "0" * 40, 2, *KEYS).startswith("NOSCRIPT") and near.call("EVALSHA", shas[0], 1, "k", *KEYS) == 0
            assert near.pipeline([["MULTI"], *(["EVALSHA", sha, 0, *KEYS] for sha in shas[1:]), ["EXEC"]])[-1] == [1, 2]
            assert near.call("WAIT", 1, 30000) == 1 and far.call("MGET", *KEYS) == [b"3"] * 20
            slow_log = ("EVAL", "return redis.call('slowlog', 'get')", 1, "k")
            assert isinstance(far.call(*slow_log), list) and "not allowed from script" in near.call(*slow_log)
        assert near.call("CLIENT", "TRACKING", "ON") == "OK"
        near.pipeline([["MULTI"], ["MGET", *KEYS], ["EXEC"]])
        far.call("MSET", *(word for key in KEYS for word in (key, 0)))
        stale = set(KEYS)
        while stale:
            stale -= set(near.read()[1] or KEYS)


def pubsub(sidecar, node):
    with Resp(sidecar.port) as near, Resp(node.port) as far, Resp(sidecar.port) as one, Resp(sidecar.port, version=3) as many:
        assert one.call("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert many.call("PSUBSCRIBE", "n*") == [b"psubscribe", b"n*", 1]
        payloads = [*KEYS, LARGE, b"", LARGE, LARGE]
        for publisher in (near, far):
            assert publisher.call("PUBSUB", "NUMSUB", "news") == [b"news", 1]
            assert publisher.pipeline([["PUBLISH", "news", payload] for payload in payloads]) == [2] * len(payloads)
            for payload in payloads:
                assert one.read() == [b"message", b"news", payload] and many.read() == [b"pmessage", b"n*", b"news", payload]
        one.send("SUBSCRIBE", *range(600))
        assert [one.read()[2] for _ in range(600)][-1] == len(near.call("PUBSUB", "CHANNELS")) == 601
        one.send("UNSUBSCRIBE")
        assert [one.read()[2] for _ in range(601)][-1] == 0 and far.call("PUBSUB", "CHANNELS") == []
        events = ("CONFIG", "SET", "notify-keyspace-events", "E$")
        assert "set this on a node" in near.call(*events) and far.call(*events) == "OK"
        testlib.wait_for(lambda: near.call(*events) == "OK", "the cluster's setting at the sidecar")
        assert one.call("SUBSCRIBE", "__keyevent@0__:set")[2] == 1
        assert near.call("SET", "k", "v") == "OK" and one.read()[2] == b"k"
        with sidecar.standing_still():
            assert far.call("PUBLISH", "news", "nobody waits") == 1 and far.call("FLUSHALL") == "OK"
    wait_stat(node, "subscriptions", 0, "pubsub")


def crowd(cluster, count):
    with contextlib.ExitStack() as stack:
        sidecars = [stack.enter_context(sidecar_of(cluster, "-m", "8", secret=cluster.secret.name)) for _ in range(count)]
        wait_stat(cluster.nodes[1], "attached", count)
        for sidecar in sidecars:
            voting.wait_writable([sidecar])
        for sidecar in sidecars:
            sidecar.kill()
    wait_stat(cluster.nodes[1], "links", 0)


def clients(arguments):
    with testlib.Cluster(3, ["-t", "2", "--scripts"]) as cluster:
        cluster.wait_linked()
        with sidecar_of(cluster, "-t", "2", "--scripts", "--http=127.0.0.1:0") as sidecar:
            for node in cluster.nodes:
                wait_stat(node, "links", 2)
            wait_stat(sidecar, "reachable_nodes", 3)
            for part in (memcached_and_rest, redis, transactions, pubsub):
                part(sidecar, cluster.nodes[1])
        narrower_at_the_sidecar(cluster)
        crowd(cluster, arguments.crowd)
        assert cluster.stats("sidecar")["violations"] == 0


# ---------------------------------------------------------------- faults

def hangs(_):
    """A lock that a paused sidecar held would outlast this test."""
    increments = [["MULTI"], *(["INCR", key] for key in KEYS), ["EXEC"]]
    script = ["EVAL", "for _, k in ipairs(ARGV) do redis.call('incr', k) end", 0, *KEYS]
    options = ["-t", "1", "--scripts", "--peer-timeout=60000"]
    with testlib.Cluster(3, options) as cluster, sidecar_of(cluster, *options) as sidecar, Resp(cluster.port) as far:
        wait_stat(sidecar, "reachable_nodes", 3)
        voting.wait_writable([sidecar])
        for commands in sized(1, 3) * (increments, [["WATCH", "a", "b", "c"], *increments], [script], [["BLPOP", *"abcdef", 0.001]]):
            with Resp(sidecar.port) as near:
                for command in commands * 30:
                    near.send(*command)
                near.read()
                with sidecar.standing_still():
                    assert len(set(far.pipeline(increments)[-1])) == 1 and far.call("DEL", *"abcdef") == 0
        with contextlib.ExitStack() as stack:
            for _ in range(8):
                stack.enter_context(Resp(sidecar.port)).send("BLPOP", "queue", 0)
            near = stack.enter_context(Resp(sidecar.port))
            testlib.wait_for(lambda: b"blocked_clients:8" in near.call("INFO", "clients"), "blocked clients")
            with sidecar.standing_still():
                assert far.call("RPUSH", "queue", "job") == 1 and far.call("LPOP", "queue") == b"job"


def waits(_):
    """WAIT covers the nodes that the coordinator has written to, whichever node coordinates."""
    with testlib.Cluster(4, ["-t", "1", "--failover=off"]) as cluster, sidecar_of(cluster) as sidecar, contextlib.ExitStack() as stack:
        cluster.wait_linked()
        wait_stat(sidecar, "reachable_nodes", 4)
        pairs = [word for n in range(100) for word in (n, n)]
        writers = [stack.enter_context(Resp(sidecar.port)) for _ in range(8)]
        for key, near in zip(KEYS, writers):
            assert near.pipeline([["MSET", key, 1, *pairs], ["WAIT", 1, 30000], ["MSET", key, 2, *pairs]]) == ["OK", 1, "OK"]
        cluster.nodes.pop().kill()
        assert [near.call("WAIT", 1, 100) for near in writers] == [0] * 8


def follows_the_cluster(_):
    """It starts first, sees a failover, and then a new cluster with a lower epoch and other addresses."""
    secret, ports = testlib.Secret(), testlib.free_ports(8)
    places = ["127.0.0.1:%d/%d" % pair for pair in zip(ports[::2], ports[1::2])]

    def start(*numbers):
        peers = ",".join("n%d=%s" % (i % 3, places[i]) for i in numbers)
        return [testlib.Node(ports[2 * i], ["-t", "1", "--peers=" + peers, "--secret=" + secret.name]) for i in numbers]

    with testlib.Server("--sidecar", "--join=%s,%s" % (places[0], places[3]), "--secret=" + derive(secret.name)) as sidecar:
        wait_stat(sidecar, "health", "link_down", "")
        assert testlib.run("-s", str(sidecar.port), "ready", program=testlib.ringctl_path())[1] == "not ready: link_down\n"
        nodes = start(0, 1, 2)
        testlib.wait_for(lambda: all(node.wait_serving().votes() for node in nodes), "nodes that vote")
        voting.wait_healthy(nodes)
        voting.wait_writable([sidecar])
        nodes[0].kill()
        voting.wait_writable([sidecar])
        with Resp(sidecar.port) as subscriber:
            assert subscriber.call("SUBSCRIBE", "news")[2] == 1 and all(map(sidecar.connect().get, voting.KEYS))
            voting.power_off(*nodes[1:])
            assert is_disconnected(subscriber)
        with start(3)[0]:
            wait_stat(sidecar, "known_nodes", 1)
            wait_stat(sidecar, "reachable_nodes", 1)
            assert not any(map(sidecar.connect().get, voting.KEYS))
            voting.wait_writable([sidecar])
            wait_stat(sidecar, "health", "ok", "")


# ---------------------------------------------------------------- users and credentials

def assert_no_access(sidecar, login, key):
    """The sidecar permits all this, and the nodes none of it."""
    text = sidecar.connect()
    assert not login or text.set(b"auth", " ".join(login).encode()) == STORED
    for line in (b"get #", b"gat 1 #", b"mg # v", b"delete #", b"set # 0 0 1\r\nx", b"set # 0 0 700000\r\n" + LARGE, b"flush_all", b"flush_prefix #"):
        assert (reply := text.ask(line.replace(b"#", key) + b"\r\n")) == FORBIDDEN, (line[:30], reply)
    # A permitted set that is too large, for the node or for the sidecar, would delete the key.
    for line in (b"set %s 0 0 %d", b"ms %s %d"):
        for value in (2 * LARGE, 4 * LARGE):
            assert b"_ERROR" in text.ask(line % (key, len(value)) + b"\r\n%s\r\n" % value)
    with Resp(sidecar.port) as client:
        assert not login or client.call("AUTH", *login) == "OK"
        for command in (["GET", key], ["MGET", key, key], ["STRLEN", key], ["SET", key, 1], ["SET", key, LARGE], ["COPY", key, "app:copy"], ["WATCH", key],
                        ["BLPOP", key, 0], ["SCAN", 0], ["FLUSHDB"], ["PUBLISH", key, 1], ["PUBSUB", "NUMSUB", key]):
            assert str(reply := client.call(*command)).startswith("NOPERM"), (command[:2], reply)
        for own in KEYS[:6]:
            assert isinstance(client.call("EVAL", "return redis.call('get', ARGV[1])", 1, own, key), Error)
        client.send("SUBSCRIBE", key)
        assert is_disconnected(client)


def password_only_at_the_sidecar(cluster, line):
    path = file_of("changing", "* all\n" + line)
    with sidecar_of(cluster, "--users=" + path, user="root") as sidecar, Resp(sidecar.port) as old, Resp(sidecar.port) as new:
        assert old.call("AUTH", "app", "app") == "OK"
        testlib.wait_for(lambda: old.call("GET", KEYS[0]) == KEYS[1] and sidecar.stats("near")["hits"] != "0", "a local hit")
        file_of("changing", "* all\napp %s all\n" % hashed("guess"))
        sidecar.process.send_signal(signal.SIGHUP)
        wait_stat(sidecar, "items", 0, "near")
        assert new.call("AUTH", "app", "guess") == "OK" and str(new.call("GET", KEYS[0])).startswith("NOPERM")


def narrower_at_the_sidecar(cluster, *more):
    """Nodes run the scripts, and apply the sidecar's limits too."""
    path = file_of("narrow", "* all\napp %s read,script app:1 private\nops %s read,script app:1\n" % (hashed("app"), hashed("ops")))
    with sidecar_of(cluster, "--scripts", "--users=" + path) as sidecar, Resp(sidecar.port) as near:
        wait_stat(sidecar, "reachable_nodes", 3)
        script = ("EVAL", "return redis.call(unpack(ARGV))", 0)
        for user, refused in (("ops", ["GET app:0"]), ("app", ["GET app:0", "DEL app:10", *more])):
            assert near.call("AUTH", user, user) == "OK"
            if "LuaJIT" in str(reply := near.call(*script, "EXISTS", "app:1:missing")):
                return
            assert reply == 0, reply
            for command in refused:
                assert "ACL failure" in str(reply := near.call(*script, *command.split())), (user, command, reply)


def renames_as_on_a_node(sidecar, node):
    for server in (node, sidecar):
        with Resp(server.port) as client:
            renames = [["RENAME", "app:r%d" % n, "app:r%d" % (n + 1)] for n in range(10)]
            assert client.call("AUTH", "writer", "writer") == client.call("SET", "app:r0", 1) == "OK"
            assert all(reply.startswith("NOPERM") for reply in client.pipeline(renames))
            assert client.pipeline([["AUTH", "app", "app"], *renames]) == ["OK"] * 11
            for keys in (("app:r10", "private"), ("private", "app:r10")):
                assert client.call("RENAME", *keys).startswith("NOPERM")


def users(_):
    ops = "ops %s all\n" % hashed("ops")
    path = file_of("users", ops + "* read probe:\napp %s read,write,script app:\nwriter %s write app:\n" % (hashed("app"), hashed("writer")))
    claims = file_of("claims", "* all\napp %s all\nops %s all\nwriter %s all\n" % (hashed("app"), hashed("guess"), hashed("writer")))
    with testlib.Cluster(3, ["-t", "1", "--scripts", "--users=" + path]) as cluster, sidecar_of(cluster, "--scripts") as bare, \
            sidecar_of(cluster, "-I2m", "--scripts", "--users=" + claims, "--http=127.0.0.1:0") as sidecar, \
            Resp(cluster.port) as far, Resp(sidecar.port) as near:
        assert far.call("AUTH", "ops", "ops") == far.call("SET", "private", "value") == near.call("AUTH", "app", "app") == "OK"
        wait_stat(bare, "reachable_nodes", 3)
        wait_stat(sidecar, "reachable_nodes", 3)
        assert near.call("MSET", *KEYS) == "OK" and near.call("MGET", *KEYS[::2]) == KEYS[1::2]
        assert near.call("SET", "app:large", LARGE) == "OK" and near.call("BLPOP", "app:queue", 0.01) is None
        reply = near.call("EVAL", "return redis.call('get', ARGV[1])", 1, KEYS[0], KEYS[2])
        assert reply == KEYS[3] or "LuaJIT" in reply, reply
        testlib.wait_for(lambda: near.call("GET", KEYS[0]) == KEYS[1] and sidecar.stats("near")["hits"] != "0", "a local hit")
        for login, status in ((b"app:app", 200), (b"ops:guess", 403)):
            assert web.ask(web.http_port(sidecar), "/v1/cache/app:0", Authorization="Basic " + base64.b64encode(login).decode())[0] == status
        assert_no_access(bare, None, KEYS[0])
        assert_no_access(sidecar, ("ops", "guess"), KEYS[0])
        assert_no_access(sidecar, ("app", "app"), b"private")
        renames_as_on_a_node(sidecar, cluster)
        narrower_at_the_sidecar(cluster, "GET private")
        assert far.call("MGET", KEYS[0], "private") == [KEYS[1], b"value"]
        password_only_at_the_sidecar(cluster, "app %s all\n" % hashed("app"))
        file_of("users", ops + "app %s all\n" % hashed("changed"))
        for node in cluster.nodes:
            node.process.send_signal(signal.SIGHUP)
        testlib.wait_for(lambda: str(near.call("GET", KEYS[0])).startswith("NOPERM"), "the end of the old password")


def credentials(_):
    """With peer TLS, on a Unix socket."""
    certificates = Certificates(Path(FOLDER.name, "certificates"))
    certificates.make("sidecar=sidecar")
    path = FOLDER.name + "/socket"
    with testlib.Cluster(1, ["-t", "1", "--peer-tls=require", *certificates.options()[1:]]) as cluster, \
            sidecar_of(cluster, "-s", path, "--peer-tls=require", *certificates.options(name="sidecar")[1:], listen=False, user="root") as sidecar:
        node, client = cluster.nodes[0], testlib.Connection(socket.socket(socket.AF_UNIX))
        sidecar.wait_ready()
        client.socket.connect(path)
        testlib.wait_for_reply(lambda: client.set(b"k", b"v"), STORED, "a write")
        Path(cluster.secret.name).write_text("the cluster's next secret")
        for line in ("loaded a new secret", "dropped the previous secret"):
            node.process.send_signal(signal.SIGHUP)
            node.wait_output(line)
        sidecar.wait_output("rejected this sidecar: it has a different secret")
        derive(cluster.secret.name)
        sidecar.process.send_signal(signal.SIGHUP)
        testlib.wait_for_reply(lambda: client.set(b"k", b"v"), STORED, "a write with the new secret")


def refusals(_):
    secret = "--secret=" + derive(file_of("secret", "the cluster's own secret"))
    join = "--join=127.0.0.1:1"
    cases = [(["--sidecar", secret], "requires --join"), (["--sidecar", join], "requires --secret"), ([join, secret], "contains a sidecar secret")]
    cases += [(["--sidecar", join, secret, option], "cannot be used with --sidecar") for option in ("--witness", "--data-dir=.", "--replicas=2", "--compress")]
    for options, expected in cases:
        status, text = testlib.run("--check-config", *options)
        assert status != 0 and expected in text, (options, text)


if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, crowd=3)
    for story in (clients, hangs, waits, follows_the_cluster, users, credentials, refusals):
        if story is credentials and testlib.SPEAKS_TLS:
            continue  # it always uses TLS, with its own CA
        if testlib.is_selected(story, ARGUMENTS):
            story(ARGUMENTS)
            print(story.__name__, flush=True)
