#!/usr/bin/python3
"""--profile=redis: its defaults, the options that override them, and CONFIG SET. t/manual/redis_profile.py has protected mode."""

import contextlib
import os
import re
import resource
import signal
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from resp import Error, Resp

PROFILE = ["--profile=redis", "-t", "2"]
MIB = 1 << 20
FAILED = "ERR CONFIG SET failed (possibly related to argument '%s') - %s"
# Runs for ARGV[1] microseconds.
SPIN = "local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end local last = now() + ARGV[1] while now() < last do end return 1"


def checked(*options, **more):
    """The report of --check-config: name to value and origin."""
    status, said = testlib.run("--profile=redis", "--check-config", *options, **more)
    assert status == 0, said
    return {name: (value, origin) for name, value, origin in re.findall(r"(?m)^(\S+) +(\S+) +# from (.*)$", said)}


def config(client, name):
    return client.call("CONFIG", "GET", name)[1].decode()


def fill(client, prefix):
    """Writes 16 MiB, and returns how many writes were refused."""
    return sum(isinstance(client.call("SET", "%s%d" % (prefix, i), bytes(32768)), Error) for i in range(512))


def is_closed(client):
    with contextlib.suppress(EOFError, ConnectionResetError):
        client.read()
        return False
    return True


def check_config_shows_values_and_origins(directory, chance):
    path = os.path.join(directory, "conf")
    with open(path, "w", encoding="ascii") as f:
        f.write("# a comment\neviction lru\n")
    report = checked("--config=" + path, "-m", "100", env=dict(os.environ, RINGCACHE_OPT_CONN_LIMIT="77"))
    assert report["port"] == ("6379", "the profile"), report
    assert report["eviction"] == ("lru", path + ":2"), report
    assert report["conn-limit"] == ("77", "RINGCACHE_OPT_CONN_LIMIT"), report
    assert report["memory-limit"] == ("100", "the command line"), report
    assert report["max-item-size"][0] == str(50 * MIB), report


def data_dir_implies_the_weaker_durability(directory, chance):
    for options, durable, sync in (([], "yes", "second"), (["--sync=always"], "yes", "always"), (["--durable"], "yes", "always"),
                                   (["--durable=no"], "no", "second"), (["--sync=never"], "no", "never"),
                                   (["--journal=keys"], "no", "second"), (["--no-keep-previous"], "no", "second")):
        report = checked("--data-dir=" + directory, *options)
        assert (report["durable"][0], report["sync"][0]) == (durable, sync), (options, report)
    assert checked()["durable"][0] == "no"


def clients_fit_the_open_files(directory, chance):
    def limit():
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, 512))
    user = {"user": 65534} if testlib.IS_ROOT else {}  # root could raise the hard limit
    with open(testlib.ringcached_path(), "rb") as program:  # that user may be unable to reach its directory
        report = checked(program="/proc/self/fd/%d" % program.fileno(), pass_fds=[program.fileno()], preexec_fn=limit, **user)
    assert 400 < int(report["conn-limit"][0]) < 500, report


def large_values_reach_every_node(directory, chance):
    key, value = b"k" * 65536, chance.randbytes(MIB) * 64
    with testlib.Cluster(2, [*PROFILE, "-m", "512", "--peer-timeout=30000"]) as cluster:
        for node in cluster.nodes:
            with Resp(node.port) as c:
                assert c.call("SET", key, value) == "OK"
                assert c.call("WAIT", 1, 60000) == 1
                assert c.call("GET", key) == value


def a_refused_overwrite_keeps_the_value(directory, chance):
    for options, kept in (([], b"old"), (["--no-keep-previous"], None)):
        with testlib.ringcached([*PROFILE, "-m", "8", "-I", "1m", *options]) as node, Resp(node.port) as c, node.connect() as text:
            assert c.call("MSET", "large", "old", "text", "old", "full", "old") == "OK"
            assert c.call("SET", "large", bytes(MIB)).startswith("ERR string exceeds")
            assert text.ask(b"set text 0 0 %d\r\n%s\r\n" % (MIB, bytes(MIB))).startswith(b"SERVER_ERROR")
            assert fill(c, "k") > 0
            assert c.call("SET", "full", bytes(500000)).startswith("OOM")
            assert c.call("MGET", "large", "text", "full") == [kept] * 3


