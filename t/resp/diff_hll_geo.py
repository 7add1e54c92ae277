"""t/resp/diff_hll_geo.py: the random commands of diff.py for HyperLogLog and geospatial indexes, and how their replies compare.

Both have keys of their own. Other commands would show a cached count, or print a distance as a score, where servers may differ.
"""

import math

OWN_KEYS = {"hll": [b"visitors", b"visitors:2", b"v" * 300], "geo": [b"places", b"places:2", b"p" * 300]}
DISTANCES = b"distances"  # the destination of STOREDIST

STALE_HEAD = b"HYLL\1" + bytes(10) + b"\x80"
ODD_VALUES = [b"", b"HYLL", b"HYLL\2" + bytes(13), b"HYLL" + bytes(14),
              STALE_HEAD + b"\x83\x83\x7f\xf7", STALE_HEAD + b"\x80\0" * 1490 + b"\x74\x5b", STALE_HEAD + b"\x80\0" * 1600 + b"\x73\x7f",
              b"HYLL" + bytes(11) + b"\x80" + bytes(range(48)) * 256, b"HYLL\1\0\0\0\x2a" + bytes(7) + b"\x7f\xff"]
# Redis keeps a part of a PFADD that fails, so these get one element at a time.
CORRUPT, CORRUPT_VALUES = b"corrupt", [STALE_HEAD + runs for runs in (b"", b"\x60\0", b"\x7f\xfe", b"\x7f\xff\x80")]
UNITS = {"m": 1, "KM": 1000, "ft": 0.3048, "mi": 1609.34}
CENTRES = [(13.4, 52.5), (0, 0), (-70.6, -33.4), (179.99, 10), (-179.99, -66.5), (20, 84.9)]


class HllAndGeo:
    """A part of diff_commands.Round."""

    def choose_region(self):
        self.centre, self.degrees = self.one(CENTRES), self.one([0.0001, 0.05, 3, 100])

    def own_contents(self):
        reads = {"hll": ["GET"], "geo": ["ZRANGE", 0, -1, "WITHSCORES"]}
        return [(reads[name][0], key, *reads[name][1:]) for name in self.types if name in OWN_KEYS for key in OWN_KEYS[name]]

    def of_hll(self, key):
        key = self.one(self.home)
        return self.one([
            lambda: ("PFADD", key, *self.many()),
            lambda: ("PFADD", key, *(self.chance.randbytes(self.chance.randrange(20)) for _ in range(self.one([0, 1, 3, 64, 65, 900, 2500])))),
            lambda: ("PFCOUNT", key),
            lambda: ("PFCOUNT", key, *self.few(self.near)),
            lambda: ("PFMERGE", key, *self.few(self.near)[self.maybe():]),
            lambda: self.one([("GET", key), ("GET", key), ("DEL", key), ("SET", key, self.one(ODD_VALUES)), ("RPUSH", key, 1)]),
            lambda: self.one([("SET", CORRUPT, self.one(CORRUPT_VALUES)), ("PFADD", CORRUPT, self.member()), ("PFCOUNT", CORRUPT), ("PFMERGE", key, CORRUPT)]),
        ])()

    def position(self):
        if self.maybe(0.002):
            return self.one([(181, 0), (0, 85.06), ("x", 0), (0, "nan"), ("inf", 0)])
        east, north = (middle + self.chance.uniform(-self.degrees, self.degrees) for middle in self.centre)
        return (east + 180) % 360 - 180, (north + 85) % 170 - 85

    def extent(self, count):
        unit = self.one(list(UNITS))
        sizes = [self.chance.uniform(0, 3) ** 2 * self.degrees * 40000 / UNITS[unit] for _ in range(count)]
        return (self.one([0, -1, "x", "inf"]) if self.maybe(0.05) else sizes[0], *sizes[1:], "yd" if self.maybe(0.02) else unit)

    def search_options(self, details):
        count = self.one([0, b"x"]) if self.maybe(0.05) else self.one([1, 2, 10, 2**62])
        # In the smallest region, members share positions. Which of them a limit keeps is not specified.
        if self.degrees < 0.001 and count in (1, 2, 10):
            count = 2**62
        limit = ("COUNT", count, *self.optional("ANY"))
        words = self.some([("ASC",), ("DESC",), limit, limit] * 3 + [("ANY",)])
        return words + (self.some([("WITHDIST",), ("WITHHASH",), ("WITHCOORD",)]) if details or self.maybe(0.05) else [])

    def of_geo(self, key):
        key, target = self.one(self.home[:1] + self.home), self.one(self.home[1:])
        area = [self.one([("FROMMEMBER", self.member()), ("FROMLONLAT", *self.position())]),
                self.one([("BYRADIUS", *self.extent(1)), ("BYBOX", *self.extent(2))])]
        area = [word for part in self.chance.sample(area, 1 if self.maybe(0.03) else 2) for word in part]
        name, *circle = self.one([("GEORADIUS", key, *self.position(), *self.extent(1)), ("GEORADIUSBYMEMBER", key, self.member(), *self.extent(1))])
        places = [word for member in self.many() for word in (*self.position(), member)]
        return self.one([
            ("GEOADD", key, *places),
            ("GEOADD", key, *self.some([("NX",), ("XX",), ("CH",)]), *places),
            (self.one(["GEOPOS", "GEOHASH"]), key, *self.many()),
            ("GEODIST", self.near(), self.member(), self.member(), *self.optional(self.extent(1)[1])),
            ("GEOSEARCH", key, *area, *self.search_options(True)),
            (name + self.one(["", "_RO"]), *circle, *self.search_options(True)),
            (name, *circle, *self.search_options(False), *self.one([("STORE", target), ("STOREDIST", DISTANCES)])),
            self.one([("GEOSEARCHSTORE", target, key, *area), ("GEOSEARCHSTORE", DISTANCES, key, *area, "STOREDIST")]) + (*self.search_options(False),),
            self.one([("ZRANGE", DISTANCES, 0, -1, "WITHSCORES")] * 4 + [("SET", target, 1), ("DEL", target), ("GEOADD", key, 180, 85.05112878, "edge")]),
        ])


