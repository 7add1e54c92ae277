#!/usr/bin/python3
"""Lua scripts on real nodes: the replies of Redis, isolation under load, users, and a node that is killed.

    scripts.py [--only NAME] [--rounds 20000]
"""

import collections
import contextlib
import os
import random
import re
import shutil
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import testlib
from diff import Reference
from forms import full_story, sized
from resp import Error, Resp
from transfers import together

ALIKE = r"""
return {1, 2.9, -2.9, 'a', true, false, {{}}, {ok='a\nb'}, {err='MY own'}, nil, 3}
return {{double=1.5}, {map={a=1}}, {set={a=true}}, {verbatim_string={format='md', string='x'}}}
return {tostring(10/2), tostring(2^53), 1e15 .. '', '\-\x41\65\z', [==[\x]]]==], math.mod(7, 4), string.format('%d %5.2f', 3, 1/3)}
return {redis.call('set', KEYS[1], 2^53), redis.call('get', KEYS[1]), redis.call('get', 'none'), redis.pcall('lpop', KEYS[1]), ARGV}
redis.setresp(3) redis.call('zadd', 'z', 'inf', 'm') return {redis.call('zscore', 'z', 'm'), redis.call('get', 'none') == nil, false}
redis.setresp(3) redis.call('hset', 'h', 'f', 1) redis.call('sadd', 's', 1) return {redis.call('hgetall', 'h').map.f, redis.call('smembers', 's')}
redis.call('mset', 'a', 1, 'b', 2, 'c', 3) redis.call('rename', 'a', 'd') return {redis.call('mget', 'a', 'b', 'd'), redis.call('del', 'b', 'c', 'e')}
redis.call('rpush', 'l', 1, 2) return {redis.call('rpoplpush', 'l', 'm'), redis.call('lmpop', 2, 'n', 'l', 'left')}
for i = 1, 300 do redis.call('rpush', 'l', ('x'):rep(999) .. i) end return redis.call('blmpop', 0, 1, 'l', 'left', 'count', 299)
for i = 1, 300 do redis.call('sadd', i % 2, ('x'):rep(999) .. i) end return {redis.call('zunion', 2, 0, 1), redis.call('sunionstore', 0, 0, 1)}
redis.call('select', 3) redis.call('set', 'k', 1) return {redis.call('keys', '*'), redis.call('dbsize'), redis.call('publish', 'c', 'm')}
return {redis.pcall(), redis.pcall({}), redis.pcall('nothing'), redis.pcall('get'), redis.pcall('multi'), redis.pcall('eval', '', 0)}
return {redis.pcall('mset', 'a', 1, 'b'), redis.pcall('subscribe', 'c'), redis.pcall('config', 'get', 'x'), redis.acl_check_cmd('get', 'k')}
return {redis.error_reply('one'), redis.error_reply('-TWO words'), redis.status_reply(1), redis.sha1hex('x'), pcall(redis.call, 'select', 99)}
local x = redis.call('select', 99)
error({err='OWN code'})
error('plain')
return missing
x = 1
return )
return {(string.gsub('ab', '.', function(c) return redis.call('incr', c) end)), table.getn({1, 2}), loadstring('return ARGV[1]')()}
local t = {3, 1, 2} table.sort(t) table.insert(t, 2, 9) table.insert(t, 7) return {table.remove(t, 1), table.remove(t), table.remove(t, 9) or 0, t}
local f = coroutine.wrap(function(a) return coroutine.yield(a + 1) end) return {f(1), f(5), tostring(setmetatable({}, {__tostring=type}))}
math.randomseed(7) return {math.random(1000), math.random(-5, 5), tostring(math.random()), bit.tohex(bit.bnot(5)), bit.tohex(255, -4)}
return {cjson.encode({1, 'a/b', {}, {k=cjson.null}, 0.1}), cjson.decode('[1,"\\u00e9",[true]]'), (pcall(cjson.decode, '{'))}
local t = {} for e = 0, 62 do t[e + 1] = cmsgpack.pack(2^e, 2^e - 1, -2^e, -2^e - 1) end return {t, cmsgpack.unpack(table.concat(t))}
local s = cmsgpack.pack(0.5, 0.1, 1/0, true, ('x'):rep(32), ('y'):rep(256), {[2]=1}, {('z'):rep(16):byte(1, -1)}) return {s, cmsgpack.pack(cmsgpack.unpack(s))}
return {{cmsgpack.unpack_one('\1\2\3', 1)}, {cmsgpack.unpack_limit('\1\2\3', 5)}, (pcall(cmsgpack.unpack, '\146\1')), (pcall(cmsgpack.unpack, '\193'))}
local f = '>bH<i3!4xldfsBc0' local s = struct.pack(f, -1, 513, -5, -2^40, 8, 16, 'hi', 3, 'abc') return {s, struct.size('!bdc3h'), struct.unpack(f, s)}
return {(pcall(struct.unpack, 'i4', 'abc')), (pcall(struct.unpack, 'b', 'a', 9)), (pcall(struct.pack, 'i33', 1)), (pcall(struct.unpack, 's', 'a'))}
return string.format('%.2f %.0f %.0f %5.1f %.3g %x %d', 10.625, 0.5, 2.5, 0.25, 1062.5, 2^40, 2^53)
return {('abc'):sub(1, 9999999999), ('abc'):sub(-9999999999), ('abc'):byte(2, 9999999999)}
""".strip().split("\n") + ["#!lua flags=no-writes\nredis.call('del', 'k')", "#!lua flags=odd\n", "#!sh\n", "#!lua x\n", "#!lua", "#!lua\n\nerror('third')"]

