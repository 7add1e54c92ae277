#!/usr/bin/python3
"""Every row of the command tables is authorized, counted in `stats latency` and named in the slow log: on a standalone server, on
its key's primary (in the full form), and forwarded. The requests are made from the tables, so a new row is tested without a change here."""

import base64
import collections
import contextlib
import hashlib
import itertools
import os
import re
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from forms import FULL  # noqa: E402
from resp import Error, Resp  # noqa: E402

TABLES = Path(__file__).resolve().parents[2] / "proto" / "tbl"
PERMISSIONS = ["read", "write", "flush", "dump", "watch", "administer", "script", "follow"]
LARGE = b"7" * 20000  # streamed
# Values for the placeholders of the text commands. All others get 1.
WORDS = {"exptime": "0", "megabytes": "64", "seconds": "0", "replicas": "0", "class,class,...": "all", "hot percent": "20",
         "warm percent": "40", "hot factor": "0.2", "warm factor": "2"}
# Redis commands for which a 1 in every place will not do.
REQUESTS = {
    **dict.fromkeys(["blpop", "brpop", "bzpopmin", "bzpopmax"], "<key> 0.001"),
    **dict.fromkeys(["eval", "eval_ro"], "return 1 <key>"),
    **dict.fromkeys(["evalsha", "evalsha_ro"], hashlib.sha1(b"return").hexdigest() + " 1 <key>"),
    **dict.fromkeys(["fcall", "fcall_ro"], "f 1 <key>"),
    **dict.fromkeys(["zlexcount", "zrangebylex", "zrevrangebylex"], "<key> - +"),
    **dict.fromkeys(["georadius", "georadius_ro"], "<key> 1 1 1 m"), "geosearchstore": "<key> <key> FROMMEMBER a BYRADIUS 1 m",
    **dict.fromkeys(["httl", "hpttl", "hexpiretime", "hpexpiretime"], "<key> FIELDS 1 a"),
    "msetex": "1 <key> 1", "lmove": "<key> <key> LEFT LEFT",
    "blmove": "<key> <key> LEFT LEFT 0.001", "brpoplpush": "<key> <key> 0.001", "blmpop": "0.001 1 <key> LEFT", "bzmpop": "0.001 1 <key> MIN",
    **dict.fromkeys(["sdiffstore", "sinterstore", "sunionstore"], "<key> <key>"),
    "xread": "STREAMS <key> 0", "xreadgroup": "GROUP g c STREAMS <key> 0", "bitop": "NOT <key> <key>",
}
# These executors also count the lookup of their source key as a get.
READ_A_SOURCE = ("algebra", "bitop", "lmove", "pfmerge", "smove")

Row = collections.namedtuple("Row", "symbol surface name arguments grammar executor flags needs latency")


def redis_rows():
    """ARGUMENTS is the shortest request, with "<key>" for each key."""
    text = "".join(path.read_text(encoding="utf-8") for path in sorted((TABLES.parent / "resp" / "tbl").glob("*.h")))
    pattern = r'^RESP\((\w+),\s+"(.*?)",\s+\w+,\s+-?(\d+),\s+(\d+),\s+(-?\d+|RESP_\w+),\s+\d+,\s+([\w\s|]+),\s+(\w+),\s+(\w+),\s+(\w+),'
    found = re.findall(pattern, text, re.M)
    assert len(found) == text.count("\nRESP(") > 0
    for symbol, name, arity, first, last, flags, needs, latency, executor in found:
        words = (name.split("|") + ["0" if name in ("wait", "move") else "1"] * int(arity))[:int(arity)]
        if first != "0":
            if name in REQUESTS:
                words = [name, *REQUESTS[name].split()]
            else:
                words[int(first)] = words[int(last if last.isdigit() else 3 if last == "RESP_DEST_NUMKEYS" else first)] = "<key>"
            flags += "" if "RESP_CHANNELS" in flags or name == "watch" else " | CMD_KEY"
        # The permission of CONFIG SET depends on its parameter; t/resp/front.py tests it.
        if executor in ("container", "config_set") or "RESP_INTERNAL" in flags:
            continue
        if name == "asking" or name.startswith("cluster|"):  # not on the client port
            continue
        grammar = "credentials" if "RESP_SECRET" in flags or name == "reset" else ""
        yield Row(symbol, "RESP", name, words, grammar, executor, flags, needs, latency)


