#!/usr/bin/python3
"""The pages on monitoring, troubleshooting and the protocol, and changes of settings, on the cache of `ringctl init`."""

import contextlib
import socket
import subprocess
import threading

import runner
from runner import testlib

PLAIN_PORT = 11212  # The tunnel ends here, because ringctl uses no TLS on a Unix socket.
LOAD = """
import socket, ssl, time
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
server = context.wrap_socket(socket.create_connection(("10.0.0.1", 11211)), server_hostname="10.0.0.1")
while True:
    server.sendall(b"get user:42 user:42 user:42 config\\r\\n" * 5)
    server.recv(65536)
    time.sleep(0.01)
"""


def find_hot_key(page):
    (page.machines.home / "load.py").write_text(LOAD)
    page.background("/usr/bin/python3 load.py")
    testlib.wait_for(lambda: "config" in page.shell("ringctl -s 10.0.0.1 hotkeys"), "hot keys")
    page.run("Find hot keys and large items")


def check_prometheus(page):
    """promtool accepts the configurations of the page and of contrib/prometheus/README.md."""
    source = runner.TOP / "contrib" / "prometheus"
    page.substitute("/usr/share/ringcache/prometheus", str(source))
    assert "rules found" in page.run("Load the alerts")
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
    page.substitute("memory-limit 5g", "memory-limit 128m")
    assert "no setting differs" in page.run("Change a setting")
    page.run("Reload the configuration")


runner.require("command -v promtool", "promtool")
with runner.page("doc/monitoring.md", "doc/troubleshooting.md", "doc/protocol.md",
                 "doc/configuration.md#Change a setting", "doc/configuration.md#Reload the configuration") as opened:
    runner.init_quick_cluster(opened, "cache", f"listen 0.0.0.0, notls:127.0.0.1:{PLAIN_PORT}\n")
    opened.machines.log_in()
    opened.run("Check health")
    opened.run("Check whether a node is ready")
    assert opened.run("Dashboard, metrics and probes").split()[1] == "3"
    for title in ("REST API", "Store, read and delete an item", "Delete all keys with a prefix", "Write only if nothing has changed",
                  "Statistics", "Look up a statistic of a feature", "stats losses"):
        opened.run(title)
    assert "\nEND" in opened.shell("printf 'get missing\\nquit\\n' | " + opened.text("Protocol reference"))
    with opened.machines.connect(1) as client:
        for title in "Meta commands", "Administration", "Waiting for replicas", "Reading from the primary":
            opened.converse(title, client)
    find_hot_key(opened)
    opened.run("Explain a low hit ratio")
    opened.run("Explain high latency", 0, 1)
    opened.cannot_run("Trace with USDT probes", "it needs BPF; t/exec/probes.py checks the probes")
    opened.run("Address a pool over REST")
    check_prometheus(opened)
    change_a_setting(opened)
    check_through_tunnel(opened.machines)
