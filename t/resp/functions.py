#!/usr/bin/python3
"""Libraries of functions on real nodes: every node runs the latest code, through faults, restarts and backups.

    functions.py [--only NAME]
"""

import contextlib
import json
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import testlib
from diff import Reference
from resp import Error, Resp
from ringctl_runner import run_ringctl
from transfers import together

SCRIPTS = ["-m", "64", "-t", "2", "--scripts", "--script-timeout=60000"]
PATIENT = ["--failover=off", "--peer-timeout=60000"]  # a pause must not fail a command
NOT_FOUND = "ERR Function not found"
KEYS = ["k%d" % n for n in range(6)]

STATEFUL = """#!lua name=stateful
local last
redis.register_function('swap', function(keys, args) local before = last last = args[1] return before end)
redis.register_function('peek', function() return {rawget(_G, 'ARGV') or 0, (pcall(function() return ARGV end))} end)
redis.register_function('run', function(keys, args) return redis.pcall(unpack(args)) end)"""

ENDLESS = """#!lua name=endless
redis.register_function('reader', function() while true do end end)
redis.register_function('writer', function(keys) redis.call('set', keys[1], 1) while true do end end)"""

HUNGRY = """#!lua name=hungry
local function add(keys) return redis.call('set', keys[1], ('x'):rep(900)) end
redis.register_function('plain', add)
redis.register_function{function_name='forced', callback=add, flags={'allow-oom'}}"""


def library(name, value, padding=0):
    return "#!lua name=%s\nredis.register_function('%s', function() return %d end)--%s" % (name, name, value, "x" * padding)


def call(server, *words):
    with Resp(server.port) as c:
        return c.call(*words)


def load(server, name, value, padding=0):
    assert (reply := call(server, "FUNCTION", "LOAD", "REPLACE", library(name, value, padding))) == name.encode(), reply


def expect(servers, name, value):
    """Without keys the client's node runs the function, and otherwise their primary."""
    for server in servers:
        with Resp(server.port) as c:
            replies = c.pipeline([("FCALL", name, 0), *(("FCALL", name, 1, key) for key in KEYS)])
            assert set(replies) == {value}, (name, value, replies)


def eventually(server, *words):
    """The first reply that is neither an error nor a closed connection."""
    replies = []

    def answers():
        with contextlib.suppress(EOFError, ConnectionError):
            replies.append(call(server, *words))
            return not isinstance(replies[-1], Error) or replies[-1] == NOT_FOUND
    testlib.wait_for(answers, lambda: "a reply to %s: %s" % (words, replies[-1:]))
    return replies[-1]


def ringctl(server, *arguments):
    done = run_ringctl(*arguments, at=server.port, status=None)
    return done.returncode, done.output


def sidecar_of(cluster, folder):
    secret = Path(folder, "sidecar")
    secret.touch(0o600)
    secret.write_text(testlib.run("-S", cluster.secret.name, "sidecar-secret", program=testlib.ringctl_path())[1])
    return testlib.ringcached(["--sidecar", "--scripts", "--join=" + cluster.list[0].split("=")[1], "--secret=%s" % secret])


def every_node_runs_the_latest_code(cluster, chance, folder):
    cluster.wait_linked()
    with sidecar_of(cluster, folder) as sidecar:
        assert eventually(sidecar, "FCALL", "f", 0) == NOT_FOUND
        servers = [*cluster.nodes, sidecar]
        for value in range(8):
            load(servers[value % 4], "f", value, 300000 if value == 6 else 0)
            expect(servers, "f", value)
        for server in servers:
            with Resp(server.port) as c:
                replies = c.pipeline([("SELECT", 2), ("MULTI",), ("SET", "k", 1), ("FUNCTION", "LOAD", library("g", 1)), ("FCALL", "g", 1, "k"),
                                      ("FUNCTION", "DELETE", "g"), ("FCALL", "g", 0), ("EXEC",), ("FLUSHALL",), ("DBSIZE",), ("FUNCTION", "STATS")])
                assert replies[-4:] == [["OK", b"g", 1, "OK", NOT_FOUND], "OK", 0,
                                        [b"running_script", None, b"engines", [b"LUA", [b"libraries_count", 1, b"functions_count", 1]]]], replies
        expect(servers, "f", 7)
        assert len(call(sidecar, "FUNCTION", "LIST")) == 1 and call(sidecar, "FUNCTION", "FLUSH") == "OK"
        expect(servers, "f", NOT_FOUND)


