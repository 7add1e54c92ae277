#!/usr/bin/python3
"""Replies that only a durable cluster gives. Each story is the test of some rules in server/core/tbl/durable_rules.h."""

import os
import select
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes  # noqa: E402
import preload  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from disks import Disk  # noqa: E402
from forms import full_story  # noqa: E402
from resp import Resp  # noqa: E402

PATIENT = ["--durable", "--failover-wait=8000"]


@full_story
def a_write_outwaits_the_failover_of_its_only_replica():
    # A cache would fail the write after three quarters of this timeout, well before the failover.
    with durable_nodes.Nodes(3, [*PATIENT, "--peer-timeout=600"], own_options={2: ["--witness"]}) as cluster:
        primary, replica, _ = cluster.nodes
        key = cluster.key_of(primary, replica)
        with Resp(primary.port) as c, voting.paused(replica.pid, *voting.children_of(replica)):
            for moment in "during the failover", "after it":
                assert (reply := c.call("SET", key, moment)) == "OK", reply


def check_large_write(placement, command, expected):
    """A slow replica gets time for the value, and a hung one does not."""
    value = b"x" * 70000000
    with durable_nodes.Nodes(3, ["--durable", "--failover-wait=0", "--peer-timeout=2000", "-m", "512", *placement]) as cluster:
        primary, replica, third = cluster.by_role(b"k")
        with Resp(third.port) as c:
            c.send(command, "k", value)
            for _ in range(30):
                with voting.paused(replica.pid):
                    time.sleep(0.1)
                time.sleep(0.001)
            assert (reply := c.read()) == expected, (command, reply)
            testlib.wait_for(lambda: c.call("DEL", "k") in (0, 1), "a replica that keeps up again")
        # On a busy machine, the pauses are long enough for failovers.
        cluster.settle()
        with Resp(primary.port) as c, voting.paused(replica.pid, third.pid, *voting.children_of(replica), *voting.children_of(third)):
            begun = time.monotonic()
            assert "not copied in time" in (reply := str(c.call(command, "k", value[:9000000]))), reply
            assert time.monotonic() - begun < 6


@full_story
def a_large_element_outwaits_a_slow_replica():
    check_large_write(["--profile=redis"], "RPUSH", 1)


@full_story
def a_large_string_outwaits_a_slow_replica():
    check_large_write(["-I", "100m"], "SET", "OK")


def a_pop_waits_for_the_copy_of_its_queue():
    with durable_nodes.Nodes(3, [*PATIENT, "--profile=redis", "-m", "64"]) as cluster:
        primary, replica, _ = cluster.nodes
        with Resp(primary.port) as producer, Resp(primary.port) as consumer:
            assert producer.call("RPUSH", "batch", *[b"j" * 1000] * 300) == 300
            assert consumer.call("PING") == "PONG"  # reads the TLS session tickets, which select would see
            with Disk(cluster.data_dir(replica)).hanging():
                producer.send("COPY", "batch", "jobs")
                testlib.wait_for(lambda: restartable.peer_stat(primary, replica, "copies_pending") > 0, "the copy")
                consumer.send("LPOP", "jobs")
                assert not select.select([consumer.socket], [], [], 0.1)[0], consumer.read()
            assert consumer.read() == b"j" * 1000


@full_story
def a_key_without_a_node_is_no_miss():
    with durable_nodes.Nodes(3) as cluster:
        key = cluster.key_of(*cluster.nodes[1:])
        voting.power_off(*cluster.nodes[1:])
        with cluster.nodes[0].connect() as c:
            assert (reply := c.ask(b"get %s\r\n" % key)).startswith(b"SERVER_ERROR"), reply


@full_story
def a_library_that_is_not_saved_fails():
    library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
    with durable_nodes.Nodes(3, ["--durable", "--sync=second", "--scripts"]) as cluster:
        cluster.list = ["n0=" + cluster.addresses["n0"]]
        Path(cluster.data_dir(cluster.nodes[1]), "functions.new").mkdir()
        with testlib.sidecar_of(cluster, "--scripts") as sidecar:
            for node in sidecar, cluster.nodes[0]:
                with Resp(node.port) as c:
                    assert "MISCONF" in (reply := str(c.call("FUNCTION", "LOAD", "REPLACE", library))), reply


if __name__ == "__main__":
    with preload.library("failing_disk"):
        voting.run([a_write_outwaits_the_failover_of_its_only_replica, a_pop_waits_for_the_copy_of_its_queue,
                    a_large_element_outwaits_a_slow_replica, a_large_string_outwaits_a_slow_replica,
                    a_key_without_a_node_is_no_miss, a_library_that_is_not_saved_fails], __doc__)
