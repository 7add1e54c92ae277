#!/usr/bin/python3
"""MONITOR, CLIENT PAUSE, SAVE and CLIENT LIST cover all nodes of a cluster, and its sidecars."""

import contextlib
import os
import re
import select
import socket
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import modes  # noqa: E402
import passwords  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402

FOREVER = 3600000
STACK = contextlib.ExitStack()


def connect(node, *login, **more):
    client = STACK.enter_context(Resp(node.port, **more))
    assert not login or client.call("AUTH", *login) == "OK"
    return client


def address_of(client):
    return "%s:%d" % client.socket.getsockname()


def is_disconnected(client):
    with contextlib.suppress(ConnectionError):
        while client.file.read(1 << 20):
            pass
    return True


def has_scripts(node):
    return connect(node).call("EVAL", "return 1", 0) == 1


def sidecar_of(cluster):
    sidecar = STACK.enter_context(testlib.Server("--sidecar", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name))
    testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3", "the links of the sidecar")
    return sidecar


# ---------------------------------------------------------------- MONITOR

def monitor_of(node, **more):
    monitor = connect(node, **more)
    assert monitor.call("MONITOR") == "OK"
    return monitor


def lines_until_now(monitor, client):
    """The lines before a marker that CLIENT sends now, without their times, and with "me" for its address."""
    client.call("ECHO", "marker")
    lines = []
    while not (line := monitor.read()).endswith('"ECHO" "marker"'):
        lines.append(re.fullmatch(r"\d{10}\.\d{6} (.*)", line).group(1).replace(address_of(client) + "]", "me]"))
    return lines


def monitor_shows_each_command_once(cluster):
    clients = [connect(node) for node in cluster.nodes]
    monitors = [monitor_of(cluster.nodes[0], version=3), monitor_of(cluster.nodes[1])]
    commands = [[name, "k%d" % i, *more] for i in range(200) for name, *more in (["SET", "v"], ["GET"], ["MSET", "1", "other", "2"])]
    for client in clients:
        client.socket.sendall(b"".join(encode(*words) for words in commands))
    for client in clients:
        assert not any(isinstance(client.read(), Error) for _ in commands)
    for monitor in monitors:
        lines = [monitor.read().split(" ", 3) for _ in range(len(clients) * len(commands))]
        for client in clients:
            assert [line[3] for line in lines if line[2] == address_of(client) + "]"] == [" ".join('"%s"' % w for w in words) for words in commands]
    for i in range(30):
        clients[i % 3].call("ECHO", i)
    assert [monitors[0].read().split()[-1] for _ in range(30)] == ['"%d"' % i for i in range(30)]


def monitor_keeps_the_order_of_a_backlog(cluster):
    """The lines of one node are too long for one read."""
    clients, monitor = [connect(node) for node in cluster.nodes[1:]], monitor_of(cluster.nodes[0])
    for i in range(200):
        clients[0].call("EXISTS", 2 * i, b"\0" * 15000)
        clients[1].call("EXISTS", 2 * i + 1)
    assert [monitor.read().split(" ", 5)[4] for _ in range(400)] == ['"%d"' % i for i in range(400)]


