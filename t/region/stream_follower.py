#!/usr/bin/python3
"""How a follower finds, checks and reads its sources: real ones, and some that the test plays."""

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import messages  # noqa: E402
import testlib  # noqa: E402
from certificates import BOTH_USES, DAY, LOOPBACK, Certificates, SecureServer  # noqa: E402
from forms import full_story  # noqa: E402
from messages import DELETE, GREETING, NONE, PING, PONG, PROGRESS, RECORDS, RING, SECOND, SKEW, SUBSCRIBE  # noqa: E402
from passwords import hashed  # noqa: E402
from regions import SILENT, Region, World, parse_stats, pool, sources_in  # noqa: E402


def follower_of(remotes, *options, max_stale="off", **settings):
    """A server of region west with a pool for each remote, which has the name of that remote."""
    return testlib.Server("--region=west", "-t", "1", *("--remote=%s,%s" % remote for remote in remotes.items()),
                          *("--pool=" + pool(name, "deletes", name, max_stale, **settings) for name in remotes), *options, user="root")


def plain(*ports):
    return "servers=%s,tls=no" % ",".join("127.0.0.1:%d" % port for port in ports)


def status(server, name):
    return sources_in(parse_stats(server.stats("regions")))[name, name]


def expect(server, name, state, *words):
    """Until the source NAME is in STATE, with WORDS in its error and in the log."""
    def reached():
        found = status(server, name)
        return found["state"] == state and all(word in found["error"] for word in words) and found
    found = testlib.wait_for(reached, lambda: "%s %s %s: %s" % (name, state, words, status(server, name)))
    for word in words:
        server.wait_output(word)
    return found


