#!/usr/bin/python3
"""Strings that grow in place in several databases follow a model, across restarts and while the index grows.

    edited_restart.py [--seed N]
"""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp

DATABASES = (0, 1, 15)
NAMES = [b"a", b"b", b"{tag}c", b"long" * 200]
LONGEST = 600000
ROUNDS, WRITES, FILLERS = 4, 250, 12000


def write(c, chance, model, db):
    """Makes one random write in the selected database DB."""
    name, other = chance.choice(NAMES), chance.choice(DATABASES)
    value, part = model[db].get(name, b""), chance.randbytes(1 + chance.randrange(100000 >> chance.randrange(14)))
    at = chance.randrange(len(value) + len(part))
    verb = "DEL" if len(value) > LONGEST else chance.choice(["APPEND", "SETRANGE", "SETBIT"] * 3 + ["MOVE", "PEXPIRE"])
    if verb == "APPEND":
        model[db][name] = value + part
        assert c.call(verb, name, part) == len(model[db][name])
    elif verb == "SETRANGE":
        model[db][name] = value[:at].ljust(at, b"\0") + part + value[at + len(part):]
        assert c.call(verb, name, at, part) == len(model[db][name])
    elif verb == "SETBIT":
        value = value.ljust(at + 1, b"\0")
        model[db][name] = value[:at] + bytes([value[at] | 1]) + value[at + 1:]
        assert c.call(verb, name, 8 * at + 7, 1) == value[at] & 1
    elif verb == "PEXPIRE":
        assert c.call(verb, name, 10000123) == (name in model[db])
    elif verb == "DEL":
        assert c.call(verb, name) == 1
        del model[db][name]
    elif other != db:
        moves = name in model[db] and name not in model[other]
        assert c.call(verb, name, other) == moves
        if moves:
            model[other][name] = model[db].pop(name)


def fill(c, model, db, prefix, count):
    keys = {b"%s:%d" % (prefix, n): b"filler" for n in range(count)}
    model[db].update(keys)
    assert c.pipeline([("SELECT", db), ("MSET", *[word for pair in keys.items() for word in pair])]) == ["OK", "OK"]


def scan_while_growing(c, model, db, large, prefix):
    """The database LARGE gets new keys between the steps."""
    cursor, found = 0, []
    for step in range(FILLERS):
        fill(c, model, large, b"%s:%d" % (prefix, step), FILLERS // 10 if step < 10 else 1)
        _, (cursor, keys) = c.pipeline([("SELECT", db), ("SCAN", cursor, "COUNT", 2)])
        found += keys
        if int(cursor) == 0:
            break
    assert sorted(found) == sorted(model[db]), db


def compare(c, model):
    for db in DATABASES:
        assert c.pipeline([("SELECT", db), ("DBSIZE",)]) == ["OK", len(model[db])]
        assert sorted(c.call("KEYS", "*")) == sorted(model[db]), db
        for name in NAMES:
            assert c.call("GET", name) == model[db].get(name), (db, name)


def one_round(server, chance, model, number):
    large, small = DATABASES[number % 2], DATABASES[1 - number % 2]
    with Resp(server.port) as c:
        compare(c, model)
        assert c.pipeline([("SELECT", small), ("FLUSHDB",)]) == ["OK", "OK"]
        model[small].clear()
        fill(c, model, small, b"few", 20)
        scan_while_growing(c, model, small, large, b"many%d" % number)
        for _ in range(WRITES):
            db = chance.choice(DATABASES)
            assert c.call("SELECT", db) == "OK"
            write(c, chance, model, db)
        compare(c, model)


def restart_with(option, chance):
    model = {db: {} for db in DATABASES}
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        for number in range(ROUNDS):
            with testlib.ringcached(["-m", "256", "-t", "2", "-o", "hashpower=12", option, directory + "/items"]) as server:
                one_round(server, chance, model, number)
                assert server.stats()["evictions"] == "0"
                assert server.stop() == 0


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__)
    for kept_by in ("--memory-file", "--data-dir"):
        restart_with(kept_by, arguments.chance)
