#!/usr/bin/python3
"""doc/backup.md on one server, and with the parts of durable.md and recovery.md that need it, on the cluster of `ringctl init queue`."""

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
SCHEDULE = "Schedule backups with systemd"
HISTORY = "Keep the journal's history"
FILES = ("Take a backup", "Check a backup", "Make a backup a point in time")
MORE_FILES = ("Keep several backups", "Send a backup to object storage", "Replace a job that copies dump.rdb")


def fill(page):
    keys = (f"page:{n}" if n % 50 else f"user:{n}" for n in range(ITEMS))
    (page.home / "items.jsonl").write_text("".join(f'{{"key": "{key}", "value": "{"right" * 20}"}}\n' for key in keys))
    page.shell("ringctl import items.jsonl")


def take_backups(page, *titles):
    fill(page)
    page.shell(AWS)
    for title in titles:
        page.run(title)
    page.run(SCHEDULE, 0, 1, on=1)
    page.run(SCHEDULE, 2)
    page.run("Monitor backups", 0, 1)


def rehearse(page):
    page.start("Rehearse a restore")
    testlib.wait_for(lambda: page.shell(f"{SCRATCH} ready >/dev/null 2>&1 || echo no") == "", "the empty server")
    page.run("Rehearse a restore", 1)
    page.shell(f"{SCRATCH} verify items.jsonl")


def copy_journals(page):
    step = 2 if page.machine == runner.DESK else 1
    page.run(UNDO, step, step + 1)


def undo(page):
    page.run(UNDO, 0, 1)
    page.shell("ringctl set user:0 wrong && ringctl snapshot")
    copy_journals(page)
    page.run(UNDO, 3)
    assert page.shell("ringctl get greeting").strip() == "hello"


def go_back(page):
    page.shell("ringctl set page:1 newer && ringctl snapshot")
    second = int(time.time())
    testlib.wait_for(lambda: time.time() > second + 1.1, "the next second")
    page.shell("ringctl set page:1 wrong")
    copy_journals(page)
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
    """A copy of the journal plays the one that was set aside."""
    page.shell("ringctl snapshot && cp -r /var/lib/ringcached aside && mv aside /var/lib/ringcached/set-aside-1 && ringctl del page:1")
    page.run("Restore a journal that was set aside")
    assert page.shell("ringctl get page:1").strip() == "newer"


def set_aside_on_a_node(page):
    """As the page says, the admin machine restores a copy."""
    node = 1 + "abc".index(page.shell("ringctl ring page:1").split()[1][0])
    page.shell(f"cp -r lib{node}/ringcached aside && ringctl del page:1")
    page.substitute("/var/lib/ringcached/set-aside-1", "aside")
    page.run("Restore a journal that was set aside")
    assert page.shell("ringctl get page:1").strip() == "newer"


def one_server(page):
    take_backups(page, *FILES, *MORE_FILES)
    assert float(page.shell("curl -sS http://127.0.0.1:9150/metrics | grep ^ringcache_last_backup_timestamp_seconds").split()[1]) > 0
    rehearse(page)
    page.machines.others[-1].kill()
    runner.borrow(page, "persistence").run("Turn on the journal", 0, 1)
    page.run(HISTORY)
    page.run("Restore a backup")
    undo(page)
    page.run("Return to a backup")
    for task in go_back, restore_some, set_aside:
        task(page)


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
    page.run(HISTORY)
    page.run("Check a durable cluster", 0, 1)
    runner.follow(page, "durable", "Confirm only some writes")
    without_volumes(page)
    give_up(page)
    page.shell("ringctl set order:8 paid")
    runner.borrow(page, "durable").roll("Turn it off")
    assert "durability: in effect" not in page.shell("ringctl status")
    assert page.shell("ringctl get order:8").strip() == "paid"


def queue(page):
    page.substitute("not a point in time: keys could change while they were read; --consistent prevents that", "a point in time: all items are of one moment")
    page.substitute("all nodes of 127.0.0.1:11211, with a flush", "all nodes of 10.0.0.1:6379, key by key")
    page.substitute("all nodes of 127.0.0.1:11211", "all nodes of 10.0.0.1:6379")
    page.substitute("  127.0.0.1:11211: covers 2 s of 2 d 0 h, with 0 B retained", "  ...: covers 2 s of 2 d 0 h, with 0 B retained (no node covers less)")
    page.substitute("ringctl flush-all --yes\n", "ringctl config set disable-flush-all no\nringctl flush-all --yes\nringctl config unset disable-flush-all\n")
    take_backups(page, *FILES, *sized((), MORE_FILES))
    undo(page)
    page.run("Return to a backup")
    if FULL:
        for task in rehearse, go_back, restore_some, set_aside_on_a_node, restore_all, durable:
            task(page)


with runner.page("doc/backup.md", "doc/recovery.md#Check a durable cluster", "doc/recovery.md#Give up nodes of a durable cluster",
                 "doc/recovery.md#Recover from a start without volumes") as opened:
    opened.substitute("--replace", "--replace --yes")
    assert runner.add_backup_service(opened) == opened.text(SCHEDULE, 1)
    with runner.one_server(opened, "http 127.0.0.1:9150\n") as server:
        one_server(server)
    runner.init_quick_cluster(opened, "queue")
    queue(runner.on_cluster(opened))
    if not FULL:
        for title in "Check a durable cluster", VOLUMES, GIVE_UP:
            opened.take(title)
