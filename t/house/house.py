"""t/house/house.py: what the house rules share: which files there are, and how a finding is told.

A rule is a program that prints each finding as "file:line: text" and ends with 1 where it found something.
Its tree is $srcdir, or the directory given as its argument (test_rules.py gives it trees with mistakes)."""

import os
import re
import sys
from pathlib import Path

LAYERS = ("base", "slab", "items", "proto", "cluster", "auth", "net", "server")
# The rooms of server/, from the bottom up: each uses those before it.
ROOMS = ("journal", "settings", "tls", "core", "io", "keeper", "push", "flash", "stats", "command", "exec", "link", "pools", "users",
         "warm", "replicate", "grant", "near", "forward", "txn", "region", "fanout", "resp", "membership", "http", "main")
# The directories that are built as libraries, from the bottom up.
LIBRARIES = ("base", "slab", "items", "proto", "cluster", "cluster/agreement", "auth", "net", *(f"server/{room}" for room in ROOMS))
# The layers of ringctl/, from the bottom up. "shared" stands for its files outside a directory.
RINGCTL = (("parsers",), ("shared",), ("init", "upstream"), ("backup",), ("import",), ("replay", "restore"),
           ("aof", "follow", "export", "verify"), ("commands",))
RINGCTL_RANKS = {part: rank for rank, parts in enumerate(RINGCTL) for part in parts}
CODE = LAYERS + ("ringctl", "t", "bench")
ALL = CODE + ("script", "doc", "contrib", ".ci")
TOP_FILES = ("README.md", "CONTRIBUTING.md", "Makefile.am", "configure.ac")
SKIPPED = 77

root = Path(sys.argv[1] if len(sys.argv) > 1 else os.environ.get("srcdir", "."))
findings = 0


def files(folders, suffixes=None):
    """The files of these folders, as paths from the top, in order; not what a build in the tree leaves there."""
    found = []
    for folder in folders:
        for path, names, entries in os.walk(root / folder):
            names[:] = sorted(n for n in names if n not in ("__pycache__", ".deps", "corpus"))
            found += [Path(path) / entry for entry in entries if not entry.endswith((".a", ".log", ".o", ".trs"))]
    return sorted(
        p.relative_to(root) for p in found if suffixes is None or p.suffix in suffixes
    )


def lines(path):
    """The lines of a text file, numbered from 1; none where it is not text."""
    try:
        return list(enumerate((root / path).read_text(encoding="utf-8").splitlines(), 1))
    except UnicodeDecodeError:
        return []


def code_lines(path):
    """The same without C comments and the contents of strings."""
    text = "\n".join(line for _, line in lines(path))

    def blank(match):
        kept = match.group(0)
        if kept.startswith("/"):
            return re.sub(r"[^\n]", " ", kept)
        return kept[0] + kept[0]

    pattern = r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\''
    return list(enumerate(re.sub(pattern, blank, text, flags=re.S).split("\n"), 1))


def ringctl_part(path):
    """The entry of RINGCTL for a file of ringctl/."""
    if len(path.parts) > 2:
        return path.parts[1]
    return "commands" if path.stem in ("main", "options", "usage", "help", "mistakes", "completion", "remembered") else "shared"


def ringctl_may_use(user, used):
    """Whether one file of ringctl/ may use another. All may use the tables."""
    high, low = ringctl_part(user), ringctl_part(used)
    if low in (high, "tbl"):
        return True
    return high in RINGCTL_RANKS and low in RINGCTL_RANKS and RINGCTL_RANKS[high] > RINGCTL_RANKS[low]


def find(path, number, text):
    global findings
    findings += 1
    print(f"{path}:{number}: {text}")


def skip(why):
    print(f"skipped: {why}")
    sys.exit(SKIPPED)


def finish():
    print(f"{findings} findings" if findings else "nothing found")
    sys.exit(1 if findings else 0)
