#!/usr/bin/python3
"""`wait` answers the number of replicas that have all writes of the connection: with nodes down, broken links, and
several replicas.

    wait.py [--only NAME] [--seed N]
"""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story
from resp import Resp

OPTIONS = ["-m", "64", "-t", "1"]
# These stories need a topology in which a dead or hung node stays the primary or the next replica.
NO_FAILOVER = ["--failover=off"]


def key_of(cluster, holders, word):
    """A key that the nodes HOLDERS hold, the primary first."""
    for n in range(10000):
        key = b"%s:%d" % (word, n)
        if cluster.holders(key)[:len(holders)] == list(holders):
            return key
    raise AssertionError("no key is %s's" % (holders,))


def set_one(c, key, value=b"v"):
    answer = c.set(key, value)
    assert answer == b"STORED\r\n", answer


def set_and_ask(c, key, asked, wanted):
    """Sets KEY and then sends each of ASKED. The replies must be WANTED."""
    set_one(c, key)
    got = [c.ask(one) for one in asked]
    assert got == wanted, "%s instead of %s after a set of %s" % (got, wanted, key)


@full_story
def other_nodes_do_not_matter(cluster, chance):
    """A wait asks only the nodes that have executed writes of the connection. It does not matter that another one is
    down."""
    here = key_of(cluster, ("n0", "n1"), b"here")
    there = key_of(cluster, ("n1", "n0"), b"there")
    with cluster.nodes[0].connect() as c:
        set_and_ask(c, there, [b"wait 1 5000\r\n"], [b"WAIT 1\r\n"])
        cluster.nodes[2].kill()
        for key in (there, here, there):
            set_and_ask(c, key, [b"wait 1 5000\r\n"], [b"WAIT 1\r\n"])
    cluster.nodes[2].start()


def a_broken_link_is_not_forgotten(cluster, chance):
    """A write that went over a link which has broken may be lost, and a later link cannot tell. `wait` says 0 until
    the connection has written again."""
    key = key_of(cluster, ("n1", "n0"), b"there")
    with cluster.nodes[0].connect() as c:
        set_one(c, key)
        os.kill(cluster.nodes[1].pid, signal.SIGSTOP)
        try:
            testlib.wait_for(lambda: b"reached" in c.ask(b"touch %s 0\r\n" % key), "the link breaks")
        finally:
            os.kill(cluster.nodes[1].pid, signal.SIGCONT)
        cluster.wait_linked()
        for _ in range(2):
            answer = c.ask(b"wait 1 500\r\n")
            assert answer == b"WAIT 0\r\n", answer
        set_and_ask(c, key, [b"wait 1 5000\r\n"], [b"WAIT 1\r\n"])


@full_story
def no_more_than_there_are(cluster, chance):
    """With one of two replicas down the answer is 1, however often `wait` is asked and for how many."""
    here = key_of(cluster, ("n0", "n1"), b"here")
    there = key_of(cluster, ("n1", "n0"), b"there")
    cluster.nodes[2].kill()
    for key in (here, there):
        with cluster.nodes[0].connect() as c:
            asked = [b"wait 1 5000\r\n"] + [b"wait %d 500\r\n" % wanted for wanted in (1, 2, 1, 0, 2)]
            set_and_ask(c, key, asked, [b"WAIT 1\r\n"] * len(asked))
    cluster.nodes[2].start()


def the_successor_comes_first(cluster, chance):
    """Nobody would see a copy behind a successor that lacks it. An operator may pass over one that is down."""
    keys = [key_of(cluster, (owner, "n2", other), b"next") for owner, other in (("n0", "n1"), ("n1", "n0"))]
    cluster.nodes[2].kill()
    with cluster.nodes[0].connect() as c:
        for key in keys:
            set_and_ask(c, key, [b"wait 1 300\r\n"], [b"WAIT 0\r\n"])
        cluster.ringctl("failover", "n2")
        for key in keys:
            set_and_ask(c, key, [b"wait 1 5000\r\n"], [b"WAIT 1\r\n"])
    cluster.nodes[2].start()


