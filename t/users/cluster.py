#!/usr/bin/python3
"""--cluster-users: changes, nodes that return or are replaced, sidecars, and the switch from users files."""

import concurrent.futures
import contextlib
import http.client
import signal
import struct
import time

from logging_in import FIRST, OUTDATED, Nodes, auth, client, edit, expect_revoked, redis, revoke, stats, wait_agreed, wait_login
import testcluster
import testlib
import voting
from forms import full_story, sized
from passwords import hashed
from resp import Resp, encode

LEASE = 3  # seconds
MANY = sized(10, 1000)


def names(node):
    found = [b""]
    with client(node) as c:
        c.send(b"users list\r\n")
        while (words := c.line().split()) != [b"END"]:
            if words[0] == b"USER":
                found.append(words[1])
            elif words == [b"MORE"]:
                c.send(b"users list %s\r\n" % found[-1])
    return found[1:]


def changes_reach_nodes_and_sidecars():
    many = "".join(f"a{n} {hashed('many')} read,write\n" for n in range(MANY))
    with Nodes(3, "--sidecar-users=*", users=many + FIRST) as cluster:
        nodes = list(cluster.nodes)
        bare, entitled = cluster.sidecar("--cluster-users"), cluster.file.with_name("sidecar")
        wait_login(bare, "app")
        assert auth(bare, "ops", "ops") == "WRONGPASS"
        sessions = [client(server, "gone") for server in cluster.nodes]
        revoke(nodes[1])
        for server, session in zip(cluster.nodes, sessions):
            assert (auth(server, "app", "app"), auth(server, "app", "new"), session.rest()) == ("WRONGPASS", "OK", b"")
        with client(bare, "app", "new") as c:
            testlib.wait_for_reply(lambda: c.ask(b"ms k 1\r\n1\r\n"), b"HD\r\n", "a write through the sidecar")
        count = sized(6, 60)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            replies = list(pool.map(lambda n: edit(nodes[n % 3], f"add b{n} read"), range(count)))
        assert all(reply.endswith(" 3 3\r\n") for reply in replies), replies
        assert len(names(nodes[2])) == MANY + 2 + count and stats(nodes[0])["users_version"] == str(3 + count)
        figures = stats(nodes[0], "cluster")
        assert len({figures[node.name + ":users_digest"] for node in nodes}) == 1

        entitled.write_text(FIRST)
        second = cluster.sidecar("--cluster-users", f"--users={entitled}")
        expect_revoked(second)
        edit(second, "remove app", "ask a node")
        edit(nodes[0], "password ops " + hashed("other"))
        assert (auth(second, "ops", "ops"), auth(second, "ops", "other")) == ("WRONGPASS", "OK")


def expect_refusals(node, http_port):
    testlib.wait_for(lambda: testlib.listens(node.port), "the port")
    for words in (["AUTH", "app", "app"], ["GET", "k"], ["HELLO", "3"], ["HELLO", "3", "AUTH", "ops", "ops"]):
        with node.connect() as c:
            assert redis(c, *words).startswith(b"-LOADING " + OUTDATED)
    with node.connect() as c:
        assert c.ask(b"set auth 0 0 7\r\napp app\r\n").startswith(b"SERVER_ERROR " + OUTDATED)
    with node.connect() as c:
        reply = c.ask(struct.pack(">BBHIIIQ", 0x80, 0x21, 5, 0, 13, 0, 0) + b"PLAIN\0app\0app", OUTDATED)
        assert reply[6:8] == b"\0\x86"
    for path, text in (("/v1/cache/k", OUTDATED), ("/readyz", b"")):
        web = http.client.HTTPConnection("127.0.0.1", http_port)
        web.request("GET", path, headers={"Authorization": "Basic YXBwOmFwcA=="})
        reply = web.getresponse()
        assert reply.status == 503 and text in reply.read()


def an_outdated_and_a_replaced_node_are_no_quorum():
    with Nodes(3, "--failover=off") as cluster:  # so that only the users keep a node from being ready
        a, b, c = cluster.nodes
        c.kill()
        revoke(a)
        a.kill()
        b.kill()
        cluster.saved(b).unlink()
        port = testlib.free_ports(1)[0]
        b.launch()
        cluster.launch(c.number, f"--http=127.0.0.1:{port}")
        expect_refusals(c, port)
        assert auth(b, "app", "app") == "LOADING"
        login = cluster.file.with_name("login")
        login.write_text("ops:ops\n")
        for more in ([], [f"--user={login}"]):
            cluster.operate(c, *more, "pools", "list")
        a.launch()
        expect_revoked(c, b, a)


