#!/usr/bin/python3
"""The pages on monitoring, troubleshooting and the protocol, and changes of settings, on one server and on the cache of `ringctl init`.

In the short form, the cluster repeats only some of the tasks."""

import contextlib
import re
import socket
import subprocess
import threading

import runner
from forms import FULL
from runner import testlib

PLAIN_PORT = 11212  # The tunnel ends here, because ringctl uses no TLS on a Unix socket.
HTTP = "Dashboard, metrics and probes"
ALERTS = "Load the alerts"
PLAIN = """
import socket, time
server = socket.create_connection(("127.0.0.1", 11211))
"""
SECURE = """
import socket, ssl, time
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
server = context.wrap_socket(socket.create_connection(("10.0.0.1", 11211)), server_hostname="10.0.0.1")
"""
LOAD = """
while True:
    server.sendall(b"get user:42 user:42 user:42 config\\r\\n" * 5)
    server.recv(65536)
    time.sleep(0.01)
"""


def find_hot_key(page, connect):
    (page.home / "load.py").write_text(connect + LOAD)
    page.background("/usr/bin/python3 load.py")
    testlib.wait_for(lambda: "config" in page.shell("ringctl hotkeys"), "hot keys")
    page.run("Find hot keys and large items")
    page.machines.others[-1].kill()


def check_prometheus(page):
    """promtool accepts the configurations of the page and of contrib/prometheus/README.md."""
    source = runner.TOP / "contrib" / "prometheus"
    page.substitute("/usr/share/ringcache/prometheus", str(source))
    assert "rules found" in page.run(ALERTS, 0, 1)
    assert "rules found" in page.shell(re.sub(r"(?m)^ +static_configs.*\n", page.text(ALERTS, 1), page.text(ALERTS)))
    block, = runner.read_blocks("contrib/prometheus/README.md")
    rules = (source / "ringcache.rules.yml").read_text(encoding="utf-8")
    (page.machines.home / "prometheus.yml").write_text(block.text)
    (page.machines.home / "ringcache.rules.yml").write_text(rules)
    page.shell("promtool check config prometheus.yml")


def pump(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def check_through_tunnel(machines):
    """The health check also works from a place that reaches only one node."""
    path = str(machines.home / "tunnel")
    login = "--user=" + str(machines.home / "ringcache-cluster/admin/ops.login")

    def carry(listener):
        with contextlib.suppress(OSError):
            while True:
                near, far = listener.accept()[0], machines.lab.connect(1, "127.0.0.1", PLAIN_PORT)
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=pump, args=ends, daemon=True).start()

    def status(*command):
        return subprocess.run(["unshare", "-n", testlib.ringctl_path(), "-s", path, login, *command],
                              timeout=2 * testlib.PATIENCE, check=False).returncode

    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        threading.Thread(target=carry, args=(listener,), daemon=True).start()
        assert status("wait", "--timeout=60") == 0 and status("status", "--check") == 0
        machines.stop(3)
        testlib.wait_for(lambda: status("status", "--check") == 4, "exit status 4")


def change_a_setting(page):
    assert "no setting differs" in page.run("Change a setting")
    page.run("Reload the configuration")


def main_tasks(page, connect):
    for title in "Check health", "Check whether a node is ready", "Store, read and delete an item", "Statistics":
        page.run(title)
    page.run(HTTP, 1)
    page.shell("ringctl set order:7 paid")
    find_hot_key(page, connect)
    change_a_setting(page)


def other_tasks(page, address):
    for title in ("Delete all keys with a prefix", "Write only if nothing has changed", "Look up a statistic of a feature", "stats losses",
                  "Explain a low hit ratio", "Address a pool over REST"):
        page.run(title)
    page.run("Explain high latency", 0, 1)
    with page.machines.connect(1, address) as client:
        for title in "Meta commands", "Administration":
            page.converse(title, client)


runner.require("command -v promtool", "promtool")
with runner.page("doc/monitoring.md", "doc/troubleshooting.md", "doc/protocol.md",
                 "doc/configuration.md#Change a setting", "doc/configuration.md#Reload the configuration") as opened:
    with runner.one_server(opened) as server:
        server.run(HTTP, 0, 1)
        server.run("REST API", 0, 1)
        main_tasks(server, PLAIN)
        other_tasks(server, "127.0.0.1")
    runner.init_quick_cluster(opened, "cache", f"listen 0.0.0.0, notls:127.0.0.1:{PLAIN_PORT}\n")
    opened.machines.log_in()
    cluster = runner.on_cluster(opened)
    cluster.substitute("0.57\n", "0.57 ...\n")  # The column "node".
    cluster.substitute("string       4\n", "string 4 ...\n")
    cluster.substitute("from ringctl config set\n", "from ringctl config set; overrides 4096 from /etc/ringcached.conf:9\n")
    cluster.run("REST API", 1)
    assert cluster.shell("api https://10.0.0.1:9150/metrics | grep ^ringcache_cluster_voters").split()[1] == "3"
    assert "\nEND" in opened.shell("printf 'get missing\\nquit\\n' | " + opened.text("Protocol reference"))
    with opened.machines.connect(1) as client:
        for title in "Waiting for replicas", "Reading from the primary":
            opened.converse(title, client)
    main_tasks(cluster, SECURE)
    if FULL:
        other_tasks(cluster, "10.0.0.1")
    opened.cannot_run("Trace with USDT probes", "it needs BPF; t/exec/probes.py checks the probes")
    check_prometheus(opened)
    check_through_tunnel(opened.machines)
