#!/usr/bin/python3
"""All tests whose clients speak to a server or a cluster, once more with TLS: clients, ringctl and nodes among each other speak it."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import WITH_TLS, run_again  # noqa: E402

FOLDERS = ("wire", "diff", "exec", "stats", "consistency", "clients", "cluster", "link", "replicate", "forward", "keeper", "membership", "hostile")
LEFT_OUT = {
    "clients/client.py": "a part of tests",
    "clients/steady.py": "a part of tests",
    "cluster/nutcracker.py": "has no server of ours",
    "diff/differ.py": "a part of tests",
    "exec/probes.py": "starts a server under gdb",
    "hostile/hostile.py": "a part of tests",
    "keeper/etcd_client.py": "has no server of ours",
    "link/tls.py": "says itself who speaks TLS",
}
# They speak to the peer ports themselves, in clear text.
CLIENTS_ALONE = ("link/link.py",)
OPTIONS = {
    "diff/binary.py": ("--commands", "20000"),
    "diff/classic.py": ("--commands", "20000"),
    "diff/meta.py": ("--commands", "20000"),
}


def tests():
    """Each file of FOLDERS that is not in LEFT_OUT, with its OPTIONS."""
    root = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
    names = ["%s/%s" % (folder, name) for folder in FOLDERS for name in sorted(os.listdir(os.path.join(root, folder))) if name.endswith(".py")]
    assert set(LEFT_OUT) | set(OPTIONS) <= set(names), "a list names what is not there"
    return [(name, *OPTIONS.get(name, ())) for name in names if name not in LEFT_OUT]


if __name__ == "__main__":
    try:
        run_again([test for test in tests() if test[0] in CLIENTS_ALONE], **{**WITH_TLS, "RINGCACHED_TLS": "clients"})
    finally:
        run_again([test for test in tests() if test[0] not in CLIENTS_ALONE], **WITH_TLS)