def concurrent_changes_are_all_kept(cluster, chance, folder):
    def loader(n):
        for i in range(5):
            load(cluster.nodes[n % 3], "f%d_%d" % (n, i), i)
        return call(cluster.nodes[n % 3], "FUNCTION", "LOAD", library("once", n))

    cluster.wait_linked()
    replies = together([(loader, n) for n in range(6)])
    assert replies.count(b"once") == 1 and replies.count("ERR Library 'once' already exists") == 5, replies
    expect(cluster.nodes, "once", replies.index(b"once"))
    assert [len(call(node, "FUNCTION", "LIST")) for node in cluster.nodes] == [31] * 3


def a_node_that_was_away_runs_no_old_code(cluster, chance, folder):
    first, second, third = cluster.nodes
    cluster.wait_recovered()
    load(first, "f", 1)
    expect(cluster.nodes, "f", 1)
    third.process.send_signal(signal.SIGSTOP)
    try:
        assert eventually(first, "FUNCTION", "LOAD", "REPLACE", library("f", 2)) == b"f"
        with Resp(third.port) as c:
            c.send("FCALL", "f", 0)
            third.process.send_signal(signal.SIGCONT)
            with contextlib.suppress(EOFError, ConnectionError):
                assert (reply := c.read()) == 2 or isinstance(reply, Error), reply
    finally:
        third.process.send_signal(signal.SIGCONT)
    assert eventually(third, "FCALL", "f", 0) == 2
    for node in cluster.nodes:
        cluster.wait_recovered()
        node.restart()
    assert [eventually(node, "FCALL", "f", 0) for node in cluster.nodes] == [2] * 3


def a_durable_cluster_keeps_them_through_a_crash(_, chance, folder):
    secret, ports = testlib.Secret(), testlib.free_ports(6)
    peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[2 * i], ports[2 * i + 1]) for i in range(3))
    nodes = [testlib.Node(ports[2 * i], [*SCRIPTS, "--node=n%d" % i, "--peers=" + peers, "--secret=" + secret.name, "--durable", "--sync=always",
                                         "--data-dir=%s/n%d" % (folder, i)]) for i in range(3)]
    with testlib.Cluster.of(nodes) as cluster:
        cluster.wait()
        assert eventually(nodes[0], "FUNCTION", "LOAD", library("gone", 1)) == b"gone"
        load(nodes[1], "f", 1)
        assert call(nodes[2], "FUNCTION", "DELETE", "gone") == "OK"
        cluster.restart()
        assert [eventually(node, "FCALL", name, 0) for node in nodes for name in ("f", "gone")] == [1, NOT_FOUND] * 3


def a_server_keeps_them_in_its_file(_, chance, folder):
    for option, path in ("--data-dir=%s/data" % folder, "data/functions"), ("--memory-file=%s/memory" % folder, "memory.functions"):
        with testlib.ringcached([*SCRIPTS, option]) as server:
            load(server, "f", 1)
            server.restart()
            expect([server], "f", 1)
        Path(folder, path).write_bytes(Path(folder, path).read_bytes().replace(b"return 1", b"return 2"))
        status, output = testlib.run(*server.options)
        assert status != 0 and "the file is damaged" in output, output


def a_failed_write_is_reported(_, chance, folder):
    with testlib.ringcached([*SCRIPTS, "--sync=always", "--data-dir=" + folder]) as server:
        Path(folder, "functions.new").mkdir()
        assert call(server, "FUNCTION", "LOAD", library("f", 1)).startswith("MISCONF")
        server.wait_output("cannot save the libraries")


def a_backup_has_them(cluster, chance, folder):
    cluster.wait_linked()
    for name in "f", "g":
        load(cluster.nodes[0], name, 1, 400000)
    assert call(cluster.nodes[0], "SET", "functions", "a key") == "OK"
    assert (result := ringctl(cluster.nodes[1], "backup", folder + "/backup"))[0] == 0 and "saved 1 item and 2 libraries of functions" in result[1], result
    with testlib.ringcached(SCRIPTS) as target:
        load(target, "f", 2)
        checked = json.loads(ringctl(target, "restore", "--dry-run", "--json", folder + "/backup")[1])
        assert (checked["items"], checked["keys"], checked["libraries"]) == (2, 1, 2), checked
        assert (result := ringctl(target, "restore", folder + "/backup"))[0] == 0 and "1 of 1 item and 2 libraries" in result[1], result
        assert [call(target, *words) for words in (("FCALL", "f", 0), ("FCALL", "g", 0), ("GET", "functions"))] == [2, 1, b"a key"]
    with testlib.ringcached() as target:
        assert (result := ringctl(target, "restore", folder + "/backup"))[0] == 1 and "2 libraries of functions refused" in result[1], result
        assert [call(target, "FUNCTION", word) for word in ("LIST", "FLUSH")] == [[], "OK"] and "--scripts" in call(target, "FCALL", "f", 0)


