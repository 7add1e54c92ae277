#!/usr/bin/python3
"""doc/backup.md, and the parts of durable.md and recovery.md that need the cluster of `ringctl init queue`."""

import signal
import time

import runner
from forms import FULL, sized
from machines import testlib

ITEMS = sized(100, 5000)
AWS = 'aws() { if [ "$3" = - ]; then cat >~/object; else cat ~/object; fi; }'
SCRATCH = "ringctl -F /dev/null -s 11212"
UNDO = "Undo a flush"
GIVE_UP = "Give up nodes of a durable cluster"
VOLUMES = "Recover from a start without volumes"
SLOW = ("Go back to a time", "Restore some keys", "Restore a journal that was set aside", "Restore a backup", "Keep the journal's history",
        "Check a durable cluster", "Confirm only some writes", VOLUMES, GIVE_UP, "Turn it off")


def fill(page):
    keys = (f"page:{n}" if n % 50 else f"user:{n}" for n in range(ITEMS))
    (page.machines.home / "items.jsonl").write_text("".join(f'{{"key": "{key}", "value": "{"right" * 20}"}}\n' for key in keys))
    page.shell("ringctl import items.jsonl")


def schedule(page):
    title = "Schedule backups with systemd"
    assert runner.add_backup_service(page) == page.text(title, 1)
    page.run(title, 0, 1)
    page.run(title, 2)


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


def restore_some(page):
    page.shell("ringctl set user:0 wrong")
    page.run("Restore some keys")
    assert page.shell("ringctl get page:1").strip() == "newer"


def restore_all(page):
    page.shell("ringctl config set disable-flush-all no && ringctl flush-all --yes")
    page.run("Restore a backup")
    page.shell("ringctl verify items.jsonl")


def set_aside(page):
    """A copy of the primary's journal plays the one that was set aside."""
    node = 1 + "abc".index(page.shell("ringctl ring page:1").split()[1][0])
    page.shell(f"cp -r lib{node}/ringcached aside && mv aside lib1/ringcached/set-aside-1 && ringctl del page:1")
    page.run("Restore a journal that was set aside")
    assert page.shell("ringctl get page:1").strip() == "newer"


def without_volumes(page):
    page.shell("ringctl shutdown")
    for number in 1, 2, 3:
        assert page.machines.nodes.pop(number).wait(testlib.PATIENCE) == 0
    for number in 1, 2, 3:
        page.shell("cd /var/lib; mv ringcached volume; install -d -o ringcached ringcached; systemctl start ringcached", on=number)
    page.shell("ringctl wait && ringctl set interim kept")
    page.substitute("mount /var/lib/ringcached", "rm -r /var/lib/ringcached && mv /var/lib/volume /var/lib/ringcached")
    page.run(VOLUMES)
    assert page.shell("ringctl get interim; ringctl get order:7").split() == ["kept", "paid"]


def give_up(page):
    """Two machines are lost with their disks."""
    page.shell("ringctl wait")
    for number in 2, 3:
        page.machines.nodes[number].send_signal(signal.SIGSTOP)
    for number in 2, 3:
        page.machines.stop(number)
        page.shell("find /var/lib/ringcached -mindepth 1 -delete", on=number)
    page.substitute("ringctl promote", "ringctl promote --yes")
    page.run(GIVE_UP)


def durable(page):
    page.run("Keep the journal's history")
    page.run("Check a durable cluster", 0, 1)
    page.run("Confirm only some writes")
    without_volumes(page)
    give_up(page)
    page.shell("ringctl set order:8 paid")
    page.run("Turn it off")
    assert "durability: in effect" not in page.shell("ringctl status")
    assert page.shell("ringctl get order:8").strip() == "paid"


with runner.page("doc/backup.md", "doc/durable.md#Confirm only some writes", "doc/durable.md#Turn it off",
                 "doc/recovery.md#Check a durable cluster", "doc/recovery.md#Give up nodes of a durable cluster",
                 "doc/recovery.md#Recover from a start without volumes") as opened:
    runner.init_quick_cluster(opened, "queue")
    opened.substitute("--replace", "--replace --yes")
    fill(opened)
    opened.shell(AWS)
    for title in ("Take a backup", "Check a backup", "Make a backup a point in time", "Keep several backups",
                  "Send a backup to object storage", "Replace a job that copies dump.rdb"):
        opened.run(title)
    schedule(opened)
    opened.run("Monitor backups", 0, 1)
    rehearse(opened)
    undo(opened)
    opened.run("Return to a backup")
    if FULL:
        for task in go_back, restore_some, set_aside, restore_all, durable:
            task(opened)
    else:
        for title in SLOW:
            opened.take(title)