class Source:
    """A port on which the test plays a node of the region NAME."""

    def __init__(self, name, address=("127.0.0.1", 0)):
        self.name = name.encode()
        self.listener = socket.create_server(address)
        self.listener.settimeout(testlib.PATIENCE)
        self.port = self.listener.getsockname()[1]
        self.sending = threading.Lock()

    def is_called(self):
        return bool(select.select([self.listener], [], [], 0)[0])

    def accept(self, reply=b"CHANGES 1\r\n"):
        """Skips the connections that the follower has given up."""
        def is_waiting():
            self.c = testlib.Connection(self.listener.accept()[0])
            assert self.c.line() == b"changes %s databases\r\n" % self.name
            return not select.select([self.c.socket], [], [], 0)[0]
        testlib.wait_for(is_waiting, "a follower that waits")
        self.c.send(reply)
        return self

    def greet(self, serial=1, ahead=0, **more):
        self.send(GREETING, serial, time.time_ns() + ahead, messages.greeting(**{"region": self.name, "prefix": self.name + b":", **more}))
        return self

    def send(self, *message):
        with self.sending:
            self.c.send(messages.message(*message))

    @contextlib.contextmanager
    def answering_pings(self):
        """A follower hangs up on a source that is silent for two seconds, which a slow step of a story can take."""
        def answer():
            while not done.is_set():
                if self.c.buffer or select.select([self.c.socket], [], [], 0.05)[0]:
                    if (m := messages.receive(self.c)).type == PING:
                        self.send(PONG, m.number, time.time_ns())
        done, thread = threading.Event(), threading.Thread(target=answer, daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def subscription(self):
        while (m := messages.receive(self.c)).type == PING:
            self.send(PONG, m.number, time.time_ns())
        assert m.type == SUBSCRIBE, m
        self.number = m.number
        return m

    def progress(self):
        self.send(PROGRESS, self.number, time.time_ns() - SKEW)


def what_a_greeting_can_get_wrong(*_):
    def after_subscribing(kind, value, body=b""):
        return lambda s: s.send(kind, s.accept().greet().subscription().number, value, body)

    later = time.time_ns() + 3600 * SECOND
    many = messages.record(DELETE, b"bomb:1", 1) * 40000
    cases = {
        "noise": (lambda s: s.accept(b"\x1b[2J\xff\r\n"), '"?[2J?"'),
        "newer": (lambda s: s.accept(b"CHANGES 2\r\n"), "upgrade this region"),
        "name": (lambda s: s.accept().greet(region=b"so\nuth"), "belongs to region so?uth, not name"),
        "own": (lambda s: s.accept().greet(region=b"west"), "this region itself"),
        "prefix": (lambda s: s.accept().greet(prefix=b"p:"), "has prefix=p: for pool prefix, but this region has prefix=prefix:"),
        "share": (lambda s: s.accept().greet(share=messages.VALUES), "has share=values"),
        "chain": (lambda s: s.accept().greet(follow=[b"west", b"north"]), "add north to follow="),
        "ahead": (lambda s: s.accept().greet(ahead=3600 * SECOND), "ms ahead of this node's, and the limit"),
        "behind": (lambda s: s.accept().greet(ahead=-3600 * SECOND), "ms behind"),
        "progress": (after_subscribing(PROGRESS, later), "sent a time"),
        "record": (after_subscribing(RECORDS, 0, messages.record(DELETE, b"record:1", later)), "sent a time"),
        "cut": (after_subscribing(RECORDS, 0, messages.record(DELETE, b"cut:1", 1)[:-1]), "invalid message"),
        "bomb": (after_subscribing(RECORDS, len(many), messages.compress(many)), "invalid message"),
        "foreign": (after_subscribing(RECORDS, 0, messages.record(DELETE, b"other:1", 1)), "was rejected"),
        # The last, so that no timeout comes between its two refusals.
        "old": (lambda s: s.accept(b"ERROR\r\n"), "a release without regions"),
    }
    sources = {name: Source(name) for name in cases}
    with follower_of({name: plain(source.port) for name, source in sources.items()}) as server:
        for name, (play, words) in cases.items():
            play(sources[name])
            offset = expect(server, name, "refused", "127.0.0.1:%d" % sources[name].port, words)["clock_offset_ms"]
            assert round(offset / 3600e3) == {"ahead": 1, "behind": -1}.get(name, 0), (name, offset)
        sources["old"].accept(b"ERROR\r\n").accept().greet().subscription()
        sources["old"].progress()
        assert expect(server, "old", "streaming")["error"] == "none"
        assert server.output().count('it replied "ERROR"') == 1


def members_are_discovered(*_):
    proxy, again, hidden, unlisted = (Source("east") for _ in range(4))
    cluster = {"epoch": 1, "members": [(1, b"127.0.0.1", hidden.port), (2, b"localhost", unlisted.port)]}
    with follower_of({"east": plain(proxy.port, again.port)}, redelete="3s") as server:
        c = server.connect()
        steps, redelete = messages.subscription_of(proxy.accept().greet(steps=[(RING // 2, 0)], **cluster).subscription())
        assert [end for end, _ in steps] == [RING // 2, RING] and steps[1][1] == NONE and redelete == 3, steps
        assert again.accept().greet(steps=[(RING // 2, 0)], **cluster).c.rest() == b""
        proxy.progress()
        unlisted.accept().greet(node=2, steps=[(RING // 2, NONE), (RING, 0)], **cluster).subscription()
        assert status(server, "east")["state"] != "streaming"
        unlisted.progress()
        testlib.wait_for(lambda: proxy.progress() or unlisted.progress() or status(server, "east")["state"] == "streaming", "all ranges")

        # Records of the subscription before a greeting no longer count.
        old = proxy.number
        assert proxy.greet(serial=2, **cluster).subscription().value == 2
        assert c.set(b"east:old", b"1") == c.set(b"east:new", b"1") == b"STORED\r\n"
        proxy.send(RECORDS, old, 0, messages.record(DELETE, b"east:old", time.time_ns()))
        records = messages.record(DELETE, b"east:new", time.time_ns())
        proxy.send(RECORDS, proxy.number, len(records), messages.compress(records))
        testlib.wait_for(lambda: c.get(b"east:new") is None, "the delete")
        assert c.get(b"east:old") is not None and not hidden.is_called()

        assert c.ask(b"pools set east redelete=5s\r\n") == b"OK\r\n"
        assert messages.subscription_of(proxy.subscription())[1] == 5
        assert c.ask(b"pools set east follow=none\r\n") == b"OK\r\n"
        proxy.c.rest()
        unlisted.c.rest()


@full_story
def a_name_gets_another_address(*_):
    """The follower has an /etc/hosts of its own, and no name server."""
    if subprocess.run(["unshare", "-m", "true"], check=False, stderr=subprocess.DEVNULL).returncode != 0:
        return print("skipped: no mount namespaces")
    old = Source("east")
    new = Source("east", ("127.0.0.2", old.port))
    with tempfile.NamedTemporaryFile("w") as hosts:
        class Follower(testlib.Server):
            def command(self):
                script = 'mount --bind %s /etc/hosts && mount --bind /dev/null /etc/resolv.conf && exec "$0" "$@"' % hosts.name
                return ["unshare", "-m", "sh", "-c", script, *super().command()]

        def point(address):
            os.pwrite(hosts.fileno(), b"127.0.0.1 localhost\n%s east.test\n" % address, 0)

        os.chmod(hosts.name, 0o644)
        point(b"127.0.0.1")
        with Follower("--region=west", "--remote=east,servers=east.test:%d,tls=no" % old.port, "--pool=" + pool("east", "deletes", "east", "off")) as server:
            for node, source in enumerate((old, new), 1):
                source.accept().greet(node=node).subscription()
                testlib.wait_for(lambda source=source: source.progress() or status(server, "east")["state"] == "streaming", "the stream")
                point(b"127.0.0.2")  # and the old address falls silent


@full_story
def a_fast_source_has_to_wait(*_):
    source, batch, batches = Source("east"), 15000, 200
    with follower_of({"east": plain(source.port)}) as server:
        source.accept().greet().subscription()
        records = messages.record(DELETE, b"east:" + b"k" * 15, time.time_ns()) * batch
        before, most = server.rss(), 0
        source.c.send(messages.message(RECORDS, source.number, len(records), messages.compress(records)) * batches)

        def is_applied():
            nonlocal most
            most = max(most, server.rss())
            source.progress()
            return status(server, "east")["changes"] == batch * batches
        testlib.wait_for(is_applied, lambda: status(server, "east"))
        assert most - before < len(records) * batches / 2 or testlib.is_sanitized(), most - before


@full_story
def sidecars_are_tolerated_and_a_second_server_is_not(*_):
    east = Region("east", 3, [pool("east", "deletes")])
    options = ["--region=two", "--pool=" + pool("two", "deletes")]
    with World(east), testlib.sidecar_of(east) as sidecar, testlib.Server(*options) as one, testlib.Server(*options) as other:
        with follower_of({"east": plain(sidecar.port, east.nodes[1].port), "two": plain(one.port, other.port)}) as server:
            expect(server, "east", "streaming")
            server.wait_output("list only one cluster or one standalone server")
            assert "cannot follow region east" not in server.output()


@full_story
def a_node_without_its_options_says_so(*_):
    east = Region("east", 1, [pool("east", "deletes")])
    west = Region("west", 3)
    with World(east, west):
        node = west.nodes[2]
        command = b"pools set east prefix=east: share=deletes follow=east max-stale=off\r\n"
        testlib.wait_for_reply(lambda: node.connect().ask(command), b"OK\r\n", "the pool")
        for option, words in (("--remote=", "this node has no remote east"), ("--region=", "this node has no region name")):
            west.stop_node(node)
            node.options = [word for word in node.options if not word.startswith(option)]
            west.start_node(node)
            expect(node, "east", "refused", words)


def logins_and_certificates(*_):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as folder, contextlib.ExitStack() as stack:
        def source(server):
            return stack.enter_context(server).ports()

        def secret(name, text):
            os.chmod(certs.write(name, text), 0o600)
            return certs.file(name)

        def secure(port, login="right", ca="ca", more=""):
            return "servers=127.0.0.1:%d,ca=%s%s%s" % (port, certs.file(ca + ".pem"), ",user=" + certs.file(login) if login else "", more)

        certs = Certificates(folder)
        certs.make_alone("alone")
        certs.issue("expired", BOTH_USES, LOOPBACK, start=-2 * DAY, end=-DAY)
        for name, text in {"right": "follower:two words", "wrong": "follower:no", "reader": "reader:two words"}.items():
            secret(name, text + "\n")
        users = certs.write("users", "follower {0} follow\nreader {0} read,write\n".format(hashed("two words")))
        small = ["-t", "1", "-m", "16"]
        tls, mutual, notls = source(SecureServer(["127.0.0.1", "mtls:127.0.0.1", "notls:127.0.0.1"], *certs.options(), *small, "--users=" + users,
                                                 "--region=wrong", "--pool=" + pool("wrong", "deletes")))
        expired = source(SecureServer(["127.0.0.1"], *certs.options(name="expired"), *small))[0]
        nameless = source(SecureServer(["127.0.0.1"], *certs.options(), *small))[0]
        closed = source(SecureServer(["127.0.0.1"], *certs.options(), *small, "-X"))[0]
        cases = {
            "wrong": (secure(tls, "wrong"), "refused", "wrong name or password"),
            "reader": (secure(tls, "reader"), "refused", "does not permit user reader"),
            "nobody": (secure(tls, None), "refused", "requires a login"),
            "unshared": (secure(tls), "refused", "does not share a pool unshared"),
            "untrusted": (secure(tls, ca="alone"), "refused", "untrusted certificate"),
            "misnamed": (secure(tls, more=",tls-name=elsewhere"), "refused", "not valid for the host name elsewhere"),
            "expired": (secure(expired), "refused", "certificate has expired"),
            "anonymous": (secure(mutual), "refused", "requires a client certificate"),
            "selfmade": (secure(mutual, more=",cert=%s,key=%s" % (certs.file("alone.pem"), certs.file("alone.key"))),
                         "refused", "rejected the client certificate"),
            "notls": (secure(notls), "refused", "does not use TLS"),
            "plain": (plain(tls), "down", "remove tls=no"),
            "nameless": (secure(nameless), "refused", "start it with --region"),
            "closed": (secure(closed), "refused", "-X"),
            "absent": (plain(testlib.free_ports(1)[0]), "down", "Connection refused"),
        }
        with follower_of({name: remote for name, (remote, _, _) in cases.items()}) as server:
            for name, (_, state, words) in cases.items():
                expect(server, name, state, words)
            secret("wrong", "follower:two words\n")
            server.process.send_signal(signal.SIGHUP)
            expect(server, "wrong", "streaming")
            assert "two words" not in server.output()


def delete_everywhere(source, follower, keys):
    c = follower.connect()
    assert all(c.set(key, b"1") == b"STORED\r\n" for key in [*keys, b"pages:kept"])
    assert source.connect().ask(b"".join(b"delete %s noreply\r\n" % key for key in keys) + b"mn\r\n") == b"MN\r\n"
    testlib.wait_for_value(lambda: c.ask(b"get %s\r\n" % b" ".join(keys), b"END\r\n"), b"END\r\n", "the deleted keys")
    assert c.get(b"pages:kept") is not None


@full_story
def a_standalone_server_and_a_cluster_follow_each_other(*_):
    east = Region("east", 3, [pool("pages", "deletes", "west", "60s")], ["--ring=slots"], tls=True, users=True)
    west = Region("west", 1, [pool("pages", "deletes", "east", "60s")], tls=True, users=True)
    world = World(east, west)
    west.remotes = [east.as_remote([east.ports[0][0]])]
    with world:
        before = world.wait_settled()
        for source, follower in ((east, west), (west, east)):
            delete_everywhere(source, follower, [b"pages:%s%d" % (source.name.encode(), i) for i in range(200)])
        assert west.total("changes") == east.total("changes") == 200
        east.kill_node(east.nodes[0])
        east.wait_state("streaming")
        world.wait_settled()
        delete_everywhere(east, west, [b"pages:later%d" % i for i in range(200)])
        world.expect_no_flush(before)


@full_story
def a_listed_member_is_not_called_directly(*_):
    east = Region("east", 3, [pool("pages", "deletes")])
    west = Region("west", 1, [pool("pages", "deletes", "east", "60s")])
    with World(east, west, delay=0.01) as world:
        before = world.wait_settled()
        world.cut(node=east.nodes[1], how=SILENT)
        west.wait_state("down")
        time.sleep(3)
        found = west.nodes[0].source("pages", "east")
        assert found["state"] == "down" and "east1 at 127.0.0.1" in found["error"], found
        world.heal()
        world.expect_no_flush(before)


@full_story
def clusters_need_the_same_ring(*_):
    source = Source("pages")
    west = Region("west", 3, [pool("pages", "deletes", "pages", "off")])
    west.remotes.append("pages," + plain(source.port))
    with World(west):
        for kind, words in ((0x80, "has the ring native+hash-tags, but this region has native"), (0x100 << 3, "other grouped databases (3)")):
            def refused(kind=kind, words=words):
                with contextlib.suppress(EOFError, *testlib.HUNG_UP):
                    source.accept().greet(epoch=1, kind=kind)
                return words in west.nodes[0].source("pages", "pages")["error"]
            testlib.wait_for(refused, west.output)


if __name__ == "__main__":
    testlib.tell([what_a_greeting_can_get_wrong, members_are_discovered, logins_and_certificates, a_standalone_server_and_a_cluster_follow_each_other,
                  a_listed_member_is_not_called_directly, clusters_need_the_same_ring, a_fast_source_has_to_wait, a_node_without_its_options_says_so,
                  sidecars_are_tolerated_and_a_second_server_is_not, a_name_gets_another_address], testlib.arguments_of(__doc__),
                 lambda _: contextlib.nullcontext())