def redis_reads_the_payload_and_back(server, chance, folder):
    with Reference(shutil.which("redis-server")) as reference:
        load(reference, "theirs", 1, 5000)
        load(server, "ours", 2)
        dumps = [call(one, "FUNCTION", "DUMP") for one in (reference, server)]
        assert len(dumps[0]) < 1000, "Redis has not compressed the code"
        assert [call(one, "FUNCTION", "RESTORE", dump) for one, dump in zip((server, reference), dumps)] == ["OK"] * 2
        expect([server, reference], "theirs", 1)
        expect([server, reference], "ours", 2)
        # The checksum ended with a zero byte, so it still fits without that byte.
        cut = (b"\xf5\x80\0\0\0kredis.register_function{function_name='f0_0', flags={},  callback=function(keys, args)\nerror('plain')\nend}\n"
               b"\t\0^\xfa\x015\xe4\xbc~")
        assert call(server, "FUNCTION", "RESTORE", cut) == call(reference, "FUNCTION", "RESTORE", cut)


def an_import_copies_them(server, chance, folder):
    with Reference(shutil.which("redis-server")) as reference, testlib.ringcached() as without_scripts:
        source = "redis://127.0.0.1:%d" % reference.port
        for name in "f", "g":
            load(reference, name, 1)
        load(server, "f", 2)
        assert call(reference, "SET", "k", "v") == "OK"
        assert (result := ringctl(without_scripts, "import", "--dry-run", source))[0] == 1 and "needs --scripts" in result[1], result
        assert (result := ringctl(server, "import", "--dry-run", source))[0] == 0 and "--scripts" not in result[1], result
        assert "1 item and 2 libraries" in result[1] and call(server, "FCALL", "g", 0) == NOT_FOUND, result
        assert (result := ringctl(server, "import", source))[0] == 0, result
        assert [call(server, "FCALL", name, 0) for name in "fg"] == [2, 1]
        assert (result := ringctl(without_scripts, "import", source))[0] == 1 and "libraries of functions: 2" in result[1], result
        assert call(without_scripts, "GET", "k") == b"v"
        assert call(reference, "ACL", "SETUSER", "default", "-function") == "OK"
        assert (result := ringctl(server, "import", source))[0] == 0 and "refuses FUNCTION DUMP" in result[1], result


def limits_change_nothing(server, chance, folder):
    for name in "abcd":
        load(server, name, 1, 1000000)
    many = "#!lua name=many\nfor i = 1, 10000 do redis.register_function('f' .. i, function() end) end"
    for code, error in ((library("e", 1, 1000000), "4 MiB"), (library("e", 1, 1 << 20), "1 MiB"), ("#!lua name=e\nwhile true do end", "LOAD timeout"),
                        (library("A", 1), "Function A already exists"), (many, "at most")):
        assert error.lower() in (reply := call(server, "FUNCTION", "LOAD", code)).lower(), reply
    assert len(call(server, "FUNCTION", "LIST")) == 4


def a_wrong_kill_fails_a_transaction(server, chance, folder):
    with Resp(server.port) as c:
        for words in ("FUNCTION", "KILL", ""), ("SCRIPT", "KILL", "now"), ("SCRIPT", "KILL", "FORCE", "FORCE"):
            _, refusal, result = c.pipeline([("MULTI",), words, ("EXEC",)])
            assert refusal == "ERR wrong number of arguments for '%s|kill' command" % words[0].lower() and result.startswith("EXECABORT"), words


