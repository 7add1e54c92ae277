#!/usr/bin/python3
"""The pool setting flash, and the changes that a pool with values on flash refuses."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in ("lib", "pools", "upgrade")]
import release  # noqa: E402
import testlib  # noqa: E402
from flash_checks import Model, directory, figures, keys, serve  # noqa: E402
from forms import full_story  # noqa: E402
from pooling import ask, converge, reload, ringctl, table  # noqa: E402
from resp import Resp  # noqa: E402

TWICE = 1000  # values that fill the memory twice
OTHER = "pool other prefix=other eviction=lru\n"  # --flash requires a pool that evicts
REFUSAL = "has values on flash"


def on_flash(server, pool):
    return int(server.stats("pools")["pools:%s:flash_items" % pool])


def wait_stranded(server, expected):
    testlib.wait_for_value(lambda: "flash_stranded" in server.stats()["problems"], expected, "flash_stranded")


def set_policy(server, policy):
    with Resp(server.port) as r:
        return str(r.call("CONFIG", "SET", "maxmemory-policy", policy))


def restart(cluster, node, *options, program=None):
    node.stop()
    node.options += options
    node.program = program or testlib.ringcached_path()
    node.start()
    cluster.wait_linked()


def a_pool_stays_off_flash(path, chance):
    with serve(path, "--pool=a,prefix=a") as server:
        assert "flash" not in ringctl(server, "pools", "list")
        assert ringctl(server, "pools", "set", "a", "--flash=no").startswith("pool a,prefix=a,flash=no\n")
        assert [line.split()[-1] for line in ringctl(server, "pools", "list").splitlines()[:3]] == ["flash", "-", "no"]
        assert "flash must be yes or no" in ask(server, "set a flash=maybe")
        Model(chance).write(server, keys(TWICE, b"a"))
        assert figures(server)["items"] == 0 and server.stats("pools")["pools:a:flash"] == "0"
        ringctl(server, "pools", "set", "a", "--flash=default")
        Model(chance).write(server, keys(TWICE, b"a"))
        assert table(server) == ["a,prefix=a"] and on_flash(server, "a") > 0


def values_on_flash_prevent_a_change(path, chance):
    (path / "conf").write_text("pool a prefix=a\n" + OTHER)
    with serve(path, "--config=%s/conf" % path) as server:
        model = Model(chance)
        model.write(server, keys(TWICE, b"a"))
        for setting in "--flash=no", "--eviction=noeviction", "--eviction=volatile-lru":
            assert "pool a " + REFUSAL in ringctl(server, "pools", "set", "a", setting, status=1)
        assert REFUSAL in set_policy(server, "noeviction") and set_policy(server, "allkeys-lru") == "OK"
        assert REFUSAL in (said := ringctl(server, "config", "set", "eviction", "volatile-ttl", status=1)), said
        for lines in "pool a prefix=a flash=no", "pool a prefix=a\neviction noeviction":
            (path / "conf").write_text(OTHER + lines + "\n")
            assert not reload(server)
        server.wait_output(REFUSAL)
        assert ask(server, "set a ttl=1h") == ask(server, "set b prefix=b flash=no") == "OK"
        model.expect(server)

        ringctl(server, "flush-prefix", "a")
        testlib.wait_for_value(lambda: ask(server, "set a flash=no"), "OK", "the change after a flush")


def a_new_pool_takes_values_on_flash(path, chance):
    with serve(path) as server:
        model = Model(chance)
        model.write(server, keys(20, b"a") + keys(TWICE))
        assert ask(server, "set a prefix=a eviction=noeviction") == "OK"
        wait_stranded(server, True)
        model.expect(server, keys(20, b"a"))
        wait_stranded(server, False)


def all_nodes_are_asked(path, chance):
    with testlib.Cluster(2, ["-t", "1", "-m", "8", "--replicas=0", "--share-config"]) as cluster:
        plain, flash = cluster.nodes
        restart(cluster, flash, "--flash=%s/flash:64m" % path)
        assert ask(plain, "set a prefix=a flash=no") == "OK"
        converge(cluster.nodes, "a,prefix=a,flash=no")
        model = Model(chance)
        model.write(flash, keys(2 * TWICE))
        for refusal in ask(plain, "set default flash=no"), ask(plain, "set default eviction=noeviction"):
            assert REFUSAL in refusal and "(node n1)" in refusal, refusal

        # A shared CONFIG SET has no vote. A read that finds no memory misses, and keeps the item.
        stubs = on_flash(flash, "default")
        assert set_policy(plain, "noeviction") == "OK"
        wait_stranded(flash, True)
        assert on_flash(flash, "default") == stubs > 0
        model.misses(flash)
        assert on_flash(flash, "default") + figures(flash)["hits"] == stubs, figures(flash)


@full_story
def older_releases_stay_out(path, chance):
    old = release.server("0.4.0")
    with testlib.Cluster(3, ["-t", "1"]) as cluster:
        first, _, third = cluster.nodes
        restart(cluster, third, program=old)
        assert ask(first, "set p prefix=p:") == "OK"
        assert "node n2 runs a release before 0.5.0" in ask(first, "set p flash=no")
        converge(cluster.nodes, "p,prefix=p:")
        restart(cluster, first, "--pool=p,prefix=p:,flash=no")
        first.wait_output("the pool options are not in effect yet: node n2 runs a release before 0.5.0")
        restart(cluster, third)
        converge(cluster.nodes, "p,prefix=p:,flash=no")
        third.stop()
        third.program = old
        third.launch()
        first.wait_output("a pool has the setting flash")
        first.options.remove("--pool=p,prefix=p:,flash=no")
        first.stop()
        first.options.append("--pool=p,prefix=p:")
        first.start()
        converge(cluster.nodes, "p,prefix=p:")


testlib.tell([a_pool_stays_off_flash, values_on_flash_prevent_a_change, a_new_pool_takes_values_on_flash, all_nodes_are_asked, older_releases_stay_out],
             testlib.arguments_of(__doc__), directory)
