#!/usr/bin/python3
"""The clusters of `ringctl init redis` and `init redis-cluster` serve real clients that know only the files in app/.

The machines are those of init_hosts.py. The nodes' files are edited only to save time: they get quick logins and one thread."""

import contextlib
import json
import logging
import os
import re
import shutil
import signal
import socket
import unittest.mock
from urllib.parse import urlsplit

from init_hosts import THREE, commands_in, fresh_hosts, machines, netlab, testlib

import redis.cluster
import redis.sentinel
import runner
from expected_skips import lacks_ipv6
from forms import FULL, full_story, sized

KINDS = "redis", "redis-cluster"
# The RedisCluster of redis-py 4.3 drops this argument, which its connections know.
redis.cluster.REDIS_ALLOWED_KEYS += ("ssl_check_hostname",)
logging.getLogger("redis.cluster").disabled = True  # It prints a traceback for each retry.


class Application:
    def __init__(self, hosts):
        self.app = hosts.cluster / "app"
        self.is_cluster = (self.app / "cluster.json").exists()
        self.confirmed = {}

    def login(self):
        return dict(username=urlsplit((self.app / "url").read_text()).username, password=(self.app / "password").read_text().strip(),
                    ssl=True, ssl_ca_certs=str(self.app / "ca.pem"), ssl_check_hostname=True, socket_timeout=testlib.PATIENCE)

    def addresses(self):
        return json.loads((self.app / ("cluster.json" if self.is_cluster else "sentinel.json")).read_text())

    def listed(self):
        return self.addresses()["nodes" if self.is_cluster else "sentinels"]

    def connect(self, nodes=None):
        """Returns a client that starts from NODES, or from the whole list."""
        nodes = nodes or self.listed()
        if self.is_cluster:
            return redis.cluster.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(**node) for node in nodes], **self.login())
        sentinel = redis.sentinel.Sentinel([(node["host"], node["port"]) for node in nodes], sentinel_kwargs=self.login(), **self.login())
        return sentinel.master_for(self.addresses()["name"])

    def work(self, client):
        """Finds every confirmed write, and adds some for each primary."""
        assert {key: client.get(key) for key in self.confirmed} == self.confirmed
        fresh = {f"key{len(self.confirmed) + n}": b"%d" % n for n in range(12)}
        for key, value in fresh.items():
            assert client.set(key, value)
        self.confirmed.update(fresh)

    def await_work(self, connect):
        """Repeats the work with the client from connect() until the failover is over."""
        errors = []

        def succeeds():
            try:
                self.work(connect())
            except (redis.ConnectionError, redis.exceptions.ClusterDownError, redis.exceptions.RedisClusterException) as error:
                errors.append(error)
                return False
            return True
        testlib.wait_for(succeeds, lambda: f"a client that works: {errors[-1]!r}")

    def work_through_each(self):
        """Each entry of the list is enough."""
        for node in self.listed():
            self.work(self.connect([node]))


def init(hosts, words):
    """Runs `ringctl init`, and each command that it prints."""
    output = hosts.shell("ringctl init " + words)
    if not FULL:
        runner.quick_logins(hosts.cluster)
        for config in hosts.cluster.glob("*/ringcached.conf"):
            config.write_text(config.read_text().replace("threads 4", "threads 1"))
    output += hosts.shell("\n".join(commands_in(output)))
    assert words == "renew" or re.search(r"(?m)^(cluster_state:ok|\d{4})$", output), "the command to try the list has failed"


def survive_each(hosts, application, nodes):
    """NODES has two functions for each node: one kills it, and one starts it. Without the second, the node stays down."""
    kept = application.connect()
    application.work(kept)
    for kill, start in nodes:
        kill()
        application.await_work(application.connect)
        if not application.is_cluster:  # This RedisCluster can need a new object after a crash, also with Redis.
            application.await_work(lambda: kept)
        if start:
            start()
            hosts.shell("ringctl wait")


def services(hosts):
    return [(lambda n=number: hosts.stop(n), lambda n=number: hosts.start(n)) for number in sorted(hosts.nodes)]


def local_nodes(hosts):
    def kill(node):
        os.kill(int((node / "data/ringcached.pid").read_text()), signal.SIGKILL)
        hosts.shell(f"flock {node}/data/node.id true")
    nodes = [path.parent for path in sorted(hosts.cluster.glob("*/node.env"))]
    return [(lambda n=node: kill(n), lambda n=node: hosts.shell(f"{n}/start")) for node in nodes]


def check_permissions(application):
    client = application.connect()
    assert client.eval("return redis.call('SET', KEYS[1], 'x')", 1, "scripted") == b"OK"
    assert b"scripted" in set(client.scan_iter())
    holder = client.get_redis_connection(client.get_node_from_key("watched")) if application.is_cluster else client
    assert holder.config_set("notify-keyspace-events", "K$")
    with contextlib.closing(holder.pubsub()) as events:
        events.subscribe("__keyspace@0__:watched")
        assert events.get_message(timeout=testlib.PATIENCE)["type"] == "subscribe"
        assert testlib.wait_for(lambda: client.set("watched", "x") and events.get_message(timeout=0.1), "an event")["data"] == b"set"
    assert client.flushdb() and not list(client.scan_iter())
    application.confirmed.clear()
    for command in ("CONFIG", "SET", "maxmemory", "1g"), ("ACL", "SETUSER", "other"), ("CLIENT", "PAUSE", "1"):
        try:
            holder.execute_command(*command)
        except redis.exceptions.NoPermissionError:
            continue
        raise AssertionError(f"the application may run {command}")
    connection = holder.connection_pool.get_connection("PING")
    assert connection._sock.context.check_hostname and connection._sock.server_hostname == connection.host


