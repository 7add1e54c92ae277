#!/usr/bin/python3
"""doc/install.md and restarts.md: the service starts, and -e keeps items only together with its .meta file."""

import runner

with runner.page("doc/install.md", "doc/restarts.md") as page:
    page.cannot_run("Install", "it changes the system; t/package builds the package and the image")
    page.run("Run the service", on=1)
    page.run("Keep items across a restart", on=1)
    page.shell("systemctl stop ringcached; rm /dev/shm/ringcached.items.meta\n"
               "systemctl start ringcached\n"
               "! ringctl get greeting", on=1)
