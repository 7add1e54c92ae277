"""t/kubernetes/harness.py: what the files of cases import, and the list of their cases."""

import collections
import fnmatch
import importlib
import os
import re
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
CHART = HERE.parent.parent / "contrib/helm/ringcache"
VERSION = re.search(r'^appVersion: "(.*)"', (CHART / "Chart.yaml").read_text(), re.M)[1]
OLD_VERSION = "0.4.0"
IMAGE = "ringcached:" + VERSION
OLD_IMAGE = "ringcached:" + OLD_VERSION

VOLUMES = {"persistence.enabled": True}
JOURNAL = VOLUMES | {"persistence.items": True, "persistence.size": "1Gi"}
DURABLE = JOURNAL | {"persistence.durable": "always"}

POLL_SECONDS = 0.5

Case = collections.namedtuple("Case", "name file function arguments seconds alone")
_cases = {}


class Skipped(Exception):
    """Ends a case that this machine cannot run."""


def case(*variants, seconds=60, alone=False):
    """Registers function(space), or function(space, variant) for each of VARIANTS.

    The cases with the most expected SECONDS start first. With ALONE, no other case runs meanwhile."""
    def register(function):
        for arguments in [(variant,) for variant in variants] or [()]:
            name = "_".join([function.__name__, *map(str, arguments)])
            assert name not in _cases, "two cases have the name " + name
            _cases[name] = Case(name, function.__module__, function, arguments, seconds, alone)
        return function
    return register


def select(patterns):
    """The cases whose name, function or file matches one of PATTERNS, the longest first."""
    for path in sorted(HERE.glob("cases_*.py")):
        importlib.import_module(path.stem)
    chosen = set()
    for pattern in re.split(r"[,\s]+", patterns.strip(", ")):
        matches = {each.name for each in _cases.values() if fnmatch.filter([each.name, each.function.__name__, each.file], Path(pattern).stem)}
        if not matches:
            sys.exit("there is no case %r. Choose from: %s" % (pattern, " ".join(sorted(_cases))))
        chosen |= matches
    unstable = os.environ.get("UNSTABLE_CASES", "").split()
    return sorted((_cases[name] for name in chosen if _cases[name].function.__name__ not in unstable), key=lambda each: (-each.seconds, each.name))


def shard_of(cases, shard):
    """SHARD is I/N: every Nth case, starting with the Ith."""
    match = re.fullmatch(r"(\d+)/(\d+)", shard)
    if not match or not 1 <= int(match[1]) <= min(int(match[2]), len(cases)):
        sys.exit("there is no shard %r of %d cases. For the first of three, write 1/3" % (shard, len(cases)))
    return cases[int(match[1]) - 1::int(match[2])]


def old_chart():
    """The chart of OLD_VERSION. Skips the case if that release, and so OLD_IMAGE, cannot be built."""
    if not os.environ["OLD_BUILD"]:
        raise Skipped("no history of the releases: this is no clone, or a shallow one")
    return Path(os.environ["OLD_BUILD"], "contrib/helm/ringcache")


def chart_of(version, directory):
    """Unpacks the chart of release VERSION in DIRECTORY, without its programs."""
    import release  # only kubernetes.py puts it on the path

    path = old_chart().relative_to(os.environ["OLD_BUILD"])
    packed = subprocess.check_output(["git", "-c", "safe.directory=*", "-C", HERE.parent.parent, "archive", release.COMMITS[version], path])
    subprocess.run(["tar", "-x", "-C", directory], input=packed, check=True)
    return directory / path


def wait_for(condition, what, seconds=240):
    """Like testlib.wait_for, at the pace of Kubernetes."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, "not after %d s: %s" % (seconds, what() if callable(what) else what)
        time.sleep(POLL_SECONDS)
    return value


def stays(condition, what, seconds):
    """Asserts that CONDITION holds for SECONDS."""
    begin = time.monotonic()
    while (elapsed := time.monotonic() - begin) < seconds:
        assert condition(), "only for %d s: %s" % (elapsed, what() if callable(what) else what)
        time.sleep(POLL_SECONDS)
