#!/usr/bin/python3
"""A sidecar says why a node of release 0.2.0, or a node with -Y, does not admit it."""

import tempfile

import release
import testlib
from forms import FULL

CASES = [(None, "sidecars require --users")]
if FULL:
    CASES.insert(0, (release.server("0.2.0"), "runs a release before 0.3.0"))

with tempfile.NamedTemporaryFile(buffering=0) as passwords:
    passwords.write(b"user:password\n")
    secret = testlib.Secret()
    for program, reason in CASES:
        ports = testlib.free_ports(2)
        place = "127.0.0.1:%d/%d" % tuple(ports)
        with testlib.Node(ports[0], ["--peers=" + place, "--secret=" + secret.name, "-Y", passwords.name], program=program), \
                testlib.Server("--sidecar", "--join=" + place, "--secret=" + secret.name) as sidecar:
            sidecar.wait_output(reason)
            testlib.wait_for(lambda: sidecar.stats()["health"] == "rejected_by_peers", "a sidecar that is not ready")
