#!/usr/bin/python3
"""Debian's Redis clients and frameworks write through one node of a cluster and read through another.

    redis_clients.py [--only NAME] [--reference PROGRAM]

With --reference, the libraries talk to that redis-server instead, which checks the tests themselves.
"""

import contextlib
import tempfile

import client
import testlib
from redis_setup import CLUSTER, connect, need, redis, reference, run

KEYS = ["key:%d" % n for n in range(60)]  # every node is the primary of some


# ---------------------------------------------------------------- libraries

def redis_py_strings(ports, _):
    one, other = connect(ports[0], client_name="writer"), connect(ports[1])
    assert one.ping() and one.client_getname() == "writer"
    assert other.info("server")["redis_version"].startswith("7.")
    assert one.mset({key: key.upper() for key in KEYS})
    assert other.mget(KEYS + ["none"]) == [key.upper().encode() for key in KEYS] + [None]
    assert {key.decode() for key in other.scan_iter("key:*", count=7)} == set(KEYS)
    assert one.set("lock", "me", nx=True, px=600000) and other.set("lock", "you", nx=True) is None
    assert 0 < other.pttl("lock") <= 600000
    assert one.decrby("count", 3) == -3 and other.incrbyfloat("count", 0.5) == -2.5
    for key in (b"", b"a b\r\n\0", b"k" * 5000):
        assert one.set(key, client.BIG) and other.getdel(key) == client.BIG and one.get(key) is None
    assert all(one.rename(key, "new:" + key) for key in KEYS[:10])
    assert other.exists(*KEYS) == 50 and other.get("new:key:3") == b"KEY:3"
    assert other.dbsize() == len(KEYS) + 2
    assert one.flushdb() and other.dbsize() == 0 and other.mget(KEYS) == [None] * len(KEYS)


def redis_py_transactions(ports, _):
    one, other = connect(ports[0], db=1), connect(ports[1], db=1)
    batch = one.pipeline()
    for key in KEYS:
        batch.incrby(key, 10).expire(key, 600)
    assert batch.execute() == [10, True] * len(KEYS)
    seen = []

    def transfer(pipe):
        seen.append(int(pipe.get(KEYS[0])))
        if len(seen) == 1:
            other.incr(KEYS[0])
        pipe.multi()
        pipe.set(KEYS[0], 0).incrby(KEYS[1], seen[-1])
    one.transaction(transfer, *KEYS[:2])
    assert seen == [10, 11] and other.mget(KEYS[:2]) == [b"0", b"21"]


def redis_py_pubsub(ports, _):
    one, listener = connect(ports[0]), connect(ports[1]).pubsub()

    def heard():
        message = listener.get_message(timeout=testlib.PATIENCE)
        return message["type"], message["channel"], message["data"]
    listener.subscribe("news")
    assert heard() == ("subscribe", b"news", 1)
    assert one.pubsub_numsub("news") == [(b"news", 1)] and one.publish("news", "hello") == 1
    assert heard() == ("message", b"news", b"hello")
    assert one.config_set("notify-keyspace-events", "Ex")
    listener.psubscribe("__keyevent@0__:*")
    assert heard()[0] == "psubscribe"
    assert one.set("brief", "v", px=1)
    testlib.wait_for(lambda: one.get("brief") is None, "an expired key")
    assert heard() == ("pmessage", b"__keyevent@0__:expired", b"brief")
    assert one.config_set("notify-keyspace-events", "")
    listener.close()


