#!/usr/bin/python3
"""`ringctl clients` blames the version of a node of release 0.5.0, and not a missing login."""

import tempfile

import release
import testlib
from ringctl_runner import run_ringctl

with tempfile.NamedTemporaryFile(buffering=0) as passwords:
    passwords.write(b"user:password\n")
    secret, ports = testlib.Secret(), testlib.free_ports(2)
    place = "127.0.0.1:%d/%d" % tuple(ports)
    with testlib.Node(ports[0], ["--peers=" + place, "--secret=" + secret.name, "-Y", passwords.name], program=release.server("0.5.0")):
        testlib.wait_for(lambda: run_ringctl("status", at=place, secret=secret, status=None).returncode == 0, "the node")
        error = run_ringctl("-t", "60s", "clients", at=place, secret=secret, status=1).stderr
        assert "its version does not support" in error, error