def monitor_has_the_format_of_redis(cluster):
    client, other, monitor = connect(cluster.nodes[1]), connect(cluster.nodes[2]), monitor_of(cluster.nodes[0])
    client.pipeline([["select", 3], ["set", b'a"\\', b"\r\n\t\a\b\0\xff ~"], ["nonsense"], ["GET"], ["CONFIG", "SET", "requirepass", "secret"],
                     ["CLIENT", "LIST"], ["AUTH", "secret"], ["HELLO", 2, "AUTH", "me", "secret", "SETNAME", "n"], ["HELLO", 2, "secret"], ["ACL", "WHOAMI"]])
    assert lines_until_now(monitor, client) == [
        '[3 me] "select" "3"', r'[3 me] "set" "a\"\\" "\r\n\t\a\b\x00\xff ~"', '[3 me] "AUTH" "(redacted)"',
        '[3 me] "HELLO" "2" "AUTH" "(redacted)" "(redacted)" "SETNAME" "n"', '[3 me] "HELLO" "2" "(redacted)"', '[3 me] "ACL" "WHOAMI"']
    client.pipeline([["MULTI"], ["INCR", "n"], ["SELECT", 0], ["GET", "n"], ["exec"], ["MULTI"], ["INCR", "n"], ["DISCARD"], ["WATCH", "n"]])
    assert lines_until_now(monitor, client) == ['[3 me] "MULTI"', '[3 me] "INCR" "n"', '[0 me] "SELECT" "0"', '[0 me] "GET" "n"', '[0 me] "exec"',
                                                '[0 me] "MULTI"', '[0 me] "DISCARD"', '[0 me] "WATCH" "n"']
    other.call("SET", "n", 1)
    assert client.pipeline([["MULTI"], ["INCR", "n"], ["EXEC"]])[-1] is None
    assert lines_until_now(monitor, client)[1:] == ['[0 me] "MULTI"', '[0 me] "EXEC"']
    client.call("SET", "large", "x" * 500000)
    assert re.fullmatch(r'\[0 me\] "SET" "large" "x+\.\.\. \(\d+ more bytes\)"', *lines_until_now(monitor, client))
    assert monitor.call("GET", "n") == "ERR Replica can't interact with the keyspace"
    assert monitor.call("RESET") == "RESET" and monitor.call("GET", "n") == b"1"


def monitor_shows_scripts(cluster):
    if not has_scripts(cluster.nodes[0]):
        return
    client, monitor = connect(cluster.nodes[1]), monitor_of(cluster.nodes[0])
    script, keys = "redis.call('set', KEYS[1], 1) return redis.call('incr', KEYS[1])", ["k%d" % i for i in range(20)]
    assert client.pipeline([["EVAL", script, 1, key] for key in keys]) == [2] * len(keys)
    assert lines_until_now(monitor, client) == [
        line for key in keys for line in ('[0 me] "EVAL" "%s" "1" "%s"' % (script, key), '[0 lua] "set" "%s" "1"' % key, '[0 lua] "incr" "%s"' % key)]


def slow_monitor_is_disconnected(cluster):
    client, monitor, subscriber = connect(cluster.nodes[1]), monitor_of(cluster.nodes[0]), connect(cluster.nodes[0])
    assert subscriber.call("PSUBSCRIBE", "*")[2] == 1
    for _ in range(400):
        client.call("EXISTS", *[b"\0" * 16000] * 4)
        if "disconnected monitor" in cluster.nodes[0].output():
            break
    cluster.nodes[0].wait_output("it has missed commands")
    assert is_disconnected(monitor)
    assert client.call("PUBLISH", "news", "first") == 1 and subscriber.read()[-1] == b"first"


# ---------------------------------------------------------------- CLIENT PAUSE

def wait_held(node, count):
    """INFO waits during a pause of all commands, so this cannot be used then."""
    with Resp(node.port) as client:
        testlib.wait_for(lambda: b"\nblocked_clients:%d\r" % count in client.call("INFO", "clients"), "%d held clients" % count)


