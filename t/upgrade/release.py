"""t/upgrade/release.py: builds earlier releases from git history, for tests that run them beside this build."""

import fcntl
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import skip  # noqa: E402

COMMITS = {
    "0.1.0": "97fe39304a4c5892a9b0215407387223f6db93ca",
    "0.2.0": "22f4bdf0f5e6aa551c0fdb28763d53c03889153b",
}


def build_folder(source):
    """The builds of one clone share it; where there is none, it stands in the build."""
    shared = os.path.join(source, "build")
    return shared if os.access(shared, os.W_OK) else os.environ.get("RC_BUILDDIR", os.getcwd())


def programs(version="0.1.0"):
    """The directory with ringcached, ringctl/ringctl and ringbench of release VERSION, which is built once.

    Skips the test if the clone does not have the release's commit."""
    source = os.path.abspath(os.environ.get("srcdir", "."))
    commit = COMMITS[version]
    if subprocess.run(["git", "-C", source, "cat-file", "-e", commit + "^{commit}"], stderr=subprocess.DEVNULL, check=False).returncode != 0:
        skip("no history of the releases: this is no clone, or a shallow one")
    at = os.path.join(build_folder(source), "release-" + version)
    os.makedirs(at, exist_ok=True)
    with open(at + "/.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(at + "/.made"):
            make(source, commit, at)
    return at


def make(source, commit, at):
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL", "CFLAGS", "CC")}
    packed = subprocess.run(["git", "-C", source, "archive", commit], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", at], input=packed, check=True)
    with open(at + "/log", "w") as log:
        for command in (["autoreconf", "-fi"], ["./configure", "--quiet", "CFLAGS=-O0"],
                        ["make", "-s", "-j2", "ringcached", "ringctl/ringctl", "ringbench"]):
            done = subprocess.run(command, cwd=at, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
            if done.returncode != 0:
                sys.exit("%s\n%s: status %d" % (open(at + "/log").read()[-4000:], " ".join(command), done.returncode))
    open(at + "/.made", "w").close()
