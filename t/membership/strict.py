#!/usr/bin/python3
"""With RINGCACHED_READINESS=strict, a harmful rolling update stops at its first node, and a rollback keeps all keys."""

import contextlib
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import certificates  # noqa: E402
import testcluster  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from forms import full_story, sized  # noqa: E402
from release import server as released_server  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from story_runner import run_each  # noqa: E402

NOT_READY = 8  # exit status of ringctl
PEER_WAIT = 15  # seconds, as in strict.c
VOTES, JOURNAL, REDIS = "--state-dir={directory}", "--data-dir={directory}", "--profile=redis"
KEPT = "--pool=kept,prefix=k:,eviction=noeviction"
VALUE = b"v" * 10000


class Release(testcluster.Nodes):
    """Nodes as the Helm chart starts them. An update begins with the last node."""

    def __init__(self, count, *options):
        super().__init__(count, ["-t", "1", "-m", "64", *options], kill_at_end=True)
        self.http_ports, self.last, self.keys, self.database = testlib.free_ports(count), count - 1, [], 0
        self.readiness = "strict"

    def start(self, i, *options):
        self.launch(i, "--join=" + self.address_of(0), "--http=%s127.0.0.1:%d" % ("" if testlib.SPEAKS_TLS else "notls:", self.http_ports[i]), *options,
                    environment={"RINGCACHED_READINESS": self.readiness})

    def replace(self, i, *options):
        if self[i].alive():
            testcluster.stop(self[i])
        self[i].program = self.program or testlib.ringcached_path()
        self.start(i, *options)

    def probe(self, i):
        if not self[i].alive():
            return self[i].output()
        with contextlib.suppress(OSError, AssertionError):  # the port closes after the load of a journal
            return web.ask(self.http_ports[i], "/readyz")[2].decode().strip()
        return "no answer"

    def wait_ready(self, *numbers):
        for i in numbers or self.numbers:
            testlib.wait_for(lambda: self.probe(i) == "ready", lambda: "n%d to be ready: %s" % (i, self.probe(i)))

    def stays_unready(self, i, seconds):
        for _ in range(int(seconds * 10)):
            assert self.probe(i) != "ready"
            time.sleep(0.1)

    def install(self, megabytes=1, database=0):
        for i in self.numbers:
            self.start(i)
        self.wait_ready()
        self.keys, self.database = ["k:%d" % n for n in range(megabytes * 100)], database
        with self.client() as c:
            assert set(c.pipeline([("SET", key, VALUE) for key in self.keys])) == {"OK"}
        self.run_ringctl("wait")

    def fill(self, prefix="k:"):
        """Writes 24 MB, and returns the keys that were accepted."""
        keys = [prefix + str(n) for n in range(100, 2500)]
        with self.client() as c:
            return [key for key, reply in zip(keys, c.pipeline([("SET", key, VALUE) for key in keys])) if reply == "OK"]

    def restarts_when_full(self):
        self.keys += self.fill()
        assert len(self.keys) < 2500
        self.update()
        self.check_keys()

    def client(self, i=0):
        client = Resp(self[i].port)
        assert client.call("SELECT", self.database) == "OK"
        return client

    def check_keys(self):
        with self.client() as c:
            lengths = c.pipeline([("STRLEN", key) for key in self.keys])
            assert set(lengths) == {len(VALUE)}, (set(lengths), lengths.count(0))

    def update(self, *options):
        for i in reversed(self.numbers):
            self.replace(i, *options)
            self.wait_ready(i)

    def stops_at_first(self, reason, *options):
        def gives_reason():
            said = self.probe(self.last)
            assert said != "ready", options
            return reason in said
        self.replace(self.last, *options)
        testlib.wait_for(gives_reason, lambda: "%r, not %r" % (reason, self.probe(self.last)))
        self.stays_unready(self.last, 0.5)
        for i in range(self.last):
            self.wait_ready(i)

    def roll_back(self):
        self.replace(self.last)
        self.wait_ready()
        self.check_keys()

    def refuses(self, reason, *options):
        self.stops_at_first(reason, *options)
        self.roll_back()

    def accepts_writes(self):
        with self.client() as c:
            assert set(c.pipeline([("SET", "k:new%d" % n, VALUE) for n in range(30)])) == {"OK"}


def an_empty_spare_with_too_little_memory_stops_the_update():
    with Release(3, REDIS) as release:
        release.install(12)
        release.stops_at_first("its memory (-m) is 8 MB", "-m", "8")
        assert "Roll back" in release.run_ringctl("ready", node=release[2], status=NOT_READY).stdout
        assert "n2 is not ready: its memory" in release.run_ringctl("status", "--check", "--verbose", status=None).output
        release[2].wait_output("this node is not ready: its memory")
        release.roll_back()


