#!/usr/bin/python3
"""doc/install.md: the service starts, and -e keeps items only together with its .meta file."""

import runner

with runner.page("doc/install.md") as page:
    for title in "Install the package", "Run a container", "Use Compose", "Build from source":
        page.cannot_run(title, "it changes the system; script/release checks these files")
    page.run("Run the service", on=1)
    page.shell("printf 'listen 127.0.0.1\\nmemory-file /dev/shm/ringcached.items\\n' >/etc/ringcached.conf; systemctl restart ringcached\n"
               "ringctl set greeting hello; systemctl restart ringcached; ringctl get greeting", on=1)
    page.shell("systemctl stop ringcached; rm /dev/shm/ringcached.items.meta\n"
               "systemctl start ringcached\n"
               "! ringctl get greeting", on=1)
