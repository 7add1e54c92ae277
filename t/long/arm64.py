#!/usr/bin/python3
"""Cross-builds the server for arm64, and runs Lua scripts and wire tests under qemu-system-aarch64.

    arm64.py [--only NAME] [--seed N]

Debian's arm64 kernel hands out 48-bit addresses, and LuaJIT needs addresses below 2^47. An emulator
of user space alone would hide that. This script runs a second time inside the guest, with --guest 1.
The packages and the build are kept in build/arm64.
"""

import contextlib
import os
import platform
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "resp"))
import testlib
from arm64_guest import HOST_PROGRAMS, SOURCE, Guest
from diff import FAMILIES
from resp import Resp

GUEST_SECONDS = 1800  # only a hung guest gets there
INTERPRETERS = 40     # more than a worker keeps for reuse

# Small objects, one growing block, and cjson's result.
GREEDY = ("local t = {} for i = 1, 1e9 do t[i] = {i} end",
          "local s = 'x' for i = 1, 40 do s = s .. s end",
          "local t = {} for i = 1, 1e9 do pcall(function() t[i] = cjson.decode('[\"' .. ('x'):rep(9999) .. i .. '\"]') end) end")
ENDLESS = ("while true do end",
           "while true do pcall(function() while true do end end) end",
           "coroutine.wrap(function() while true do redis.call('ping') end end)()",
           "return ('a'):rep(60):find(('a*'):rep(30) .. 'b')")
ROUND_TRIP = "redis.call('set', KEYS[1], cjson.encode({n = ARGV[1] + 1})) return cjson.decode(redis.call('get', KEYS[1])).n"


@contextlib.contextmanager
def scripting(*options):
    with testlib.ringcached(["-t", "2", "--scripts", *options]) as server, Resp(server.port, timeout=300) as c:
        yield server, c


def assert_scripts_run(c):
    reply = c.call("EVAL", ROUND_TRIP, 1, "key", 41)
    assert reply == 42, reply


def addresses_have_48_bits():
    """Otherwise the stories below would prove nothing."""
    assert platform.machine() == "aarch64"
    with scripting() as (server, _), open("/proc/%d/maps" % server.pid, encoding="ascii") as maps:
        stack, = [line for line in maps if "[stack]" in line]
        assert int(stack.split("-")[0], 16) >> 47 == 1, stack


def scripts_run():
    with scripting("--script-timeout=60000") as (_, c):
        assert_scripts_run(c)
        for script, wanted in (("return {pcall(error, 'own', 0)}", [None, b"own"]),
                               ("return {(pcall(cjson.decode, '{')), cjson.encode({cjson.decode('null'), 0.5})}", [None, b"[null,0.5]"]),
                               ("local t = {} for i = 1, 100000 do t[i] = 'v' .. i end return #table.concat(t)", 588895),
                               ("return {2^63, -2^64, 0/0}", [-1 << 63] * 3),
                               ("return #('x'):rep(2^24)", 1 << 24)):
            reply = c.call("EVAL", script, 0)
            assert reply == wanted, (script, reply)
        reply = c.call("EVAL", "local function f() ('x'):gsub('.', f) end f()", 0)
        assert "stack overflow" in reply, reply


def many_interpreters_run_at_once():
    """Each script keeps its interpreter for as many turns as it takes the others to start."""
    script = "local t = {} for i = 1, 200000 do t[i % 100] = {ARGV[1]} end " + ROUND_TRIP
    with scripting("--script-timeout=300000") as (server, _), contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(server.port, timeout=300)) for _ in range(INTERPRETERS)]
        with server.standing_still():
            for n, c in enumerate(clients):
                c.send("EVAL", script, 1, "key:%d" % n, n)
        replies = [c.read() for c in clients]
        assert replies == list(range(1, INTERPRETERS + 1)), replies


def greedy_scripts_are_stopped():
    """A stopped script loses its interpreter, and the memory must return to the system."""
    with scripting("--script-memory=8", "--script-timeout=60000") as (server, c):
        before = server.rss()
        for script in GREEDY * 8:
            reply = c.call("EVAL", script, 0)
            assert "more memory than --script-memory" in reply, (script, reply)
            assert_scripts_run(c)
        assert server.rss() - before < 32 << 20, (before, server.rss())


def endless_scripts_are_stopped():
    with scripting("--script-timeout=2000") as (_, c):
        for script in ENDLESS:
            reply = c.call("EVAL", script, 0)
            assert "longer than --script-timeout" in reply, (script, reply)
            assert_scripts_run(c)


def a_place_is_at_distance_zero():
    with scripting() as (_, c):
        assert c.call("GEOADD", "places", "-60.02487074839317", "12.632917531690964", "here") == 1
        assert c.call("GEOSEARCH", "places", "FROMMEMBER", "here", "BYRADIUS", 0, "m") == [b"here"]


def run_tests(*tests, **environment):
    """Unlike testlib.run_again, this accepts no skip: the guest has everything that the tests need."""
    for name, *options in tests:
        status = os.spawnve(os.P_WAIT, sys.executable, [sys.executable, "t/" + name, *options], {**os.environ, **environment})
        assert status == 0, "%s ended with status %d" % (name, status)


def memcached_protocol():
    run_tests(["wire/behaviours.py"], ["wire/memccapable.py", "-a", "-b"], ["wire/admin.py"], ["wire/stats.py"], RINGCACHED_ARGS="--io=uring")


def libevent_driver():
    run_tests(["wire/behaviours.py", "--fast"], RINGCACHED_ARGS="--io=event")


def redis_protocol():
    """Without random scripts. For a Lua number beyond 64 bits, Redis' reply depends on the CPU, and ours is always that of x86."""
    families = ",".join(name for name in FAMILIES.split(",") if name != "scripts")
    run_tests(["resp/diff.py", "--only=standalone", "--rounds=20", "--families=" + families])


def scripts_in_a_cluster():
    run_tests(*(["resp/scripts.py", "--only=" + name] for name in ("replies_equal_those_of_redis", "transfers_keep_their_sum")))


STORIES = [addresses_have_48_bits, scripts_run, many_interpreters_run_at_once, greedy_scripts_are_stopped, endless_scripts_are_stopped,
           a_place_is_at_distance_zero, memcached_protocol, libevent_driver, redis_protocol, scripts_in_a_cluster]


def in_guest(arguments):
    os.environ.update(SEED=str(arguments.seed), TIME_BOUNDS="off")
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("%-32s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


def on_host(arguments):
    if not shutil.which("apt-get"):
        testlib.skip("there is no apt-get to fetch arm64 packages")
    missing = [name for name in HOST_PROGRAMS if not shutil.which(name)]
    assert not missing, "%s not found; run script/bootstrap long" % ", ".join(missing)
    assert arguments.only in (None, *(story.__name__ for story in STORIES)), "there is no story " + arguments.only
    guest = Guest(os.path.join(SOURCE, "build", "arm64"))
    guest.install()
    guest.build()
    only = ["--only=" + arguments.only] if arguments.only else []
    sys.exit(guest.run(["python3", "t/long/arm64.py", "--guest=1", "--seed=%d" % arguments.seed, *only], GUEST_SECONDS))


def main():
    arguments = testlib.arguments_of(__doc__, guest=0)
    (in_guest if arguments.guest else on_host)(arguments)


if __name__ == "__main__":
    main()
