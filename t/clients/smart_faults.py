#!/usr/bin/python3
"""A Redis Cluster client and a Sentinel client carry on through hangs, partitions, a removal and a join.

Each node has a machine of its own, users and TLS. Clients reach it only through NAT, at the ports of its --announce.

    smart_faults.py [--only NAME]
"""

import contextlib
import itertools
import json
import logging
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import testcluster
import testlib
import voting
from forms import full_story
from redis_setup import redis

CLIENT, CLUSTER, REPLICA, SENTINEL, PEER = 7000, 6379, 6380, 26379, 7001
OFFSET = 10000
MEMBERS, JOINER, APPLICATION = (1, 2, 3, 4), 5, 6
NAT = "add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; };" + "".join(
    "add rule ip nat in tcp dport %d redirect to :%d;" % (port + OFFSET, port) for port in (CLIENT, CLUSTER, REPLICA, SENTINEL)) + (
    "add chain ip nat wall { type filter hook input priority 0; };"
    "add rule ip nat wall ip saddr 10.77.0.%d ct status dnat accept;" % APPLICATION
    + "add rule ip nat wall ip saddr 10.77.0.%d meta l4proto tcp reject with tcp reset" % APPLICATION)
KEYS = ["app:%d" % n for n in range(40)]
ERRORS = (redis.RedisError, redis.exceptions.RedisClusterException)


class Nodes(testcluster.Nodes):
    def __init__(self, lab, options):
        super().__init__(len(MEMBERS), lab=lab, ports=(CLIENT, PEER), kill_at_end=True)
        self.login = os.path.join(self.folder.name, "login")
        users = os.path.join(self.folder.name, "users")
        with open(self.login, "w", encoding="ascii") as f:
            f.write("ops:secret\n")
        with open(users, "w", encoding="ascii") as f:
            f.write("ops %s all\napp %s read,write app:\n" % (passwords.hashed("secret"), passwords.hashed("password")))
        self.common += ["-m", "64", "-t", "1", "-v", "--users=" + users, *testlib.tls_options(),
                        "--redis-cluster-port=%d" % CLUSTER, "--sentinel-port=%d" % SENTINEL, *options]

    def launch(self, n, **how):
        assert self.lab.popen(n, ["nft", NAT]).wait() == 0
        return super().launch(n, "--announce=%s:%d" % (self.host_of(n), OFFSET), **how)

    def administer(self, n, *words):
        """What ringctl prints on the machine N, or None if it fails."""
        done = self.run_ringctl("-j", "-u", self.login, "--ca=" + testlib.certificate(), *words, node=self[n], status=None)
        print(done.stderr, end="")
        return json.loads(done.stdout) if done.returncode == 0 else None

    def settle(self, n):
        testlib.wait_for(lambda: self.administer(n, "wait") is not None, "the cluster to settle")

    def options_for_clients(self):
        return {"username": "app", "password": "password", "ssl": True, "ssl_ca_certs": testlib.certificate(),
                "socket_timeout": 1, "socket_connect_timeout": 1, "decode_responses": True}

    def client(self, n, port):
        return redis.Redis(self.lab.address(n), port + OFFSET, **{**self.options_for_clients(), "socket_timeout": testlib.PATIENCE})

    def number_of(self, host):
        return int(host.rsplit(".", 1)[1])

    def primaries(self, n):
        """The nodes in the slot map of the node N."""
        return {self.number_of(entry[2][0]) for entry in self.client(n, CLUSTER).execute_command("CLUSTER", "SLOTS")}

    def master(self, n):
        address = self.client(n, SENTINEL).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        assert address is None or int(address[1]) == CLIENT + OFFSET, address
        return address and self.number_of(address[0])


class Application:
    """Both kinds of client. Each knows VICTIM first, and reads what the other has written."""

    def __init__(self, nodes, victim):
        self.nodes, self.versions = nodes, itertools.count()
        self.seeds = [nodes.lab.address(n) for n in sorted(MEMBERS, key=lambda n: n != victim)]
        options = nodes.options_for_clients()
        self.sentinels = redis.Sentinel([(host, SENTINEL + OFFSET) for host in self.seeds], sentinel_kwargs=options, **options)
        self.clients = {"sentinel": self.sentinels.master_for("mymaster"), "cluster": self.new_cluster_client()}

    def new_cluster_client(self):
        return redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(host, CLUSTER + OFFSET) for host in self.seeds],
                                  **self.nodes.options_for_clients())

    def call(self, kind, method, *arguments):
        """Repeats a command that fails, as an application would."""
        errors = []

        def answered():
            try:
                return [getattr(self.clients[kind], method)(*arguments)]
            except ERRORS as error:
                errors.append(error)
                # redis-py 4.3.4 never recovers if the first node of its map fails, also with Redis.
                if "cannot pickle" in str(error):
                    self.clients[kind] = self.new_cluster_client()
                return None
        return testlib.wait_for(answered, lambda: "%s of the %s client: %r" % (method, kind, errors[-3:]))[0]

    def works(self):
        for writer, reader in itertools.permutations(self.clients):
            self.value = "version %d" % next(self.versions)
            for key in KEYS:
                assert self.call(writer, "set", key, self.value)
            self.finds_all(reader)

    def finds_all(self, kind):
        for key in KEYS:
            value = self.call(kind, "get", key)
            assert value == self.value, "the %s client has read %r for %s, not %r" % (kind, value, key, self.value)
        assert sorted(self.clients[kind].scan_iter("app:*")) == sorted(KEYS)