@full_story
def a_survivor_serves_and_refuses_changes():
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        b.kill()
        c.kill()
        assert "only 1 of 3" in edit(a, "remove app", "nothing was changed")
        time.sleep(LEASE)
        assert auth(a, "app", "app") == "OK"
        b.launch()
        wait_login(b)
        edit(b, "remove gone", "OK 2 2 3")
        assert names(a) == [b"app", b"ops"]


@full_story
def replies_stay_true_after_crashes():
    replies = {}

    def add_until_failure(node):
        while len(replies) < 5000:
            name = "u%d" % len(replies)
            replies[name.encode()] = reply = edit(node, f"add {name} read", "").split()[0]
            if reply != "OK":
                return

    with Nodes(3) as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for turn in range(6):
            proposer, before = cluster[turn % 3], len(replies)
            adding = pool.submit(add_until_failure, proposer)
            testlib.wait_for(lambda: len(replies) > before + 5, "some changes")
            others = [node for node in cluster.nodes if node is not proposer]
            for node in others:
                node.signal(signal.SIGKILL)
            adding.result()
            cluster.kill()
            for node in others:
                node.launch()
            wait_agreed(*others)
            edit(others[0], f"add turn{turn} read")
            decided = names(others[0])
            proposer.launch()
            wait_agreed(proposer)
            assert names(proposer) == decided
            assert all((name in decided) == (reply == "OK") for name, reply in replies.items() if reply != "UNKNOWN")
    print("unknown:", list(replies.values()).count("UNKNOWN"))


@full_story
def failing_disks_do_not_count():
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        edit(a, "remove gone")
        testlib.wait_for(lambda: not any(b"gone" in cluster.saved(node).read_bytes() for node in (b, c)), "the last saves")
        obstacles = [cluster.saved(node).with_suffix(".new") for node in (b, c)]
        for path in obstacles:
            path.mkdir()
        edit(b, "remove app", "cannot save the users; see its log; nothing was changed")
        obstacles[0].rmdir()
        edit(b, "add late read")
        assert names(c) == [b"app", b"late", b"ops"]


@full_story
def a_paused_node():
    with Nodes(3) as cluster:
        a, _, c = cluster.nodes
        session, bystander = client(c, "gone"), client(a)
        with voting.paused(c.pid, voting.keeper_of(c)):
            revoke(a)
            session.send(b"mn\r\n")
        expect_revoked(c)
        assert session.rest() == b"" and bystander.ask(b"mn\r\n") == b"MN\r\n"


@full_story
def a_worker_that_resumes_after_the_lease_is_renewed():
    """The user has come back with another password, so only the end of the lease closes the old sessions."""
    def is_renewed():
        with contextlib.suppress(OSError, EOFError), c.connect(timeout=0.5) as probe:
            return redis(probe, "AUTH", "gone", "new") == b"+OK\r\n"

    with Nodes(3) as cluster, contextlib.ExitStack() as late:
        a, _, c = cluster.nodes
        sessions = [client(c, "gone") for _ in range(8)]
        with voting.paused(c.pid, voting.keeper_of(c)):
            late.enter_context(voting.hung(c.pid, "worker 1"))
            edit(a, "remove gone")
            edit(a, f"add gone {hashed('new')} read,write")
        testlib.wait_for(is_renewed, "a login at worker 0")
        late.close()
        for session in sessions:
            session.send(b"mn\r\nquit\r\n")
        assert not any(replies := [session.rest() for session in sessions]), replies


def partition(**more):
    with testcluster.new_lab(4) as lab, Nodes(3, lab=lab, **more) as cluster:
        lab.partition([1], [2, 3, 4])
        revoke(cluster[2])
        testlib.wait_for(lambda: auth(cluster[1], "app", "app") == "LOADING", "the end of the lease")
        lab.heal()
        expect_revoked(*cluster.nodes)


@full_story
def a_partition():
    partition()


@full_story
def a_partition_with_etcd():
    partition(with_etcd=True)


