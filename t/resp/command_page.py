#!/usr/bin/python3
"""doc/redis-commands.md is what the command table (proto/resp/tbl) says. --write generates the page again."""

import collections
import difflib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parent.parent
PAGE = TOP / "doc/redis-commands.md"

INTRODUCTION = """\
# Redis commands

<!-- Generated from proto/resp/tbl by `t/resp/command_page.py --write`. -->

This page lists every command of Redis 7.2, and the later commands that Ringcache has. Some [differ from Redis](redis-differences.md) in details.
Unless noted, a command without keys concerns the node that you are connected to. Each command with subcommands also has `HELP`.

The permission is the one that a user of [`--users`](users.md#permissions-of-redis-commands) needs.
`SET` with `GET` or `IFEQ`, and `ZADD` with `INCR`, also need `read`.
A command that is not supported returns an error, and the connection stays open.
"""
OWN = "Ringcache's own commands"
# A summary is shown only if it says what a reader cannot know from Redis: an effect on other nodes, a requirement, or a missing effect.
SPECIFIC = re.compile(r"\b(all|any) nodes?\b|--\w|Requires|same as|no effect|because|empty list|FORCE|permission|replicas answer|primary")
PERMISSIONS = {"NOTHING": "none", "READ_WRITE": "`read`, `write`", "DUMP_READ": "`dump`, `read`",
               "ADMINISTER_READ_WATCH": "`administer`, `read`, `watch`"}

Row = collections.namedtuple("Row", "symbol name group arity first last step flags needs latency executor effect key_flags traits arguments help")


def columns_of(text):
    """Splits at the commas outside strings, and joins adjacent strings."""
    for column in re.findall(r'(?:"(?:[^"\\]|\\.)*"|[^",])+', text):
        strings = re.findall(r'"((?:[^"\\]|\\.)*)"', column)
        yield "".join(strings).replace('\\"', '"') if strings else " ".join(column.split())


def read_rows():
    rows = {}
    for path in sorted((TOP / "proto/resp/tbl").glob("*.h")):
        for text in re.findall(r'^RESP\((.*?")\)$', path.read_text(), re.M | re.S):
            row = Row(*columns_of(text))
            if re.fullmatch(r"[a-z][a-z_|-]*", row.name) and not re.search("CMD_DEBUG|RESP_INTERNAL", row.flags):
                rows[row.name] = row
    return rows


def read_groups():
    parts = re.split(r"^\[(.*)\]$", (HERE / "redis_commands.txt").read_text(), flags=re.M)
    return {heading: names.split() for heading, names in zip(parts[1::2], parts[2::2])}


def spelt(name):
    return name.upper().replace("|", " ")


def permission(row):
    return PERMISSIONS.get(row.needs, "`%s`" % row.needs.lower())


def table_by_permission(present):
    names = collections.defaultdict(list)
    for row in sorted(present, key=lambda row: spelt(row.name)):
        names[permission(row)].append("`%s`" % spelt(row.name))
    return ["", "| Permission | Commands |", "|---|---|", *("| %s | %s |" % (needs, ", ".join(names[needs])) for needs in sorted(names))]


def section(heading, names, rows):
    supported = [name for name in names if name in rows and not rows[name].help.startswith("Is not supported")]
    present = [rows[name] for name in supported if rows[name].executor != "container" and not name.endswith("|help")]
    notes = ["- `%s`: %s" % (spelt(row.name), row.help) for row in present if heading == OWN or SPECIFIC.search(row.help)]
    absent = ["`%s`" % spelt(name) for name in names if name not in supported]
    lines = ["", "## " + heading]
    if present:
        lines += table_by_permission(present)
    if notes:
        lines += ["", *notes]
    if absent:
        lines += ["", "Not supported: %s." % ", ".join(absent)]
    return "\n".join(lines) + "\n"


def page():
    rows, groups = read_rows(), read_groups()
    assert {"get", "scan", "client|list"} <= rows.keys(), "the table was not understood"
    groups[OWN] = sorted(rows.keys() - {name for names in groups.values() for name in names})
    return INTRODUCTION + "".join(section(heading, names, rows) for heading, names in groups.items() if names)


def main():
    if sys.argv[1:] == ["--write"]:
        PAGE.write_text(page())
    difference = list(difflib.unified_diff(PAGE.read_text().splitlines(), page().splitlines(), "the page", "the table", lineterm=""))
    if difference:
        sys.exit("\n".join(difference) + "\nRun t/resp/command_page.py --write.")


if __name__ == "__main__":
    main()
