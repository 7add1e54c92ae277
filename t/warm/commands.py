#!/usr/bin/python3
"""--warm-from with a healthy old pool: every command acts as if the old pool's items were in the cache, on a single node and through
any node of a cluster. No write, delete or flush is undone by a fetch."""

import base64
import http.client
import os
import struct
import tempfile
import threading

from oldpool import PATIENT, PATIENT_NODES, OldServer, expect, names, testlib, wait_state, warm_from
from forms import sized

LARGE = b"L" * 300000


def binary(opcode, key, extras=b"", value=b""):
    return struct.pack(">BBHBxHIIQ", 0x80, opcode, len(key), len(extras), 0, len(extras + key + value), 0, 0) + extras + key + value


def binary_reply(c):
    """The status, and what follows the extras."""
    extras, status, size = struct.unpack(">4xBxHI12x", c.exactly(24))
    return status, c.exactly(size)[extras:]


def a_miss_is_fetched_with_flags_and_ttl(cache, old):
    with testlib.Connection(old.port) as o:
        for key in names(b"ttl", 6):
            expect(o.set(key, b"value", 4294967295, 5000), b"STORED\r\n")
        expect(o.ask(b"ms invalidated 1\r\nx\r\nmd invalidated I\r\nmg vivified N90\r\nmn\r\n", b"MN\r\n")[:8], b"HD\r\nHD\r\n")
    old.put(names(b"large", 4), LARGE)
    old.put([b"oversized"], b"x" * (3 << 19))
    old.put([b"empty"], b"")
    c = cache.connect()
    for key in names(b"ttl", 6):
        _, _, flags, ttl = c.ask(b"mg %s v f t\r\n" % key).split()
        assert flags == b"f4294967295" and 4000 < int(ttl[1:]) <= 5000 and c.line() == b"value\r\n", (flags, ttl)
        expect(old.get(key), b"value")
    expect(c.ask(b"get invalidated vivified oversized nowhere empty\r\n", b"END\r\n"), b"VALUE empty 0 0\r\n\r\nEND\r\n")
    for key in names(b"large", 4):
        expect(c.get(key), LARGE)
    fetches = cache.stats("warm")["fetches"]
    expect(c.ask(b"mg empty t\r\n"), b"HD t-1\r\n")
    expect(cache.stats("warm")["fetches"], fetches)


def writes_see_the_old_item_and_delete_it(cache, old):
    """Each row is a request for a key whose old value is 10, its reply, and the value afterwards."""
    rows = (
        (b"set K 0 0 1\r\nx", b"STORED", b"x"),
        (b"set K 0 0 %d\r\n%s" % (len(LARGE), LARGE), b"STORED", LARGE),
        (b"set K 0 -1 1\r\nx", b"STORED", None),
        (b"set K 0 0 1100000\r\n" + b"x" * 1100000, b"SERVER_ERROR object too large for cache", None),
        (b"add K 0 0 1\r\nx", b"NOT_STORED", b"10"),
        (b"replace K 0 0 1\r\nx", b"STORED", b"x"),
        (b"append K 0 0 1\r\nx", b"STORED", b"10x"),
        (b"prepend K 0 0 %d\r\n%s" % (len(LARGE), LARGE), b"STORED", LARGE + b"10"),
        (b"cas K 0 0 1 0\r\nx", b"EXISTS", b"10"),
        (b"incr K 5", b"15", b"15"),
        (b"touch K -1", b"TOUCHED", None),
        (b"gat -1 K", b"VALUE K 0 2\r\n10\r\nEND", None),
        (b"delete K", b"DELETED", None),
        (b"delete K noreply\r\nget K", b"END", None),
        (b"get K\r\nset K 0 0 1\r\nx\r\ndelete K\r\nget K", b"VALUE K 0 2\r\n10\r\nEND\r\nSTORED\r\nDELETED\r\nEND", None),
        (b"ms K 1 ME\r\nx", b"NS", b"10"),
        (b"ms K 1 C0\r\nx", b"EX", b"10"),
        (b"ma K N0 J7 v", b"VA 2\r\n11", b"11"),
        (b"mg K N30 v", b"VA 2\r\n10", b"10"),
        (b"md K", b"HD", None),
    )
    c = cache.connect()
    for number, (request, reply, value) in enumerate(rows):
        keys = names(b"row%d:" % number, 6)
        old.put(keys, b"10")
        for key in keys:
            expect(c.ask(request.replace(b" K", b" " + key) + b"\r\nmn\r\n", b"MN\r\n"), reply.replace(b" K", b" " + key) + b"\r\nMN\r\n")
            expect((request, old.get(key), c.get(key)), (request, None, value))