def django_cache(ports, _):
    need("django_redis", "python3-django-redis")
    from django.conf import settings
    from django.contrib.sessions.backends.cache import SessionStore
    from django.core.cache import caches
    settings.configure(SECRET_KEY="test", CACHES={
        name: {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://127.0.0.1:%d/2" % port}
        for name, port in zip(("default", "other"), ports)})
    one, other = caches["default"], caches["other"]
    values = {key: {"name": key} for key in KEYS}
    one.set_many(values, timeout=600)
    assert other.get_many(KEYS + ["none"]) == values and 0 < other.ttl(KEYS[0]) <= 600
    assert one.add("views", 1) and not other.add("views", 5) and other.incr("views", 2) == 3
    assert one.touch("views", None) and other.ttl("views") is None
    assert one.delete_pattern("key:1*") == 11 and one.delete_many(KEYS[2:5]) == 3
    assert len(other.keys("key:*")) == len(KEYS) - 14
    session = SessionStore()
    session["user"] = "alice"
    session.create()
    assert other.get(session.cache_key) == {"user": "alice"}
    one.clear()
    assert other.get_many(KEYS + ["views", session.cache_key]) == {}


def phpredis(ports, _):
    run("php-redis", "php", "phpredis_client.php", *ports)


def symfony_cache(ports, _):
    run("php-symfony-cache", "php", "symfony_cache.php", *ports)


def rails_cache(ports, _):
    run("ruby-activesupport", "ruby", "rails_cache.rb", *ports)


def memcached_clients_see_the_same_items(ports, _):
    one = connect(ports[0])
    with testlib.Connection(ports[1]) as other:
        for key in (name.encode() for name in KEYS[:12]):
            assert one.set(key, "7", ex=600) and other.get(key) == b"7"
            assert other.ask(b"incr %s 1\r\n" % key) == b"8\r\n" and one.incr(key) == 9
            assert other.set(key, b"text", flags=16, exptime=600) == b"STORED\r\n"
            assert one.get(key) == b"text" and 0 < one.ttl(key) <= 600
            assert other.ask(b"delete %s\r\n" % key) == b"DELETED\r\n" and one.get(key) is None
        assert connect(ports[0], db=1).set("apart", "v") and other.get(b"apart") is None
        assert other.ask(b"flush_all\r\n") == b"OK\r\n" and connect(ports[0], db=1).get("apart") is None


# ---------------------------------------------------------------- one server

def refuses(connection, error):
    try:
        connection.get("key")
    except error:
        return True
    return False


def tls_and_a_password(directory):
    with open(directory + "/passwords", "w", encoding="ascii") as f:
        f.write("default:first secret\napp:second\n")
    certificate = testlib.certificate()
    tls = {"ssl": True, "ssl_ca_certs": certificate, "ssl_check_hostname": True}
    with testlib.ringcached(["-Y", f.name, "-Z", "-o", "ssl_chain_cert=" + certificate]) as server:
        assert connect(server.port, password="first secret", **tls).set("key", "value")
        assert connect(server.port, username="app", password="second", **tls).get("key") == b"value"
        assert refuses(connect(server.port, **tls), redis.AuthenticationError)
        assert refuses(connect(server.port, password="second", **tls), (redis.AuthenticationError, redis.ResponseError))
        assert refuses(connect(server.port, password="first secret", ssl=False), (redis.ConnectionError, redis.InvalidResponse))


def survive_a_restart(*options):
    items = [(0, b"plain"), (0, b"with space"), (0, b"k" * 1000), (15, b"plain"), (15, b"")]
    with testlib.ringcached(["-m", "64", *options]) as server:
        for db, key in items:
            assert connect(server.port, db=db).set(key, b"%d %s" % (db, key), px=600123)
        assert connect(server.port, db=3).set("flushed", "v") and connect(server.port, db=3).flushdb()
        assert server.stop() == 0, server.output()
        server.start()
        for db, key in items:
            again = connect(server.port, db=db)
            assert again.get(key) == b"%d %s" % (db, key) and again.pttl(key) > 0
        assert [connect(server.port, db=db).dbsize() for db in (0, 3, 15)] == [3, 0, 2]


def memory_file(directory):
    survive_a_restart("-e", directory + "/memory")


def journal(directory):
    survive_a_restart("--data-dir", directory)


def main():
    arguments = testlib.arguments_of(__doc__, reference="")
    libraries = [redis_py_strings, redis_py_transactions, redis_py_pubsub, django_cache, phpredis, symfony_cache, rails_cache]
    if arguments.reference:
        with reference(arguments.reference) as port:
            testlib.tell(libraries, arguments, lambda _: contextlib.nullcontext((port, port)))
        return
    with testlib.Cluster(3, CLUSTER) as cluster:
        cluster.wait_linked()
        ports = [node.port for node in cluster.nodes[:2]]
        testlib.tell([*libraries, memcached_clients_see_the_same_items], arguments, lambda _: testlib.without_tls(*ports))
    for story in (tls_and_a_password, memory_file, journal):
        if testlib.is_selected(story, arguments):
            with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
                story(directory)


main()
