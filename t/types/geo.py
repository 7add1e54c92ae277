#!/usr/bin/python3
"""Searches of a geospatial index that is large enough for slices agree with a model, on one node and across nodes."""

import math
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import modes
import passwords
import testlib
from resp import Resp

MEMBERS = 12000
CENTRE = (179.9, -40)  # the area crosses the date line
AREA = ("FROMLONLAT", *CENTRE, "BYRADIUS", 90, "km")


def kilometres(a, b):
    """From the chord between the points, unlike the server."""
    def vector(point):
        east, north = map(math.radians, map(float, point))
        return math.cos(north) * math.cos(east), math.cos(north) * math.sin(east), math.sin(north)
    return 2 * 6372.797560856 * math.asin(math.dist(vector(a), vector(b)) / 2)


def load(c, chance):
    """Returns the members in AREA with their distances, nearest first."""
    names = [b"m%d" % n for n in range(MEMBERS)]
    words = [word for name in names for word in ((CENTRE[0] + chance.uniform(179, 181)) % 360 - 180, CENTRE[1] + chance.uniform(-1, 1), name)]
    assert c.call("GEOADD", "k:places", *words) == MEMBERS
    assert c.call("GEOADD", "k:places", *words[:-3], 0, 86, "north").startswith("ERR invalid longitude")
    distances = sorted((kilometres(CENTRE, point), name) for name, point in zip(names, c.call("GEOPOS", "k:places", *names)))
    return {name: distance for distance, name in distances if distance <= 90}


def search(c, model):
    near = list(model)
    assert MEMBERS / 2 < len(near) < MEMBERS
    unsorted = c.call("GEOSEARCH", "k:places", *AREA)
    assert sorted(unsorted) == sorted(near)
    assert c.call("GEOSEARCH", "k:places", *AREA, "DESC") == near[::-1]
    assert c.call("GEOSEARCH", "k:places", *AREA, *["DESC", "ASC"] * 3000, "COUNT", 7) == near[:7]
    assert c.call("GEOSEARCH", "k:places", *AREA, "COUNT", 5000, "ANY", "ASC") == sorted(unsorted[:5000], key=model.get)
    found = c.call("GEORADIUS", "k:places", *CENTRE, 90, "km", "WITHDIST", "COUNT", 4000)
    assert [name for name, _ in found] == near[:4000] and all(abs(float(text) - model[name]) < 0.0001 for name, text in found)
    assert c.pipeline([("MULTI",), ("GEORADIUS", "k:places", *CENTRE, 90, "km", "ASC"), ("EXEC",)])[-1] == [near]


def store(c, model, target):
    assert c.call("SET", target, "old", "EX", 5000) == "OK"
    assert c.call("GEOSEARCHSTORE", target, "k:places", "FROMMEMBER", "nobody", "BYRADIUS", 1, "m").startswith("ERR could not decode")
    assert c.call("GET", target) == b"old"
    assert c.call("GEOSEARCHSTORE", target, "k:places", *AREA, "STOREDIST") == len(model)
    assert c.pipeline([("ZRANGE", target, 0, -1), ("TTL", target)]) == [list(model), -1]
    assert c.call("GEORADIUS", "k:places", *CENTRE, 90, "km", "STORE", "k:ignored", "COUNT", 256, "STORE", target) == 256
    assert c.pipeline([("GEOSEARCH", target, *AREA, "ASC"), ("EXISTS", "k:ignored")]) == [list(model)[:256], 0]
    assert c.call("GEORADIUS", "k:places", *CENTRE, 90, "km", "STORE", "foreign").startswith("NOPERM")
    assert c.pipeline([("GEORADIUS", target, 0, 0, 1, "km", "STORE", target), ("EXISTS", target)]) == [0, 0]


def store_few(c, model, target):
    """With small keys on its own node, a search runs without a transaction."""
    names = list(model)[::1000]
    words = [word for name, point in zip(names, c.call("GEOPOS", "k:places", *names)) for word in (*point, name)]
    assert c.call("GEOADD", "k:few", 0, 0, "far", *words) in (0, len(names) + 1)
    assert c.pipeline([("GEOSEARCHSTORE", target, "k:few", *AREA, "STOREDIST"), ("ZRANGE", target, 0, -1)]) == [len(names), names]
    assert c.call("GEOSEARCHSTORE", target, "k:few", *AREA, "WITHDIST").startswith("ERR GEOSEARCHSTORE is not compatible")
    assert c.call("GEORADIUSBYMEMBER", "k:few", "nobody", 1, "km", "STORE", target).startswith("ERR could not decode")
    assert c.call("ZCARD", target) == len(names)
    assert c.pipeline([("GEORADIUS", "k:few", *CENTRE, 90, "km", "COUNT", 2, "STORE", target), ("GEOSEARCH", target, *AREA, "ASC")]) == [2, names[:2]]


def run(port, chance, targets):
    with Resp(port) as c:
        assert c.call("AUTH", "app", "pw") == "OK"
        model = load(c, chance)
        search(c, model)
        for target in targets:
            store(c, model, target)
            store_few(c, model, target)


def standalone(server, chance):
    with Resp(server.port) as c:  # Redis orders equal distances by the cells that it reads
        assert c.call("AUTH", "app", "pw") == "OK"
        places = -179.990038138, -66.500075576, "centre", -179.989992678, -66.500078729, "east", -179.990078509, -66.500078729, "west"
        assert c.call("GEOADD", "k:tie", *places) == 3
        assert c.call("GEORADIUSBYMEMBER", "k:tie", "centre", 1.98, "m", "ASC") == [b"centre", b"east", b"west"]
    run(server.port, chance, ["k:target"])


def across_nodes(cluster, chance):
    """The client's node is not the primary of the source. There is a destination on each primary."""
    cluster.wait_recovered()
    targets = {cluster.holders(key)[0]: key for key in (b"k:%d" % n for n in range(12))}
    assert len(targets) == (1 if modes.SINGLE else 3)
    run(cluster.nodes[int(cluster.holders(b"k:places")[0][1:]) - 1].port, chance, targets.values())


def main():
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* read\napp %s read,write k:\n" % passwords.hashed("pw"))
        users.flush()
        options = ["--users=" + users.name]
        testlib.tell([standalone, across_nodes], testlib.arguments_of(__doc__),
                     lambda story: testlib.ringcached(options) if story is standalone else testlib.Cluster(3, options))


if __name__ == "__main__":
    main()
