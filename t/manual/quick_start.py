"""Follows a quick start from top to bottom. Its last command must stop its servers."""

import contextlib
import os
import re
import signal
import subprocess

import runner
from runner import testlib


def processes(page):
    """The pages start their servers in the background, so only the namespace knows them."""
    return subprocess.check_output(["ip", "netns", "pids", page.machines.lab.name(runner.DESK)]).split()


def wait_for_exit(page):
    testlib.wait_for(lambda: not processes(page) and not page.shell("ss -Hltn"), "the exit of the servers")


def follow(page):
    try:
        for block in page.blocks:
            index = [other for other in page.blocks if other.title == block.title].index(block)
            page.run(block.title, index, index + 1)
            if block.text.startswith("kill "):
                wait_for_exit(page)
        page.shell(re.search(r"To stop the \w+, run `(.*?)`", (runner.TOP / page.path).read_text(encoding="utf-8"))[1])
        wait_for_exit(page)
    finally:
        for pid in processes(page):
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