def a_script_that_has_written_finishes(directory, chance):
    writes = "redis.call('SET', 'k', 1) " + SPIN
    with testlib.ringcached([*PROFILE, "--script-timeout=20"]) as node, Resp(node.port) as c:
        if "LuaJIT" in str(c.call("EVAL", "return 1", 0)):
            print("not run: the server was built without Lua")
            return
        assert "--script-timeout" in c.call("EVAL", SPIN, 0, 60000000)
    with testlib.ringcached([*PROFILE, "--script-timeout=200"]) as node, Resp(node.port) as c, Resp(node.port) as operator:
        assert c.call("EVAL", writes, 0, 400000) == 1
        c.send("EVAL", writes, 0, 60000000)
        testlib.wait_for(lambda: operator.call("SCRIPT", "KILL", "FORCE") == "OK", "a script to kill")
        assert "killed" in c.read()
    with testlib.ringcached([*PROFILE, "--script-timeout=200", "--no-finish-scripts"]) as node, Resp(node.port) as c:
        assert "--script-timeout" in c.call("EVAL", writes, 0, 60000000)


def a_reload_keeps_the_memory_limit(directory, chance):
    path = os.path.join(directory, "conf")

    def write(text):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
    write("profile redis\nthreads 1\n")
    with testlib.ringcached(["--config=" + path]) as node, Resp(node.port) as c:
        chosen = config(c, "maxmemory")
        assert int(chosen) > 64 * MIB
        for text, expected in (("profile redis\nthreads 250\n", chosen), ("threads 1\n", chosen),
                               ("profile redis\nthreads 1\nmemory-limit 100\n", str(100 * MIB)), ("profile redis\nthreads 1\n", chosen)):
            reloads = node.output().count("reloaded")
            write(text)
            node.process.send_signal(signal.SIGHUP)
            testlib.wait_for(lambda reloads=reloads: node.output().count("reloaded") > reloads, node.output)
            assert config(c, "maxmemory") == expected, text
        assert c.call("CONFIG", "SET", "maxmemory", "10mb") == c.call("CONFIG", "SET", "maxmemory", 0) == "OK"
        assert config(c, "maxmemory") == chosen


def config_set_refuses_all_or_nothing(directory, chance):
    with testlib.ringcached(PROFILE) as node, Resp(node.port) as c:
        before = c.call("CONFIG", "GET", "*")
        for name, value, why in (("timeout", -1, "argument must be between 0 and 2147483647 inclusive"),
                                 ("timeout", "1s", "argument couldn't be parsed into an integer"),
                                 ("maxclients", 0, "argument must be between 1 and 4294967295 inclusive"),
                                 ("maxclients", 4294967295, "The operating system is not able to handle"),
                                 ("slowlog-max-len", -1, "argument must be between 0 and 9223372036854775807 inclusive"),
                                 ("maxmemory-policy", "lru", "argument(s) must be one of the following: volatile-lru,"),
                                 ("maxmemory", 1, "the limit must be at least 1mb")):
            reply = c.call("CONFIG", "SET", "slowlog-log-slower-than", 5, name, value)
            assert reply.startswith(FAILED % (name, why)), reply
        assert c.call("CONFIG", "GET", "*") == before


