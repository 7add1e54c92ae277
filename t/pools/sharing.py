#!/usr/bin/python3
"""The options of regions, and what a server or a cluster refuses for a shared pool.

No followed region runs: the remotes are ports on which nothing listens."""

import contextlib
import os
import pathlib
import sys
import tempfile

from pooling import ask, converge, reload, ringctl, table, testlib
from forms import full_story

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import release  # noqa: E402

EX_CONFIG = 78
SERVERS = "servers=127.0.0.1:%d" % testlib.free_ports(1)[0]
EAST = "--remote=east,%s,tls=no" % SERVERS
SOURCE = "p,prefix=p:,share=deletes"
FOLLOWER = SOURCE + ",follow=east,max-stale=1m"


def refused(reply, *words):
    assert "ERROR" in reply and all(word in reply for word in words), reply


def check(*options, **more):
    return testlib.run("--check-config", *options, **more)


def options_conflict(home, chance):
    secret = testlib.Secret()
    cluster = ["--secret=" + secret.name, "--node=a", "--peers=a=127.0.0.1:1,b=127.0.0.1:2"]
    three = [*cluster, "--peers=c=127.0.0.1:3"]
    durable = ["--durable", "--data-dir=%s" % home]
    west = ["--region=west", EAST]
    for options, words in (([EAST], "--region=NAME"), (["--region=west"], '"remote east '), (["--region=east", EAST], "own region"),
                           ([*west, *durable], "follow and --durable"), ([*west, "-S"], "share and -S"),
                           ([*west, "--warm-from=127.0.0.1:1"], "share and --warm-from"), ([*west, *three, "--minority=serve"], "--minority=serve"),
                           ([*west, *three, "--failover=off"], "--failover=off"), ([*west, *three, "--replicas=0"], "--replicas=1"),
                           ([*west, *cluster], "three nodes")):
        status, said = check("--pool=" + FOLLOWER, *options)
        assert status == 64 and words in said, (options, status, said)
    for options in (["--pool=" + FOLLOWER, *three], ["--pool=" + SOURCE, *durable]):
        status, said = check(*west, *options)
        assert status == 0, said


def files_are_checked(home, chance):
    conf = home / "conf"
    conf.write_text("region west\nremote south %s tls=no\nremote east %s user=login ca=ca.pem\n" % (SERVERS, SERVERS))
    for name, text, words in (("ca.pem", "no PEM", "login file %s/login: No such file" % home), ("login", "hunter2\n", "expected one line user:password"),
                              ("login", "\ufeffbob:hunter2\r\n", "CA certificates %s/ca.pem" % home)):
        (home / name).write_text(text)
        status, said = check("--config=%s" % conf)
        assert status == EX_CONFIG and "%s:3: remote east: " % conf in said and words in said and "hunter2" not in said, (status, said)
    (home / "ca.pem").write_bytes(pathlib.Path(testlib.certificate()).read_bytes())
    assert check("--config=%s" % conf)[0] == 0
    status, said = check(cwd=home, env=dict(os.environ, RINGCACHE_OPT_REMOTE="a %s user=login; b %s user=none" % (SERVERS, SERVERS)))
    assert status == EX_CONFIG and "RINGCACHE_OPT_REMOTE: remote b: cannot use the login file %s/none" % home in said, said


def remotes_reload(home, chance):
    """The login file is for root alone, if the test runs as root."""
    conf, login = home / "conf", home / "login"
    login.write_text("bob:hunter2\n")
    login.chmod(0o600)
    east, south = "remote east %s user=login tls=no\n" % SERVERS, "remote south %s tls=no\n" % SERVERS
    conf.write_text("region west\n" + east)
    with testlib.Server("--config=%s" % conf) as server:
        assert server.stats("config")["remote"] == "east,%s,user=%s,tls=no" % (SERVERS, login)
        assert [server.stats("settings")[name] for name in ("region", "remote")] == ["west", server.stats("config")["remote"]]
        refused(ask(server, "set p prefix=p: share=deletes follow=south max-stale=1m"), '"remote south ')
        conf.write_text("region west\n" + east + south)
        assert reload(server) and server.stats("config")["remote"].endswith(";south,%s,tls=no" % SERVERS)
        ringctl(server, "pools", "set", "p", "--prefix=p:", "--share=deletes", "--follow", "south,east", "--max-stale=1m", "--redelete=10")
        assert table(server) == [SOURCE + ",follow=east+south,max-stale=1m,redelete=10s"]
        assert "p deletes east+south 1m 10s" in " ".join(ringctl(server, "pools").split())
        conf.write_text("region west\n" + east)
        assert not reload(server) and "south" in server.stats("config")["remote"]
        server.wait_output('follow=south requires the option "remote south ')
        ringctl(server, "pools", "set", "p", "--follow=")
        assert reload(server) and "south" not in server.stats("config")["remote"]
        login.chmod(0o644)
        assert reload(server)
        server.wait_output("remote east: reloaded its files")
        login.write_text("hunter2\n")
        assert reload(server)
        server.wait_output("expected one line user:password; keeping the login")
        assert "hunter2" not in server.output()


