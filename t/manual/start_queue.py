#!/usr/bin/python3
"""doc/start-queue.md: a job survives the kill of all nodes."""

import quick_start
import runner

runner.require("/usr/bin/python3 -c 'import rq'", "RQ")
with runner.page("doc/start-queue.md") as page:
    quick_start.follow(page)