def pause_holds_writes(cluster):
    own = b"own"
    node, *others = cluster.by_role(own)
    admin, reader = map(connect, others)
    writers = [connect(node) for _ in range(4)]
    memcached = [STACK.enter_context(node.connect()) for _ in range(4)]
    assert writers[0].pipeline([["FLUSHALL"], ["SET", "k", "old"], ["MULTI"], ["INCR", "n"]])[-1] == "QUEUED"
    library = "#!lua name=l\nredis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}"
    has_library = has_scripts(node) and admin.call("FUNCTION", "LOAD", library) == b"l"
    memcached[0].send(b"set %s 0 0 50000\r\n" % own + b"x" * 30000)
    assert admin.call("CLIENT", "PAUSE", FOREVER, "WRITE") == "OK" and admin.call("CLIENT", "PAUSE", 1, "WRITE") == "OK"
    for client, words in zip(writers, (["EXEC"], ["SET", "k", "new"], ["PUBLISH", "news", "x"], ["SET", "left", 1])):
        client.send(*words)
    for client, request in zip(memcached, (b"x" * 20000 + b"\r\n", b"set m 0 0 1\r\nx\r\n", b"gat 1 a b\r\n", b"set quiet 0 0 1 noreply\r\nx\r\n")):
        client.send(request)
    wait_held(node, 8)
    memcached[3].close()
    writers.pop().close()
    wait_held(node, 7)
    assert reader.pipeline([["MULTI"], ["MGET", "k", "n", "m", own], ["EXEC"]])[-1] == [[b"old", None, None, None]]
    assert reader.call("SET", "k").startswith("ERR wrong number") and node.connect().get(b"k") == b"old"
    if has_library:
        assert reader.pipeline([["EVAL", "#!lua flags=no-writes\nreturn 1", 0], ["FCALL", "one", 0]]) == [1, 1]
    assert reader.call("CLIENT", "UNPAUSE") == "OK"
    assert [client.read() for client in writers] == [[1], "OK", 0]
    assert [client.line() for client in memcached[:3]] == [b"STORED\r\n", b"STORED\r\n", b"END\r\n"]
    testlib.wait_for(lambda: reader.call("GET", "quiet") == b"x", "the write of a memcached client that has left")
    assert reader.call("GET", "left") is None


def pause_follows_earlier_writes(cluster):
    admin, writer, observer = connect(cluster.nodes[0]), connect(cluster.nodes[1]), connect(cluster.nodes[1])
    if not has_scripts(cluster.nodes[0]):
        return
    script = """local function now() local t = redis.call('time') return t[1] * 1e6 + t[2] end
                local last = now() + 300000
                while now() < last do end
                redis.call('set', KEYS[1], 1)
                return last"""
    number = writer.call("CLIENT", "ID")
    writer.send("EVAL", script, 1, "k")
    testlib.wait_for(lambda: b" cmd=eval " in observer.call("CLIENT", "LIST", "ID", number), "the script")
    paused, now, resumed = admin.pipeline([["CLIENT", "PAUSE", FOREVER, "WRITE"], ["TIME"], ["CLIENT", "UNPAUSE"]])
    assert paused == resumed == "OK" and int(now[0]) * 10 ** 6 + int(now[1]) >= writer.read()


def pause_of_all_commands(cluster):
    admin, client = connect(cluster.nodes[0]), connect(cluster.nodes[1])
    for words, error in ((["x"], "timeout is not an integer or out of range"), ([-1], "timeout is negative"), ([2 ** 63 - 1], "timeout is out of range"),
                         ([1, "READ"], "CLIENT PAUSE mode must be WRITE or ALL")):
        assert admin.call("CLIENT", "PAUSE", *words) == "ERR " + error
    began, paused, ended = admin.pipeline([["TIME"], ["CLIENT", "PAUSE", 100], ["TIME"]])
    assert paused == "OK" and (int(ended[0]) - int(began[0])) * 10 ** 6 + int(ended[1]) - int(began[1]) >= 100000
    assert admin.call("CLIENT", "PAUSE", FOREVER) == "OK"
    client.send("PING")
    cluster.ringctl("status", "--check")
    with contextlib.suppress(BlockingIOError):
        client.socket.setblocking(False)
        assert not client.socket.recv(1, socket.MSG_PEEK)
    client.socket.settimeout(testlib.PATIENCE)
    assert connect(cluster.nodes[2], version=3).call("CLIENT", "UNPAUSE") == "OK" and client.read() == "PONG"