def one_node_grows(hosts, kind):
    """Host names reach the clients unresolved, and must pass the check of the certificates."""
    init(hosts, f"{kind} host1 --memory=64" + (" --sentinel-names=#jobs,more" if kind == "redis" else ""))
    application = Application(hosts)
    application.work_through_each()
    init(hosts, "add host2 host3")
    hosts.shell("ringctl wait")
    assert [node["host"] for node in application.listed()] == ["host1", "host2", "host3"]
    application.work_through_each()
    if kind == "redis":
        replica = application.connect().connection_pool.sentinel_manager.slave_for("more")
        assert replica.role()[0] == b"slave" and replica.connection_pool.get_connection("PING").port == 26479
        application.work(replica)
    check_permissions(application)
    survive_each(hosts, application, sized([(lambda: hosts.stop(1), None)], services(hosts)))


@full_story
def a_node_is_replaced(hosts, kind):
    """The alias leads nowhere, because there is no load balancer."""
    output = hosts.shell(f"ringctl init {kind} {THREE} --memory=64 --alias=balancer.invalid")
    hosts.shell("\n".join(line for line in commands_in(output) if "app/url" not in line))
    application = Application(hosts)
    survive_each(hosts, application, services(hosts))
    init(hosts, "add 10.0.0.4:7000")
    init(hosts, f"remove {kind}1")
    hosts.shell("echo second-password | ringctl users password app")
    init(hosts, "renew")
    assert [node["host"] for node in application.listed()] == ["10.0.0.2", "10.0.0.3", "10.0.0.4"]
    application.work_through_each()
    survive_each(hosts, application, services(hosts))
    status = hosts.shell("ringctl status --check && ringctl config diff")
    assert "durability: in effect" in status and "Settings differ" not in status
    if application.is_cluster:
        hosts.shell(re.search("allow that pause: (.*)", output)[1])
        hosts.shell("echo '%s' | ssh host4 tee -a /etc/default/ringcached-backup" % re.search(r'\bOPTIONS=".*"', output)[0])
    saved = hosts.shell("ssh host4 'set -a; . /etc/default/ringcached-backup; cd /var/lib/ringcached;"
                        " setpriv --reuid=ringcached ringctl backup all.rcb $OPTIONS'")
    assert f"saved {len(application.confirmed)} items" in saved and "all items are of one moment" in saved, saved


@full_story
def with_a_witness(hosts, kind):
    init(hosts, f"{kind} '10.0.0.1!' 10.0.0.2 10.0.0.3 --memory=64")
    application = Application(hosts)
    assert len(application.listed()) == (2 if application.is_cluster else 3)
    application.work_through_each()
    survive_each(hosts, application, services(hosts))


def on_one_machine(hosts, words):
    (hosts.etc(machines.DESK) / "no-systemd").touch()
    init(hosts, words)
    application = Application(hosts)
    application.work_through_each()
    survive_each(hosts, application, local_nodes(hosts))
    return application


@full_story
def on_localhost(hosts, kind):
    application = on_one_machine(hosts, f"{kind} localhost localhost localhost --memory=64")
    init(hosts, "add localhost")
    application.work_through_each()


@full_story
def on_adjacent_ipv6_ports(hosts, kind):
    if lacks_ipv6():
        testlib.skip("no IPv6")
    on_one_machine(hosts, f"{kind} [::1]:7000 [::1]:7001 [::1]:7002 --memory=64")


RUBY = """
require "json"
require "redis"
login = {password: File.read("ringcache-cluster/app/password").strip, ssl: true, ssl_params: {ca_file: "ringcache-cluster/app/ca.pem"}}
listed = JSON.parse(File.read(Dir["ringcache-cluster/app/*.json"][0]), symbolize_names: true)
store = if listed[:nodes]
  Redis.new(cluster: listed[:nodes].map { |node| node.merge(scheme: "rediss") }, **login)
else
  Redis.new(host: listed[:name], sentinels: listed[:sentinels].map { |node| node.merge(login) }, **login)
end
exit (1..20).sum { |n| store.incr("key#{n}") } == 20
"""


@full_story
def ruby_takes_the_list(hosts, kind):
    init(hosts, f"{kind} host1 host2 host3 --memory=64")
    (hosts.home / "client.rb").write_text(RUBY)
    hosts.shell("ruby client.rb")


def resolving_names(hosts):
    """The clients run in this process, which has a machine's network, but not its /etc/hosts."""
    names = {f"host{number}": hosts.lab.address(number) for number in range(1, machines.DESK)}
    resolve = socket.getaddrinfo
    return unittest.mock.patch("socket.getaddrinfo", lambda host, *rest: resolve(names.get(host, host), *rest))


def run(story):
    for kind in KINDS:
        with fresh_hosts() as hosts, resolving_names(hosts):
            story(hosts, kind)


if __name__ == "__main__":
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    if shutil.which("redis-cli") is None:
        testlib.skip("there is no redis-cli (redis-tools)")
    testlib.run_each([one_node_grows, a_node_is_replaced, with_a_witness, on_localhost, on_adjacent_ipv6_ports, ruby_takes_the_list],
                     testlib.arguments_of(__doc__), run)