def rows_of(protocol):
    if protocol == "resp":
        return list(redis_rows())
    text = (TABLES / (protocol + "_commands.h")).read_text(encoding="utf-8")
    pattern = r'^COMMAND\((\w+), (\w+), "(.*?)",\s+"(.*?)", (\w+), (\w+),\s+([\w |]+), (\w+), (\w+), "'
    rows = [Row(*columns) for columns in re.findall(pattern, text, re.M)]
    assert len(rows) == text.count("\nCOMMAND(") > 0
    return rows


def needs_of(row):
    return [] if row.needs in ("NOTHING", "BY_GROUP") else row.needs.lower().split("_")


def users_file():
    """The user "NAME" has only the permissions that it lists, and "no-NAME" all others. A prefix keeps a user off the fast path."""
    lines = ["* read"]
    for name in [*PERMISSIONS, "read,write", "dump,read", "administer,read,watch", "all"]:
        lines.append("%s %s %s%s" % (name.replace(",", "-"), passwords.hashed("pw"), name, " k" if name[0] == "r" or name == "write" else ""))
    lines += ["no-%s %s %s" % (name, passwords.hashed("pw"), ",".join(p for p in PERMISSIONS if p != name)) for name in PERMISSIONS]
    file = tempfile.NamedTemporaryFile("w", prefix="ringcache-users-")
    file.write("\n".join(lines) + "\n")
    file.flush()
    return file


class Text:
    """A client. run() returns whether the command was permitted."""

    name, login_class = "text", None

    def __init__(self, node, user):
        self.c = testlib.Connection(node.port)
        assert self.c.set(b"auth", b"%s pw" % user.encode()) == b"STORED\r\n"

    def run(self, row, key, value):
        words = {**WORDS, "key": key.decode(), "bytes": str(len(value))}
        arguments = re.sub(r"\[.*?\]+|\*|(?<=>)\|.*", "", row.arguments)
        arguments = re.sub(r"<([^>|]*).*?>", lambda m: words.get(m.group(1), m.group(1) if "|" in m.group(0) else "1"), arguments)
        line = " ".join([row.name, *arguments.split(), *(["T0"] if row.symbol == "MG" else [])])
        self.c.send(line.encode() + b"\r\n" + (value + b"\r\n" if "CMD_VALUE" in row.flags else b""))
        if row.executor == "quit":
            return self.c.rest() == b""
        reply = self.c.line()
        # A backup enters the slow log when it ends.
        if row.executor == "backup" and reply.startswith(b"OK "):
            while not reply.startswith(b"END"):
                reply = self.c.line()
        return reply != b"CLIENT_ERROR not permitted\r\n"

    def stats(self, what):
        return self.c.stats(what) if what != "reset" else self.c.ask(b"stats reset\r\n")

    def delete(self, key):
        self.c.ask(b"delete %s\r\n" % key)

    def close(self):
        self.c.close()


class Binary(Text):
    name, login_class = "binary", "binary:other"
    OPCODES = {symbol: (int(code, 16), int(extras)) for code, symbol, extras in reversed(re.findall(
        r"^OPCODE\((\w+), \w+, (\w+), 0, (\d+)\)", (TABLES / "opcodes.h").read_text(encoding="utf-8"), re.M))}

    def __init__(self, node, user):
        self.c = testlib.Connection(node.port)
        self.login = b"\0%s\0pw" % user.encode()
        assert self.ask("BIN_SASL_AUTH", b"PLAIN", self.login)[0] == 0

    def reply(self):
        key_len, extras, status, body = struct.unpack(">2xHBxHI12x", self.c.exactly(24))
        body = self.c.exactly(body)[extras:]
        return status, body[:key_len].decode(), body[key_len:].decode()

    def ask(self, symbol, key=b"", value=b""):
        code, extras = self.OPCODES[symbol]
        self.c.send(struct.pack(">BBHB3xI12x", 0x80, code, len(key), extras, extras + len(key) + len(value)) + bytes(extras) + key + value)
        return self.reply()

    def run(self, row, key, value):
        if row.grammar == "credentials":
            return self.ask(row.symbol, b"PLAIN", self.login) is not None
        return self.ask(row.symbol, key if "CMD_KEY" in row.flags else b"", value if "CMD_VALUE" in row.flags else b"")[0] != 0x20

    def stats(self, what):
        replies = itertools.chain([self.ask("BIN_STAT", what.encode())], iter(self.reply, None))
        return {name: value for _, name, value in itertools.takewhile(lambda reply: reply[1], replies)}

    def delete(self, key):
        self.ask("BIN_DELETE", key)


