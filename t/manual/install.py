#!/usr/bin/python3
"""doc/production.md: the service starts, and -e keeps items only together with its .meta file."""

import runner

with runner.page("doc/production.md#Install", "doc/production.md#Run the service") as page:
    page.cannot_run("Install", "it changes the system; t/package builds the package")
    page.run("Run the service", on=1)
    page.shell("printf 'listen 127.0.0.1\\nmemory-file /dev/shm/ringcached.items\\n' >/etc/ringcached.conf; systemctl restart ringcached\n"
               "ringctl set greeting hello; systemctl restart ringcached; ringctl get greeting", on=1)
    page.shell("systemctl stop ringcached; rm /dev/shm/ringcached.items.meta\n"
               "systemctl start ringcached\n"
               "! ringctl get greeting", on=1)