def config_set_changes_the_policy(directory, chance):
    with testlib.ringcached([*PROFILE, "-m", "8"]) as node, Resp(node.port) as c:
        for policy, evicts in (("noeviction", False), ("allkeys-lru", True), ("volatile-ttl", False), ("allkeys-lfu", True),
                               ("allkeys-random", True), ("noeviction", False)):
            assert c.call("CONFIG", "SET", "maxmemory-policy", policy.upper()) == "OK"
            assert config(c, "maxmemory-policy") == policy
            evicted = node.stats()["evictions"]
            assert (fill(c, chance.randrange(10**8, 10**9)) == 0) == evicts, policy
            assert (node.stats()["evictions"] != evicted) == evicts, policy
    with testlib.ringcached() as node, Resp(node.port) as c:
        for policy, shown in (("noeviction", "noeviction"), ("allkeys-lfu", "s3fifo")):
            assert c.call("CONFIG", "SET", "maxmemory-policy", policy) == "OK"
            assert node.stats("settings")["eviction"] == shown


def config_set_changes_clients_and_timeout(directory, chance):
    with contextlib.ExitStack() as stack:
        idle = []
        for io in ("event", "auto"):
            node = stack.enter_context(testlib.ringcached([*PROFILE, "--io=" + io]))
            c, other = stack.enter_context(Resp(node.port)), stack.enter_context(Resp(node.port))
            assert other.call("CONFIG", "SET", "maxclients", 2) == "OK"
            with Resp(node.port) as third:
                assert third.read() == "ERR max number of clients reached"
            assert c.call("CONFIG", "SET", "timeout", 1) == "OK"
            idle += [c, other]
        assert all(map(is_closed, idle))


def config_set_changes_the_slow_log(directory, chance):
    def logged_keys():
        return [entry[3][1] for entry in c.call("SLOWLOG", "GET", -1) if entry[3][0].upper() == b"SET"]
    with testlib.ringcached(PROFILE) as node, Resp(node.port) as c:
        assert c.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 2000) == "OK"
        assert (config(c, "slowlog-log-slower-than"), config(c, "slowlog-max-len")) == ("0", "2000")
        for i in range(500):
            c.call("SET", i, bytes(10000))
        assert c.call("CONFIG", "SET", "slowlog-log-slower-than", -1) == "OK"
        logged = logged_keys()
        assert len(logged) == 500, len(logged)
        assert c.call("CONFIG", "SET", "slowlog-max-len", 5) == "OK"
        assert c.call("SLOWLOG", "LEN") == 5 and logged_keys()[:4] == logged[:4]
        assert c.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 0) == "OK"
        assert c.call("PING") == "PONG" and c.call("SLOWLOG", "LEN") == 0


def config_set_reaches_all_nodes(directory, chance):
    values = {"maxmemory": str(100 * MIB), "maxmemory-policy": "volatile-lru", "maxclients": "99", "timeout": "600",
              "slowlog-log-slower-than": "77", "slowlog-max-len": "7"}

    def shown_by(node):
        with Resp(node.port) as c:
            return {name: config(c, name) for name in values}
    for options, is_shared in (([], True), (["--no-share-config"], False)):
        with testlib.Cluster(2, [*PROFILE, "-m", "64", *options]) as cluster, Resp(cluster.nodes[0].port) as c:
            first, second = cluster.nodes
            cluster.wait_linked()
            before = shown_by(second)
            assert c.call("CONFIG", "SET", *(word for pair in values.items() for word in pair)) == "OK"
            assert shown_by(first) == values and shown_by(second) == (values if is_shared else before)
            if is_shared:
                second.restart()
                testlib.wait_for(lambda second=second: shown_by(second) == values, "the settings on a restarted node")


def main():
    stories = [check_config_shows_values_and_origins, data_dir_implies_the_weaker_durability, clients_fit_the_open_files,
               large_values_reach_every_node, a_refused_overwrite_keeps_the_value, a_script_that_has_written_finishes,
               a_reload_keeps_the_memory_limit, config_set_refuses_all_or_nothing, config_set_changes_the_policy,
               config_set_changes_clients_and_timeout, config_set_changes_the_slow_log, config_set_reaches_all_nodes]
    testlib.tell(stories, testlib.arguments_of(__doc__), lambda story: tempfile.TemporaryDirectory(prefix="ringcache-"))


if __name__ == "__main__":
    main()
