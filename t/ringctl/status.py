#!/usr/bin/python3
"""The text of ringctl status: the verdict, then each problem once with its remedy, then the nodes and what a failure can lose."""

import json
import os
import re
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import journaled  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

DOWN, LISTS, FAILING = 4, 5, 9
QUEUE = ["-t", "1", "--durable", "--placement=single", "--journal-retain=24h"]  # as ringctl init queue writes it


def await_status(cluster, verdict, exit_status, *causes):
    """Returns the text, once it has the VERDICT, and lists exactly the problems with CAUSES."""
    seen = []

    def matches():
        done = cluster.run_ringctl("status", "--check", "--writes", status=None)
        seen[:] = [done]
        assert done.returncode == 0 or not done.stdout.startswith("healthy"), done
        found = re.findall(r"(?m)^(\w+) \((?:warning|failing)\): .*\n  \S", done.stdout)
        return done.stdout.startswith(verdict + ": ") and done.returncode == exit_status and found == list(causes)
    testlib.wait_for(matches, lambda: "%s with %s, not %s" % (verdict, causes, seen))
    return seen[0].stdout


def roles_in(text):
    return re.findall(r"(?m)^n\d +(?:up|down) +(\S+)", text)


def assert_order(text, *parts):
    places = [text.index(part) for part in parts]
    assert places == sorted(places), text


def a_healthy_queue(cluster):
    text = await_status(cluster, "healthy", 0)
    assert len(text.splitlines()) <= 15 and max(map(len, text.splitlines())) <= 100, text
    assert roles_in(text) == ["primary", "replica", "spare"], text
    assert_order(text, "all 3 nodes are up", "\nn0 ", "\ncapacity: ", "\ndurability: in effect\n",
                 "\nrisk: a node failure or a crash of all nodes loses no acknowledged write\n",
                 "\nlast backup: none recorded since the nodes started", "\njournal history")
    verbose = cluster.run_ringctl("status", "--verbose").stdout
    for detail in "voters: n0, n1, n2", "identity ", "release", "restore --dry-run":
        assert detail in verbose and detail not in text, verbose
    cluster.ringctl("backup", cluster.folder.name + "/backup.rcb")
    assert re.search(r"\nlast backup: \d+ s ago \(\d{4}-", cluster.run_ringctl("status").stdout)
    found = cluster.ringctl("status")
    assert found["verdict"] == "healthy" and found["last_backup_timestamp"] > 0 and "findings" not in found, found


def a_pause_fails_requests(cluster):
    cluster.ringctl("pause", "600")
    text = await_status(cluster, "failing", FAILING, "paused")
    assert text.count("ringctl unpause") == 1, text
    cluster.ringctl("unpause")


def a_failover_is_a_warning(cluster):
    voting.power_off(cluster[0])
    text = await_status(cluster, "warning", DOWN, "node_down")
    assert_order(text, "2 of 3 nodes are up", "n0 is down", "Connection refused", "Restart it", "\nnode ", "\nlast failover: n0")
    assert text.count("is down") == 1 and re.search(r"(?m)^n0 +down( +-)+$", text), text
    assert [node["role"] for node in cluster.ringctl("status")["nodes"][:2]] == [None, "primary"]
    top = cluster.run_ringctl("top").stdout
    assert top.startswith("warning: ") and top.count("is down") == 1, top


def an_outage_has_one_remedy(cluster):
    def spare_has_caught_up():
        status = cluster.ringctl("status")
        primary, spare = status["nodes"][1:]
        return spare["role"] == "replica" and spare["epoch"] == primary["epoch"] and not status["durability"]["learners"]
    testlib.wait_for(spare_has_caught_up, "the new replica")
    voting.power_off(cluster[1])
    text = await_status(cluster, "failing", DOWN, "no_quorum", "primary_down", "node_down")
    assert [text.count(part) for part in ("n0 is down", "n1 is down", "ringctl promote n0,n1")] == [1, 1, 1], text
    assert "\nquorum: 1 of 3 voters reachable, 2 needed\n" in text, text