class Rest:
    name, login_class = "rest", None

    def __init__(self, node, user):
        self.port = web.http_port(node)
        self.headers = {"Authorization": "Basic " + base64.b64encode(b"%s:pw" % user.encode()).decode()}

    def run(self, row, key, value):
        method, more = ("DELETE", {"If_None_Match": "*"}) if row.symbol == "REST_EXISTS" else (row.symbol.removeprefix("REST_"), {})
        method, path = ("DELETE", "/v1/prefixes/") if method == "FLUSH_PREFIX" else (method, "/v1/cache/")
        status = web.ask(self.port, path + key.decode(), method, value if method == "PUT" else b"", **self.headers, **more)[0]
        assert status in (204, 403, 404), (row, status)
        return status != 403

    def close(self):
        pass


class Redis:
    name, login_class = "resp", "resp:other"

    def __init__(self, node, user):
        self.c = Resp(node.port)
        assert self.c.call("AUTH", user, "pw") == "OK"

    def run(self, row, key, _):
        reply = self.c.call(*(key if word == "<key>" else word for word in row.arguments))
        return not (isinstance(reply, Error) and reply.startswith("NOPERM"))

    def close(self):
        self.c.close()


class Observer:
    """Reads a node's statistics in another protocol than the one under test, so that its own commands are counted apart."""

    def __init__(self, node, tested, own_key):
        self.client = (Text if tested is Binary else Binary)(node, "all")
        self.own_key = own_key
        self.deletes = int(self.client.stats("latency").get(self.client.name + ":delete:count", 0))

    def delete_own(self):
        self.client.delete(self.own_key)
        self.deletes += 1

    def counts(self):
        """The statistics are up to a second old, so this waits until they include a command that it sends now."""
        def read():
            return {name.removesuffix(":count"): int(n) for name, n in self.client.stats("latency").items() if name.endswith(":count")}
        self.delete_own()
        testlib.wait_for(lambda: read().get(self.client.name + ":delete", 0) >= self.deletes, "current statistics")
        found = read()  # the earlier lines of the last reply may have been a second older
        return collections.Counter({name: n for name, n in found.items() if not name.startswith(self.client.name)})

    def slow_commands(self):
        return [value for name, value in self.client.stats("slow").items() if name.endswith(":command")]


def class_of(row):
    protocol = {"META": "meta", "REST": "meta", "BINARY": "binary", "RESP": "resp"}.get(row.surface, "text")
    return "%s:%s" % (protocol, "get_miss" if row.latency == "GET_HIT" else row.latency.lower())


def is_logged(row):
    """The slow log leaves out endless replies and passwords."""
    return "CMD_ENDLESS" not in row.flags and row.grammar != "credentials"


def needs_the_other_node(row):
    """Flushes reach all nodes, and the libraries of functions have n1 as their primary."""
    return (row.needs == "FLUSH" and row.name != "swapdb") or row.name in ("function|load", "function|restore", "function|delete", "function|flush")


