#!/usr/bin/python3
"""doc/backup.md, on a standalone server. production.py follows the steps for a cluster."""

import re
import time

import runner
from forms import FULL, sized
from machines import testlib

ITEMS = sized(100, 5000)
SERVER = "ringcached -u ringcached -t 1 -l 127.0.0.1 --profile=redis"
AWS = 'aws() { if [ "$3" = - ]; then cat >~/object; else cat ~/object; fi; }'
SLOW = ("Keep the journal's history", "Undo a flush", "Go back to a time")


def start(page):
    page.background(SERVER + " -m 64 --data-dir=/var/lib/ringcached")
    page.background(SERVER + " -m 4096 -p 11212")
    for port in 6379, 11212:
        testlib.wait_for(lambda: page.shell(f"ringctl -s {port} ready >/dev/null 2>&1 || echo no") == "", "a server")
    page.shell("mkdir -p ~/.config/ringcache; echo server 127.0.0.1:6379 >~/.config/ringcache/ringctl.conf")
    keys = (f"page:{n}" if n % 50 else f"user:{n}" for n in range(ITEMS))
    (page.machines.home / "items.jsonl").write_text("".join(f'{{"key": "{key}", "value": "{"right" * 20}"}}\n' for key in keys))
    page.shell("ringctl import items.jsonl")


def schedule(page):
    """In place of systemd, a function runs the unit's command with the unit's variables."""
    unit = (runner.TOP / "contrib/ringcached-backup.service.in").read_text(encoding="utf-8")
    defaults, settings, command = re.search(r"Environment=(.*)\nEnvironmentFile=-(.*)\nExecStart=@bindir@/(.*)", unit).groups()
    page.shell(f"""systemctl() (
        if [ $1 = enable ]; then test -e {runner.TOP}/contrib/$3; exit; fi
        test -e {runner.TOP}/contrib/$2.in
        set -a; RINGCTL_CONFIG=/dev/null {defaults}; . {settings}; {command}
    )""")
    page.run("Schedule backups with systemd")


def undo(page):
    page.run("Keep the journal's history")
    page.shell("ringctl flush-all --yes && ringctl set user:0 wrong && ringctl snapshot")
    page.run("Undo a flush")
    page.shell("ringctl verify cache.rcb")

    page.shell("ringctl set page:1 newer && ringctl snapshot")
    second = int(time.time())
    testlib.wait_for(lambda: time.time() > second + 1.1, "the next second")
    page.shell("ringctl set page:1 wrong && ringctl snapshot")
    page.substitute("2026-03-01 14:05:08", time.strftime("%F %T", time.gmtime(second)))
    page.run("Go back to a time")
    assert page.shell("ringctl get page:1").strip() == "newer"


def replace(page):
    page.shell("ringctl config set disable-flush-all yes && ringctl set user:0 wrong && ringctl set new kept")
    page.run("Restore some keys")
    assert page.shell("ringctl get new").strip() == "kept"
    page.run("Return to a backup")


with runner.page("doc/backup.md") as opened:
    opened.substitute("--replace", "--replace --yes")
    start(opened)
    opened.shell(AWS)
    for title in ("Take a backup", "Make a backup a point in time", "Keep several backups", "Replace a job that copies dump.rdb",
                  "Send a backup to object storage", "Check a backup", "Restore a backup"):
        opened.run(title)
    schedule(opened)
    if FULL:
        undo(opened)
    else:
        for title in SLOW:
            opened.take(title)
    replace(opened)
    opened.shell("ringctl verify items.jsonl && ringctl -s 11212 verify items.jsonl")