PATTERNS = """
local s, p, all = ARGV[1], ARGV[2], {}
local function try(...) local result = {pcall(...)} return result[1] and result end
local function each() for a, b in s:gmatch(p) do all[#all + 1] = {a, b} end return all end
return {try(s.find, s, p, ARGV[3]), try(s.match, s, p), try(each), try(s.gsub, s, p, '<%1%%%0>'), try(s.gsub, s, p, {a='A'}, 2)}"""
PIECES = "a b . %a %D %z %( [ab] [^a-c] [%d-] []] * + - ? ( ) () (.) (a*) ^ $ %1 %b() %f[%w] % [".split()

DECLARED = "redis.call('set', KEYS[1], redis.call('get', KEYS[1]) - 1) redis.call('set', KEYS[2], redis.call('get', KEYS[2]) + 1) return 1"
UNDECLARED = DECLARED.replace("KEYS", "ARGV")
TOTAL = "local sum = 0 for _, key in ipairs(ARGV) do sum = sum + redis.call('get', key) end return sum"


def replies_equal_those_of_redis(cluster, chance, rounds):
    cluster.wait_linked()
    reference = Reference(shutil.which("redis-server"))
    for version in 2, 3:
        with Resp(reference.port, version=version) as theirs, Resp(cluster.nodes[version - 1].port, version=version) as ours:
            cases = [[("FLUSHALL",), ("EVAL", script, 1, "key", "argument")] for script in ALIKE]
            cases += [[("EVAL", "return 1", n)] for n in (-1, 1, "x")] + [[("EVAL_RO", "#!lua\n", 0), ("SCRIPT", "LOAD", "("), ("SCRIPT", "KILL")]]
            for _ in range(rounds * 3):
                subject, pattern = ("".join(chance.choices(parts, k=chance.randrange(7))) for parts in ("aab1()]-\0", PIECES))
                cases.append([("EVAL", PATTERNS, 0, subject, pattern, chance.randrange(-8, 9))])
            for commands in cases:
                got, wanted = ours.pipeline(commands), theirs.pipeline(commands)
                assert got == wanted, (commands, got, wanted)


def transfer(node, seed, database, groups, rounds):
    chance = random.Random(seed)
    with Resp(node.port) as c:
        assert c.call("SELECT", database) == "OK"
        for _ in range(rounds):
            group, everything = chance.choice(groups), sum(groups, [])
            (a, b), near = chance.sample(everything, 2), chance.sample(group, 2)
            commands, wanted = chance.choice([
                ([("EVAL", DECLARED, 2, a, b)], 1),
                ([("EVAL", UNDECLARED, 0, a, b)], 1),
                ([("EVAL", UNDECLARED, 1, group[0], *near)], 1),
                ([("MULTI",), ("EVAL", UNDECLARED, 1, near[1], *near), ("EVAL", DECLARED, 2, a, b), ("EXEC",)], [1, 1]),
                ([("EXISTS", *everything)], len(everything)),
                ([("EVAL_RO", TOTAL, 1, a, *everything)], 0)])
            replies = c.pipeline([("MULTI",), ("INCR", a), ("DECR", b), ("MGET", *everything), ("EXEC",), *commands])
            assert replies[-1] == wanted and not isinstance(replies[4], Error) and sum(map(int, replies[4][2])) == 0, (commands, replies)