def same_hll(command, theirs, ours, context):
    """A PFCOUNT in a transaction or a script leaves the cached count stale."""
    a, b = theirs[1] or b"", ours[1] or b""
    return theirs[0] == ours[0] == b"$" and a.startswith(b"HYLL") and a[:8] + a[16:] == b[:8] + b[16:]


def are_close(theirs, ours):
    if isinstance(theirs[1], tuple) and isinstance(ours[1], tuple):
        return theirs[0] == ours[0] and len(theirs[1]) == len(ours[1]) and all(map(are_close, theirs[1], ours[1]))
    try:
        return theirs == ours or theirs[0] == ours[0] and math.isclose(float(theirs[1]), float(ours[1]), rel_tol=1e-12)
    except (TypeError, ValueError):
        return False


def same_distances(command, theirs, ours, context):
    """Redis 7.0 prints a score with 17 digits."""
    return command[1:2] == (DISTANCES,) and are_close(theirs, ours)


def has_same_coordinates(theirs, ours):
    """Redis 8 prints the shortest form of a coordinate. Redis 7 prints the same number with 17 decimals."""
    if isinstance(theirs[1], tuple) and isinstance(ours[1], tuple):
        return theirs[0] == ours[0] and len(theirs[1]) == len(ours[1]) and all(map(has_same_coordinates, theirs[1], ours[1]))
    try:
        return theirs == ours or ours == (theirs[0], (b"%.17f" % float(theirs[1])).rstrip(b"0").rstrip(b"."))
    except (TypeError, ValueError):
        return False


def same_positions(command, theirs, ours, context):
    return context.is_8 and has_same_coordinates(theirs, ours)


def same_search(command, theirs, ours, context):
    """Valkey 9 has its own words for a missing member, and for the shapes, because it has polygons."""
    return same_positions(command, theirs, ours, context) or context.is_valkey and theirs[0] == ours[0] == b"-" and any(
        a in theirs[1] and b in ours[1] for a, b in [(b"does not exist", b"could not decode"), (b"exactly one", b"exactly one")])


HLL_GEO_RULES = {b"GET": same_hll, b"ZRANGE": same_distances, **dict.fromkeys([b"GEOPOS", b"GEORADIUS", b"GEORADIUS_RO"], same_positions),
                 **dict.fromkeys([b"GEOSEARCH", b"GEOSEARCHSTORE", b"GEORADIUSBYMEMBER", b"GEORADIUSBYMEMBER_RO"], same_search)}