def a_queue_fails_step_by_step():
    with journaled.Nodes(3, QUEUE) as cluster:
        cluster.change()
        cluster.ringctl("wait")
        for step in a_healthy_queue, a_pause_fails_requests, a_failover_is_a_warning, an_outage_has_one_remedy:
            step(cluster)


def early_replies_are_named():
    with journaled.Nodes(3, ["-t", "1", "--durable", "--sync=second"]) as cluster:
        text = await_status(cluster, "healthy", 0)
        assert "\ndurability: in effect, but with --sync=second" in text, text
        assert "\nrisk: a node failure can lose about 1 s of writes; a crash of all nodes, up to 2 s\n" in text, text
        with voting.paused(cluster[1].pid, cluster[2].pid):  # their keepers keep the quorum
            testlib.wait_for(lambda: "2 needed; the failover agents of hung nodes still vote\n" in cluster.run_ringctl("status").stdout, "the quorum")


def many_nodes_share_one_problem():
    with voting.Nodes(6, ["--failover=off"], state=False, votes=False) as cluster:
        text = await_status(cluster, "healthy", 0)
        assert "\nAutomatic failover is off" in text and re.search(r"\nrisk: .{90,}, all items\n", text), text  # one line for grep
        voting.power_off(*cluster.nodes[1:])
        testlib.wait_for(lambda: "1 of 6 nodes is up" in cluster.run_ringctl("status").stdout, "five nodes that are down")
        text, verbose = (cluster.run_ringctl("status", *more).stdout for more in ([], ["--verbose"]))
        assert text.count("5 nodes are down") == 1 and "For 2 more nodes" in text, text
        assert (text.count("Connection refused"), verbose.count("Connection refused")) == (3, 5), verbose


def a_fault_that_only_ringctl_sees():
    """The nodes have one epoch, but different lists."""
    with testlib.Cluster(2, ["-t", "1"]) as cluster:
        first, last = cluster.nodes
        last.kill()
        last.options = [option + ",n2=127.0.0.1:1" if option.startswith("--peers=") else option for option in last.options]
        last.start()
        text = run_ringctl("status", "--check", at=first.port, status=LISTS).stdout
        assert text.startswith("failing: ") and text.count("n1 has a different topology") == 1, text
        assert_order(text, "n1 has a different topology", "the same --peers", "\nnode ")


def a_standalone_server():
    with testlib.ringcached(["-t", "1", "-m", "16", "-M"]) as server, Resp(server.port) as r:
        text = run_ringctl("status", "--check", "--writes", at=server.port).stdout
        assert text.startswith("healthy: ") and "\nrisk: a restart or a crash loses all items\n" in text, text
        assert any(isinstance(r.call("SET", "key%d" % i, "x" * 100000), Error) for i in range(1000))
        text = run_ringctl("status", "--writes", at=server.port, status=FAILING).stdout
        assert_order(text, "failing: ", "\nmemory_full (failing): ", "memory-limit", "\nnode ")
        assert text.count("out of memory") == 1, text
    for option, risk in ("--sync=always", "no acknowledged write"), ("--sync=never", "30 s"), ("--journal=keys", "5 minutes"):
        with tempfile.TemporaryDirectory() as data, testlib.ringcached(["-t", "1", "--data-dir=" + data, option]) as server:
            assert risk in json.loads(run_ringctl("-j", "status", at=server.port).stdout)["loss"]["text"]


def version_keeps_its_abbreviations():
    assert {run_ringctl(option).stdout for option in ("--v", "--ver")} == {run_ringctl("--version").stdout}


if __name__ == "__main__":
    voting.run([a_queue_fails_step_by_step, early_replies_are_named, many_nodes_share_one_problem, a_standalone_server,
                a_fault_that_only_ringctl_sees, version_keeps_its_abbreviations], __doc__)
