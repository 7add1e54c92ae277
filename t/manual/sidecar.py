#!/usr/bin/python3
"""doc/hot-keys.md: its sidecar serves a cluster of one node."""

import runner

with runner.page("doc/hot-keys.md#Start a sidecar") as page:
    page.shell("ip address add 10.0.0.1/32 dev lo; (umask 077; echo a secret of sixteen bytes >ringcached.secret)")
    page.background("ringcached -u root -l 10.0.0.1 -t 1 --peers=10.0.0.1 --secret=ringcached.secret")
    page.run("Start a sidecar", 0, 1)
    page.background(page.take("Start a sidecar", 1, 2)[0].text)
    page.shell("for _ in $(seq 600); do ringctl ready && break; sleep 0.1; done; ringctl ready")
    page.run("Start a sidecar", 2)
    page.run("Monitor sidecars")
    page.shell("ringctl init cache 10.0.0.1; ringctl sidecar-secret")
    page.run("Give a sidecar users and TLS")
