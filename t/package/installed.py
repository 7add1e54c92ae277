"""t/package/installed.py IMAGE VERSION: the programs that `make install` has put into IMAGE work without the source tree."""

import sys

import debian
import real_clients
from podman import ask, podman, serving

image, version = sys.argv[1:]
with serving(11211, image, "ringcached", "-u", "nobody", "--scripts") as container:
    real_clients.share_items(11211)
    assert ask(11211, debian.EVAL) == debian.EVAL_REPLY
    assert podman("exec", container, "ringctl", "-s", "127.0.0.1:11211", "get", "visits") == "42"
    assert version in podman("exec", container, "ringcached", "--version")
