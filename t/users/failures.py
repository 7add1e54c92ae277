#!/usr/bin/python3
"""--cluster-users beside busy, dead and restarting nodes: clients stay, and no old password returns."""

import concurrent.futures
import contextlib
import threading
import time

from logging_in import Nodes, auth, client, edit, expect_revoked, redis, revoke, stats, wait_login
import testcluster
import testlib
import voting
from passwords import hashed

PAST_THE_LEASE = 3.5  # seconds


def session(server):
    c = server.connect()
    assert redis(c, "AUTH", "ops", "ops") == b"+OK\r\n"
    return c


@contextlib.contextmanager
def undisturbed(*servers):
    """Meanwhile every login at SERVERS succeeds, and their clients and subscribers stay connected."""
    done = threading.Event()
    clients, subscribers = [session(server) for server in servers], [session(server) for server in servers]
    for c in subscribers:
        c.ask(b"*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\nc\r\n", b":1\r\n")

    def work():
        while not done.wait(0.01):
            for server, c in zip(servers, clients):
                assert (auth(server, "ops", "ops"), redis(c, "PING")) == ("OK", b"+PONG\r\n")

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        working = pool.submit(work)
        try:
            yield
        finally:
            done.set()
        working.result()
    for c in subscribers:
        assert redis(c, "PING") == b"*2\r\n"


def wait_voters(cluster):
    """Choosing the voters begins an epoch. A worker that is busy meanwhile drops its replies, with their connections."""
    def all_vote():
        seen = stats(cluster[0], "cluster")
        return all(seen.get(node.name + ":voters") == str(len(cluster.nodes)) for node in cluster.nodes)
    testlib.wait_for(all_vote, "the voters")


def spin(node, seconds):
    c = client(node)
    if c.ask(b"debugtime 0\r\n") == b"ERROR\r\n":
        testlib.skip("it requires --enable-debug-commands")
    c.send(b"debugspin -%d\r\n" % seconds)
    return c


def a_busy_node_catches_up_before_logins():
    with Nodes(3, "-t", "1") as cluster:
        wait_voters(cluster)
        a, _, c = cluster.nodes
        old, new, bystander = session(c), session(c), session(c)
        assert auth(c, "app", "app") == "OK"
        with spin(c, 5):
            time.sleep(0.2)
            edit(a, "password app " + hashed("new"), "OK 2 2 3")
            old.send(b"AUTH app app\r\n")
            new.send(b"AUTH app new\r\n")
            replies = [each.line().split()[0] for each in (old, new)]
        assert replies == [b"-WRONGPASS", b"+OK"], replies
        assert redis(bystander, "PING") == b"+PONG\r\n"


def one_busy_worker_disconnects_nobody():
    with Nodes(3) as cluster:
        wait_voters(cluster)
        clients = [client(cluster[0]) for _ in range(2)]
        with undisturbed(*cluster.nodes):
            for c in clients:
                c.ask(b"debugspin -4\r\nmn\r\n", b"MN\r\n")


def a_rolling_restart_and_a_shutdown():
    with Nodes(3) as cluster:
        for node in cluster.nodes:
            others = [other for other in cluster.nodes if other is not node]
            with undisturbed(*others):
                testcluster.stop(node)
                edit(others[0], f"add {node.name} {hashed(node.name)} read")
                node.launch()
                wait_login(node, node.name)
        revoke(cluster[0])
        cluster.operate(cluster[0], "shutdown", "--force")
        testlib.wait_for(lambda: not cluster.running(), "the shutdown")
        expect_revoked(*cluster.launch_all())


def a_witness_votes_and_a_sidecar_outlives_its_node():
    with Nodes(3, "--sidecar-users=ops,app", own_options={2: ["--witness"]}) as cluster:
        a, b, _ = cluster.nodes
        sidecar = cluster.sidecar("--cluster-users")
        wait_login(sidecar)
        with session(sidecar) as c, undisturbed(b):
            with voting.paused(a.pid, voting.keeper_of(a)):
                time.sleep(PAST_THE_LEASE)
                revoke(b)
            assert redis(c, "PING") == b"+PONG\r\n"
        expect_revoked(*cluster.nodes)


def one_of_two_serves_alone_but_asks_first():
    with Nodes(2) as cluster:
        a, b = cluster.nodes
        edit(a, "add early read")
        copy = cluster.saved(b).read_bytes()
        revoke(a)
        with undisturbed(a):
            b.kill()
            time.sleep(PAST_THE_LEASE)
        cluster.saved(b).write_bytes(copy)
        with voting.paused(a.pid):
            b.launch()
            testlib.wait_for(lambda: testlib.listens(b.port), "the port")
            assert auth(b, "app", "app") == "LOADING"
        expect_revoked(b)
        testcluster.stop(b)
        with voting.paused(a.pid):
            b.launch()
            expect_revoked(b)


def a_refusing_minority_distrusts_closed_ports():
    with Nodes(3, "--minority=refuse") as cluster:
        a, b, c = cluster.nodes
        testlib.wait_for(lambda: stats(a, "cluster").get("n0:voters") == "3", "automatic failover")
        b.kill()
        c.kill()
        testlib.wait_for(lambda: auth(a, "app", "app") == "LOADING", "the end of the lease")
        b.launch()
        wait_login(a)


def the_sidecar_secret_alone_gives_no_user():
    with Nodes(1) as cluster:
        sidecar = cluster.sidecar("--cluster-users")
        sidecar.wait_output("list its users in --sidecar-users")
        testlib.wait_for(lambda: auth(sidecar, "app", "app") == "WRONGPASS", "the sidecar's lease")


def a_standalone_server_recovers_access_as_a_node():
    with Nodes(1, "--cluster-users", start=False) as cluster:
        alone = ["--cluster-users", "--state-dir={directory}", f"--users={cluster.file}"]
        server = cluster.launch_with(0, alone)
        wait_login(server)
        revoke(server)
        server.kill()
        wait_login(cluster.launch(0))
        cluster.operate(server, "users", "password", "ops", input=b"recovered\n")
        server.kill()
        wait_login(cluster.launch_with(0, alone), "ops", "recovered")
        expect_revoked(server)


voting.run([a_rolling_restart_and_a_shutdown, a_witness_votes_and_a_sidecar_outlives_its_node, one_of_two_serves_alone_but_asks_first,
            a_refusing_minority_distrusts_closed_ports, the_sidecar_secret_alone_gives_no_user,
            a_standalone_server_recovers_access_as_a_node, a_busy_node_catches_up_before_logins, one_busy_worker_disconnects_nobody],
           __doc__)
