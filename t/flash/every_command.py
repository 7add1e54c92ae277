#!/usr/bin/python3
"""Every command works on values that are on flash: the comparisons with memcached and Redis, and the test of
all paths, pass if every string moves out after each command. `script/test long mode_flash` runs more scripts."""

import os
import sys

os.environ["RINGCACHED_MODE"] = "flash"
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import testlib  # noqa: E402
from forms import sized  # noqa: E402


def check_mode():
    with testlib.ringcached() as server:
        c = server.connect()
        assert c.ask(b"set a 0 0 1\r\nx\r\n") == b"STORED\r\n"
        testlib.wait_for_value(lambda: server.stats("flash")["items"], "1", "the item on flash")
        assert c.ask(b"mg a v\r\n") == b"VA 1\r\n"
        assert server.stats("flash")["hits"] == "1"


def main():
    testlib.arguments_of(__doc__)
    check_mode()
    count = ["--commands", sized("2000", "100000"), *sized(["--configuration", "plain"], [])]
    testlib.run_again([
        *(["diff/%s.py" % protocol, "--cluster", nodes, *count] for protocol in ("classic", "meta", "binary") for nodes in sized("1", "13")),
        ["resp/diff.py", *sized(["--only", "standalone"], [])],
        ["paths/agree.py", "--only", sized("plain", ".*")],
    ])


if __name__ == "__main__":
    main()