def expect_wait_for_sidecar(cluster, sidecar, admin, client):
    """The OK comes early only if this test has stalled until the nodes gave the sidecar up."""
    with sidecar.standing_still():
        client.send("SET", "k", "racing")
        begun = time.monotonic()
        admin.send("CLIENT", "PAUSE", FOREVER, "WRITE")
        if select.select([admin.socket], [], [], 0.3)[0]:
            assert time.monotonic() - begun >= 5 or {node.stats("sidecar")["attached"] for node in cluster.nodes} == {"0"}
    assert admin.read() == "OK"
    at_the_pause = admin.call("GET", "k")
    client.send("SET", "k", "late")
    wait_held(sidecar, 1)
    assert admin.call("GET", "k") == at_the_pause and admin.call("CLIENT", "UNPAUSE") == "OK"
    assert [client.read(), client.read()] == ["OK", "OK"]


def sidecars_follow(cluster):
    sidecar, admin = sidecar_of(cluster), connect(cluster.nodes[0])
    client = connect(sidecar)
    for monitor in [monitor_of(cluster.nodes[1]), monitor_of(sidecar)]:
        client.call("SET", "k", "old")
        assert set(lines_until_now(monitor, client)) == {'[0 me] "SET" "k" "old"'}
    assert admin.call("CLIENT", "PAUSE", FOREVER, "WRITE") == "OK"
    assert client.call("SAVE") == "OK"
    client.send("SET", "k", "new")
    wait_held(sidecar, 1)
    assert admin.call("GET", "k") == b"old" and connect(sidecar).call("CLIENT", "UNPAUSE") == "OK" and client.read() == "OK"
    assert admin.pipeline([["CLIENT", "PAUSE", FOREVER], ["CLIENT", "UNPAUSE"], ["CLIENT", "PAUSE", FOREVER, "WRITE"]]) == ["OK"] * 3
    assert client.call("GET", "k") == b"new" and admin.call("CLIENT", "UNPAUSE") == "OK"
    expect_wait_for_sidecar(cluster, sidecar, admin, client)


# ---------------------------------------------------------------- SAVE and CLIENT

def save_covers_all_nodes(cluster):
    def snapshots():
        return [int(node.stats("journal")["snapshots"]) for node in cluster.nodes]
    client, before = connect(cluster.nodes[0]), snapshots()
    now = int(client.call("TIME")[0])
    assert client.pipeline([["SET", "k", "v"], ["SAVE"]]) == ["OK", "OK"]
    assert all(after > count for after, count in zip(snapshots(), before)) and client.call("LASTSAVE") >= now - 1
    before = snapshots()
    assert client.call("BGREWRITEAOF") == "Background append only file rewriting started"
    testlib.wait_for(lambda: snapshots()[0] > before[0], "the snapshot of BGREWRITEAOF")


def clients_of_all_nodes(cluster):
    admin, workers = connect(cluster.nodes[0]), [connect(node) for node in cluster.nodes]
    ids = [worker.pipeline([["CLIENT", "SETNAME", "worker"], ["CLIENT", "CAPA", "redirect"], ["CLIENT", "ID"]])[-1] for worker in workers]
    assert admin.call("CLIENT", "LIST").count(b" name=worker ") == 3
    assert admin.call("CLIENT", "LIST", "ID", *ids[1:], "TYPE", "normal").count(b"\n") == 2
    workers[1].send("BLPOP", "nothing", 0)
    testlib.wait_for(lambda: admin.call("CLIENT", "UNBLOCK", ids[1], "ERROR") == 1, "a blocked client")
    assert workers[1].read().startswith("UNBLOCKED")
    assert admin.call("CLIENT", "KILL", "ID", *ids, "MAXAGE", 1000) == 0 and admin.call("CLIENT", "KILL", "MAXAGE", 0) == "ERR maxage should be greater than 0"
    assert admin.call("CLIENT", "KILL", address_of(workers[2])) == "OK" and admin.call("CLIENT", "KILL", "ID", *ids) == 2
    assert all(map(is_disconnected, workers))
    assert admin.call("CLIENT", "KILL", address_of(admin)) == "OK" and is_disconnected(admin)