def a_full_server_admits_by_flag(_, chance, folder):
    with testlib.ringcached([*SCRIPTS, "-m", "8", "-M"]) as server, Resp(server.port) as c:
        assert c.call("FUNCTION", "LOAD", HUNGRY) == b"hungry"
        testlib.wait_for(lambda: any(isinstance(reply, Error) for reply in c.pipeline([("SET", chance.random(), "x" * 900) for _ in range(1000)])), "OOM")
        replies = c.pipeline([("FCALL", "plain", 1, "new"), ("FUNCTION", "LOAD", library("f", 1)), ("FCALL", "forced", 1, "new"), ("FUNCTION", "FLUSH")])
        assert [reply[:3] for reply in replies] == ["OOM", "OOM", "OK", "OK"], replies


def users_share_no_state(_, chance, folder):
    users = Path(folder, "users")
    users.write_text("a {0} read,write,script a:\nb {0} read,write,script b:\nplain {0} read,write\n".format(passwords.hashed("pw")))
    with testlib.ringcached([*SCRIPTS, "-t", "1", "--users=%s" % users]) as server, Resp(server.port) as c:
        def as_user(name, *commands):
            return c.pipeline([("AUTH", name, "pw"), *commands])[1:]

        assert as_user("a", ("FUNCTION", "LOAD", STATEFUL), ("FCALL", "swap", 0, "secret"), ("EVAL", "", 0, "secret")) == [b"stateful", None, None]
        assert as_user("b", ("FCALL", "peek", 0), ("FCALL", "swap", 0, "mine"), ("FCALL", "swap", 0, "x")) == [[0, None], None, b"mine"]
        assert c.call("FCALL", "run", 0, "GET", "a:1").startswith("ERR ACL failure") and c.call("FUNCTION", "KILL").startswith("NOPERM")
        assert c.call("FCALL", "run", 0, "SHARE_FUNCTIONS").startswith("ERR Unknown Redis command")
        for reply in as_user("plain", ("FCALL", "peek", 0), ("FUNCTION", "FLUSH"), ("FUNCTION", "LIST"), ("FUNCTION", "DUMP"), ("FUNCTION", "STATS")):
            assert reply.startswith("NOPERM"), reply


def any_node_shows_and_kills_a_long_call(cluster, chance, folder):
    cluster.wait_linked()
    first, second, _ = cluster.nodes
    assert call(first, "FUNCTION", "LOAD", ENDLESS) == b"endless"
    for name, refusal, words in ("reader", "NOTBUSY", ("SCRIPT", "KILL")), ("writer", "UNKILLABLE", ("FUNCTION", "KILL")):
        with Resp(first.port) as c:
            c.send("FCALL", name, 1, "k")
            testlib.wait_for(lambda: call(second, "FUNCTION", "STATS")[1] and (name == "reader" or "UNKILL" in call(second, *words)), "a long call")
            assert call(second, "FUNCTION", "STATS")[1][:4] == [b"name", name.encode(), b"command", [b"FCALL", name.encode(), b"1", b"k"]]
            assert call(second, *words).startswith(refusal)
            assert call(second, "FUNCTION", "KILL", *(["FORCE"] if name == "writer" else [])) == "OK"
            assert "killed by user with FUNCTION KILL" in c.read()
    assert call(second, "GET", "k") == b"1"


def setting(story):
    if story in (redis_reads_the_payload_and_back, an_import_copies_them, limits_change_nothing, a_wrong_kill_fails_a_transaction):
        return testlib.ringcached(SCRIPTS)
    if story.__code__.co_varnames[0] == "_":
        return contextlib.nullcontext()
    return testlib.Cluster(3, SCRIPTS + ([] if story is a_node_that_was_away_runs_no_old_code else PATIENT))


def main():
    arguments = testlib.arguments_of(__doc__)
    if shutil.which("redis-server") is None:
        testlib.skip("redis-server is not installed")
    with testlib.ringcached([]) as server:
        if "LuaJIT" in call(server, "EVAL", "", 0):
            testlib.skip("the server was built without Lua")
    for story in (redis_reads_the_payload_and_back, an_import_copies_them, limits_change_nothing, users_share_no_state,
                  a_wrong_kill_fails_a_transaction, a_server_keeps_them_in_its_file, a_failed_write_is_reported,
                  every_node_runs_the_latest_code, concurrent_changes_are_all_kept, any_node_shows_and_kills_a_long_call, a_backup_has_them,
                  a_full_server_admits_by_flag, a_durable_cluster_keeps_them_through_a_crash, a_node_that_was_away_runs_no_old_code):
        with tempfile.TemporaryDirectory() as folder:
            testlib.tell([story], arguments, setting, folder)


if __name__ == "__main__":
    main()
