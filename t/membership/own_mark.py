#!/usr/bin/python3
"""Without voters, a node is killed while it catches up. Its next process fails back, unless an operator has drained the node.

    own_mark.py [--only NAME] [--seed N]
"""

from unvoted_changes import MANUAL, SMALL, check, main, start, topology
import growing
from forms import full_story
from testlib import wait_for

SLOW = ["--refill-rate=1", "--replication-backlog=1"]


def fill(cluster):
    """The resync of these items takes seconds."""
    growing.fill(cluster, copies=1)
    with cluster.nodes[0].connect() as c:
        for number in range(300):
            assert c.ask(b"ms large:%d 10000 Psync=1\r\n%s\r\n" % (number, b"v" * 10000)) == b"HD\r\n"


def restart(node):
    node.launch()
    node.wait_serving()


def kill_while_drained(cluster):
    node = cluster.nodes[-1]
    wait_for(lambda: "~" in topology(cluster), "a node that has drained itself")
    node.wait_serving()
    node.kill()
    assert "~" in topology(cluster)
    return node


def kill_twice(cluster):
    fill(cluster)
    cluster.nodes[-1].kill()
    cluster.nodes[-1].launch()
    return kill_while_drained(cluster)


def a_node_fails_back(cluster, _chance):
    restart(kill_twice(cluster))
    check(cluster)


@full_story
def a_join_goes_on(cluster, _chance):
    fill(cluster)
    start(cluster, "a", join=True)
    # A new node serves before it has a link on which it can report that the mark is its own.
    wait_for(lambda: cluster.nodes[-1].wait_serving().stats()["curr_items"] != "0", "the first items")
    restart(kill_while_drained(cluster))
    check(cluster)


def an_operator_takes_the_mark_over(cluster, _chance):
    node = kill_twice(cluster)
    cluster.ringctl("failover", "n1")
    restart(node)
    cluster.ringctl("wait")
    assert "this node is drained" in node.output() and "fail back automatically" not in node.output()
    assert "~" in topology(cluster)
    cluster.ringctl("failover", "--back", "n1")
    check(cluster)


if __name__ == "__main__":
    main({a_node_fails_back: (2, SMALL + SLOW), a_join_goes_on: (2, MANUAL + SLOW), an_operator_takes_the_mark_over: (2, SMALL + SLOW)}, __doc__)