def restarted_node_joins_in(cluster):
    admin, monitor, node = connect(cluster.nodes[0]), monitor_of(cluster.nodes[0]), cluster.nodes[2]
    assert admin.call("CLIENT", "PAUSE", FOREVER, "WRITE") == "OK"
    connect(node).send("SET", "held", 1)
    wait_held(node, 1)
    node.restart()
    cluster.settle()
    client = connect(node)
    testlib.wait_for(lambda: client.call("ECHO", "back") and '"back"' in "".join(lines_until_now(monitor, admin)), "a line of the new process")
    client.send("SET", "k", "v")
    wait_held(node, 1)
    assert admin.call("CLIENT", "UNPAUSE") == "OK" and client.read() == "OK"
    assert '[0 me] "SET" "k" "v"' in lines_until_now(monitor, client) and admin.call("GET", "held") is None


def permissions_and_options():
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        line = "* all\nops %s %%s\n" % passwords.hashed("pw")
        users.write(line % "administer,read,watch" + "app %s read,write app:\n" % passwords.hashed("pw"))
        users.flush()
        with testlib.Cluster(2, ["-t", "1", "--users=" + users.name]) as cluster, STACK:
            cluster.wait_linked()
            first, second = cluster.nodes
            app, monitor, admin = connect(first, "app", "pw"), connect(first, "ops", "pw"), connect(second)
            for words in (["MONITOR"], ["SAVE"], ["CLIENT", "PAUSE", 1], ["CLIENT", "UNPAUSE"], ["CLIENT", "LIST", "USER", "ops"]):
                assert app.call(*words).startswith("NOPERM"), words
            assert admin.call("CLIENT", "LIST").count(b"\n") == 1
            saved = admin.call("SAVE")
            assert saved == "OK" if modes.DURABLE else "--data-dir" in saved
            assert monitor.call("MONITOR") == "OK"
            first.wait_output("monitor")
            users.seek(0)
            users.write(line % "administer,read      ")
            users.flush()
            assert is_disconnected(monitor)
    with restartable.Nodes(2, own_options={1: ["-X"]}) as cluster, STACK:
        assert "n1 refuses MONITOR" in connect(cluster.nodes[0]).call("MONITOR") and "-X" in connect(cluster.nodes[1]).call("MONITOR")


def standalone_server():
    with testlib.ringcached(["-t", "2"]) as server, STACK:
        admin, client, monitor = connect(server), connect(server), monitor_of(server)
        assert "--data-dir" in admin.call("SAVE") and admin.call("CLIENT", "PAUSE", FOREVER, "WRITE") == "OK"
        client.send("SET", "k", "v")
        wait_held(server, 1)
        assert admin.call("GET", "k") is None and admin.call("CLIENT", "UNPAUSE") == "OK" and client.read() == "OK"
        assert lines_until_now(monitor, client)[-2:] == ['[0 %s] "GET" "k"' % address_of(admin), '[0 me] "SET" "k" "v"']


def main():
    arguments = testlib.arguments_of(__doc__)
    scripts = ["--scripts"] if testlib.run("--check-config", "--scripts")[0] == 0 else []
    sharded = [monitor_shows_each_command_once, monitor_keeps_the_order_of_a_backlog, monitor_has_the_format_of_redis, monitor_shows_scripts,
               slow_monitor_is_disconnected, pause_holds_writes, pause_follows_earlier_writes, pause_of_all_commands, save_covers_all_nodes,
               sidecars_follow, restarted_node_joins_in]
    single = [monitor_shows_scripts, save_covers_all_nodes, clients_of_all_nodes, sidecars_follow]
    for options, stories in ((scripts, sharded), (["--profile=redis"], single)):
        with restartable.Nodes(3, ["--data-dir={directory}", "-m", "64", *options]) as cluster:
            for story in (story for story in stories if testlib.is_selected(story, arguments)):
                with STACK:
                    story(cluster)
                print(story.__name__, flush=True)
    for story in (permissions_and_options, standalone_server):
        if testlib.is_selected(story, arguments):
            story()


if __name__ == "__main__":
    main()