def walk(client, entry, primary):
    """Sends every row to ENTRY, with a key of PRIMARY. ENTRY and PRIMARY are pairs of a node and a key that it owns."""
    key, forwarded = primary[1], entry != primary
    observers = {pair: Observer(pair[0], client, pair[1]) for pair in {entry, primary}}
    expected = {pair: observer.counts() for pair, observer in observers.items()}
    rows = [row for row in rows_of(client.name) if row.grammar != "refused" and (not forwarded or "CMD_KEY" in row.flags)]
    rows = [row for row in rows if not (forwarded and "CMD_UNFORWARDED" in row.flags)]
    if observers[entry].client.name == "binary" and not has_debug_commands(entry[0]):
        rows = [row for row in rows if "CMD_DEBUG" not in row.flags]

    def run(row, user, value):
        observers[primary].delete_own()
        observers[entry].client.stats("reset")
        with contextlib.closing(client(entry[0], user)) as c:
            expected[entry].update(filter(None, [client.login_class]))
            if not c.run(row, key, value):
                return None
            # A blocking pop can take several attempts, so its client's node counts it.
            is_blocking_pop = "RESP_BLOCKING" in row.flags and not row.name.startswith("xread")
            expected[entry if is_blocking_pop else primary][class_of(row)] += 1
            expected[primary]["resp:get_miss"] += row.executor in READ_A_SOURCE or row.name == "geosearchstore"
            if forwarded or (entry[0].is_node and needs_the_other_node(row)):
                protocol = "text" if client is Rest else client.name
                expected[entry]["%s:forwarded_%s" % (protocol, "change" if "CMD_WRITE" in row.flags else "read")] += 1
            return observers[entry].slow_commands()

    def logs(row, user, value):
        """A command can be done within the lowest threshold, a microsecond. Then it is not slow."""
        logged = run(row, user, value)
        assert logged is not None, "%s was refused for %s" % (row.symbol, user)
        return row.name in logged or not is_logged(row)

    for row in rows:
        needs = needs_of(row)
        for lacking in needs:
            assert run(row, "no-" + lacking, b"1") is None, "%s was permitted without %s" % (row.symbol, lacking)
        ways = [("-".join(needs) or "watch", b"1"), ("all", b"1"), *([("all", LARGE)] if "CMD_VALUE" in row.flags else [])]
        for user, value in ways:
            testlib.wait_for(lambda: logs(row, user, value), "%s of %s in the slow log" % (row.symbol, user))
    for pair, observer in observers.items():
        found = observer.counts()
        assert found == expected[pair], "not counted: %s; counted in excess: %s" % (expected[pair] - found, found - expected[pair])
    print("%-6s %2d rows%s" % (client.name, len(rows), ", forwarded" if forwarded else ""), flush=True)


def keys_of_two_primaries(entry, other):
    """Neither primary executes such a command as a whole."""
    observer = Observer(entry[0], Redis, entry[1])
    with contextlib.closing(Redis(entry[0], "all")) as client:
        before = observer.counts()
        client.c.call("CONFIG", "RESETSTAT")
        assert client.c.call("MSETNX", entry[1], "1", other[1], "1") in (0, 1)
        assert b"cmdstat_msetnx:calls=1," in client.c.call("INFO", "commandstats")
    assert observer.counts() - before == {"resp:set": 1, "resp:forwarded_change": 1, "resp:other": 2}


def has_debug_commands(node):
    """Asks as a user who may not use them, so that nothing is counted."""
    with testlib.Connection(node.port) as c:
        return c.ask(b"debugtime 0\r\n") != b"ERROR\r\n"


def with_own_key(cluster, number):
    keys = (b"k%d" % n for n in range(100))
    return cluster.nodes[number], next(key for key in keys if cluster.holders(key)[0] == "n%d" % number)


def check_protocol(client, options):
    with testlib.ringcached(options) as node:
        walk(client, (node, b"k"), (node, b"k"))
    # Without replicas no other node can answer a read, however late the primary is.
    with testlib.Cluster(2, [*options, "--replicas=0", "--peer-timeout=30000"]) as cluster:
        first, second = with_own_key(cluster, 0), with_own_key(cluster, 1)
        if FULL:
            walk(client, first, first)
        walk(client, first, second)
        if client is Redis:
            keys_of_two_primaries(first, second)


def main():
    with users_file() as users:
        options = ["-t", "1", "-v", "--scripts", "--users=" + users.name, "--http=127.0.0.1:0", "--slow-threshold=1", "--slow-length=1024"]
        restartable.side_by_side(check_protocol, [(client, options) for client in (Text, Binary, Rest, Redis)])


if __name__ == "__main__":
    main()
