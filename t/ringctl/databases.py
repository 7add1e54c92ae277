"""t/ringctl/databases.py: a grouped database has one primary, and keeps untagged transactions whole.
t/long/database_groups.py has restarts, races and the other kinds of cluster."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
from grouping import DB, KEYS, call, change, connect, expect, fill, kill_under_transactions, primary, values  # noqa: E402


def refusals(cluster):
    expect(cluster, "databases group 0", 2, "database 0 cannot be grouped")
    expect(cluster, "databases group 16", 2, "expected 1 to 15")
    expect(cluster, "databases group", 2, "expected databases")
    expect(cluster, "databases --dry-run group 1", 2, "does not support --dry-run")
    fill(cluster.nodes[0], "spread")
    expect(cluster, f"databases group {DB}", 1, f"nothing was changed: database {DB} is not empty")
    expect(cluster, "databases", 0, "no database is grouped")
    assert values(cluster) == {b"spread"}
    call(cluster.nodes[0], "DEL", *KEYS)


def there_and_back(cluster):
    first, second, _ = cluster.nodes
    for verb in "group", "ungroup", "group":
        call(first, "DEL", *KEYS)
        with connect(second) as consumer:
            consumer.send("BLPOP", "queue", 0)
            testlib.wait_for(lambda: second.stats()["blocked_clients"] == "1", "a blocked consumer")
            change(cluster, verb)
            call(first, "RPUSH", "queue", verb)
            assert consumer.read() == [b"queue", verb.encode()]
        assert values(cluster) == {None}
        fill(first, verb)
        assert values(cluster) == {verb.encode()}
    expect(cluster, f"databases ungroup {DB}", 1, "is not empty")
    change(cluster, "group")
    assert len({cluster.ringctl("ring", f"--redis-db={DB}", key.decode())["point"] for key in KEYS[:6]}) == 1


def main():
    with restartable.Nodes(3) as cluster:
        refusals(cluster)
        there_and_back(cluster)
        cluster.settle()
        victim = primary(cluster)
        kill_under_transactions(cluster, victim)
        expect(cluster, "databases group 1", 1, "nothing was changed: cannot reach node " + victim.name)


main()
