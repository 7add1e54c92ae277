"""t/memory/backlog.py: long queues, for the tests of the memory ceiling."""

import re

from resp import Error

MIB = 1 << 20
JOB = b"j" * 1000
BATCH = 100


def is_oom(reply):
    return isinstance(reply, Error) and "OOM" in reply


def stat(node, name):
    return int(node.stats()[name])


def resident(node, name):
    """VmRSS or VmHWM, in bytes."""
    with open("/proc/%d/status" % node.pid, encoding="ascii") as f:
        return int(re.search(name + r":\s*(\d+)", f.read())[1]) << 10


def set_strings(c, count, prefix="string"):
    keys = ["%s:%d" % (prefix, n) for n in range(count)]
    for at in range(0, count, 1000):
        replies = set(c.pipeline([("SET", key, JOB) for key in keys[at:at + 1000]]))
        assert replies == {"OK"}, replies
    return keys


def push(c, key, count):
    for _ in range(count // BATCH):
        reply = c.call("RPUSH", key, *[JOB] * BATCH)
        assert isinstance(reply, int), reply


def push_until_refused(c, key):
    """Returns the number of jobs that were accepted."""
    for count in range(0, 1000000, BATCH):
        reply = c.call("RPUSH", key, *[JOB] * BATCH)
        if is_oom(reply):
            return count
        assert isinstance(reply, int), reply
    raise AssertionError("the memory has no limit")


def transact(c, *commands):
    return c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def expect_only_removals(c, key):
    """KEY is a long list on a node above its limit."""
    length = c.call("LLEN", key)
    move = "return redis.call('ZADD', KEYS[2], 1, redis.call('LPOP', KEYS[1]))"
    replies = [c.call("LPOP", key, 50), c.call("LMOVE", key, "active", "LEFT", "RIGHT"), c.call("LTRIM", key, 1, -1),
               c.call("BLMOVE", key, key, "LEFT", "RIGHT", 1), transact(c, ("LPOP", key), ("SADD", "seen", JOB)),
               transact(c, ("LTRIM", key, 1, -1), ("RPOPLPUSH", key, "active")), c.call("EVAL", move, 2, key, "due"),
               c.call("EVAL", "return redis.call('LTRIM', KEYS[1], 1, -1)", 1, key)]
    assert replies == [[JOB] * 50, JOB, "OK", JOB, [JOB, 1], ["OK", JOB], 1, "OK"], [str(reply)[:80] for reply in replies]
    replies = [c.call("SET", "string:new", JOB), c.call("RPUSH", key, *[JOB] * 20), c.call("MSET", "a", 1, "b", 2),
               c.call("HSET", "hash", "field", "value"), transact(c, ("RPUSH", key, "x")),
               c.call("EVAL", "return redis.call('RPUSH', KEYS[1], 'x')", 1, key)]
    assert all(map(is_oom, replies)), replies
    assert c.call("LLEN", key) == length - 57