@contextlib.contextmanager
def scene(options):
    """Yields the nodes, an application that has written, the Sentinel client's master, and another node."""
    with testcluster.new_lab(APPLICATION) as lab, Nodes(lab, options) as nodes:
        nodes.launch_all()
        nodes.settle(1)
        with lab.inside(APPLICATION):
            victim = nodes.master(1)
            application = Application(nodes, victim)
            application.works()
            yield nodes, application, victim, victim % len(MEMBERS) + 1


def fails_over_and_back(nodes, application, victim, other, fault):
    before = nodes.primaries(other)
    nodes.settle(other)
    with fault:
        testlib.wait_for(lambda: victim not in nodes.primaries(other), "a failover")
        assert nodes.master(other) != victim
        application.works()
    testlib.wait_for(lambda: nodes.primaries(other) == before, "the failback")
    nodes.settle(other)
    assert [nodes.master(n) for n in MEMBERS] == [victim] * len(MEMBERS)
    for kind in application.clients:
        application.finds_all(kind)
    application.works()


@contextlib.contextmanager
def partitioned(nodes, victim, others):
    nodes.lab.partition([victim], [n for n in others if n != victim])
    yield
    nodes.lab.heal()


@contextlib.contextmanager
def in_the_minority(nodes, victim):
    """The clients still reach VICTIM, which must send them away."""
    def refuses(*command):
        try:
            nodes.client(victim, CLUSTER).execute_command(*command)
        except redis.ResponseError as error:
            return isinstance(error, redis.exceptions.ClusterDownError) or str(error).startswith("CLUSTERDOWN")
        except redis.ConnectionError:
            pass  # a node drops unsent replies with their connections when its lease ends
        return False

    with partitioned(nodes, victim, MEMBERS):
        testlib.wait_for(lambda: refuses("CLUSTER", "SLOTS"), "CLUSTERDOWN")
        for command in *(("SET", key, "lost") for key in KEYS[:8]), ("GET", KEYS[0]), ("SCAN", 0):
            testlib.wait_for(lambda: refuses(*command), str(command))
        assert nodes.master(victim) is None
        yield


@contextlib.contextmanager
def unreachable(nodes, victim):
    """VICTIM must forget its clients, whose kernels would otherwise deliver their old writes later."""
    def connections():
        which = "dst %s and sport != :%d" % (nodes.lab.address(APPLICATION), SENTINEL)
        return nodes.lab.popen(victim, ["ss", "-Htn", "state", "established", which], stdout=subprocess.PIPE).communicate()[0]

    assert connections()
    with partitioned(nodes, victim, [*MEMBERS, APPLICATION]):
        yield
        testlib.wait_for(lambda: not connections(), connections)


def minority(options=("--ring=slots",)):
    with scene(options) as (nodes, application, victim, other):
        fails_over_and_back(nodes, application, victim, other, in_the_minority(nodes, victim))


@full_story
def removal_and_join(options=("--ring=slots",)):
    with scene(options) as (nodes, application, victim, other):
        nodes.launch(nodes.add_address(), join=[other])
        testlib.wait_for(lambda: "n%d" % JOINER in json.dumps(nodes.administer(other, "nodes")), "the join")
        nodes.settle(other)
        assert nodes.administer(other, "nodes", "remove", "n%d" % victim) is not None
        assert victim not in nodes.primaries(other) and nodes.master(other) == nodes.master(JOINER) != victim
        for _ in "while the removed node runs", "after its exit":
            for kind in application.clients:
                application.finds_all(kind)
            application.works()
            nodes[victim].stop()


@full_story
def hang(options=("--ring=slots",)):
    with scene(options) as (nodes, application, victim, other):
        fails_over_and_back(nodes, application, victim, other, voting.paused(nodes[victim].pid))


@full_story
def dead_machine(options=("--ring=slots",)):
    with scene(options) as (nodes, application, victim, other):
        fails_over_and_back(nodes, application, victim, other, unreachable(nodes, victim))


@full_story
def other_rings():
    for options, story in itertools.product((["--ring=native"], ["--profile=redis"]), (minority, removal_and_join, hang, dead_machine)):
        story(options)


os.environ["SSL_CERT_FILE"] = testlib.certificate()  # or redis-py parses the system's CAs for each connection
logging.disable()  # redis-py 4 logs each redirection with a traceback
voting.run([minority, removal_and_join, hang, dead_machine, other_rings], __doc__)
