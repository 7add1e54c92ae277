#!/usr/bin/python3
"""One client wins a key however many ask, reads can insist on the primary, and shared reads are not stale.

    stampede.py [--only NAME]
"""

import contextlib
import os
import select
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import modes
import testlib
import voting
import web
from forms import full_story
from passwords import hashed
from resp import Resp

# With the long timeout, no win leaves unconfirmed on a loaded machine.
PATIENT = ["-m", "64", "-t", "2", "--read-replicas", "--peer-timeout=60000"]
KEY = b"report"


def roles(cluster):
    """The primary of KEY, its replica and the third node, once the replica confirms writes and serves reads."""
    primary, replica = (cluster.nodes[int(name[1:])] for name in cluster.holders(KEY))
    for _ in range(2):  # each worker
        with primary.connect() as c:
            testlib.wait_for(lambda: c.ask(b"ms %s 3 Psync=1\r\nold\r\n" % KEY) == b"HD\r\n", "a confirmed write")
        with replica.connect() as c:
            testlib.wait_for(lambda: forwards(c, lambda: c.get(KEY)) == 0, "a local read")
    return primary, replica, next(node for node in cluster.nodes if node not in (primary, replica))


def stat(server, name):
    return int(server.stats()[name])


def waits(server):
    """A durable cluster counts a win like any other write."""
    return stat(server, "win_waits") + stat(server, "win_unconfirmed") + stat(server, "sync_writes")


def forwards(server, action):
    before = stat(server, "forwarded_out")
    action()
    return stat(server, "forwarded_out") - before


def ask(node, request):
    with node.connect() as c:
        return c.ask(request)


def reads_insist(primary, replica, other):
    with replica.connect() as c, Resp(replica.port) as redis:
        def rest(**headers):
            return web.ask(web.http_port(replica), "/v1/cache/report", **headers)

        def check(read, forwarded):
            def write_and_read():
                for n in range(1000, 1020):
                    assert c.set(KEY, b"<%d>" % n) == b"STORED\r\n"
                    assert "<%d>" % n in repr(read()) or not forwarded
            assert forwards(c, write_and_read) == 20 + 20 * forwarded

        for mode, command, forwarded in (b"primary", "READWRITE", 1), (b"any", "READONLY", 0):
            assert c.ask(b"read_from %s\r\n" % mode) == b"OK\r\n" and redis.call(command) == "OK"
            check(lambda: c.ask(b"mg report v Pprimary\r\n", b">\r\n"), 1)
            check(lambda: c.get(KEY), forwarded)
            check(lambda: c.ask(b"gets report report\r\n", b"END\r\n"), 2 * forwarded)
            for flags in b"v", b"v t Pprimaryish":
                check(lambda: c.ask(b"mg report %s\r\nmn\r\n" % flags, b"MN\r\n"), forwarded)
            for words in ["GET", KEY], ["MGET", KEY], ["GETRANGE", KEY, 0, -1]:
                check(lambda: redis.call(*words), forwarded)
            check(lambda: rest(Ringcache_Read_From=mode.decode()), forwarded)
        assert redis.call("READWRITE") == "OK" and redis.call("RESET") == "RESET"
        check(lambda: redis.call("GET", KEY), 0)
        assert stat(c, "primary_reads") == 200
        assert rest(Ringcache_Read_From="me")[0] == 400
        assert c.ask(b"read_from me\r\n") == b"CLIENT_ERROR bad command line format\r\n"


def shared_reads_are_fresh(primary, replica, other):
    with contextlib.ExitStack() as stack:
        writer = stack.enter_context(primary.connect())
        clients = [stack.enter_context(other.connect()) for _ in range(200)]
        assert writer.set(KEY, b"0") == b"STORED\r\n" and all(c.get(KEY) == b"0" for c in clients)
        for _ in range(3):
            with other.standing_still():
                for c in clients[:150]:
                    c.send(b"get report\r\n")
            least = [0] * 150
            for c in clients[150:]:
                least.append(int(writer.ask(b"incr report 1\r\n")))
                c.send(b"get report\r\n")
            assert all(int(c.read_value()) >= n for c, n in zip(clients, least))
        assert stat(other, "shared_reads") > 0


# What prepares the item, the request, and the replies to the winner and to a loser.
WINS = [
    (b"md report Psync=1\r\n", b"mg report N600\r\n", b"HD W\r\n", b"HD Z\r\n"),
    (b"ms report 1 T600 Psync=1\r\nv\r\n", b"mg report R900\r\n", b"HD W\r\n", b"HD Z\r\n"),
    (b"md report I Psync=1\r\n", b"mg report\r\n", b"HD X W\r\n", b"HD Z X\r\n"),
]


def only_the_winner_waits(primary, replica, other):
    for node in primary, other:
        for prepare, request, won, lost in WINS:
            assert ask(primary, prepare) == b"HD\r\n"
            before = stat(primary, "win_waits")
            with node.connect() as winner:
                winner.ask(b"mn\r\n")  # reads the TLS session tickets, which select would see
                with replica.standing_still():
                    winner.send(request)
                    testlib.wait_for(lambda: stat(primary, "win_waits") == before + 1, "the win")
                    assert ask(primary, request) == ask(other, request) == lost
                    assert not select.select([winner.socket], [], [], 0.02)[0]
                assert winner.line() == won
            assert ask(replica, b"mg report\r\n") == lost
    assert stat(primary, "win_unconfirmed") == 0


