#!/usr/bin/python3
"""doc/start-redis.md: the keys survive kill -9."""

import quick_start
import runner

runner.require("/usr/bin/python3 -c 'import redis' && redis-cli --version", "redis-py or redis-cli")
with runner.page("doc/start-redis.md") as page:
    quick_start.follow(page)
