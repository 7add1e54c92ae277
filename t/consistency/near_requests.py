"""t/consistency/near_requests.py: reads and writes in every protocol, for the clients of near_load.py.

A value ends with the number of its write, behind a comma if something precedes it. A hash has that value in its field "f".
"""

import collections
import struct

from resp import encode

TTL = 0.08  # seconds; shorter than the time between two writes of a key
HEADER = struct.Struct("!BBHBBHIIQ")  # of the binary protocol
GET, SET, DELETE, GETK = 0, 1, 4, 12
SHARED = b"string:shared"  # the second key of every transaction


class Failed(Exception):
    """An error reply, as a fault can cause."""


def line(c):
    reply = c.line()
    if reply.startswith((b"SERVER_ERROR", b"-")):
        raise Failed(reply)
    return reply


def packet(opcode, key, extras=b"", value=b""):
    return HEADER.pack(0x80, opcode, len(key), len(extras), 0, 0, len(extras + key + value), 0, 0) + extras + key + value


def http(method, key, value=b"", headers=b""):
    return b"%s /v1/cache/%s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %d\r\n\r\n%s" % (method, key, headers, len(value), value)


# Each of these receives one reply. It returns the value or status, or None if the key was not found.

def text_reply(c):
    word, *rest = line(c).split()
    if word in (b"VALUE", b"VA"):
        value = c.exactly(int(rest[2 if word == b"VALUE" else 0]) + 2)[:-2]
        assert word == b"VA" or line(c) == b"END\r\n"
        return value
    if word in (b"END", b"EN", b"NOT_FOUND", b"NOT_STORED", b"NF", b"NS"):
        return None
    assert word in (b"STORED", b"DELETED", b"TOUCHED", b"HD", b"OK") or word.isdigit(), (word, rest)
    return word


def binary_reply(c):
    magic, _, key_size, extras_size, _, status, size, _, _ = HEADER.unpack(c.exactly(HEADER.size))
    body = c.exactly(size)
    assert magic == 0x81
    if status > 1:
        raise Failed(body)
    return None if status else body[key_size + extras_size:]


def redis_reply(c):
    """Of an array, returns the last element."""
    head = line(c)[:-2]
    if head in (b"$-1", b"*-1", b"*0", b":0"):
        return None
    if head.startswith(b"*"):
        return [redis_reply(c) for _ in range(int(head[1:]))][-1]
    return c.exactly(int(head[1:]) + 2)[:-2] if head.startswith(b"$") else head


def http_reply(c):
    head = c.until(b"\r\n\r\n").lower().split()
    body = c.exactly(int(head[head.index(b"content-length:") + 1])) if b"content-length:" in head else b""
    if head[1].startswith(b"5"):
        raise Failed(body)
    assert head[1] in (b"200", b"201", b"204", b"404"), (head, body)
    return None if head[1] == b"404" else body


REPLY = {"text": text_reply, "binary": binary_reply, "redis": redis_reply, "http": http_reply}
INSIST = {"text": b"read_from primary\r\n", "redis": encode("READWRITE")}
# The request that waits for a replica, and the reply that confirms the write.
WAIT = {"text": (b"wait 1 50\r\n", b"WAIT 1\r\n"), "redis": (encode("WAIT", 1, 50), b":1\r\n")}


def reads(key, insists):
    """Pairs of a protocol and a request. The binary protocol cannot insist on the primary."""
    if key.startswith(b"hash"):
        return [("redis", encode(*words)) for words in (("HGET", key, "f"), ("HMGET", key, "f"), ("HGETALL", key))]
    return [("text", b"get %s\r\n" % key), ("text", b"gets %s\r\n" % key), ("text", b"mg %s v c t\r\n" % key),
            ("redis", encode("GET", key)), ("redis", encode("MGET", key)),
            *([("http", http(b"GET", key, headers=b"Ringcache-Read-From: primary\r\n"))] if insists else
              [("http", http(b"GET", key)), ("binary", packet(GET, key)), ("binary", packet(GETK, key))])]


# REQUEST takes a key and a value. EFFECT is one of:
#   store    replaces the value               remove   removes the key          expire   removes the key after TTL
#   append   adds to the value, if any        flush    the same, on all nodes   brief    store, then expire
#   add      adds its argument to a number    both     store, in a transaction that also sets SHARED
Command = collections.namedtuple("Command", "name protocol effect request")

FLUSH_PREFIX = Command("flush_prefix", "text", "flush", lambda k, v: b"flush_prefix %s\r\n" % k)
ANY_TYPE = [
    Command("DEL", "redis", "remove", lambda k, v: encode("DEL", k)),
    Command("PEXPIRE", "redis", "expire", lambda k, v: encode("PEXPIRE", k, int(TTL * 1000))),
]
STRINGS = ANY_TYPE + [
    Command("set", "text", "store", lambda k, v: b"set %s 0 0 %d\r\n%s\r\n" % (k, len(v), v)),
    Command("ms", "text", "store", lambda k, v: b"ms %s %d\r\n%s\r\n" % (k, len(v), v)),
    Command("binary set", "binary", "store", lambda k, v: packet(SET, k, bytes(8), v)),
    Command("PUT", "http", "store", lambda k, v: http(b"PUT", k, v)),
    Command("SET", "redis", "store", lambda k, v: encode("SET", k, v)),
    Command("MSET", "redis", "store", lambda k, v: encode("MSET", b"other:" + v[-1:], v, k, v)),
    Command("MULTI SET", "redis", "both", lambda k, v: encode("SET", k, v)),
    Command("SET PX", "redis", "brief", lambda k, v: encode("SET", k, v, "PX", int(TTL * 1000))),
    Command("append", "text", "append", lambda k, v: b"append %s 0 0 %d\r\n%s\r\n" % (k, len(v), v)),
    Command("APPEND", "redis", "append", lambda k, v: encode("APPEND", k, v)),
    Command("incr", "text", "add", lambda k, v: b"incr %s %s\r\n" % (k, v)),
    Command("ma", "text", "add", lambda k, v: b"ma %s D%s\r\n" % (k, v)),
    Command("delete", "text", "remove", lambda k, v: b"delete %s\r\n" % k),
    Command("binary delete", "binary", "remove", lambda k, v: packet(DELETE, k)),
    Command("touch", "text", "remove", lambda k, v: b"touch %s -1\r\n" % k),
    Command("gat", "text", "remove", lambda k, v: b"gat -1 %s\r\n" % k),
]
HASHES = ANY_TYPE + [
    Command("HSET", "redis", "store", lambda k, v: encode("HSET", k, "f", v)),
    Command("HMSET", "redis", "store", lambda k, v: encode("HMSET", k, "f", v)),
    Command("MULTI HSET", "redis", "both", lambda k, v: encode("HSET", k, "f", v)),
    Command("HDEL", "redis", "remove", lambda k, v: encode("HDEL", k, "f")),
]


def writes(key):
    return HASHES if key.startswith(b"hash") else STRINGS
