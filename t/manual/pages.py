#!/usr/bin/python3
"""Every user page has a test, and the runner notices output that differs from a page."""

import re

import runner

WITHOUT_COMMANDS = {"changes", "client-tracking", "durable", "redis-commands"}
NOT_FOR_USERS = {"architecture", "decisions", "formats", "protocol", "testing"}
LANGUAGES = {"sh", "console", "python", "memcache", "ini", "json", "text"}

makefile = (runner.TOP / "t/manual/Makefile.inc").read_text(encoding="utf-8")
readme = (runner.TOP / "README.md").read_text(encoding="utf-8")
for path in [runner.TOP / "README.md", *sorted((runner.TOP / "doc").glob("*.md"))]:
    name = path.stem.lower()
    assert name == "readme" or f"(doc/{path.name})" in readme, f"README.md does not list {path.name}"
    if name in NOT_FOR_USERS:
        continue
    blocks = runner.read_blocks(path)
    assert {block.language for block in blocks} <= LANGUAGES, f"{path.name}: unknown kind of block"
    prose = re.sub(r"(?ms)^```.*?^```$", "", path.read_text(encoding="utf-8"))
    assert "\n\n    " not in prose, f"{path.name}: the runner cannot see indented blocks"
    if name in WITHOUT_COMMANDS:
        assert not blocks, f"{path.name} has blocks and needs a test"
    else:
        assert re.search(rf"t/manual/{name.replace('-', '_')}(_page)?\.py", makefile), f"{path.name} has no test"

assert runner.matches("node  lag\na  0.1 ms\n...\n", "node lag\na 12 s\nb 3 s\n")
assert not runner.matches("node lag\n", "node delay\n")
assert not runner.matches("a up 1\n", "a down 1\n")
assert not runner.matches("a up 1\n", "a up 1 2\n")
assert not runner.matches("", "an error\n")
