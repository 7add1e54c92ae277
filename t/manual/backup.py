#!/usr/bin/python3
"""doc/backup.md: an item travels through a file and through a pipe."""

import runner
from machines import testlib

with runner.page("doc/backup.md") as page:
    for port in 11211, 11212, 11213:
        page.background("ringcached -u nobody -t 1 -l 127.0.0.1 -p %d %s" % (port, "--profile=redis -m 4096" * (port == 11212)))
        testlib.wait_for(lambda: page.shell("ringctl -s %d ready >/dev/null 2>&1 || echo no" % port) == "", "a server")
    page.shell("ringctl set greeting hello && ringctl set farewell goodbye")
    page.shell('aws() { if [ "$3" = - ]; then cat >~/object; else cat ~/object; fi; }')
    for title in "Take a backup", "Send a backup to object storage", "Check a backup", "Restore a backup":
        page.run(title)
    page.shell("ringctl set greeting wrong")
    page.run("Return to a backup")
    for port in 11211, 11212, 11213:
        assert page.shell("ringctl -s %d get greeting" % port).strip() == "hello"
