#!/usr/bin/python3
"""doc/backup.md, on the cluster of `ringctl init queue`."""

import re
import time

import runner
from forms import FULL, sized
from machines import testlib

ITEMS = sized(100, 5000)
AWS = 'aws() { if [ "$3" = - ]; then cat >~/object; else cat ~/object; fi; }'
SCRATCH = "ringctl -F /dev/null -s 11212"
UNDO = "Undo a flush"


def fill(page):
    keys = (f"page:{n}" if n % 50 else f"user:{n}" for n in range(ITEMS))
    (page.machines.home / "items.jsonl").write_text("".join(f'{{"key": "{key}", "value": "{"right" * 20}"}}\n' for key in keys))
    page.shell("ringctl import items.jsonl")


def schedule(page):
    """In place of systemd, systemctl runs the unit's command with the unit's variables."""
    unit = (runner.TOP / "contrib/ringcached-backup.service.in").read_text(encoding="utf-8")
    defaults, settings, command = re.search(r"Environment=(.*)\nEnvironmentFile=-(.*)\nExecStart=@bindir@/(.*)", unit).groups()
    systemctl = page.machines.home / "systemctl"
    systemctl.write_text(f"""#!/bin/sh
case $* in
enable*" ringcached-backup.timer") exec test -e {runner.TOP}/contrib/ringcached-backup.timer;;
"start ringcached-backup.service") set -a; RINGCTL_CONFIG=/dev/null {defaults}; . {settings}; exec {command} >/dev/null;;
esac
""" + systemctl.read_text())
    page.run("Schedule backups with systemd")


def rehearse(page):
    page.start("Rehearse a restore")
    testlib.wait_for(lambda: page.shell(f"{SCRATCH} ready >/dev/null 2>&1 || echo no") == "", "the empty server")
    page.run("Rehearse a restore", 1)
    page.shell(f"{SCRATCH} verify items.jsonl")


def undo(page):
    page.run(UNDO, 0, 1)
    page.shell("ringctl set user:0 wrong && ringctl snapshot")
    page.run(UNDO, 1)
    assert page.shell("ringctl get greeting").strip() == "hello"


def go_back(page):
    page.shell("ringctl set page:1 newer && ringctl snapshot")
    second = int(time.time())
    testlib.wait_for(lambda: time.time() > second + 1.1, "the next second")
    page.shell("ringctl set page:1 wrong")
    page.run(UNDO, 1, 2)
    page.substitute("2026-03-01 14:05:08", time.strftime("%F %T", time.gmtime(second)))
    page.run("Go back to a time")
    assert page.shell("ringctl get page:1").strip() == "newer"


def replace(page):
    page.shell("ringctl set user:0 wrong")
    page.run("Restore some keys")
    assert page.shell("ringctl get greeting").strip() == "hello"
    page.run("Return to a backup")


def set_aside(page):
    """A copy of the primary's journal plays the one that was set aside."""
    node = 1 + "abc".index(page.shell("ringctl ring page:1").split()[1][0])
    page.shell(f"cp -r lib{node}/ringcached aside && mv aside lib1/ringcached/set-aside-1 && ringctl del page:1")
    page.run("Restore a journal that was set aside")
    page.shell("ringctl verify items.jsonl")


with runner.page("doc/backup.md") as opened:
    runner.init_cluster(runner.Page(opened.machines, "doc/security.md"), "queue")
    opened.substitute("--replace", "--replace --yes")
    fill(opened)
    opened.shell(AWS)
    for title in ("Take a backup", "Check a backup", "Make a backup a point in time", "Keep several backups",
                  "Send a backup to object storage", "Replace a job that copies dump.rdb"):
        opened.run(title)
    schedule(opened)
    rehearse(opened)
    undo(opened)
    if FULL:
        go_back(opened)
    else:
        opened.take("Go back to a time")
    opened.run("Keep the journal's history")
    replace(opened)
    set_aside(opened)
    opened.shell("ringctl config set disable-flush-all no && ringctl flush-all --yes")
    opened.run("Restore a backup")
    opened.shell("ringctl verify items.jsonl")
