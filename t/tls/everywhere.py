#!/usr/bin/python3
"""The tests over sockets once more with TLS: the server begins with -Z, and the clients of the tests follow."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from forms import FULL  # noqa: E402, F401 (the tests below have full forms)
from testlib import WITH_TLS, run_again  # noqa: E402

TESTS = (
    ("wire/behaviours.py", "--fast"),
    ("wire/admin.py",),
    ("consistency/single_key.py", "--seconds", "0.3", "--only", "torn"),
    ("clients/php_session.py",),
    ("forward/forward.py", "--only", "each_node_answers"),
)


if __name__ == "__main__":
    run_again(TESTS, **WITH_TLS)