@full_story
def a_node_on_other_ports_is_never_ready():
    for count, options in ((3, []), (2, [JOURNAL])):
        with Release(count, *options) as release:
            release.install()
            ports = testlib.free_ports(2 * count)
            peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[i], ports[count + i]) for i in release.numbers)
            release.peers = lambda: peers
            release.stops_at_first("restore --ring" if options else "it reaches 0 of its 2 peers", REDIS)
            if not options:
                release.stays_unready(2, PEER_WAIT + 1)
                assert "not ready yet: it reaches 0" in release[2].output()
            del release.peers
            release.roll_back()


@full_story
def a_node_that_cannot_hold_its_items_takes_no_keys():
    sharded, ceiling = [REDIS, "--placement=sharded", "--ring=slots"], "--memory-ceiling=8"
    for count, options, change, reason in (
            (3, sharded, [], "its memory (-m)"),
            (5, sharded, [ceiling], "cannot store"),
            (3, [*sharded, JOURNAL], [], "its memory (-m)"),
            (3, [*sharded, JOURNAL], [ceiling], "The journal is unchanged"),
            (2, [REDIS], [], "its memory (-m)"),
            (3, [*sharded, "--eviction=volatile-lru"], [], "its memory (-m)"),
            (3, [KEPT, JOURNAL], [], "its memory (-m)"),
            (3, ["--pool=kept,prefix=k:,eviction=volatile-lru"], [ceiling], "cannot store")):
        print(count, options, change)
        with Release(count, *options) as release:
            release.install(7 * count)
            release.stops_at_first(reason, "-m", "8", *change)
            release.accepts_writes()
            release.roll_back()


@full_story
def a_journal_that_does_not_fit_stays_unchanged():
    small = ["-m", "8", "--memory-ceiling=8"]
    for count, options in ((2, [REDIS]), (2, [KEPT, "--replicas=0"]), (1, [REDIS])):
        with Release(count, *options, JOURNAL, "--durable=no") as release:
            release.install(28 if KEPT in options else 14)
            release.refuses("The journal is unchanged", *small)
            if count == 1:
                release.stops_at_first("RINGCACHED_READINESS=off", *small)
                release.readiness = "off"
                release.update(*small, "-M")


@full_story
def other_harmful_settings_stop_the_update():
    secret = testlib.Secret()
    with Release(3, "--databases=32") as release:
        release.install(database=20)
        release.refuses("database 20 has keys", "--databases=16")
        release.refuses("cannot change", "--ring-points=50")
        release.refuses("restore --ring", "--ring=libmemcached")
        release.refuses("restore --ring", "--ring=slots")
        release.refuses("ringctl replicas 0", "--replicas=0")
        release.refuses("larger than its -I", "-I", "4k")
        release.refuses("different secret", "--secret=" + secret.name)
        release.refuses("TLS", *certificates.Certificates(release.folder.name).options(), "--peer-tls=require")


@full_story
def a_volume_is_not_used_for_another_cluster():
    with Release(3, JOURNAL) as release:
        release.install()
        release.refuses("restore --ring", "--hash-tags")
        release.refuses("restore --cluster-id", "--cluster-id=other")


@full_story
def an_update_of_replicas_goes_on_after_ringctl():
    with Release(3, JOURNAL) as release:
        release.install()
        release.stops_at_first("ringctl replicas 2", "--replicas=2")
        release.run_ringctl("replicas", "2")
        release.wait_ready()
        release.update("--replicas=2")
        release.check_keys()


def an_update_to_shards_goes_on_after_ringctl():
    slots, native = (["--ring=slots"], ["--ring=slots"]), ([], ["--placement=sharded", "--hash-tags"])
    for ring, options in sized([slots], [slots, native]):
        command = ["placement", "sharded", *ring]
        with Release(3, REDIS, JOURNAL) as release:
            release.install()
            release.stops_at_first("--placement is sharded", *options)
            assert 'ringctl %s"' % " ".join(command) in release.probe(2), release.probe(2)
            release[2].wait_output("run ringctl %s while" % " ".join(command))
            release.run_ringctl(*command, "--yes", node=release[2])
            release.wait_ready()
            release.replace(1)  # with the old options, beside a peer that has the new ones
            release.wait_ready()
            release.check_keys()


