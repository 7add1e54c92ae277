#!/usr/bin/python3
"""Each state in which requests fail has the same cause in ringctl status, the metrics, the log and the dashboard, also
while no client writes. The advice works, and the cause ends with the state.

The short form reads the dashboard's data. The full form opens it in Chromium, and keeps page-problem-*.png."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import certificates  # noqa: E402
import disks  # noqa: E402
import modes  # noqa: E402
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
from ringctl_runner import ringctl_command, run_ringctl  # noqa: E402

TOP = pathlib.Path(__file__).resolve().parents[2]
OPTIONS = ["--http=127.0.0.1:0", "-v", "-t", "1", "-m", "16"]
QUEUE = ["--profile=redis", "--data-dir={directory}"]
NO_SERVER, DOWN, NOT_READY, FAILING = 3, 4, 8, 9  # exit statuses
MB = 1 << 20


class Observer:
    """Points ringctl and the dashboard at SERVER."""

    def __init__(self, page, server, cluster=None):
        self.page, self.server, self.secret = page, server, cluster and cluster.secret

    def ringctl(self, *words, status=0):
        return run_ringctl(*words, at=self.server.port, secret=self.secret, status=status)

    def cluster(self):
        return json.loads(fetch(self.server, "/v1/cluster"))

    def problems(self):
        return {problem["cause"]: problem for problem in self.cluster()["problems"]}

    def sees_over_http(self, cause, at=None, has_api=True):
        """AT is the node whose metrics and log have the cause."""
        at = at or self.server
        at.wait_output("problem %s: " % cause)
        testlib.wait_for(lambda: cause in metrics_of(at), lambda: "%s in %s" % (cause, metrics_of(at)))
        testlib.wait_for(lambda: not has_api or cause in self.problems(), lambda: "%s in %s" % (cause, self.problems()))
        if self.page:
            self.page.open(url_of(self.server))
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


def url_of(server):
    return "%s://127.0.0.1:%d" % ("https" if "health at https" in server.output() else "http", web.http_port(server))


def fetch(server, path):
    if not isinstance(server, certificates.SecureServer):
        return web.ask(web.http_port(server), path)[2].decode()
    lenient = urllib.request.HTTPSHandler(context=ssl._create_unverified_context())  # the certificate may have expired
    with urllib.request.build_opener(urllib.request.ProxyHandler({}), lenient).open(url_of(server) + path) as reply:
        return reply.read().decode()


def metrics_of(server):
    return re.findall(r'(?m)^ringcache_problem\{cause="(\w+)".* 1$', fetch(server, "/metrics"))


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


@contextlib.contextmanager
def repeated(action):
    """Yields a set, which gets the results of ACTION."""
    def repeat():
        while not done.wait(0.2):
            results.add(action())
    done, results = threading.Event(), set()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        work = pool.submit(repeat)
        try:
            yield results
        finally:
            done.set()
        work.result()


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
    """The primary of "key", its replica if it has one, and the other nodes."""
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
def one_queue_reaches_the_maximum_size(page):
    """Only a pool that does not evict lets one key take all memory, and only with room for a copy below the ceiling."""
    low_ceiling = ["--placement=single", "--eviction=noeviction", "--memory-ceiling=1"]
    for options, cause in ((["--placement=single"], "key_full"), (low_ceiling, "key_full"), (QUEUE, "memory_full")):
        with cluster_of(3, *options) as cluster:
            def is_refused():
                return isinstance(call(third, "RPUSH", "queue", *[b"x" * 20000] * 10), Error)
            primary, _, third = roles(cluster)
            observer = Observer(page, third, cluster)
            observer.sees_health()
            assert any(is_refused() for _ in range(100))
            assert count("refused_writes", *cluster.nodes) == 1
            assert options is low_ceiling or "key_full" not in observer.problems()
            with repeated(is_refused):
                problem = observer.sees(cause, primary)
            observer.follows(problem, SIZE="32m")
            if options is low_ceiling:
                observer.sees_health()  # the replica reports its room with its next ACK
            assert not is_refused()
            observer.sees_health()


@full_story
def evictions_and_one_large_value_are_no_problem(page):
    with standalone(page, "--eviction=volatile-lru") as (server, observer):
        for batch in range(10):
            restartable.write(server, [b"%d:%d" % (batch, n) for n in range(200)], b"x" * 20000, exptime=1000, replicas=0)
            assert not observer.problems()
        assert count("evictions", server) > 0
    with standalone(page, "--eviction=noeviction", "-I", "8m") as (server, observer):
        restartable.write(server, restartable.KEYS, b"x" * 35000, replicas=0)
        assert call(server, "SET", "large", b"x" * 7 * MB).startswith("OOM")
        assert not observer.problems() and call(server, "SET", "small", "x") == "OK"


@full_story
def errors_without_a_rule(page):
    with standalone(page, "--pool=keys,prefix=key:,eviction=noeviction", "-I", "8m") as (server, observer):
        restartable.write(server, restartable.KEYS, b"x" * 35000, replicas=0)
        with repeated(lambda: call(server, "SET", "large", b"x" * 7 * MB)[:3]) as replies:
            observer.sees("requests_failing")
        assert replies == {"OOM"}
        observer.sees_health()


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
def a_backup_is_a_problem_only_if_its_pause_lasts(page):
    with standalone(page) as (server, observer), server.connect() as backup:
        observer.sees_health()
        assert b"STAT problems none" in backup.ask(b"backup pause\r\nstats\r\n", b"END\r\n")
        with repeated(lambda: backup.ask(b"backup renew\r\n")):
            assert "backup" in observer.sees("paused")["detail"]


@full_story
def a_hung_thread(page):
    with standalone(page) as (server, observer):
        web.ready_http_port(server)  # with no request, so that the worker stops while it holds no lock
        with voting.hung(server.pid, "worker 0"):
            observer.sees_over_http("thread_hung", has_api=False)
            observer.ringctl("-t", "300", "status", "--writes", status=NO_SERVER)
        observer.sees_health()
        server.wait_output("problem thread_hung has ended")


@full_story
def a_certificate_expires(page):
    with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory:
        tls = certificates.Certificates(directory)
        tls.issue("n1", certificates.LOOPBACK)
        with certificates.SecureServer(["notls:127.0.0.1"], *OPTIONS, *tls.options(), user="root") as server:
            observer = Observer(page, server)
            observer.sees("certificate_expiring", checks=(0, 0))
            tls.issue("n1", certificates.LOOPBACK, end=6)
            observer.sees("certificate_expired")
            tls.issue("n1", certificates.LOOPBACK, end=100 * certificates.DAY)
            observer.sees_health()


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
            primary, _, entry = roles(cluster)
            observer = Observer(page, entry, cluster)
            primary.kill()
            problem = observer.sees("primary_down", checks=(DOWN, DOWN))
            before = count("failed_requests", entry)
            assert isinstance(call(entry, "SET", "key", "x"), Error) and count("failed_requests", entry) == before + 1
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
            file.write_text("* all\napp %s read\n" % hashed(file.name))
        with testcluster.Nodes(3, OPTIONS, {n: ["--users=%s" % files[n == 2]] for n in range(3)}, kill_at_end=True) as cluster:
            cluster.start_all()
            observer = Observer(page, cluster[0], cluster)
            assert observer.sees("users_differ", checks=(0, 0))["nodes"] == ["n2"]
            shutil.copy(*files)
            observer.sees_health()


@full_story
def an_ignored_users_file(page):
    with tempfile.TemporaryDirectory(prefix="ringcache-problems-") as directory:
        file = pathlib.Path(directory, "users")
        file.write_text("* all\ngone read\nops %s all\n" % hashed("ops"))
        with testlib.Cluster(3, [*OPTIONS, "--cluster-users", f"--users={file}", f"--state-dir={directory}"]) as cluster:
            for node in cluster.nodes:
                node.wait_output("the users are cluster state")
            observer = Observer(page, cluster.nodes[0], cluster)
            observer.ringctl(f"--users={file}", "users", "remove", "gone")
            for node in cluster.nodes:
                node.wait_output("problem users_file_ignored")
            observer.sees("users_file_ignored", checks=(0, 0))
            observer.ringctl("users", "remove", "gone")
            observer.sees_health()


@full_story
def paused_nodes_are_up(page):
    with cluster_of(3) as cluster:
        call(cluster[0], "SET", "key", "value")
        call(cluster[0], "CLIENT", "PAUSE", 600000, "WRITE")
        page.open(url_of(cluster[0]))
        page.wait_text("#figures", "with replicas")
        page.open(url_of(cluster[0]) + "/#nodes")
        page.wait_text("#rows", "paused")
        assert page.text("#count") == "3 of 3 up" and "uptime" in page.text("#rows")
        page.open("about:blank")


@full_story
def users_that_are_not_current(page):
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-problems-") as file:
        print("* all\nops %s all" % hashed("ops"), file=file, flush=True)
        with testcluster.Nodes(3, [*OPTIONS, *QUEUE, "--cluster-users", "--users=" + file.name], in_memory=True, kill_at_end=True) as cluster:
            for node in cluster.launch_all():
                web.ready_http_port(node)
            observer = Observer(page, cluster[0], cluster)
            observer.sees_health()
            with voting.paused(*(pid for node in cluster.nodes[1:] for pid in (node.pid, voting.keeper_of(node)))):
                observer.sees_over_http("users_not_current", has_api=False)
                assert "no_quorum" in metrics_of(cluster[0]) and call(cluster[0], "AUTH", "ops", "ops").startswith("LOADING")
                done = run_ringctl("status", "--writes", at=cluster.address_of(0), secret=cluster.secret, status=None)
                assert done.returncode != 0 and "users_not_current" in done.output, done
            web.ready_http_port(cluster[0])
            observer.sees_health()


@full_story
def a_primary_without_a_lease(page):
    with cluster_of(3) as cluster:
        voting.power_off(cluster[1], cluster[2])
        voting.start(cluster[1])  # without its votes
        Observer(page, cluster[0], cluster).sees("no_lease", checks=(DOWN, DOWN))


@full_story
def a_recovery_waits_for_a_journal(page):
    with cluster_of(3, "--data-dir={directory}") as cluster:
        observer = Observer(page, cluster[0], cluster)
        restartable.write(cluster[0], restartable.KEYS, b"x")
        voting.power_off(*cluster.nodes)
        voting.start(cluster[0])
        observer.sees("recovering", checks=(DOWN, DOWN))
        voting.start(cluster[1], cluster[2])
        observer.sees_health()


@full_story
def a_rolling_restart_raises_no_alarm(page):
    with cluster_of(3, *QUEUE) as cluster:
        primary, replica, third = roles(cluster)
        observer = Observer(page, third, cluster)
        observer.sees_health()
        with repeated(lambda: tuple(re.findall(r'(?m)cause="(\w+)",severity="failing". 1$', fetch(third, "/metrics")))) as alarms:
            for node in (primary, replica):
                cluster.restart_in_turn([node])
                observer.ringctl("wait")
        assert alarms == {()}, alarms


@full_story
def a_paused_database(page):
    with cluster_of(3) as cluster:
        def is_left_paused():
            observer.ringctl("databases", "ungroup", 1, status=None)
            with subprocess.Popen(ringctl_command("databases", "group", 1, at=cluster[0].port, secret=cluster.secret)) as process:
                while process.poll() is None and "database_paused" not in cluster[0].stats()["problems"]:
                    pass
                process.kill()
            cluster.settle()
            return "paused" in observer.ringctl("databases").stdout
        observer = Observer(page, cluster[0], cluster)
        testlib.wait_for(is_left_paused, "an interrupted change")
        observer.sees("database_paused")
        observer.ringctl("databases", "group", 1)
        observer.sees_health()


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
           a_prepared_rollback, a_sidecar_without_its_cluster, users_files_that_differ, users_that_are_not_current,
           one_queue_reaches_the_maximum_size, evictions_and_one_large_value_are_no_problem, errors_without_a_rule,
           a_backup_is_a_problem_only_if_its_pause_lasts, a_hung_thread, a_certificate_expires, a_primary_without_a_lease,
           a_recovery_waits_for_a_journal, a_rolling_restart_raises_no_alarm, a_paused_database, an_ignored_users_file, paused_nodes_are_up]


def main():
    arguments = testlib.arguments_of(__doc__)
    uses_browser = FULL or bool(modes.MODE)  # a mode has the stories of the full form
    if uses_browser and browser.why_none():
        testlib.skip(browser.why_none())
    browser.OPTIONS.append("--ignore-certificate-errors")
    with Page() if uses_browser else contextlib.nullcontext() as page:
        if page:
            page.resize(1280, 700)
        testlib.run_each(STORIES, arguments, lambda story: story(page))


if __name__ == "__main__":
    main()
