#!/usr/bin/python3
"""doc/redis-profile.md: the cluster of `ringctl init redis` outgrows its primary; protected mode; a redis.conf.

The examples of doc/queues.md and client-failover.md that need that cluster run here too.
"""

import runner
from forms import FULL
from machines import testlib

PORT = 6379


def ask(page, source, address, request, port=PORT):
    """The first line that ADDRESS answers to a REQUEST from the machine SOURCE."""
    with testlib.Connection(page.machines.lab.connect(source, address, port)) as client:
        return client.ask(request)


def wait_for_server(page, number, port):
    def serves():
        try:
            return ask(page, number, "127.0.0.1", b"version\r\n", port)
        except (OSError, EOFError):
            return False
    testlib.wait_for(serves, f"port {port} of machine {number}")


def start(page, port, options):
    page.background(f"ringcached --profile=redis -u ringcached -t 1 -p {port} {options}", on=4)
    wait_for_server(page, 4, port)


def one_server(page):
    start(page, PORT, "")
    page.shell("redis-cli SET greeting hello", on=4)
    page.run("Defaults", on=4)


def protected_mode(page):
    for request in (b"*1\r\n$8\r\nFLUSHALL\r\n", b"flush_all\r\n", b"\x80\x08" + bytes(22)):
        reply = ask(page, 1, "10.0.0.4", request)
        assert reply.startswith(b"-DENIED ") and b"--users" in reply, reply
    assert ask(page, 4, "127.0.0.1", b"*2\r\n$6\r\nEXISTS\r\n$8\r\ngreeting\r\n") == b":1\r\n"

    start(page, 7000, "-B ascii --http=10.0.0.4:9150")
    assert ask(page, 1, "10.0.0.4", b"version\r\n", 7000).startswith(b"SERVER_ERROR DENIED ")
    for path, expected in ((b"/v1/stats", b"DENIED"), (b"/metrics", b" 200 OK")):
        with testlib.Connection(page.machines.lab.connect(1, "10.0.0.4", 9150)) as client:
            client.send(b"GET %s HTTP/1.0\r\n\r\n" % path)
            assert expected in client.rest(), path

    page.shell("echo default:secret >passwords")
    for port, options, expected in ((7001, "--no-protected-mode", b"+PONG"), (7002, "-l 0.0.0.0", b"+PONG"),
                                    (7003, "-l 0.0.0.0 --protected-mode", b"-DENIED"),
                                    (7004, "-Y passwords --protected-mode", b"-NOAUTH")):
        start(page, port, options)
        assert ask(page, 1, "10.0.0.4", b"*1\r\n$4\r\nPING\r\n", port).startswith(expected), options


def peers_ignore_protected_mode(page):
    page.shell("umask 077; echo a secret of sixteen bytes >ringcached.secret")
    for number in (4, 5):
        page.background("ringcached --profile=redis -u root -t 1 -p 7005 --peers=10.0.0.4,10.0.0.5 --secret=ringcached.secret", on=number)
    for number in (4, 5):
        wait_for_server(page, number, 7005)
    testlib.wait_for(lambda: ask(page, 4, "127.0.0.1", b"set a 0 0 1\r\n1\r\n", 7005) == b"STORED\r\n", "a write")
    testlib.wait_for(lambda: ask(page, 5, "127.0.0.1", b"get a\r\n", 7005).startswith(b"VALUE a"), "a read on the other node")
    assert ask(page, 5, "10.0.0.4", b"get a\r\n", 7005).startswith(b"-DENIED ")


def outgrow(page):
    """The passwords have changed since `init`, and must be the current ones afterwards."""
    for user in "app", "ops":
        page.shell(f"openssl rand -hex 20 | ringctl users password {user}")
    page.shell("cli -n 1 LPUSH jobs waiting")
    page.shell("cli MSET one 1 two 2")
    page.run("Outgrow one primary")
    page.run("Move a key or slots")
    assert page.shell("cli -n 1 RPOP jobs").strip() == "waiting"
    assert page.shell("cli -h 10.0.0.3 MGET one two").split() == ["1", "2"]
    if FULL:
        page.run("Add capacity")
        assert page.shell("cli -h 10.0.0.4 MGET one two").split() == ["1", "2"]
    else:
        page.cannot_run("Add capacity", "only in the full form")


def redis_conf(page):
    """The file has the page's users. The server's user is the package's, because Redis may not be installed."""
    path = page.machines.etc(5) / "redis" / "redis.conf"
    path.parent.mkdir()
    path.write_text('save ""\nmaxmemory 64mb\n' + page.text("Users and ACL rules"))
    check, serve = page.text("Use your redis.conf").replace("-u redis", "-u ringcached").splitlines()
    assert "/etc/redis/redis.conf:2" in page.shell(check, on=5)
    page.background(serve, on=5)
    wait_for_server(page, 5, PORT)
    page.run("Users and ACL rules", 1, on=5)


def with_password(page):
    title = "Accept remote clients"
    create, serve = page.text(title).splitlines()
    page.shell(create)
    page.background(serve + " -t 1", on=4)
    wait_for_server(page, 4, PORT)
    page.run(title, 1)


def stop_servers(page):
    for server in page.machines.others:
        server.kill()
        server.wait()


runner.require("/usr/bin/python3 -c 'import redis'", "python3-redis")
with runner.page("doc/redis-profile.md", "doc/placement.md", "doc/client-failover.md#Use Sentinel",
                 "doc/queues.md#Keep every job through a failover", "doc/queues.md#No timeout takes a job") as opened:
    with runner.one_server(opened) as server:
        server.run("Start one server")
        server.substitute("ringctl stats", "ringctl -s 6379 stats")
        server.run("No timeout takes a job")
    one_server(opened)
    protected_mode(opened)
    peers_ignore_protected_mode(opened)
    redis_conf(opened)
    stop_servers(opened)
    with_password(opened)
    stop_servers(opened)
    runner.init_quick_cluster(opened, "redis")
    opened.run("Start three nodes")
    opened.run("Use Sentinel")
    opened.run("Keep every job through a failover")
    runner.on_cluster(opened).run("No timeout takes a job")
    outgrow(opened)