def saved_pools_are_checked(home, chance):
    state = "--state-dir=%s" % home
    with testlib.Server(state, "--region=west", EAST) as server:
        assert ask(server, "set " + FOLLOWER) == "OK"
    for action in (["--check-config"], ["-l", "127.0.0.1", "-p", "-1", "-u", "root"]):
        status, said = testlib.run(*action, state, "--region=west", EAST, "--warm-from=127.0.0.1:1")
        assert status == EX_CONFIG and "saved pools conflict with the options: pool p: share and --warm-from" in said, (status, said)
    with testlib.Server(state) as server:
        server.wait_output("regions cannot work: pool p: share requires")
        assert ask(server, "set p follow=none") == "OK" and ask(server, "set p share=no") == "OK"
        assert table(server) == ["p,prefix=p:"]


def values_are_not_restored(home, chance):
    with testlib.Server("--region=west", "--pool=p,prefix=p:") as server, server.connect() as client:
        for key in (b"p:1", b"other"):
            client.set(key, b"old")
        ringctl(server, "backup", str(home / "backup"))
        assert client.ask(b"flush_all\r\n") == b"OK\r\n" and ask(server, "set p share=values") == "OK"
        assert "pool p has share=values" in ringctl(server, "restore", str(home / "backup"), status=1)
        refused(client.ask(b"restore p:1 0 0 3\r\nold\r\n").decode(), "share=values in pool p")
        (home / "log.aof").write_bytes(b"*3\r\n$3\r\nSET\r\n$3\r\np:1\r\n$3\r\nold\r\n")
        assert "pool p has share=values" in ringctl(server, "import", str(home / "log.aof"), status=1)
        assert client.get(b"p:1") is None
        assert ask(server, "set p share=deletes") == "OK"
        ringctl(server, "restore", "--force", str(home / "backup"))
        assert client.get(b"p:1") is not None


def dry_runs_predict_the_refusal(home, chance):
    def lines(*keys):
        (home / "items.jsonl").write_text("".join('{"key": "%s", "value": "v"}\n' % key for key in keys))
        return str(home / "items.jsonl")

    pools = ("--pool=p,prefix=p%2C,share=values", "--pool=inner,prefix=p%2Cown")
    with testlib.Server("--region=west", *pools) as server, server.connect() as client:
        assert "would import 2 items" in ringctl(server, "import", "--dry-run", lines("other", "p,own1"))
        said = ringctl(server, "import", "--dry-run", lines("other", "p,own1", "p,1"), status=1)
        assert "would import 2 items" in said and "pool p has share=values" in said and "p,1" in said, said
        (home / "log.aof").write_bytes(b"*3\r\n$3\r\nSET\r\n$3\r\np,1\r\n$3\r\nold\r\n")
        assert "pool p has share=values" in ringctl(server, "import", "--dry-run", str(home / "log.aof"), status=1)
        for key, status in ((b"p,own1", 0), (b"p,1", 1)):
            client.set(key, b"old")
            ringctl(server, "backup", str(home / "backup"))
            said = ringctl(server, "restore", "--dry-run", str(home / "backup"), status=status)
            assert ("pool p has share=values" in said) == bool(status), said


def the_secret_shows_that_nothing_is_shared(home, chance):
    (home / "logins").write_text("user:password\n")
    secret, (port, peer) = testlib.Secret(), testlib.free_ports(2)
    with testlib.Node(port, ["--peers=a=127.0.0.1:%d/%d" % (port, peer), "--secret=" + secret.name, "-Y", str(home / "logins")]) as node:
        secretly = ["-s", "127.0.0.1:%d/%d" % (port, peer), "-S", secret.name]
        ringctl(node, *secretly, "--timeout=60", "wait")
        assert "No pool is shared" in ringctl(node, *secretly, "regions")
        assert "use --user" in ringctl(node, *secretly, "bigkeys", status=1)


def acl_users_can_follow(home, chance):
    conf = home / "redis.conf"
    conf.write_text("save ''\nuser all on >pw ~p:* +@all\nuser reader on >pw ~* +@read\nuser keyless on >pw +@all\n")
    with testlib.Server("--redis-conf=%s" % conf, "--region=east", "--pool=" + SOURCE) as server:
        for user in (b"all", b"reader", b"keyless"):
            with server.connect() as client:
                assert client.ask(b"set auth 0 0 %d\r\n%s pw\r\n" % (len(user) + 3, user)) == b"STORED\r\n"
                client.send(b"changes p\r\n")
                assert (client.exactly(12) == b"CLIENT_ERROR") == (user != b"all"), user


