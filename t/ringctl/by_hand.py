#!/usr/bin/python3
"""t/ringctl/by_hand.py: the commands that replace protocol commands sent by hand, `get` of structures, and errors as JSON."""

import json
import os
import pathlib
import select
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402


def ctl(server, *words, status=0):
    done = run_ringctl(*words, at=str(server.port), status=status)
    return json.loads(done.stdout) if "--json" in words else done.output


def structures_are_shown(node, r):
    r.pipeline([("HSET", "h", "name", "two words\x1b[2J"), ("EXPIRE", "h", 1000), ("RPUSH", "l", *range(1500)), ("SADD", "s", *range(3000)),
                ("ZADD", "z", 1.5, "a"), ("XADD", "x", "1-1", "f", b"\xff"), ("SELECT", 3), ("SET", "a b", "three"), ("SADD", "h", "m"), ("SELECT", 0)])
    text = ctl(node, "get", "h")
    assert text.startswith("hash with 1 field, expires in ") and "\nname " in text and "two words" in text and "\x1b" not in text, text
    assert ctl(node, "get", "l").splitlines() == ["list with 1500 elements; showing 1000", *map(str, range(1000))]
    members = ctl(node, "get", "s", "--json")
    assert (members["type"], members["length"], len({row[0] for row in members["elements"]})) == ("set", 3000, 1000)
    assert ctl(node, "get", "z") == "zset with 1 member\na 1.5\n"
    assert ctl(node, "get", "x", "--json")["elements"] == [["1-1", "f", "\\xff"]]
    assert ctl(node, "get", "-D", "3", "a b") == "three\n"
    assert ctl(node, "get", "-D", "3", "h") == "set with 1 member\nm\n"
    assert ctl(node, "get", "nothing", status=1) == ctl(node, "get", "-D", "3", "l", status=1) == "ringctl: key not found\n"


def statistics_cover_all_nodes(cluster):
    first = cluster.nodes[0]
    assert [node["stats"]["pid"] for node in ctl(first, "stats", "--json")["nodes"]] == [str(node.pid) for node in cluster.nodes]
    assert "\nn2 maxbytes 67108864\n" in ctl(first, "stats", "settings")
    assert "no statistics" in ctl(first, "stats", "jurnal", status=1)
    ctl(first, "stats", "x\r\nflush_all", status=2)
    for node in cluster.nodes:
        with node.connect() as c:
            c.ask(b"mn\r\n")
    assert all(int(node.stats()["total_connections"]) > 1 for node in cluster.nodes)
    ctl(first, "stats", "reset", "--dry-run", status=2)
    assert ctl(first, "stats", "reset").count("counters reset") == 3
    assert all(node.stats()["get_misses"] == "0" for node in cluster.nodes)


def writes_are_paused(cluster, r):
    ctl(cluster.nodes[1], "pause", "10m")
    r.send("SET", "held", "back")
    ctl(cluster.nodes[1], "get", "held", status=1)
    assert not select.select([r.socket], [], [], 0.1)[0]
    ctl(cluster.nodes[2], "unpause")
    assert r.read() == "OK"
    ctl(cluster.nodes[1], "pause", "soon", status=2)


def scripts_are_killed(cluster, r):
    def kills(*force):
        words = [testlib.ringctl_path(), "-s", str(cluster.nodes[1].port), "kill-scripts", *force]
        return subprocess.run(words, capture_output=True, text=True, timeout=60)

    assert "no script" in ctl(cluster.nodes[1], "kill-scripts", status=1)
    r.send("EVAL", "while true do end", 0)
    testlib.wait_for(lambda: kills().returncode == 0, "a killed script")
    assert isinstance(r.read(), Error)
    r.send("EVAL", "redis.call('SET', KEYS[1], 1) while true do end", 1, "written")
    testlib.wait_for(lambda: "--force stops it" in kills().stderr, "a script that has written")
    assert kills("--force").returncode == 0
    assert isinstance(r.read(), Error)


