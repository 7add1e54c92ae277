#!/usr/bin/python3
"""README.md: the client examples work, and the headline numbers are those of bench/README.md."""

import re

import runner

runner.require("/usr/bin/python3 -c 'import pymemcache, redis'", "pymemcache or redis-py")
with runner.page("README.md") as page:
    page.cannot_run("Try it", "t/cli/test_script.py runs script/server, and script/release checks the image and the package", 0, 3)
    page.background("ringcached -u nobody -l 127.0.0.1")
    page.machines.wait_for_port(runner.DESK, "127.0.0.1")
    page.run("Try it", 3)

readme = (runner.TOP / "README.md").read_text(encoding="utf-8")
section = re.search(r"(?ms)^## Performance\n(.*?)^## Limits", readme).group(1)
measured = re.findall(r"\d+(?:\.\d+)*", (runner.TOP / "bench/README.md").read_text(encoding="utf-8"))
# The README may round a result, or give the ratio 1.14 as 14 %.
known = set(measured)
for value in (float(number) for number in measured if number.count(".") == 1):
    known |= {f"{value:.0f}", f"{100 * (value - 1):.0f}"}
unknown = set(re.findall(r"\d+(?:\.\d+)*", section)) - known
assert not unknown, f"bench/README.md does not have {unknown}"
