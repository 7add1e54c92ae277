#!/usr/bin/python3
"""Every page is in the index and fits its group, every user page with commands has a test, and the runner notices output that differs from a page."""

import re

import runner

WITHOUT_EXAMPLES = {"decisions"}
LANGUAGES = {"sh", "console", "python", "memcache", "ini", "json", "lua", "yaml", "text"}
SECTION_MAX = 7 * 1024
START_MAX = 6 * 1024
ABOUT_RELEASES = {"formats.md", "older-releases.md", "upgrading.md"}
OLD_RELEASE = re.compile(rb"(?<![\d.])0\.[1-3]\.0(?!\.?\d)")

tested = runner.tested()
index = (runner.TOP / "doc/README.md").read_text(encoding="utf-8")
indexes = index + (runner.TOP / "doc/dev/README.md").read_text(encoding="utf-8")
for path in [*runner.TOP.glob("doc/*.md"), *runner.TOP.glob("doc/dev/*.md")]:
    assert path.stem == "README" or re.search(rf"[(/]{path.name}\) \|", indexes), f"no index lists {path}"
    assert path.name in ABOUT_RELEASES or not OLD_RELEASE.search(path.read_bytes()), f"{path}: move the remark on an older release to older-releases.md"

for path in [runner.TOP / "README.md", *sorted((runner.TOP / "doc").glob("*.md"))]:
    name = str(path.relative_to(runner.TOP))
    if path.stem in WITHOUT_EXAMPLES:
        continue
    languages = {block.language for block in runner.read_blocks(path)}
    assert languages <= LANGUAGES, f"{name}: unknown kind of block"
    prose = re.sub(r"(?ms)^```.*?^```$", "", path.read_text(encoding="utf-8"))
    assert "\n\n    " not in prose, f"{name}: the runner cannot see indented blocks"
    assert name in tested or languages <= {"text"}, f"{name} has blocks and needs a test"

# A page has a whole topic, but the text under one heading stays short.
for name in re.findall(r"(?m)^\| \[.*?\]\(([\w-]+\.md)\)", index.split("## Reference")[0]):
    page = (runner.TOP / "doc" / name).read_bytes()
    for section in re.split(rb"(?m)^#+ ", page):
        assert len(section) <= SECTION_MAX, f"doc/{name}: {section.splitlines()[0]} is too long: give each task a heading"

start = re.findall(r"(?m)^\| \[.*?\]\((.*?)\)", re.search(r"(?ms)^## Start\n(.*?)^## ", index)[1])
assert start and max((runner.TOP / "doc" / name).stat().st_size for name in start) <= START_MAX, "a page of Start is too long"

causes = re.findall(r'(?m)^CAUSE\(\w+, "(\w+)", (\w+)', (runner.TOP / "cluster/health/tbl/causes.h").read_text(encoding="utf-8"))
tables = re.findall(r"(?ms)^\| Cause \|.*?^$", (runner.TOP / "doc/monitoring.md").read_text(encoding="utf-8"))
listed = [(name, severity) for severity, table in zip(("FAILING", "WARNING"), tables)
          for row in table.splitlines() for name in re.findall(r"`(\w+)`", row.split("|")[1])]
assert causes and sorted(listed) == sorted(causes), f"doc/monitoring.md differs in the causes {set(listed) ^ set(causes)}"

assert runner.matches("node  lag\na  0.1 ms\n...\n", "node lag\na 12 s\nb 3 s\n")
assert not runner.matches("node lag\n", "node delay\n")
assert not runner.matches("a up 1\n", "a down 1\n")
assert not runner.matches("a up 1\n", "a up 1 2\n")
assert not runner.matches("", "an error\n")
