#!/usr/bin/python3
"""Each state in which requests fail has the same cause in ringctl status, the metrics, the log and the dashboard, also
while no client writes. The advice works, and the cause ends with the state.

The short form reads the dashboard's data. The full form opens it in Chromium, and keeps page-problem-*.png."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import disks  # noqa: E402
import preload  # noqa: E402
import restartable  # noqa: E402
import testcluster  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from dashboard import Page  # noqa: E402
from forms import FULL, full_story  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

TOP = pathlib.Path(__file__).resolve().parents[2]
OPTIONS = ["--http=127.0.0.1:0", "-v", "-t", "1", "-m", "16"]
QUEUE = ["--profile=redis", "--data-dir={directory}"]
DOWN, NOT_READY, FAILING = 4, 8, 9  # exit statuses
MB = 1 << 20


class Observer:
    """Points ringctl and the dashboard at SERVER."""

    def __init__(self, page, server, cluster=None):
        self.page, self.server, self.secret = page, server, cluster and cluster.secret

    def ringctl(self, *words, status=0):
        return run_ringctl(*words, at=self.server.port, secret=self.secret, status=status)

    def cluster(self):
        return json.loads(web.ask(web.http_port(self.server), "/v1/cluster")[2])

    def problems(self):
        return {problem["cause"]: problem for problem in self.cluster()["problems"]}

    def sees_over_http(self, cause, at=None):
        """AT is the node whose metrics and log have the cause."""
        at = at or self.server
        at.wait_output("problem %s: " % cause)
        testlib.wait_for(lambda: cause in metrics_of(at), lambda: "%s in %s" % (cause, metrics_of(at)))
        testlib.wait_for(lambda: cause in self.problems(), lambda: "%s in %s" % (cause, self.problems()))
        if self.page:
            self.page.open("http://127.0.0.1:%d/" % web.http_port(self.server))
            self.page.wait_text("#state", cause)
            self.page.keep("problem-" + cause)
            self.page.open("about:blank")

    def sees(self, cause, at=None, checks=(0, FAILING)):
        """Returns the problem. CHECKS are the exit statuses of status --check, without and with --writes."""
        def told():
            return [one for one in json.loads(self.ringctl("-j", "status").stdout)["problems"] if one == self.problems().get(cause)]

        def statuses():
            return tuple(self.ringctl("status", "--check", *more, status=None).returncode for more in ([], ["--writes"]))
        self.sees_over_http(cause, at)
        (problem,) = testlib.wait_for(told, "the same words in ringctl status")
        testlib.wait_for(lambda: statuses() == checks, lambda: "the exit statuses %s, not %s" % (checks, statuses()))
        text = self.ringctl("status").stdout
        assert "\n%s (%s): " % (cause, problem["severity"]) in text
        return problem

    def follows(self, problem, status=0, **values):
        """Runs the first command of the advice."""
        command = re.search(r"ringctl ([^;]*?)(;|, |$)", problem["advice"])[1]
        return self.ringctl(*shlex.split(re.sub("[A-Z]{4}", lambda word: values[word[0]], command)), status=status)

    def sees_health(self):
        testlib.wait_for(lambda: not self.problems(), lambda: "the end of %s" % self.problems())
        testlib.wait_for(lambda: not metrics_of(self.server), "metrics without a problem")
        testlib.wait_for(lambda: self.ringctl("status", "--check", "--writes", status=None).returncode == 0, "a successful check")


def metrics_of(server):
    return re.findall(r'(?m)^ringcache_problem\{cause="(\w+)".* 1$', web.ask(web.http_port(server), "/metrics")[2].decode())


def call(server, *words):
    with Resp(server.port, timeout=testlib.PATIENCE) as r:
        return r.call(*words)


def fill(server, command=("SET",), prefix="key", size=20000):
    """Writes until a whole batch is refused. Returns the number of refusals."""
    refused = 0
    with Resp(server.port) as r:
        for batch in range(1000):
            replies = r.pipeline([(*command, "%s:%d:%d" % (prefix, batch, n), b"x" * size) for n in range(20)])
            errors = [reply for reply in replies if isinstance(reply, Error)]
            assert all(error.startswith("OOM") for error in errors), errors
            refused += len(errors)
            if len(errors) == len(replies):
                return refused
    raise AssertionError("the memory does not fill up")


def count(name, *servers):
    return sum(int(server.stats()[name]) for server in servers)


@contextlib.contextmanager
def standalone(page, *options):
    with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory, \
            testlib.Server(*OPTIONS, "--state-dir=" + directory, *(option.format(directory=directory) for option in options), user="root") as server:
        yield server, Observer(page, server)


def cluster_of(size, *options, **more):
    return restartable.Nodes(size, [*OPTIONS, *options], kill_at_end=True, **more)


def roles(cluster):
    """The primary, the replica and the third node of a cluster with one primary."""
    names = cluster.holders(b"key")
    return sorted(cluster.nodes, key=lambda node: [*names, node.name].index(node.name))


# ---------------------------------------------------------------- memory

def every_readiness_state_has_a_cause(_):
    states = set(re.findall(r'(?m)^HEALTH\(\w+, *"(\w+)"', (TOP / "server/core/tbl/health.h").read_text()))
    causes = set(re.findall(r'(?m)^CAUSE\(\w+, "(\w+)"', (TOP / "cluster/health/tbl/causes.h").read_text()))
    assert states - causes == {"ok", "incomplete"}


def a_full_cluster_is_ready_but_not_healthy(page):
    with cluster_of(3, *QUEUE) as cluster:
        primary, _, third = roles(cluster)
        observer = Observer(page, third, cluster)
        observer.sees_health()
        assert 14 * MB < observer.cluster()["capacity"]["writable_bytes"] <= 16 * MB
        refused = fill(third)
        problem = observer.sees("memory_full", primary)
        assert primary.name in problem["nodes"] and third.name not in problem["nodes"]
        assert count("refused_writes", *cluster.nodes) == refused
        capacity = observer.cluster()["capacity"]
        assert capacity["writable_bytes"] == 0 and 10 * MB < capacity["used_bytes"] < 17 * MB, capacity
        with testlib.sidecar_of(cluster, *OPTIONS) as sidecar:
            for node in (*cluster.nodes, sidecar):
                web.ready_http_port(node)
                for words in (["INFO"], ["INFO", "memory"]):
                    info = call(node, *words).decode()
                    assert "used_memory:%d\r" % count("bytes", primary) in info and "ringcache_memory_node:" + primary.name in info, info
            Observer(page, sidecar).ringctl("status", "--writes", status=FAILING)
        observer.ringctl("wait")
        observer.follows(problem, SIZE="32m")
        observer.sees_health()
        assert call(third, "SET", "more", "x" * 20000) == "OK"


def a_full_pool_and_a_pause_in_a_cache_that_evicts(page):
    with standalone(page, "--pool=jobs,prefix=job:,max=4m,eviction=noeviction") as (server, observer):
        restartable.write(server, restartable.KEYS, b"x" * 100000, replicas=0)
        assert count("evictions", server) > 0 and not observer.problems()
        fill(server, prefix="job")
        call(server, "CLIENT", "PAUSE", 600000, "WRITE")
        observer.follows(observer.sees("paused"))
        problem = observer.sees("pool_full")
        assert "jobs" in problem["detail"]
        observer.follows(problem, POOL="jobs", SIZE="8m")
        observer.sees_health()
        assert call(server, "MSET", "job:a", "x" * 20000, "job:b", "x" * 20000) == "OK"


@full_story
def memory_stays_full_without_writes(page):
    for policy, command, size in (("volatile-lru", "SET", 20000), ("noeviction", "RPUSH", 3000), ("noeviction", "SET", 900000)):
        with standalone(page, "--eviction=" + policy) as (server, observer):
            assert fill(server, [command], size=size) == count("refused_writes", server)
            later = count("uptime", server) + 4
            testlib.wait_for(lambda: count("uptime", server) >= later, "an idle time")
            observer.sees("memory_full")
            call(server, "FLUSHALL")
            observer.sees_health()
            server.wait_output("problem memory_full has ended")


@full_story
def a_restart_with_less_memory(page):
    with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory:
        with standalone(page, "--profile=redis", "--data-dir=" + directory, "-m", "20") as (server, _):
            fill(server)
        for limit in ("20", "16"):
            with standalone(page, "--profile=redis", "--data-dir=" + directory, "-m", limit) as (server, observer):
                observer.sees("memory_full")
                assert call(server, "SET", "more", "x" * 20000).startswith("OOM")


@full_story
def a_replica_that_lacks_items(page):
    with cluster_of(2, "--eviction=noeviction", "--failover=off", own_options={1: ["-I", "1m"], 0: ["-I", "4m"]}) as cluster:
        assert call(cluster[0], "SET", cluster.key_of(cluster[0]), "x" * 2 * MB) == "OK"
        observer = Observer(page, cluster[0], cluster)
        observer.sees_over_http("replica_incomplete", cluster[1])
        assert "replica_incomplete (warning): n1 " in observer.ringctl("status").stdout


# ---------------------------------------------------------------- one server

@full_story
def a_bad_disk(page):
    for order, cause in ((b"f", "disk_full"), (b"e", "disk_failing"), (b"h", "disk_slow")):
        with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory, preload.library("failing_disk"):
            disk = disks.Disk(directory + "/data")
            with standalone(page, disk.option, "--sync=always") as (server, observer):
                assert call(server, "SET", "key", "x") == "OK"
                with Resp(server.port) as first, disk.ordered(order):
                    first.send("SET", "key", "x")  # its reply waits for the disk
                    observer.sees(cause, checks=(NOT_READY, NOT_READY))
                    reply = call(server, "SET", "key", "x")
                    assert isinstance(reply, Error) and "disk" in reply, (cause, reply)
                    assert count("refused_writes" if reply.startswith("MISCONF") else "failed_requests", server) > 0
                observer.sees_health()
                assert call(server, "SET", "key", "x") == "OK"


@full_story
def limited_durability(page):
    with standalone(page, *QUEUE) as (_, observer):
        observer.ringctl("config", "set", "eviction", "lru")
        observer.follows(observer.sees("durability_limited", checks=(0, 0)))
        observer.sees_health()


@full_story
def the_connection_limit(page):
    with standalone(page, "-c", "40") as (server, observer):
        with contextlib.ExitStack() as clients:
            for _ in range(45):
                clients.enter_context(server.connect())
            observer.sees_over_http("connection_limit")
            assert "connection_limit" in observer.ringctl("status", "--check", "--writes", status=1).stderr
        observer.sees_health()


# ---------------------------------------------------------------- nodes

@full_story
def a_primary_that_is_down(page):
    for replicas in (0, 1):
        with cluster_of(3, "--failover=off", "--replicas=%d" % replicas) as cluster:  # so that the keys stay with the dead node
            observer, key = Observer(page, cluster[0], cluster), cluster.key_of(cluster[2])
            cluster[2].kill()
            problem = observer.sees("primary_down", checks=(DOWN, DOWN))
            before = count("failed_requests", cluster[0])
            assert isinstance(call(cluster[0], "SET", key, "x"), Error) and count("failed_requests", cluster[0]) == before + 1
            observer.follows(problem)
            if replicas:
                observer.follows(observer.sees("node_down", checks=(DOWN, DOWN)))
            observer.sees_health()


@full_story
def too_few_replicas(page):
    for option in ("--min-replicas=1", "--sync-replicas=1"):
        with cluster_of(2, option) as cluster:
            observer, key = Observer(page, cluster[0], cluster), cluster.key_of(cluster[0])
            cluster[1].kill()
            observer.sees("too_few_replicas", checks=(DOWN, DOWN))
            assert isinstance(call(cluster[0], "SET", key, "x"), Error) and count("failed_requests", cluster[0]) > 0
            cluster[1].start()
            observer.sees_health()


@full_story
def a_durable_cluster_loses_nodes(page):
    with cluster_of(3, *QUEUE) as cluster:
        primary, replica, third = roles(cluster)
        observer = Observer(page, replica, cluster)
        observer.sees_health()
        assert call(third, "SET", "key", "x") == "OK"
        voting.power_off(primary)
        assert "Restart it, with an empty data directory" in observer.sees("node_down", checks=(DOWN, DOWN))["advice"]
        shutil.rmtree(cluster.directory_of(primary.number))
        cluster.launch(primary.number)
        observer.sees_health()
        voting.power_off(primary, third)
        observer.sees("no_quorum", checks=(DOWN, DOWN))
        done = observer.follows(next(one for one in observer.problems().values() if primary.name in one["nodes"]), status=None)
        assert "--yes" in done.output, done.output
        voting.start(primary, third)
        observer.sees_health()


@full_story
def a_cluster_that_cannot_form(page):
    with testcluster.Nodes(3, OPTIONS, kill_at_end=True) as cluster:
        observer, wrong = Observer(page, cluster.launch(0).wait_serving(), cluster), testlib.Secret()
        observer.sees("waiting_for_peers", checks=(DOWN, DOWN))
        cluster.launch(1)
        Observer(page, cluster.launch(2, "--secret=" + wrong.name).wait_serving()).sees("rejected_by_peers", checks=(DOWN, DOWN))
        cluster[2].stop()
        cluster.launch(2)
        observer.sees_health()


@full_story
def users_files_that_differ(page):
    with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory:
        files = [pathlib.Path(directory, name) for name in ("new", "old")]
        for file in files:
            file.write_text("app %s read\n" % hashed(file.name))
        with testcluster.Nodes(3, OPTIONS, {n: ["--users=%s" % files[n == 2]] for n in range(3)}, kill_at_end=True) as cluster:
            def status():
                return Observer(page, cluster[0], cluster).ringctl("status", status=None).stdout
            cluster.launch_all()
            testlib.wait_for(lambda: "users_differ (warning): n2 has" in status(), status)
            shutil.copy(*files)
            testlib.wait_for(lambda: "users_differ" not in status(), status)


@full_story
def a_prepared_rollback(page):
    with cluster_of(3) as cluster:
        observer = Observer(page, cluster[0], cluster)
        assert call(cluster[0], "SET", "key", "x") == "OK"
        observer.ringctl("downgrade", "--force")
        observer.follows(observer.sees("downgraded"))
        observer.sees_health()


@full_story
def a_sidecar_without_its_cluster(page):
    with cluster_of(3) as cluster, testlib.sidecar_of(cluster, *OPTIONS) as sidecar:
        observer = Observer(page, sidecar)
        observer.sees_health()
        call(cluster[0], "CLIENT", "PAUSE", 600000, "WRITE")
        Observer(page, cluster[0], cluster).follows(observer.sees("paused"))
        observer.sees_health()
        voting.power_off(*cluster.nodes)
        assert observer.sees("link_down", checks=(DOWN, DOWN))["summary"].startswith("The sidecar")
        voting.start(*cluster.nodes)
        observer.sees_health()


STORIES = [every_readiness_state_has_a_cause, a_full_cluster_is_ready_but_not_healthy, a_full_pool_and_a_pause_in_a_cache_that_evicts,
           memory_stays_full_without_writes, a_restart_with_less_memory, a_replica_that_lacks_items, a_bad_disk, limited_durability,
           the_connection_limit, a_primary_that_is_down, too_few_replicas, a_durable_cluster_loses_nodes, a_cluster_that_cannot_form,
           a_prepared_rollback, a_sidecar_without_its_cluster, users_files_that_differ]


def main():
    arguments = testlib.arguments_of(__doc__)
    if FULL and browser.why_none():
        testlib.skip(browser.why_none())
    with Page() if FULL else contextlib.nullcontext() as page:
        if page:
            page.resize(1280, 700)
        testlib.run_each(STORIES, arguments, lambda story: story(page))


if __name__ == "__main__":
    main()
