#!/usr/bin/python3
"""The tests over sockets once more with libevent, where the server by itself takes io_uring."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import Server, run_again, skip  # noqa: E402

SHORT = (
    ("cli/test_limits.py",),
    ("hostile/cve.py",),
    ("io/silent.py",),
)


def main(tests):
    with Server("--io=auto") as server:
        if "served by io_uring" not in server.wait_ready().output():
            skip("there is no io_uring here: all tests ran with libevent")
    run_again(tests, RINGCACHED_ARGS="--io=event")


if __name__ == "__main__":
    main(SHORT)