def flushes_need_consent(node, r):
    assert "--yes" in ctl(node, "flush-all", status=1)
    ctl(node, "flush-all", "--dry-run", "--yes", status=2)
    ctl(node, "flush-all", "--yes", "--redis-db=3")
    assert r.pipeline([("EXISTS", "h"), ("SELECT", 3), ("EXISTS", "h"), ("SELECT", 0)])[::2] == [1, 0]
    ctl(node, "flush-all", "--yes")
    assert r.call("EXISTS", "h", "l", "s", "z", "x") == 0


def errors_are_json(node):
    for status, words, cause in ((2, ["nonsense"], "unknown command"), (2, ["--nonsense"], "unknown option"), (2, ["--wait=x", "wait"], "invalid --wait"),
                                 (2, [], "expected a command"), (1, ["warm", "resume"], "--warm-from"), (1, ["pools", "remove", "none"], "no pool")):
        result = ctl(node, *words, "--json", status=status)
        assert result["status"] == status and cause in result["error"], result
    assert "a: is ignored" in ctl(node, "pools", "set", "s", "--prefix=a:", "--prefix=b:")
    assert "no journal" in ctl(node, "snapshot", status=1)


def a_login_is_used(directory):
    users, login = directory / "users", directory / "login"
    users.write_text(f"ops {hashed('pass word')} all\n")
    login.write_text("ops:pass word\n")
    login.chmod(0o600)
    secret, (port, peer_port) = testlib.Secret(), testlib.free_ports(2)
    options = [f"--peers=n0=127.0.0.1:{port}/{peer_port}", "--node=n0", f"--secret={secret.name}", f"--users={users}", f"--data-dir={directory}/data"]
    with testlib.Node(port, options) as node:
        user = ["-u", str(login)]
        ctl(node, "wait", *user)
        r = Resp(port)
        assert r.pipeline([("AUTH", "ops", "pass word"), ("RPUSH", "l", "a")]) == ["OK", 1]
        assert ctl(node, "get", "l", *user) == "list with 1 element\na\n"
        for words in (["backup", f"{directory}/backup"], ["snapshot"], ["unpause"], ["flush-all", "-y"]):
            text = ctl(node, *words, "-S", secret.name, "-s", f"127.0.0.1:{port}/{peer_port}", status=1)
            assert "--user" in text and "--secret" not in text, text

        def snapshots():
            return int(ctl(node, "stats", "journal", "--json", *user)["nodes"][0]["stats"]["snapshots"])
        before = snapshots()
        assert ctl(node, "snapshot", *user) == "n0: snapshot saved\n"
        assert snapshots() > before
        ctl(node, "shutdown", "-S", secret.name, *user)
        assert node.wait() == 0 and "notice: shutting down\n" in node.output()


def only_a_server_with_users_checks_the_login(directory):
    login, acl = directory / "wrong", directory / "acl"
    login.write_text("ops:wrong\n")
    login.chmod(0o600)
    with testlib.Server("-t", "1") as server:
        ctl(server, "unpause", "-u", str(login))
    for default in "on nopass ~* +@all", "off":
        acl.write_text(f"save ''\nuser default {default}\nuser ops on >right ~* +@all\n")
        acl.chmod(0o644)
        with testlib.Server("-t", "1", f"--redis-conf={acl}") as server:
            assert "authentication failed" in ctl(server, "unpause", "-u", str(login), status=1)


def main():
    with testlib.Cluster(3, ["--scripts", "--script-timeout=60000"]) as cluster, Resp(cluster.nodes[0].port) as r:
        structures_are_shown(cluster.nodes[1], r)
        statistics_cover_all_nodes(cluster)
        writes_are_paused(cluster, r)
        scripts_are_killed(cluster, r)
        flushes_need_consent(cluster.nodes[2], r)
        errors_are_json(cluster.nodes[0])
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        a_login_is_used(pathlib.Path(directory))
        only_a_server_with_users_checks_the_login(pathlib.Path(directory))


main()