def long_pipelines_and_multi_gets_keep_their_order(cache, old):
    keys = names(b"many", 1500)
    old.put(keys[::2])
    c = cache.connect()

    def values(some):
        return b"".join(b"VALUE %s 0 3\r\nold\r\n" % key for key in some[::2]) + b"END\r\n"
    expect(c.ask(b"get %s\r\ngat 100 %s\r\nmn\r\n" % (b" ".join(keys[:500]), b" ".join(keys[500:1000])), b"MN\r\n"),
           values(keys[:500]) + values(keys[500:1000]) + b"MN\r\n")
    expect(c.ask(b"".join(b"append %s 0 0 1\r\n!\r\nmg %s v\r\n" % (key, key) for key in keys[1000:]) + b"mn\r\n", b"MN\r\n"),
           b"STORED\r\nVA 4\r\nold!\r\nNOT_STORED\r\nEN\r\n" * 250 + b"MN\r\n")
    with testlib.Connection(old.port) as o:
        expect(o.ask(b"get %s\r\n" % b" ".join(keys), b"END\r\n"), values(keys[:500]))


def a_client_that_stops_sending_is_still_served(cache, old):
    keys = names(b"last", 6)
    old.put(keys)
    if not testlib.SPEAKS_TLS:
        c = cache.connect()
        c.send(b"".join(b"delete %s\r\n" % key for key in keys))
        expect(c.finish(), b"DELETED\r\n" * len(keys))


def binary_keys_may_hold_any_byte(cache, old):
    c = cache.connect()
    for key in names(b"a b\r\n\0", 6):
        coded = base64.b64encode(key)
        with testlib.Connection(old.port) as o:
            expect(o.ask(b"ms %s 2 b\r\n10\r\n" % coded), b"HD\r\n")
            c.send(binary(0x00, key) + binary(0x05, key, struct.pack(">QQI", 1, 77, 0)) + binary(0x04, key) + binary(0x00, key))
            expect([binary_reply(c) for _ in range(4)], [(0, b"10"), (0, struct.pack(">Q", 11)), (0, b""), (1, b"Not found")])
            expect(o.ask(b"mg %s b\r\n" % coded)[:2], b"EN")


def concurrent_increments_lose_nothing(cache, old):
    keys = names(b"counter", 100)
    old.put(keys, b"100")
    clients = [cache.connect() for _ in range(4)]
    threads = [threading.Thread(target=lambda c=c: [c.ask(b"incr %s 1\r\n" % key) for key in keys]) for c in clients]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    expect({clients[0].get(key) for key in keys}, {b"104"})


def a_fetch_in_flight_undoes_nothing(cache, old):
    """The last story, because the flush ends warming."""
    for number, (request, reply, value) in enumerate(((b"set K 0 0 3\r\nnew", b"STORED", b"new"), (b"delete K", b"DELETED", None),
                                                      (b"flush_all", b"OK", None))):
        key = b"flight%d" % number
        old.put([key])
        reader, writer, other = cache.connect(), cache.connect(), cache.connect()
        with old.standing_still():
            reader.send(b"get %s\r\n" % key)
            expect(other.ask(b"mn\r\n"), b"MN\r\n")
            writer.send(request.replace(b"K", key) + b"\r\n")
            first = writer.line() if request == b"flush_all" else None
        expect(first or writer.line(), reply + b"\r\n")
        assert reader.read_value() in (b"old", value, None)
        expect(other.get(key), value)
    expect(old.get(key), b"old")


