#!/usr/bin/python3
"""doc/start-cache.md: a client reads on after the primary is killed."""

import quick_start
import runner

runner.require("/usr/bin/python3 -c 'import pymemcache'", "pymemcache")
with runner.page("doc/start-cache.md") as page:
    quick_start.follow(page)
