"""t/upgrade/release.py: builds earlier releases from git history, for tests that run them beside this build.

    release.py VERSION...    builds these releases ahead of the tests; run it in the source root
"""

import fcntl
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import skip  # noqa: E402

COMMITS = {
    "0.1.0": "97fe39304a4c5892a9b0215407387223f6db93ca",
    "0.2.0": "22f4bdf0f5e6aa551c0fdb28763d53c03889153b",
    "0.3.0": "c6f81762d2d280c21059e400d5631f824942830b",
    "0.4.0": "8525f9b24fc35563a9813b2883e6397d30d53739",
    "0.5.0": "4cfdfe8d6164819363d605597b9d4a3e0a3cffde",
}
LATEST = list(COMMITS)[-1]

# Saves CPU time: automake skips the tests, and most sources are compiled in units. $1 is script/compile_units.py.
BUILD = r"""
: >t/Makefile.inc
autoreconf -fi
./configure --quiet --disable-dependency-tracking --enable-debug-commands CFLAGS='-O0 -pipe -w'
python3 "$1" RC_WARN_CFLAGS=
build() { make -s -j2 RC_WARN_CFLAGS= ringcached ringctl/ringctl ringbench; }
build || { make -f units.mk split && build; }
"""


def build_folder(source):
    """The builds of one clone share it; where there is none, it stands in the build."""
    shared = os.path.join(source, "build")
    return shared if os.access(shared, os.W_OK) else os.environ.get("RC_BUILDDIR", os.getcwd())


def programs(version):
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


def server(version):
    return os.path.join(programs(version), "ringcached")


def make(source, commit, at):
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL", "CFLAGS", "CC")}
    packed = subprocess.run(["git", "-C", source, "archive", commit], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", at], input=packed, check=True)
    with open(at + "/log", "w") as log:
        done = subprocess.run(["sh", "-exc", BUILD, "sh", source + "/script/compile_units.py"],
                              cwd=at, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
    if done.returncode != 0:
        sys.exit("%s\nthe build in %s failed with status %d" % (open(at + "/log").read()[-4000:], at, done.returncode))
    open(at + "/.made", "w").close()


def main(versions):
    if not versions or not set(versions) <= set(COMMITS):
        sys.exit("usage: release.py VERSION... (one or more of %s)" % ", ".join(COMMITS))
    # Tests look in build/ once it exists.
    os.makedirs(os.path.join(os.environ.get("srcdir", "."), "build"), exist_ok=True)
    for version in versions:
        programs(version)


if __name__ == "__main__":
    main(sys.argv[1:])
