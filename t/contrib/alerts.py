#!/usr/bin/python3
"""The alert rules pass their unit tests, are explained in the manual, and use metrics that nodes really export."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import regions
import testlib
from certificates import Certificates
from forms import FULL
from web import ask, http_port

TOP = pathlib.Path(__file__).resolve().parents[2]
RULES = TOP / "contrib/prometheus/ringcache.rules.yml"
CASES = TOP / "t/http/alerts.yml"
HTTP = ["--http=notls:127.0.0.1:0", "-v", "-t", "1"]


def scrape(server):
    """Values by metric name. Of several samples, the last one counts."""
    lines = ask(http_port(server), "/metrics")[2].decode().splitlines()
    return {re.match(r"\w+", line).group(): float(line.rsplit(" ", 1)[1]) for line in lines if not line.startswith("#")}


def run_short_cases():
    """Leaves out the cases that last a day, which take most of promtool's time."""
    head, *cases = re.split(r"(?m)^(?=  - name: )", CASES.read_text())
    short = [case for case in cases if not re.search(r"eval_time: (\d\dh|\d{4}m)", case)]
    assert short
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-alerts-") as f:
        f.write(head.replace("../..", str(TOP)) + "".join(short))
        f.flush()
        subprocess.run(["promtool", "test", "rules", f.name], check=True)


def rules_are_tested_and_explained():
    subprocess.run(["promtool", "check", "rules", RULES], check=True)
    if FULL:
        subprocess.run(["promtool", "test", "rules", CASES], check=True)
    else:
        run_short_cases()
    alerts = set(re.findall(r"alert: (\w+)", RULES.read_text()))
    assert alerts == set(re.findall(r'alertname="(\w+)"', CASES.read_text()))
    assert alerts == set(re.findall(r"(?m)^\| `(Ringcache\w+)`", (TOP / "doc/monitoring.md").read_text(encoding="utf-8")))


def metrics_are_exported(directory):
    wanted = set(re.findall(r"\b(?:memcached|ringcache)_[a-z_]+", RULES.read_text()))
    certificates = Certificates(directory)
    tls = "ssl_chain_cert=%s,ssl_key=%s,ssl_ca_cert=%s" % tuple(map(certificates.file, ("n1.pem", "n1.key", "ca.pem")))
    with testlib.Server(*HTTP, "--data-dir=%s/data" % directory, "--warm-from=127.0.0.1:%d" % testlib.free_ports(1)[0], user="root") as server:
        wanted -= {name for name in scrape(server) if name.startswith(("ringcache_journal_", "ringcache_warm_"))}
    with testlib.Server(*HTTP, "--flash=%s/flash:16m" % directory, user="root") as server:
        wanted -= {name for name in scrape(server) if name.startswith("ringcache_flash_")}
    with testlib.Server(*HTTP, *regions.lone_follower()) as server:
        testlib.wait_for(lambda: "regions:pages:east:lag_ms" in server.stats("regions"), "a checkpoint")
        wanted -= {name for name in scrape(server) if name.startswith("ringcache_regions_")}
    with testlib.Cluster(3, [*HTTP, "--peer-tls=require", "-o", tls]) as cluster:
        node = cluster.nodes[0]
        testlib.wait_for(lambda: wanted <= set(scrape(node)), lambda: "the metrics %s" % (wanted - set(scrape(node))))
        assert scrape(node)["ringcache_ssl_cert_ends_seconds"] == int(node.stats()["ssl_cert_ends"])

        # After a failover, every key has a primary again.
        cluster.wait_recovered()
        cluster.nodes.pop().kill()
        testlib.wait_for(lambda: "~" in node.stats("cluster")["topology"], "a failover")
        testlib.wait_for(lambda: scrape(node)["ringcache_cluster_unserved_ratio"] == 0, "a primary for every key")


def unserved_keys_are_reported():
    with testlib.Cluster(3, [*HTTP, "--failover=off"]) as cluster:  # so that the keys stay with the dead node
        def unserved():
            return scrape(cluster.nodes[0])["ringcache_cluster_unserved_ratio"]
        testlib.wait_for(lambda: unserved() == 0, "a primary for every key")
        cluster.nodes.pop().kill()
        testlib.wait_for(lambda: 0.25 < unserved() < 0.42, lambda: "a third of the keys, not %s" % unserved())
        cluster.ringctl("failover", "n2")
        testlib.wait_for(lambda: unserved() == 0, "promoted replicas")


def hot_keys_are_reported_without_names(*options):
    with testlib.Server(*HTTP, *options) as server, server.connect() as c:
        assert scrape(server)["ringcache_hotkeys_top_rate"] == 0
        assert c.set(b"celebrity", b"x") == c.set(b"huge", b"x" * 600000) == b"STORED\r\n"

        def is_reported():
            for key in (b"celebrity", b"celebrity", b"celebrity", b"huge") * 5:
                assert c.get(key)
            m = scrape(server)
            return m["ringcache_hotkeys_largest_value_bytes"] == 600000 and m["ringcache_hotkeys_top_rate"] > m["ringcache_hotkeys_key_rate"] / 2
        testlib.wait_for(is_reported, "a hot key and a large value")
        body = ask(http_port(server), "/metrics")[2]
        assert b"celebrity" not in body and b"rank=" not in body


def main():
    rules_are_tested_and_explained()
    with tempfile.TemporaryDirectory(prefix="ringcache-alerts-") as directory:
        metrics_are_exported(directory)
    unserved_keys_are_reported()
    hot_keys_are_reported_without_names()
    hot_keys_are_reported_without_names("-X")


if __name__ == "__main__":
    main()
