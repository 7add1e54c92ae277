#!/usr/bin/python3
"""Debian's redis-py and phpredis, as Cluster and as Sentinel clients, carry on through a crash, a failback and a join.

smart_libraries.py does the same with all libraries.

    smart_clients.py [--only NAME]
"""

import contextlib

import client  # noqa: F401
import testlib
from forms import full_story
from smart_scenario import debian_redis_py, on_the_ring_of_slots, phpredis, with_the_redis_profile

LIBRARIES = [debian_redis_py(), phpredis()]

testlib.tell([on_the_ring_of_slots, full_story(with_the_redis_profile)], testlib.arguments_of(__doc__), lambda _: contextlib.nullcontext(LIBRARIES))