def a_replica_chooses_no_winner(primary, replica, other):
    assert ask(primary, b"md report I Psync=1\r\n") == b"HD\r\n"
    assert [ask(node, b"mg report\r\n") for node in (replica, primary, other, replica)] == [b"HD X W\r\n"] + [b"HD Z X\r\n"] * 3


def healthy_cluster(cluster, chance):
    nodes = roles(cluster)
    for case in reads_insist, shared_reads_are_fresh, only_the_winner_waits, a_replica_chooses_no_winner:
        if not modes.leaves_out(case.__name__):
            case(*nodes)


def a_win_needs_no_replica(cluster, chance):
    primary, replica, other = roles(cluster)
    with replica.standing_still():
        assert ask(primary, b"md report q\r\nmg report N600\r\n") == b"HD W\r\n"
    replica.kill()
    assert ask(other, b"md report q\r\nmg report N600\r\n") == b"HD W\r\n"
    assert stat(primary, "win_unconfirmed") == 2 and stat(primary, "sync_failures") == 0
    replica.start()
    with replica.connect() as c:
        testlib.wait_for(lambda: forwards(c, lambda: c.get(KEY)) == 0, "the resync")
        assert c.ask(b"mg report\r\n") == b"HD Z\r\n"


def one_winner_through_a_failover(cluster, chance):
    """The primary is killed as soon as a client has the win. Requests that fail are repeated."""
    primary, *survivors = roles(cluster)
    request, wins, answered = b"mg report N600\r\n", 0, 0
    assert ask(primary, b"md report Psync=1\r\n") == b"HD\r\n"
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.nodes[i % 3].connect()) for i in range(100)]
        for c in clients:
            c.send(request * 50)
        for c in clients:
            with contextlib.suppress(OSError, EOFError):
                for _ in range(50):
                    reply = c.line()
                    if reply == b"HD W\r\n":
                        primary.kill()
                        wins += 1
                    assert reply in (b"HD W\r\n", b"HD Z\r\n") or (wins and reply.startswith(b"SERVER_ERROR peer")), reply
                    answered += reply.startswith(b"HD")
    assert wins == 1
    voting.wait_writable(survivors)
    for n in range(answered, 10000, 100):
        with survivors[n // 100 % 2].connect() as c:
            c.send(request * 100)
            assert c.exactly(600) == b"HD Z\r\n" * 100
    primary.start()
    voting.wait_healthy(cluster.nodes)
    voting.stop(*cluster.nodes)


@full_story
def a_win_outlives_its_reply(cluster, chance):
    """The primary is killed when the wins have reached the socket of the replica, which has not confirmed them."""
    primary, replica, other = roles(cluster)
    keys = (key for key in (b"report%d" % n for n in range(1000)) if cluster.holders(key) == cluster.holders(KEY))
    with contextlib.ExitStack() as stack:
        writer, cases = stack.enter_context(primary.connect()), []
        for (prepare, request, won, lost), key in zip(WINS[:2], keys):
            assert writer.set(key, b"v") == b"STORED\r\n" and writer.ask(prepare.replace(KEY, key)) == b"HD\r\n"
            cases.append(([stack.enter_context(other.connect()) for _ in range(4)], request.replace(KEY, key), won, lost))
        before = waits(writer)
        with replica.standing_still():
            for clients, request, _, _ in cases:
                for c in clients:
                    c.send(request * 5)
            testlib.wait_for(lambda: waits(writer) >= before + len(cases), "the wins")
            primary.kill()
        for clients, _, won, lost in cases:
            replies = sorted(c.line() for c in clients for _ in range(5))
            assert replies == [won] + [lost] * 19, replies
    primary.start()
    voting.wait_healthy(cluster.nodes)
    voting.stop(*cluster.nodes)


def a_sidecar_shares_only_within_a_user():
    """The sidecar lets anybody read, and the node does not."""
    with contextlib.ExitStack() as stack:
        def users(lines):
            file = stack.enter_context(tempfile.NamedTemporaryFile("w", buffering=1))
            file.write(lines)
            return "--users=" + file.name

        admin = "admin %s all\n" % hashed("secret")
        cluster = stack.enter_context(testlib.Cluster(1, [users(admin + "* read probe:\n")]))
        sidecar = stack.enter_context(testlib.Server(
            "--sidecar", "-t", "1", "--join=" + cluster.list[0].split("=")[1], "--secret=" + cluster.secret.name, users(admin + "* all\n")))
        testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "1", "the sidecar")
        clients = [stack.enter_context(Resp(sidecar.port)) for _ in range(4)]
        for c in clients[:2]:
            assert c.call("AUTH", "admin", "secret") == "OK"
        for _ in range(30):
            with sidecar.standing_still():
                for c in clients:
                    c.send("GET", KEY)
            assert [str(c.read()).split()[0] for c in clients] == ["None"] * 2 + ["NOPERM"] * 2
        assert stat(sidecar, "shared_reads") > 0


# Without failover, the nodes keep their roles while they are paused.
OPTIONS = {
    healthy_cluster: [*PATIENT, "--failover=off", "--http=127.0.0.1:0", "-v"],
    a_win_needs_no_replica: [*PATIENT[:-1], "--failover=off"],
    one_winner_through_a_failover: PATIENT,
    a_win_outlives_its_reply: [*PATIENT, "--failover-wait=60000"],
}

if __name__ == "__main__":
    testlib.tell(list(OPTIONS), testlib.arguments_of(__doc__), lambda story: testlib.Cluster(3, OPTIONS[story]))
    a_sidecar_shares_only_within_a_user()