@full_story
def a_cache_names_the_ring_for_sharding():
    for options in ([], [VOTES]):
        with Release(3, REDIS, *options) as release:
            release.install()
            release.refuses("run ringctl placement sharded --ring=slots while", "--ring=slots")


@full_story
def a_restart_of_all_nodes_with_shards_is_ready():
    """No peer has better options, and a cluster without a ready node would fail all requests."""
    with Release(3, REDIS, JOURNAL, "--sync=always") as release:
        release.install()
        voting.power_off(*release.nodes)
        for i in release.numbers:
            release.start(i, "--ring=slots")
        release.wait_ready()
        assert {node.stats()["health"] for node in release.nodes} == {"ok"}
        release.check_keys()


@full_story
def an_update_to_manual_failover_stops_at_a_drained_node():
    with Release(3) as release:
        release.install()
        release.run_ringctl("failover", "n2")
        release.stops_at_first("failover --back n2", "--failover=off")
        release.run_ringctl("failover", "--back", "n2")
        release.wait_ready()
        release.update("--failover=off")
        release.check_keys()


@full_story
def harmless_updates_end():
    with Release(3, VOTES) as release:
        release.install(20)
        for options in (["-m", "48", "-M"], ["--authority=etcd:http://127.0.0.1:%d" % testlib.free_ports(1)[0]], [JOURNAL],
                        [JOURNAL, "--durable"], [JOURNAL, "--durable=no"], []):
            print(options)
            release.update(*options)
            release.check_keys()
        release.update("-m", "8")
    for count, options in ((1, [JOURNAL, "--durable"]), (2, []), (3, [JOURNAL, "--replicas=0"])):
        with Release(count, *options) as release:
            release.install()
            release.update()
            release.check_keys()


@full_story
def a_new_journal_is_not_set_aside():
    """The peers have writes for the new process before it has their topology."""
    with Release(3) as release:
        release.install()
        for i in release.numbers:
            testcluster.stop(release[i])
            with release.client((i + 1) % 3) as c:
                assert {str(reply) for key in release.keys for reply in c.pipeline([("SET", key, VALUE), ("WAIT", 1, 1)])} <= {"OK", "0", "1"}
            release.replace(i, JOURNAL)
            release.wait_ready(i)
        assert "set aside" not in release.run_ringctl("status").stdout
        release.check_keys()


@full_story
def a_full_cluster_can_be_restarted():
    for option in (KEPT + ",max=50%", "-M", REDIS):
        with Release(3, option, "-m", "12") as release:
            release.install()
            release.restarts_when_full()
            release.update("-m", "32")
            release.check_keys()
            release.accepts_writes()


@full_story
def a_full_pool_made_with_ringctl_can_be_restarted():
    for options in ([], [JOURNAL]):
        with Release(3, "-m", "16", *options) as release:
            release.install()
            assert release[0].stats()["memory_ceiling_bytes"] == "0"
            release.run_ringctl("pools", "set", "kept", "--prefix=k:", "--eviction=noeviction", "--max=50%")
            release.restarts_when_full()


@full_story
def only_a_pool_that_keeps_items_counts_for_the_ceiling():
    secret = testlib.Secret()
    for options, has_ceiling in (([], False), ([KEPT], True), (["-M"], True)):
        status, text = testlib.run("--check-config", "-u", "nobody", "--peers=a=127.0.0.1:1,b=127.0.0.1:2", "--node=a", "--secret=" + secret.name,
                                   *options)
        assert status == 0 and ("memory ceiling" in text) == has_ceiling, text


@full_story
def a_full_cache_keeps_its_pool():
    with Release(3, JOURNAL, "-m", "12") as release:
        release.common.append(KEPT)
        release.install(8)
        release.fill("page:")
        release.update()
        release.accepts_writes()
        release.common[-1] += ",max=4m"
        release.update()
        release.check_keys()


@full_story
def an_upgrade_and_a_downgrade_end():
    """The earlier release does not report its --replicas, which may have been outdated for long."""
    old = released_server("0.4.0")
    with Release(3, VOTES) as release:
        release.program = old
        release.install()
        release.run_ringctl("replicas", "2")
        for release.program in (None, old):
            release.update()
            release.check_keys()


@full_story
def replicas_change_without_voters():
    for count, before, after in ((3, "0", "1"), (2, "1", "0")):
        with Release(count, JOURNAL, "--replicas=" + before) as release:
            release.install()
            release.refuses("--replicas", "--replicas=" + after)
            release.run_ringctl("replicas", after)
            release.update("--replicas=" + after)
            release.check_keys()


