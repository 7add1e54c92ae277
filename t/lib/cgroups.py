"""t/lib/cgroups.py: a memory cgroup with a limit and no swap, as a container has. Version 1 or 2.

    with cgroups.Cgroup(128 << 20) as group:
        with testlib.Server("-m", "100", preexec_fn=group.enter) as server:
            ...
        print(group.peak(), group.usage())

The with statement fails if the kernel has killed a process. The group is a child of the test's own. In version 2,
only a group without processes can have limited children, so set $TEST_CGROUP to the directory of a delegated one.
"""

import errno
import os
import signal
import tempfile
import time
from pathlib import Path

from skips import skip

NO_CGROUPS = "no memory cgroup can be made"
MOUNT = Path("/sys/fs/cgroup")
IS_V2 = (MOUNT / "cgroup.controllers").exists()


def _parent():
    if "TEST_CGROUP" in os.environ:
        return Path(os.environ["TEST_CGROUP"])
    mount = MOUNT if IS_V2 else MOUNT / "memory"
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if ("" if IS_V2 else "memory") in controllers.split(",") and (mount / path[1:]).is_dir():
            return mount / path[1:]
    return mount  # a container without a cgroup namespace has its own group there


def are_available():
    parent = _parent()
    if not os.access(parent, os.W_OK):
        return False
    if IS_V2:
        return "memory" in (parent / "cgroup.subtree_control").read_text().split()
    return (parent / "memory.limit_in_bytes").exists()


class Cgroup:
    """LIMIT is in bytes. Where no group can be made, the test is skipped; ask are_available() to skip only a part."""

    def __init__(self, limit, may_be_killed=False):
        if not are_available():
            skip(NO_CGROUPS)
        self.may_be_killed = may_be_killed
        self.limit = None
        self.path = Path(tempfile.mkdtemp(prefix="ringcache-test-", dir=_parent()))
        self.path.chmod(0o755)  # a server reads its limit after it has dropped root
        self._write_if_present("memory.swap.max" if IS_V2 else "memory.swappiness", 0)
        self.set_limit(limit)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        kills = self.oom_kills()
        self.remove()
        assert not kills or self.may_be_killed, "the kernel killed %d processes in %d MiB" % (kills, self.limit >> 20)

    def _write_if_present(self, name, value):
        if (self.path / name).exists():
            (self.path / name).write_text(str(value))

    def _table(self, name):
        return {key: int(value) for key, value in map(str.split, (self.path / name).read_text().splitlines())}

    def set_limit(self, limit):
        """Also while processes run, as `docker update` does."""
        names = ["memory.max"] if IS_V2 else ["memory.limit_in_bytes", "memory.memsw.limit_in_bytes"]
        # In version 1, the limit with swap may never be below the one without.
        for name in reversed(names) if self.limit and limit > self.limit else names:
            self._write_if_present(name, limit)
        self.limit = limit

    def enter(self):
        """The preexec_fn of a process that is to run in the group. That process dies with the test."""
        import testlib  # expected_skips.py imports this file, and must not change its environment
        testlib.die_with_parent()
        (self.path / "cgroup.procs").write_text("0")

    def pids(self):
        return [int(pid) for pid in (self.path / "cgroup.procs").read_text().split()]

    def oom_kills(self):
        return self._table("memory.events" if IS_V2 else "memory.oom_control")["oom_kill"]

    def peak(self):
        """The highest charge in bytes. It includes the page cache, which grows until the group is full."""
        return int((self.path / ("memory.peak" if IS_V2 else "memory.max_usage_in_bytes")).read_text())

    def usage(self):
        """The present charge in bytes: in all, for anonymous memory, for the page cache, and for the dirty part of that."""
        stat = self._table("memory.stat")
        total = int((self.path / ("memory.current" if IS_V2 else "memory.usage_in_bytes")).read_text())
        names = ("anon", "file", "file_dirty") if IS_V2 else ("rss", "cache", "dirty")
        return {"total": total, **{ours: stat[name] for ours, name in zip(("anonymous", "cache", "dirty"), names)}}

    def remove(self):
        """Kills what still runs in the group, which only enter() has put there."""
        for _ in range(3000):
            for pid in self.pids():
                try:
                    os.kill(pid, signal.SIGKILL)
                except ProcessLookupError:
                    pass
            try:
                return self.path.rmdir()
            except OSError as error:
                if error.errno != errno.EBUSY:
                    raise
            time.sleep(0.01)
        raise AssertionError("cannot remove the cgroup %s" % self.path)