def wait_confirms_undeclared_keys(cluster, chance, rounds):
    """One of the nodes has the database's guard, and must not run these for the others."""
    cluster.wait_linked()
    script = "for i = 1, 20 do redis.call(ARGV[1], i) end"
    leaver = "redis.call('get', '%s') redis.call('get', 'x') redis.call('get', 'y') redis.call('get', 'z') return %d"
    for node in cluster.nodes:
        with Resp(node.port) as c:
            leavers = [("EVAL", leaver % (tag, node.port), 1, "{%s}" % tag) for tag in "abcdefghijkl"]
            for command in ("EVAL", script, 0, "get"), ("EVAL", script, 0, "incr"), ("SELECT", 1), *leavers:
                reply, replicas = c.pipeline([command, ("WAIT", 1, 30000)])
                assert not isinstance(reply, Error) and replicas == 1, (command, reply, replicas)


def transfers_keep_their_sum(cluster, chance, rounds):
    """Database 1 honours the hash tags, and database 0 does not. A deadlock would outlast the clients' timeout."""
    cluster.wait_linked()
    groups = [["{%s}%d" % (tag, n) for n in range(3)] for tag in "abcd"]
    for database in 0, 1:
        with Resp(cluster.nodes[0].port) as c:
            assert set(c.pipeline([("SELECT", database), *(("SET", key, 0) for key in sum(groups, []))])) == {"OK"}
        together([(transfer, cluster.nodes[i % 3], chance.random(), database, groups, rounds) for i in range(6)])


def a_group_stays_whole_if_a_node_is_killed(cluster, chance, rounds):
    script = "for i = 1, 20 do redis.call('incr', KEYS[1] .. i) end return 1"
    tags, done, over, victim = ["{%d}" % n for n in range(12)], [], threading.Event(), cluster.nodes[2]

    def run(node):
        with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
            while not over.is_set():
                done.extend(c.pipeline([("SELECT", 1), *(("EVAL", script, 1, tag) for tag in tags)]))

    def kill():
        try:
            testlib.wait_for(lambda: done.count(1) >= 3 * rounds, "scripts before the kill")
            victim.kill()
        finally:
            over.set()

    def is_whole(tag):
        with contextlib.suppress(EOFError, ConnectionError), Resp(cluster.nodes[0].port) as c:
            values = c.pipeline([("SELECT", 1), ("MGET", *("%s%d" % (tag, i + 1) for i in range(20)))])[1]
            assert isinstance(values, Error) or len(set(values)) == 1, values
            return not isinstance(values, Error)

    cluster.wait_linked()
    cluster.wait_recovered()
    together([(kill,)] + [(run, cluster.nodes[i]) for i in (0, 1, 2, 2, 2)])
    testlib.wait_for(lambda: all(map(is_whole, tags)), "a primary for every group")
    cluster.nodes.remove(victim)