def restart(cluster, node, *options, program=None):
    """OPTIONS replace those of regions."""
    node.stop()
    node.options = [one for one in node.options if not one.startswith(("--region", "--remote", "--pool", "--minority"))] + list(options)
    node.program = program or testlib.ringcached_path()
    node.start()
    cluster.wait_linked()


def joiner(cluster, *options, **more):
    port, peer_port = testlib.free_ports(2)
    return testlib.Node(port, ["-t", "1", "--node=new=127.0.0.1:%d/%d" % (port, peer_port), "--join=" + cluster.list[0].split("=")[1],
                               "--secret=" + cluster.secret.name, *options], **more)


def all_nodes_are_checked(home, chance):
    with testlib.Cluster(3, ["-t", "1", "--region=west"]) as cluster:
        first, second, third = cluster.nodes
        cluster.wait_linked()
        refused(ask(second, "set " + FOLLOWER), '"remote east ', "(node n")
        assert ask(first, "set " + SOURCE) == "OK"
        assert "share and --minority=serve" in ringctl(first, "config", "set", "minority", "serve", status=1)
        for change in (["nodes", "remove", "n2"], ["replicas", "0"]):
            assert "add the new one first" in ringctl(first, "-S", cluster.secret.name, *change, status=1)
        new = joiner(cluster, "--region=west", "--minority=serve")
        assert new.wait() == EX_CONFIG and "cannot take the pools of its cluster: pool p: share and --minority" in new.output(), new.output()


@full_story
def a_rolling_restart_shares_a_pool(home, chance):
    with testlib.Cluster(3, ["-t", "1"]) as cluster:
        first, second, third = cluster.nodes
        restart(cluster, first, "--region=west", EAST, "--pool=" + FOLLOWER)
        first.wait_output("not in effect yet: pool p: share requires that every node")
        converge(cluster.nodes)
        restart(cluster, second, "--region=west", EAST, "--pool=" + FOLLOWER)
        restart(cluster, third, "--region=north", EAST)
        refused(ask(second, "set " + SOURCE), "node n2 has --region=north")
        restart(cluster, third, "--region=west", EAST, "--pool=" + FOLLOWER)
        converge(cluster.nodes, FOLLOWER)
        assert all(node.stats()["config_reload_failed"] == "0" for node in cluster.nodes)
        restart(cluster, third, "--region=north", EAST, "--pool=" + FOLLOWER)
        first.wait_output("regions cannot work: node n0 has --region=west, but node n2 has --region=north")
        assert ask(third, "set p share=no") == "OK"


@full_story
def two_nodes_cannot_share(home, chance):
    with testlib.Cluster(2, ["-t", "1", "--region=west"]) as cluster:
        cluster.wait_linked()
        refused(ask(cluster.nodes[0], "set " + SOURCE), "automatic failover", "three nodes")


@full_story
def older_releases_stay_out(home, chance):
    old = release.server("0.3.0")
    with testlib.Cluster(3, ["-t", "1", "--region=west"]) as cluster:
        first, second, third = cluster.nodes
        restart(cluster, third, program=old)
        assert ask(first, "set p prefix=p:") == "OK"
        converge(cluster.nodes, "p,prefix=p:")
        refused(ask(first, "set p share=deletes"), "node n2 runs a release before 0.4.0")
        restart(cluster, third, "--region=west")
        assert ask(first, "set p share=deletes") == "OK"
        with testlib.Server("--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + cluster.secret.name, program=old) as sidecar:
            testlib.wait_for(lambda: sidecar.connect().ask(b"set p:1 0 0 1\r\nx\r\n") == b"STORED\r\n", "a write through the old sidecar")
        third.stop()
        third.options.remove("--region=west")
        third.program = old
        third.launch()
        first.wait_output("shares pools with other regions (upgrade the node")
        testlib.wait_for(lambda: ask(first, "set p share=no") == "OK", "a pool that is not shared")
        converge(cluster.nodes, "p,prefix=p:")


@contextlib.contextmanager
def directory(story):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as path:
        os.chmod(path, 0o777)
        yield pathlib.Path(path)


testlib.tell([options_conflict, files_are_checked, remotes_reload, saved_pools_are_checked, values_are_not_restored, dry_runs_predict_the_refusal,
              the_secret_shows_that_nothing_is_shared, acl_users_can_follow, all_nodes_are_checked,
              a_rolling_restart_shares_a_pool, two_nodes_cannot_share, older_releases_stay_out],
             testlib.arguments_of(__doc__), directory)