@full_story
def members_come_and_go():
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        revoke(a)
        d = cluster.launch(cluster.add_address(), join=[b.number])
        expect_revoked(d)
        testlib.wait_for(lambda: stats(d, "node").get("n3:health") == "ok", "the join")
        cluster.operate(b, "nodes", "remove", a.name)
        edit(d, "add late read", " 3 3")
        cluster.kill()
        for node in (b, c, d):
            node.launch()
        expect_revoked(d, c, b)


@full_story
def the_switch_from_files():
    with Nodes(3, start=False) as cluster:
        a, b, c = cluster.launch_all()
        other = cluster.file.with_name("other")
        other.write_text(FIRST + "stale read\n")
        sidecar = cluster.sidecar("--cluster-users", f"--users={cluster.file}")
        wait_login(sidecar)
        for node, file in ((a, cluster.file), (b, cluster.file), (c, other)):
            wait_login(node)
            node.kill()
            wait_login(cluster.launch(node.number, "--cluster-users", f"--users={file}"))
            if node is a:
                edit(a, "remove gone", "node n1 uses its own users file")
        edit(a, "remove gone", "node n2 has a different users file")
        other.write_text(FIRST)
        c.signal(signal.SIGHUP)
        wait_agreed(*cluster.nodes)
        revoke(c)
        other.write_text(FIRST + "stale read\n")
        c.wait_output("ignoring the changed users")
        expect_revoked(*cluster.nodes)


@full_story
def the_first_node_has_the_odd_file():
    with Nodes(3, start=False) as cluster:
        def wait_warning(is_expected):
            testlib.wait_for(lambda: ("users_file_ignored" in stats(a, "")["problems"]) == is_expected, f"a warning: {is_expected}")

        def rewrite(text):
            other.write_text(text)
            a.signal(signal.SIGHUP)
        other = cluster.file.with_name("other")
        other.write_text(FIRST + "stale read\n")
        a, b, c = (cluster.launch(n, "--cluster-users", f"--users={cluster.file if n else other}") for n in range(3))
        for node in (a, b, c):
            wait_login(node)
        edit(b, "remove gone", "node n0 has a different users file than node n1")
        rewrite(FIRST)
        wait_agreed(a, b, c)
        for remedy in (lambda: rewrite(FIRST), lambda: edit(b, "add late read")):
            rewrite(FIRST + "late read\n")
            wait_warning(True)
            remedy()
            wait_warning(False)
        with a.connect() as session:
            redis(session, "AUTH", "ops", "ops")
            assert b"ringctl users password" in redis(session, "CONFIG", "SET", "requirepass", "new")


def a_slow_reader_keeps_no_permission():
    """The long reply makes its primary skip the last transaction of a pipeline for several primaries."""
    blocks = [[("INCR", "{0}n"), ("LRANGE", "{0}l", 0, -1)], *([("INCR", "{%d}n" % n)] for n in range(1, 20)), [("INCR", "{0}late")]]
    commands = [words for block in blocks for words in (("MULTI",), *block, ("EXEC",))]
    with Nodes(3, "-m", "128", "--hash-tags", "--sync-replicas=1") as cluster, Resp(cluster.nodes[0].port) as c, Resp(cluster.nodes[0].port) as slow:
        assert c.call("AUTH", "ops", "ops") == c.call("ACL", "SETUSER", "u", "on", ">u", "~*", "+@all") == slow.call("AUTH", "u", "u") == "OK"
        for _ in range(7):
            c.call("RPUSH", "{0}l", *["x" * 1000] * 3000)
        slow.socket.sendall(b"".join(encode(*words) for words in commands))
        testlib.wait_for(lambda: c.call("EXISTS", "{0}n") == 1, "the first transaction")
        assert c.call("ACL", "SETUSER", "u", "-incr") == "OK" and c.call("EXISTS", "{0}late") == 0
        with contextlib.suppress(EOFError, ConnectionResetError):
            for _ in commands:
                slow.read()
        assert c.call("EXISTS", "{0}late") == 0


voting.run([changes_reach_nodes_and_sidecars, an_outdated_and_a_replaced_node_are_no_quorum, a_survivor_serves_and_refuses_changes,
            replies_stay_true_after_crashes, failing_disks_do_not_count, a_paused_node, a_worker_that_resumes_after_the_lease_is_renewed,
            a_partition, a_partition_with_etcd, members_come_and_go, the_switch_from_files, the_first_node_has_the_odd_file,
            a_slow_reader_keeps_no_permission], __doc__)