@full_story
def one_node_keeps_its_journal():
    with Release(1, JOURNAL) as release:
        release.install()
        for change in ("--replicas=0", "--ring-points=50"):
            release.update(change)
            release.check_keys()


@full_story
def another_ca_or_no_tls_stops_the_update():
    with Release(3) as release:
        own, other = (certificates.Certificates(os.path.join(release.folder.name, name)) for name in ("own", "other"))
        for i in release.numbers:
            release.start(i, *own.options(), "--peer-tls=require")
        release.wait_ready()
        release.stops_at_first("certificate", *other.options(), "--peer-tls=require")
        release.stops_at_first("TLS")
        release.replace(2, *own.options(), "--peer-tls=require")
        release.wait_ready()


@full_story
def an_update_to_manual_failover_keeps_the_keys():
    for readiness in ("off", "strict"):
        with Release(3) as release:
            release.readiness = readiness
            release.install()
            release.wait_votes()
            for i in release.numbers:
                release.replace(i, "--failover=off")
                release.wait_ready(i)
                release.run_ringctl("wait")
                assert "drained" not in release.run_ringctl("nodes").stdout
            release.check_keys()


@full_story
def a_node_that_is_down_at_the_last_vote_fails_back():
    with Release(5, "--replicas=2") as release:
        release.readiness = "off"
        release.install()
        release.wait_votes()
        testcluster.stop(release[3])
        release.replace(4, "--failover=off")
        release[4].wait_output("node n4 is now the primary of its keys")
        release.start(3)
        release[3].wait_output("node n3 is now the primary of its keys")
        release.run_ringctl("wait")
        release.check_keys()


@full_story
def a_majority_becomes_ready_without_the_last_node():
    with Release(3, JOURNAL, "--durable") as release:
        release.install()
        voting.power_off(*release.nodes)
        release.start(0)
        release.stays_unready(0, 2)
        release.start(1)
        for _ in range(2 * PEER_WAIT):
            if release.probe(0) != "ready":
                time.sleep(1)
        release.wait_ready(0, 1)
        release.check_keys()


@full_story
def a_fault_of_all_nodes_leaves_them_ready():
    with Release(3, VOTES) as release:
        release.install()
        for i in release.numbers:
            os.rename(release.directory_of(i), release.directory_of(i) + ".away")
            open(release.directory_of(i), "w").close()
        release.run_ringctl("--wait=1", "failover", "n2", status=None)
        testlib.wait_for(lambda: all(node.stats()["health"] == "state_dir_failed" for node in release.nodes), "the fault")
        release.wait_ready()


@full_story
def a_probe_needs_neither_peers_nor_a_free_connection():
    with Release(3, "-c", "40") as release, contextlib.ExitStack() as stack:
        release.install()
        for _ in range(45):
            stack.enter_context(release[0].connect())
        run_ringctl("ready", at=release.address_of(0), secret=release.secret)
        with voting.paused(release[2].pid, voting.keeper_of(release[2])):
            for _ in range(20):
                release.run_ringctl("ready", node=release[1])
                time.sleep(0.2)


STORIES = [an_empty_spare_with_too_little_memory_stops_the_update, a_node_on_other_ports_is_never_ready,
           a_node_that_cannot_hold_its_items_takes_no_keys, a_journal_that_does_not_fit_stays_unchanged, other_harmful_settings_stop_the_update,
           a_volume_is_not_used_for_another_cluster, an_update_of_replicas_goes_on_after_ringctl, harmless_updates_end,
           a_full_cluster_can_be_restarted, a_majority_becomes_ready_without_the_last_node, a_fault_of_all_nodes_leaves_them_ready,
           a_probe_needs_neither_peers_nor_a_free_connection, an_update_to_manual_failover_stops_at_a_drained_node,
           a_full_pool_made_with_ringctl_can_be_restarted, a_full_cache_keeps_its_pool, an_upgrade_and_a_downgrade_end,
           replicas_change_without_voters, one_node_keeps_its_journal, another_ca_or_no_tls_stops_the_update,
           an_update_to_manual_failover_keeps_the_keys, a_node_that_is_down_at_the_last_vote_fails_back,
           only_a_pool_that_keeps_items_counts_for_the_ceiling, a_new_journal_is_not_set_aside, an_update_to_shards_goes_on_after_ringctl,
           a_cache_names_the_ring_for_sharding, a_restart_of_all_nodes_with_shards_is_ready]

if __name__ == "__main__":
    run_each(STORIES, testlib.arguments_of(__doc__), lambda story: story())