STORIES = (a_miss_is_fetched_with_flags_and_ttl, writes_see_the_old_item_and_delete_it, long_pipelines_and_multi_gets_keep_their_order,
           a_client_that_stops_sending_is_still_served, binary_keys_may_hold_any_byte, concurrent_increments_lose_nothing,
           a_fetch_in_flight_undoes_nothing)


def tell(cache, old):
    for story in STORIES:
        print(story.__name__, flush=True)
        story(cache, old)


def rest_and_metrics():
    port = testlib.free_ports(1)[0]

    def ask(method, path, body=None):
        context = testlib.tls_context(port)
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=context) if context else http.client.HTTPConnection("127.0.0.1", port)
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read()
    with OldServer() as old, testlib.ringcached([warm_from(old), *PATIENT, "--warm-max-ttl=500", "--http=127.0.0.1:%d" % port]) as cache:
        old.put([b"read", b"written", b"deleted"])
        expect(ask("GET", "/v1/cache/read"), (200, b"old"))
        assert 0 < int(cache.connect().ask(b"mg read t\r\n")[4:]) <= 500
        assert ask("PUT", "/v1/cache/written", b"new")[0] < 300 and ask("DELETE", "/v1/cache/deleted")[0] < 300
        expect([old.get(b"written"), old.get(b"deleted"), ask("GET", "/v1/cache/deleted")[0]], [None, None, 404])
        metrics = testlib.wait_for(lambda: [line for line in ask("GET", "/metrics")[1].decode().splitlines() if "_warm_" in line], "metrics")
        for line in ("hits_total 2", "fetches_total 3", "invalidations_total 2", "servers_stopped 0", 'up{server="%s"} 1' % old.address):
            assert "ringcache_warm_" + line in metrics, line
        assert any(line.startswith("ringcache_warm_hit_ratio 0.") for line in metrics)
        old.put([b"flushed"])
        expect([ask("DELETE", "/v1/prefixes/flush")[0], ask("GET", "/v1/cache/flushed")[0]], [204, 404])


def permissions_also_guard_the_old_pool():
    with OldServer() as old, tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "users")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
            f.write("* read,write mine:\n")
        with testlib.ringcached([warm_from(old), *PATIENT, "--users=" + path]) as cache:
            old.put([b"mine:1", b"mine:2", b"other"])
            c = cache.connect()
            for request in (b"delete other", b"gat 1 other", b"flush_all", b"warm resume all"):
                assert b"not permitted" in c.ask(request + b"\r\n"), request
            expect([c.ask(b"delete mine:1\r\n"), c.get(b"mine:2")], [b"DELETED\r\n", b"old"])
            expect([old.get(b"mine:1"), old.get(b"other")], [None, b"old"])


def main():
    for driver in sized(["--io=auto"], ["--io=auto", "--io=event"]):
        with OldServer("-I", "2m") as old, testlib.ringcached([warm_from(old), *PATIENT, "-t", "3", driver]) as cache:
            tell(cache, old)
    # These stories expect hits, and a replica that answers for a slow primary does not fetch.
    with OldServer("-I", "2m") as old, testlib.Cluster(3, [warm_from(old), *PATIENT_NODES, "-t", "2", "--replicas=0"]) as cache:
        cache.wait_linked()
        wait_state(cache.nodes, old, "warming")
        tell(cache, old)
        wait_state(cache.nodes, old, "stopped")
    rest_and_metrics()
    permissions_also_guard_the_old_pool()


main()
