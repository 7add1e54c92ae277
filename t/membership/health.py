#!/usr/bin/python3
"""/readyz, systemd's READY, statistics, metrics and ringctl fail if a node cannot do its job."""

import os
import resource
import shutil
import socket
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import certificates  # noqa: E402
import testcluster  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from forms import full_story  # noqa: E402

NOT_READY = 8  # exit status of ringctl


class Site(testcluster.Nodes):
    """Nodes with --http that a stand-in for systemd starts one by one."""

    def __init__(self, count):
        super().__init__(count, ["-t", "2"], kill_at_end=True)
        self.http_ports, self.managers = testlib.free_ports(count), {}

    def start(self, i, *options):
        if i in self.managers:
            self.nodes[i].stop()
            self.managers[i].close()
        path = tempfile.mktemp(dir=self.folder.name)
        self.managers[i] = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.managers[i].bind(path)
        self.managers[i].settimeout(20)
        self.launch(i, "--http=127.0.0.1:%d" % self.http_ports[i], *options, environment={"NOTIFY_SOCKET": path})

    def notified(self, i, text):
        """Waits until systemd is told TEXT. READY=1 must not come before."""
        while text not in (message := self.managers[i].recv(500)):
            assert b"READY=1" not in message, "n%d reported ready:\n%s" % (i, self.nodes[i].output())
        return message.decode()

    def start_in_order(self, options=lambda i: ()):
        for i in self.numbers:
            self.start(i, *options(i))
            self.notified(i, b"READY=1")
        assert self.administer(0, "wait")[0] == 0

    def http(self, i, path):
        status, _, body = web.ask(self.http_ports[i], path)
        return status, body.decode()

    def administer(self, i, *arguments):
        done = self.run_ringctl(*arguments, node=self[i], status=None)
        return done.returncode, done.output

    def await_unready(self, i, reason):
        testlib.wait_for(lambda: reason in self.http(i, "/readyz")[1], lambda: str(self.http(i, "/readyz")))
        assert self.http(i, "/readyz")[0] == 503

    def await_ready(self, *indexes):
        for i in indexes:
            testlib.wait_for(lambda: self.http(i, "/readyz")[0] == 200, lambda: str(self.http(i, "/readyz")))


def a_misconfigured_node_stops_a_rolling_restart():
    wrong = testlib.Secret()
    with Site(3) as site:
        tls = certificates.Certificates(site.folder.name)
        site.start_in_order()
        for options, reason in ((["--secret=" + wrong.name], "secret"), (["--cluster-id=other"], "cluster"),
                                ([*tls.options(), "--peer-tls=require"], "TLS")):
            site.start(2, *options)
            assert reason in site.notified(2, b"Not ready: rejected by its peers")
            if reason != "TLS":  # which makes --http speak TLS too
                site.await_unready(2, reason)
                assert site.http(2, "/healthz")[0] == 200
            site.await_ready(0, 1)
        site.start(2)
        site.notified(2, b"READY=1")


def a_node_without_quorum_is_alive_but_not_ready():
    with Site(3) as site:
        site.start_in_order()
        site.wait_votes()
        others = [pid for i in (1, 2) for pid in (site.nodes[i].pid, voting.keeper_of(site.nodes[i]))]
        with voting.paused(*others):
            site.await_unready(0, "no quorum: 1 of 3 voters")
            assert site.http(0, "/healthz")[0] == 200
            stats = site.nodes[0].stats("cluster")
            assert (stats["n0:ready"], stats["n0:health"]) == ("0", "no_quorum"), stats
            assert stats["n0:health_reason"].startswith("no quorum")
            testlib.wait_for(lambda: 'ringcache_health{state="no_quorum"} 1' in site.http(0, "/metrics")[1], "the metric")
        site.await_ready(0, 1, 2)

        with voting.paused(voting.keeper_of(site.nodes[1])):
            site.await_unready(1, "keeper")
            status, text = site.administer(0, "status", "--check", "--verbose")
            assert status != 0 and "n1 is not ready: the keeper" in text, text
            site.await_ready(0, 2)
        site.await_ready(1)


@full_story
def a_majority_without_its_state_is_reported():
    with Site(3) as site:
        site.start_in_order()
        site.nodes[2].kill()
        site.start(1)
        site.await_unready(0, "only 1 of 3 voters are up and have kept their state")
        testlib.wait_for(lambda: "quorum" in site.administer(0, "status")[1], "the advice to start n2")
        assert "nodes remove" not in site.administer(0, "status")[1]
        voting.power_off(*site.nodes[:2])
        site.start(0)
        site.start(1)
        site.notified(0, b"READY=1")
        testlib.wait_for(lambda: "waiting for all peers" in site.nodes[0].stats("node")["n0:health_reason"], "the reason")


@full_story
def five_nodes_start_in_order_twice():
    with Site(5) as site:
        directories = [tempfile.mkdtemp(dir=site.folder.name) for _ in range(5)]
        for _ in range(2):
            site.start_in_order(lambda i: ["--state-dir=" + directories[i]])
            voting.power_off(*site.nodes)


@full_story
def a_failed_state_directory_is_reported():
    with Site(3) as site:
        directories = [tempfile.mkdtemp(dir=site.folder.name) for _ in range(3)]
        site.start_in_order(lambda i: ["--state-dir=" + directories[i]])
        shutil.rmtree(directories[0])
        open(directories[0], "w").close()
        site.start(2, "--state-dir=" + directories[2])
        site.await_unready(0, "--state-dir")
        testlib.wait_for(lambda: site.administer(1, "status", "--check")[0] == NOT_READY, "a failed check")
        assert site.administer(1, "--wait=1", "wait")[0] == NOT_READY


@full_story
def a_dead_link_to_a_live_node_is_reported():
    """n0 runs out of descriptors, so a restarted n2 reaches it neither directly nor through n1."""
    with Site(3) as site:
        site.start_in_order()
        # Before the first vote, n2 would be ready as a node that waits for its peers to start.
        site.wait_votes()
        limits = resource.prlimit(site.nodes[0].pid, resource.RLIMIT_NOFILE)
        resource.prlimit(site.nodes[0].pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        site.start(2)
        site.notified(2, b"Not ready: cannot reach peer n0")
        site.await_unready(2, "cannot reach peer n0")
        site.await_ready(1)
        resource.prlimit(site.nodes[0].pid, resource.RLIMIT_NOFILE, limits)
        site.notified(2, b"READY=1")


@full_story
def a_hung_worker_fails_readiness_and_then_liveness():
    with testlib.Server("-t", "2", "--http=127.0.0.1:0", user="root") as server:
        port = web.http_port(server)
        testlib.wait_for(lambda: web.ask(port, "/readyz")[0] == 200, "a node that is ready")
        with voting.hung(server.pid, "worker 1"):
            testlib.wait_for(lambda: b"worker 1 is hung" in web.ask(port, "/readyz")[2], "an unready node")
            testlib.wait_for(lambda: web.ask(port, "/healthz")[0] == 503, "a node that is not alive")
        testlib.wait_for(lambda: web.ask(port, "/readyz")[0] == web.ask(port, "/healthz")[0] == 200, "recovery")


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in (a_misconfigured_node_stops_a_rolling_restart, a_node_without_quorum_is_alive_but_not_ready,
                  a_majority_without_its_state_is_reported,
                  five_nodes_start_in_order_twice, a_failed_state_directory_is_reported,
                  a_hung_worker_fails_readiness_and_then_liveness, a_dead_link_to_a_live_node_is_reported):
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("%-52s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


main()