def what_is_held_is_all_of_it(cluster, chance):
    """Psync holds an answer back wherever in the output it lies, also at the end of a block."""
    big, none, number = (key_of(cluster, ("n0",), word) for word in (b"big", b"none", b"number"))
    get, miss = b"get %s\r\n" % big, b"get %s\r\n" % none
    with cluster.nodes[0].connect() as c:
        set_one(c, big, b"v" * 450)
        length = len(c.ask(get, b"END\r\n"))
        block = 16384
        for room in range(850, 1150, 5):
            gets = (block - room) // length
            misses = (block - room - gets * length) // len(b"END\r\n")
            # More copies than there can be: the answer to that comes at once.
            c.send(get * gets + miss * misses + b"ma %s Psync=9 N0 v\r\nmn\r\n" % number)
            c.exactly(gets * length + misses * len(b"END\r\n"))
            answer = c.until(b"MN\r\n")
            assert answer == b"SERVER_ERROR stored here, but not copied in time\r\nMN\r\n", (room, answer)


def silent_failures_are_reported(cluster, _chance):
    """Writes without a reply fail while their primary is hung."""
    entry, _, hung = cluster.nodes
    key, other = key_of(cluster, ["n2"], b"k"), key_of(cluster, ["n1", "n0"], b"k")
    writes = b"".join(b"set %s 0 0 1 noreply\r\nv\r\n" % k for k in (key, key, other))
    c, told, muted = entry.connect(), entry.connect(), [Resp(entry.port), Resp(entry.port)]
    with hung.standing_still():
        c.send(writes)
        for r, command in zip(muted, [b"SET %s v" % key, b"MSET %s v %s v" % (key, other)]):
            r.socket.sendall(b"CLIENT REPLY OFF\r\n%s\r\n" % command)
        assert told.set(key, b"v").startswith(b"SERVER_ERROR")
        assert c.ask(b"mn\r\n") == b"MN\r\n"
        assert [r.call("CLIENT", "REPLY", "ON") for r in muted] == ["OK", "OK"]
    cluster.wait_linked()
    assert c.ask(b"wait 1 30000\r\n") == b"WAIT 0\r\n"
    assert [r.call("WAIT", 1, 30000) for r in muted] == [0, 0]
    set_and_ask(told, key, [b"wait 1 30000\r\n"], [b"WAIT 1\r\n"])
    assert c.ask(writes + b"wait 1 30000\r\n") == b"WAIT 1\r\n"


def silent_refusals_are_reported(cluster, _chance):
    entry, _, replica = cluster.nodes
    keys = [key_of(cluster, [primary, "n2"], b"k") for primary in ("n0", "n1")]
    assert replica.stop() == 0
    for key in keys:
        c = entry.connect()
        testlib.wait_for(lambda: b"too few replicas" in c.ask(b"touch %s 0\r\n" % key), "a refusal")
        assert c.ask(b"set %s 0 0 1 noreply\r\nv\r\nwait 1 30000\r\n" % key) == b"WAIT 0\r\n"


STORIES = [other_nodes_do_not_matter, a_broken_link_is_not_forgotten, no_more_than_there_are, the_successor_comes_first,
           what_is_held_is_all_of_it, silent_failures_are_reported, silent_refusals_are_reported]
MORE_OPTIONS = {a_broken_link_is_not_forgotten: NO_FAILOVER, no_more_than_there_are: ["--replicas=2"],
                the_successor_comes_first: ["--replicas=2", *NO_FAILOVER],
                silent_refusals_are_reported: ["--min-replicas=1", *NO_FAILOVER],
                silent_failures_are_reported: ["--failover-wait=200", *NO_FAILOVER]}  # so that the writes fail soon


def main():
    arguments = testlib.arguments_of(__doc__)

    def setting(story):
        return testlib.Cluster(3, OPTIONS + MORE_OPTIONS.get(story, []), arguments.seed)
    testlib.tell(STORIES, arguments, setting)


if __name__ == "__main__":
    main()