@full_story
def pipelines_keep_their_order(cluster, chance, rounds):
    """Meanwhile a node leaves. A script that fails then may have run, but no script runs twice."""
    incr, over, done = "return redis.call('incr', KEYS[1])", threading.Event(), []

    def run(node, seed):
        pick, counts, doubts = random.Random(seed), collections.Counter(), collections.Counter()
        with Resp(node.port) as c:
            while not over.is_set():
                keys = ["%s:%d" % (seed, pick.randrange(12)) for _ in range(100)]
                commands = [pick.choices([("EVAL", incr, 1, key), ("EVAL", incr, 2, key, keys[0]), ("INCR", key)], [30, 1, 1])[0] for key in keys]
                for key, reply in zip(keys, c.pipeline(commands)):
                    if isinstance(reply, Error):
                        assert len(done) >= rounds // 4, reply
                        doubts[key] += 1
                    else:
                        assert 1 <= reply - counts[key] <= 1 + doubts[key], (key, reply, counts, doubts)
                        counts[key] = reply
                done.append(1)

    def leave():
        try:
            testlib.wait_for(lambda: len(done) >= rounds // 4, "pipelines before the stop")
            cluster.nodes.pop().stop()
        finally:
            over.set()

    cluster.wait_linked()
    cluster.wait_recovered()
    together([(run, cluster.nodes[i % 2], chance.random()) for i in range(3)] + [(leave,)])


def users_keep_to_their_rights(cluster, chance, rounds):
    cluster.wait_linked()
    for node in cluster.nodes:
        with Resp(node.port) as c:
            assert c.call("AUTH", "app", "pw") == "OK" and c.call("SELECT", 1) == "OK"
            call = ("EVAL", "return redis.pcall(unpack(ARGV))", 1, "app:{t}")
            assert c.call(*call, "SET", "app:{t}2", 1) == "OK"
            for command in ("GET", "other:{t}"), ("RENAME", "app:{t}2", "other:{t}"), ("FLUSHALL",), ("PUBLISH", "other", 1):
                assert c.call(*call, *command).startswith("ERR ACL failure in script"), command
            assert c.call("EVAL", "return {redis.acl_check_cmd('get', 'app:'), redis.acl_check_cmd('get', 'x')}", 1, "app:{t}") == [1, None]
            replies = c.pipeline([("EVAL", "return 1", 1, key) for key in ("app:1", "app:2", "other", "app:3")])
            assert [str(reply)[:6] for reply in replies] == ["1", "1", "NOPERM", "1"], replies
            assert c.call("EVAL", "return 1", 1, "other").startswith("NOPERM") and c.call("AUTH", "plain", "pw") == "OK"
            assert all(re.match("NOPERM.*permission script", c.call("EVAL", "return 1", 0)) for _ in range(2))
        node.wait_output("lacks the permission script")
        assert node.output().count("lacks the permission script") == 1, node.output()
    assert cluster.stats()["scripts_refused"] == 6, cluster.stats()


@full_story
def commands_are_audited(cluster, chance, rounds):
    """Through two of the three nodes, another node runs the script."""
    def lines(client):
        return sorted(re.findall(r"audit: %s: (.*)" % client, "".join(node.output() for node in cluster.nodes)))

    cluster.wait_linked()
    script = "redis.call('set', KEYS[1] .. 2, 1) redis.acl_check_cmd('del', KEYS[1]) redis.pcall('get', 'x') redis.pcall('flushdb')"
    for node in cluster.nodes:
        with Resp(node.port) as c:
            address = "tcp:127.0.0.1:%d" % c.socket.getsockname()[1]
            assert c.pipeline([("SELECT", 1), ("EVAL", "redis.call('flushdb')", 0), ("AUTH", "app", "pw"), ("EVAL", script, 1, "app:{t}")]) == ["OK", None] * 2
            assert c.pipeline([("EVAL", "", 1, "app:1"), ("EVAL", "", 1, "app:2")]) == [None] * 2
        testlib.wait_for(lambda: len(lines(r"\S+ at " + address)) >= 7, "the audit lines")
        assert lines(r"\* at " + address) == ["flushdb"], lines(".*" + address)
        assert lines("app at " + address) == ["eval app:1", "eval app:2", "eval app:{t}",
                                              "flushdb refused", "get x refused", "set app:{t}2"], lines(".*" + address)


def main():
    arguments = testlib.arguments_of(__doc__, rounds=sized(16, 60))
    patient = ["--failover=off", "--peer-timeout=60000"]
    if shutil.which("redis-server") is None:
        testlib.skip("redis-server is not installed")
    with testlib.ringcached([]) as server, Resp(server.port) as c:
        if "LuaJIT" in c.call("EVAL", "", 0):
            testlib.skip("the server was built without Lua")
    with tempfile.NamedTemporaryFile("w") as users:
        print("app {0} read,write,script app:\nplain {0} read,write\n* all".format(passwords.hashed("pw")), file=users, flush=True)
        os.chmod(users.name, 0o644)
        options = {replies_equal_those_of_redis: patient, transfers_keep_their_sum: patient, a_group_stays_whole_if_a_node_is_killed: [],
                   pipelines_keep_their_order: patient, wait_confirms_undeclared_keys: patient,
                   users_keep_to_their_rights: [*patient, "--users=" + users.name],
                   commands_are_audited: [*patient, "--users=" + users.name, "--audit-keys=app:"]}
        common = ["-m", "64", "-t", "2", "--scripts", "--script-timeout=60000"]
        testlib.tell(list(options), arguments, lambda story: testlib.Cluster(3, common + options[story]), arguments.rounds)


if __name__ == "__main__":
    main()
