#!/usr/bin/python3
"""etcd is restored from an old backup, and nodes restart while etcd is down."""

import os
import shutil
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import voting
from forms import full_story
from etcd import Etcd


def cluster_with(etcd):
    cluster = voting.Nodes(3, ["--authority=" + etcd.authority()], state=False)
    voting.wait_stat(cluster.nodes, "voters_heard", 1)
    return cluster


def restart(cluster, node):
    voting.stop(node)
    assert node.process.returncode == 0, (node.process.returncode, node.output()[-4000:])
    voting.start(node)
    voting.wait_healthy(cluster.nodes)


def assert_fails_over(cluster):
    voting.stop(cluster.nodes[0], how=signal.SIGKILL)
    voting.wait_writable(cluster.nodes[1:])


@full_story
def an_old_backup_is_restored():
    with Etcd() as etcd, cluster_with(etcd) as cluster:
        (member,) = etcd.members
        backup = member.folder + ".backup"
        member.process.terminate()
        member.process.wait()
        shutil.copytree(member.folder, backup)
        member.start()
        voting.wait_stat(cluster.nodes, "voters_heard", 1)
        for node in cluster.nodes:
            restart(cluster, node)
        member.kill()
        voting.wait_stat(cluster.nodes, "voters_heard", 0)
        shutil.rmtree(member.folder)
        os.rename(backup, member.folder)
        member.start()
        voting.wait_stat(cluster.nodes, "voters_heard", 1)
        assert_fails_over(cluster)


def nodes_restart_while_etcd_is_down():
    """No item is lost, and etcd takes over again when it is back."""
    with Etcd() as etcd, cluster_with(etcd) as cluster:
        kept = [b"kept:%d" % n for n in range(60)]
        with cluster.nodes[0].connect() as c:
            assert {c.set(key, key) for key in kept} == {b"STORED\r\n"}
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        etcd.members[0].kill()
        voting.wait_stat(cluster.nodes, "voters_heard", 0)
        for node in cluster.nodes[:2]:
            restart(cluster, node)
        with cluster.nodes[0].connect() as c:
            assert [c.get(key) for key in kept] == kept
        etcd.members[0].start()
        voting.wait_stat(cluster.nodes, "voters_heard", 1)
        assert_fails_over(cluster)


if __name__ == "__main__":
    voting.run([an_old_backup_is_restored, nodes_restart_while_etcd_is_down], __doc__)
