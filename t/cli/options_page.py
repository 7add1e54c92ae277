#!/usr/bin/python3
"""doc/options.md has the options of doc/ringcached.1, which test_manual.sh compares with the table of settings.

--write generates the page again; `make manual` does that."""

import difflib
import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
PAGE = TOP / "doc/options.md"

INTRODUCTION = """\
# Options

<!-- Generated from the table of settings by `make manual`. -->

These are the options of `ringcached`. The [configuration file](configuration.md#the-configuration-file) uses the long names without the dashes.
Sizes and times [accept units](configuration.md#values-and-addresses).
A [reload](configuration.md#reload-the-configuration) applies the options that are marked *Reload*; the others need a restart.
Those marked *Same on all nodes* [must match](configuration.md#cluster-options) in a cluster.
"""
SECTIONS = {
    "OPTIONS": "## Options that memcached also has",
    "RINGCACHE OPTIONS": "## Ringcache's options\n\nTo turn a flag off, write `--no-NAME`.",
    "EXTENDED OPTIONS": "## Extended options\n\nOn the command line, write `-o NAME` or `-o NAME=VALUE`. To turn a flag off, write `-o no_NAME`.",
}
RELOAD = "A reload applies a change."
MUST_MATCH = {"secret", "cluster-id", "placement", "ring", "hash-tags"}


def read_entries(manual, section):
    """The lines of each entry of a section. The first line is the option."""
    text = manual.split(f"\n.SH {section}\n")[1].split("\n.SH ")[0]
    return [entry.removeprefix(".B ").splitlines() for entry in text.split(".TP\n")[1:]]


def flags_that_are_on():
    """The manual page gives no default for flags."""
    table = (TOP / "server/settings/tbl/settings.h").read_text(encoding="utf-8")
    return set(re.findall(r'SETTING\(\w+, (?:BOOL|SWITCH), (?:OWN|SUB|OWNSUB), \w+, 0, "([^"]+)",\s+true,', table))


def markdown(text):
    text = re.sub(r"(?<![\w-])(--?[A-Za-z][\w-]*(?:=\w+(?:-\w+)*)?)", r"`\1`", text)
    return re.sub(r"[*<|]", r"\\\g<0>", text)


def row(lines, on_by_default):
    option, text, *rest = lines
    name = re.search(r"(?:--|^(?!-))([\w-]+)", option)[1]
    default = "`on`" if name in on_by_default else ""
    match = re.fullmatch(r"(.*) \(default: (.*)\)\.", text)
    if match and name != "authority":  # That default is only a part of the value.
        text, default = match[1] + ".", markdown(match[2])
    parts = [markdown(text)]
    if RELOAD in rest:
        parts.append("*Reload.*")
    if name in MUST_MATCH:
        parts.append("*Same on all nodes.*")
    for line in rest:
        if line.startswith("Default: "):
            default = f"`{line.removeprefix('Default: ')[:-1]}`"
        elif line.startswith(".B "):
            parts.append(f"<br>`{line[3:]}`:")
        elif line not in (RELOAD, ".br"):
            assert not line.startswith("."), line
            parts.append(markdown(line))
    return f"| `{option.removesuffix(', --no-' + name)}` | {default} | {' '.join(parts)} |".replace("|  |", "| |")


def page():
    manual = (TOP / "doc/ringcached.1").read_text(encoding="utf-8").replace("\\-", "-").replace("\\e", "\\")
    on_by_default = flags_that_are_on()
    assert on_by_default, "the table was not understood"
    lines = [INTRODUCTION]
    for section, heading in SECTIONS.items():
        rows = [row(entry, on_by_default) for entry in read_entries(manual, section)]
        lines += [heading, "", "| Option | Default | Meaning |", "|---|---|---|", *rows, ""]
    ignored = ", ".join(f"`{entry[0].split('=')[0]}`" for entry in read_entries(manual, "IGNORED EXTENDED OPTIONS"))
    lines += ["## Ignored extended options", "", f"These options of memcached are accepted, and have no effect: {ignored}.", ""]
    return "\n".join(lines)


def main():
    if sys.argv[1:] == ["--write"]:
        PAGE.write_text(page(), encoding="utf-8")
    written = PAGE.read_text(encoding="utf-8").splitlines()
    difference = list(difflib.unified_diff(written, page().splitlines(), "the page", "the table", lineterm=""))
    if difference:
        sys.exit("\n".join(difference) + "\nRun t/cli/options_page.py --write.")


if __name__ == "__main__":
    main()
