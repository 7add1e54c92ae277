"""t/cli/test_users.py: --users with the real program: what each user may do, in each protocol, at one node and at three; files that change; and
ringctl users, which writes them."""

import base64
import contextlib
import http.client
import os
import re
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import sized  # noqa: E402
import timing  # noqa: E402
from passwords import hashed  # noqa: E402

GROUPS = ["read", "write", "flush", "dump", "watch", "administer", "follow"]
REFUSED = b"CLIENT_ERROR not permitted\r\n"
FAILURE = b"CLIENT_ERROR authentication failure\r\n"
TABLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "proto", "tbl")

# For each command of the table: requests, and the groups that they need. Those of text end where their answer does, by an mn behind them.
TEXT = {
    "GET": [("get k", "read"), ("get k l m", "read")],
    "GETS": [("gets k", "read")],
    "GAT": [("gat 0 k", "read write")],
    "GATS": [("gats 0 k l", "read write")],
    "SET": [("set k 0 0 1\r\n1", "write"), ("set k 0 0 1 noreply\r\n1", "write"), ("set k 0 0 50000\r\n" + "v" * 50000, "write"),
            ("set k 0 0 3000000\r\n" + "v" * 3000000, "write")],
    "ADD": [("add k 0 0 1\r\n1", "write")],
    "REPLACE": [("replace k 0 0 1\r\n1", "write")],
    "APPEND": [("append k 0 0 1\r\n1", "write")],
    "PREPEND": [("prepend k 0 0 1\r\n1", "write")],
    "CAS": [("cas k 0 0 1 1\r\n1", "write")],
    "INCR": [("incr k 1", "write")],
    "DECR": [("decr k 1", "write")],
    "TOUCH": [("touch k 0", "write")],
    "DELETE": [("delete k", "write"), ("delete k noreply", "write")],
    "MG": [("mg k v", "read"), ("mg aw== b v k q", "read"), ("mg k T30 v", "read write"), ("mg k N30 v", "read write")],
    "MS": [("ms k 1\r\n1", "write"), ("ms k 1 q\r\n1", "write")],
    "MD": [("md k", "write"), ("md k q", "write")],
    "MA": [("ma k", "write")],
    "MN": [("mn", "")],
    "ME": [("me k", "read")],
    "RESTORE": [("restore k 0 0 1\r\n1", "write")],
    "VERSION": [("version", "")],
    "VERBOSITY": [("verbosity 1", "administer")],
    "SLOW_THRESHOLD": [("slow_threshold 0", "administer")],
    "STATS": [("stats", ""), ("stats settings", ""), ("stats reset", "administer"), ("stats detail off", "administer"), ("stats detail dump", "dump"),
              ("stats cachedump 1 1", "dump"), ("stats hotkeys", "dump"), ("stats slow", "dump"), ("stats bigkeys", "dump"),
              ("stats misses", ""), ("stats memory", ""), ("stats memory k", "dump"), ("stats nodes memory k", "dump"), ("stats commands", "")],
    "FLUSH_PREFIX": [("flush_prefix k", "flush"), ("flush_prefix k noreply", "flush")],
    "FLUSH_ALL": [("flush_all", "flush"), ("flush_all 0 noreply", "flush")],
    "QUIT": [("quit", "")],
    "SHUTDOWN": [("shutdown", "administer")],
    "CACHE_MEMLIMIT": [("cache_memlimit 64", "administer")],
    "SLABS_REASSIGN": [("slabs reassign 1 2", "administer")],
    "SLABS_AUTOMOVE": [("slabs automove 1", "administer")],
    "LRU_TUNE": [("lru tune 10 25 0.1 2.0", "administer")],
    "LRU_MODE": [("lru mode flat", "administer")],
    "LRU_TEMP_TTL": [("lru temp_ttl 60", "administer")],
    "CRAWLER_ENABLE": [("lru_crawler enable", "administer")],
    "CRAWLER_DISABLE": [("lru_crawler disable", "administer")],
    "CRAWLER_CRAWL": [("lru_crawler crawl all", "administer")],
    "CRAWLER_METADUMP": [("lru_crawler metadump all", "dump")],
    "CRAWLER_MGDUMP": [("lru_crawler mgdump all", "dump")],
    "CRAWLER_TOCRAWL": [("lru_crawler tocrawl 1", "administer")],
    "CRAWLER_SLEEP": [("lru_crawler sleep 1", "administer")],
    "WATCH": [("watch evictions", "watch")],
    "SNAPSHOT": [("snapshot", "administer")],
    "POOLS_LIST": [("pools list", "")],
    "POOLS_SET": [("pools set default", "administer")],
    "POOLS_REMOVE": [("pools remove default", "administer")],
    "SETTINGS_LIST": [("settings list threads", "")],
    "SETTINGS_SET": [("settings set slow-length=256", "administer")],
    "SETTINGS_UNSET": [("settings unset slow-length", "administer")],
    "SETTINGS_CHECK": [("settings check threads=2", "administer")],
    "USERS_LIST": [("users list", "administer")],
    "USERS_EDIT": [("users edit remove nobody", "administer")],
    "WARM_RESUME": [("warm resume all", "administer")],
    "REFRESH_CERTS": [("refresh_certs", "administer")],
    "EXTSTORE": [("extstore item_size 1", "")],  # an error for everybody
    "CONFIG_GET": [("config get cluster", "")],
    "READ_FROM": [("read_from any", "")],
    "WAIT": [("wait 0 1", "")],
    "BACKUP": [("backup", "dump read"), ("backup moment", "dump read"), ("backup probe", "dump read"), ("backup done", "dump read")],
    "BACKUP_PAUSE": [("backup pause", "administer")],
    "BACKUP_RENEW": [("backup renew", "administer")],
    "RESTORING": [("restoring add", "write")],
    "CHANGES": [("changes default", "follow")],
    "REGIONS_COPY": [("regions copy default", "administer")],
    "DEBUGCOMPRESS": [("debugcompress", "administer")],
    "DEBUGSPIN": [("debugspin 0", "administer")],
    "DEBUGTIME": [("debugtime 0", "administer")],
}
# The same of the binary protocol: opcode, extras, whether there is a key, value, groups.
BINARY = {
    "BIN_GET": (0x00, b"", True, b"", "read"),
    "BIN_GAT": (0x1D, bytes(4), True, b"", "read write"),
    "BIN_TOUCH": (0x1C, bytes(4), True, b"", "write"),
    "BIN_SET": (0x01, bytes(8), True, b"1", "write"),
    "BIN_ADD": (0x02, bytes(8), True, b"1", "write"),
    "BIN_REPLACE": (0x03, bytes(8), True, b"1", "write"),
    "BIN_APPEND": (0x0E, b"", True, b"1", "write"),
    "BIN_PREPEND": (0x0F, b"", True, b"1", "write"),
    "BIN_DELETE": (0x04, b"", True, b"", "write"),
    "BIN_INCREMENT": (0x05, bytes(20), True, b"", "write"),
    "BIN_DECREMENT": (0x06, bytes(20), True, b"", "write"),
    "BIN_FLUSH": (0x08, b"", False, b"", "flush"),
    "BIN_QUIT": None,
    "BIN_NOOP": (0x0A, b"", False, b"", ""),
    "BIN_VERSION": (0x0B, b"", False, b"", ""),
    "BIN_STAT": (0x10, b"", False, b"", ""),
    "BIN_SASL_LIST": None,
    "BIN_SASL_AUTH": None,
    "BIN_SASL_STEP": None,
}


DEAR = hashed("secret", 14)  # costs as much as those of ringctl


class File:
    """A file of users, which any user of the system may read."""

    def __init__(self, *lines):
        self.directory = tempfile.mkdtemp(prefix="ringcache-")
        os.chmod(self.directory, 0o755)
        self.path = os.path.join(self.directory, "users")
        self.write(*lines)

    def write(self, *lines):
        with open(self.path + ".next", "w", encoding="utf-8") as f:
            f.write("".join(line + "\n" for line in lines))
        os.chmod(self.path + ".next", 0o644)
        os.rename(self.path + ".next", self.path)

    def option(self):
        return "--users=" + self.path


def by_groups():
    """A file in which a user is called what it may do: all sets of groups that the tests need. The password is that of all."""
    needs = {need for rows in TEXT.values() for _, need in rows} | {row[4] for row in BINARY.values() if row}
    names = {name_of(need.split()) for need in needs if need} | {name_of(all_but(need)) for need in needs if need}
    return File("* read probe:", "inside %s read,write k l m" % hashed("secret"), "outside %s read,write l m" % hashed("secret"),
                *["%s %s %s" % (name, hashed("secret"), name) for name in sorted(names)])


def name_of(groups):
    return ",".join(groups)


def all_but(need):
    """All groups but one of those that are needed."""
    return [group for group in GROUPS if group != need.split()[-1]]


def log_in(client, user, password="secret"):
    text = ("%s %s" % (user, password)).encode()
    return client.ask(b"set auth 0 0 %d\r\n%s\r\n" % (len(text), text))


def logged_in(server, user, password="secret"):
    client = server.connect()
    answer = log_in(client, user, password)
    assert answer == b"STORED\r\n", answer
    return client


def packet(opcode, extras=b"", key=b"", value=b""):
    return struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(extras) + len(key) + len(value), 0, 0) + extras + key + value


def status_of(client):
    """Of the next answer."""
    head = client.exactly(24)
    client.exactly(struct.unpack(">I", head[8:12])[0])
    return struct.unpack(">H", head[6:8])[0]


def sasl(server, user, password="secret"):
    client = server.connect()
    client.send(packet(0x21, key=b"PLAIN", value=b"\0" + user.encode() + b"\0" + password.encode()))
    return client, status_of(client)


def answer_to(client, request):
    """All that is answered to REQUEST. What is refused leaves the connection as it was."""
    client.send(request.encode() + b"\r\nmn\r\n")
    return client.until(b"MN\r\n")[:-4]


def refusal_of(request):
    """What is answered to REQUEST where it is not permitted: that alone, also where it has several keys."""
    return b"" if "noreply" in request else REFUSED


def rows_of_the_table():
    """Symbols and flags of all commands."""
    with open(TABLES + "/text_commands.h", encoding="ascii") as text, open(TABLES + "/binary_commands.h", encoding="ascii") as binary:
        return re.findall(r"^COMMAND\((\w+),.*?\n {4}(0|CMD_[^,]*),", text.read() + binary.read(), re.M | re.S)


class Commands(unittest.TestCase):
    """Each command of the table."""

    def test_none_is_missing(self):
        self.assertEqual(sorted(symbol for symbol, _ in rows_of_the_table()), sorted([*TEXT, *BINARY]))

    def check_text(self, server):
        clients = {}

        def client_of(groups):
            name = name_of(groups)
            if name not in clients:
                clients[name] = logged_in(server, name)
            return clients[name]

        for symbol, rows in TEXT.items():
            for request, need in rows:
                with self.subTest(request=request[:40]):
                    if need:
                        self.assertEqual(answer_to(client_of(all_but(need)), request), refusal_of(request))
                    if symbol in ("QUIT", "SHUTDOWN", "WATCH", "CRAWLER_METADUMP", "CRAWLER_MGDUMP"):
                        continue  # what follows them is not answered, or not at once
                    self.assertNotIn(REFUSED, answer_to(client_of(need.split() or ["read"]), request))
                    if symbol == "BACKUP_PAUSE":
                        clients.pop(need).close()  # which ends the pause

    def check_binary(self, server):
        for symbol, row in BINARY.items():
            if row is None:
                continue
            opcode, extras, has_key, value, need = row
            request = packet(opcode, extras, b"k" if has_key else b"", value)
            with self.subTest(command=symbol):
                client, status = sasl(server, name_of(need.split() or ["read"]))
                self.assertEqual(status, 0)
                client.send(request)
                self.assertNotEqual(status_of(client), 0x20)
                if need:
                    client, status = sasl(server, name_of(all_but(need)))
                    client.send(request + packet(0x0A))
                    self.assertEqual([status_of(client), status_of(client)], [0x20, 0])

    def check_keys(self, server):
        """Each command with a key, for a user who may touch it and for one who may not."""
        inside, outside = logged_in(server, "inside"), logged_in(server, "outside")
        for symbol, flags in rows_of_the_table():
            if not re.search(r"CMD_KEYS?\b", flags):
                continue
            with self.subTest(command=symbol):
                if symbol in BINARY:
                    opcode, extras, _, value, _ = BINARY[symbol]
                    for user, refused in (("inside", False), ("outside", True)):
                        client, _ = sasl(server, user)
                        client.send(packet(opcode, extras, b"k", value))
                        self.assertEqual(status_of(client) == 0x20, refused)
                    continue
                for request, _ in TEXT[symbol]:
                    self.assertNotIn(REFUSED, answer_to(inside, request))
                    self.assertEqual(answer_to(outside, request), refusal_of(request))

    def test_one_node(self):
        with testlib.Server(by_groups().option(), "-m", "64") as server:
            self.check_text(server)
            self.check_binary(server)
            self.check_keys(server)

    def test_three_nodes(self):
        """Whoever owns the key: the node that the client speaks to says no."""
        with testlib.Cluster(3, [by_groups().option(), "-m", "64", "-t", "2"]) as cluster:
            for node in sized(cluster.nodes[:1], cluster.nodes):
                self.check_text(node)
                self.check_binary(node)
                self.check_keys(node)

    def test_a_quiet_refusal_changes_nothing(self):
        with testlib.Server(by_groups().option(), "-m", "64") as server:
            writer, reader = logged_in(server, "read,write"), logged_in(server, "read")
            self.assertEqual(writer.set(b"k", b"1"), b"STORED\r\n")
            for request in (b"set k 0 0 1 noreply\r\n2\r\n", b"delete k noreply\r\n", b"set k 0 0 3000000 noreply\r\n" + b"2" * 3000000 + b"\r\n"):
                reader.send(request)
                self.assertEqual(reader.ask(b"get k\r\n", b"END\r\n"), b"VALUE k 0 1\r\n1\r\nEND\r\n")


class Keys(unittest.TestCase):
    """Prefixes."""

    FILE = ["alice %s read,write user: session:" % hashed("secret"), "ops %s all" % hashed("secret"), "* read public:"]

    def check(self, server):
        ops, alice, nobody = logged_in(server, "ops"), logged_in(server, "alice"), server.connect()
        for n in range(20):
            key = b"%d" % n
            for prefix in (b"user:", b"public:", b"other:"):
                self.assertEqual(ops.set(prefix + key, key), b"STORED\r\n")
            self.assertEqual(alice.set(b"session:" + key, key), b"STORED\r\n")
            self.assertEqual(alice.set(b"other:" + key, b"x"), REFUSED)
            self.assertEqual(alice.ask(b"get user:%s\r\n" % key, b"END\r\n"), b"VALUE user:%s 0 %d\r\n%s\r\nEND\r\n" % (key, len(key), key))
            self.assertEqual(alice.ask(b"get other:%s\r\n" % key), REFUSED)
            self.assertEqual(alice.ask(b"mg other:%s v\r\n" % key), REFUSED)
            self.assertEqual(nobody.ask(b"get public:%s\r\n" % key, b"END\r\n").count(b"VALUE"), 1)
            self.assertEqual(nobody.ask(b"get user:%s\r\n" % key), REFUSED)
            self.assertEqual(nobody.ask(b"delete public:%s\r\n" % key), REFUSED)
        many = [b"user:%d" % n for n in range(20)] * 10
        for command in (b"get", b"gets", b"gat 0", b"gats 0"):
            answer = alice.ask(b"%s %s\r\n" % (command, b" ".join(many)), b"END\r\n")
            self.assertEqual(answer.count(b"VALUE"), 200)
            for at in (0, 1, 100, 200):
                keys = many[:at] + [b"other:1"] + many[at:]
                alice.send(b"%s %s\r\nget user:1\r\n" % (command, b" ".join(keys)))
                self.assertEqual(alice.until(b"END\r\n"), REFUSED + b"VALUE user:1 0 1\r\n1\r\nEND\r\n")
        self.assertEqual(alice.ask(b"get %s other:1\r\nmn\r\n" % b" ".join(many * 200), b"MN\r\n"), REFUSED + b"MN\r\n")
        self.check_binary(server)

    def check_binary(self, server):
        """A multi-get of the binary protocol is a row of quiet requests, each with an answer of its own where it is refused."""
        client, _ = sasl(server, "alice")
        client.send(b"".join(packet(opcode, key=key) for opcode in (0x09, 0x0D) for key in (b"user:1", b"other:1", b"user:none")))
        client.send(packet(0x11, bytes(8), b"other:1", b"x") + packet(0x14, key=b"other:1") + packet(0x0A))
        self.assertEqual([status_of(client) for _ in range(7)], [0, 0x20, 0, 0x20, 0x20, 0x20, 0])
        client.send(packet(0x00, key=b"user:none"))
        self.assertEqual(status_of(client), 1)
        self.assertEqual(logged_in(server, "ops").get(b"other:1"), b"1")

    def test_one_node(self):
        for verbose in (1, 2):
            with testlib.Server(File(*self.FILE).option(), "-m", "64", verbose=verbose) as server:
                self.check(server)

    def test_three_nodes(self):
        with testlib.Cluster(3, [File(*self.FILE).option(), "-m", "64", "-t", "2"]) as cluster:
            cluster.wait_linked()
            self.check(cluster)


class Logins(unittest.TestCase):
    def test_who_has_no_name_has_to_log_in(self):
        with testlib.Server(File("alice %s read,write" % hashed("secret"), "worker7 read").option()) as server:
            client = server.connect()
            self.assertEqual(client.ask(b"get k\r\n"), b"CLIENT_ERROR unauthenticated\r\n")
            for user, password in (("alice", "Secret"), ("alice", ""), ("worker7", ""), ("worker7", "secret"), ("nobody", "secret"),
                                   ("*", "x"), ("alice", "s" * 300), ("a" * 300, "secret")):
                self.assertEqual(log_in(client, user, password), FAILURE, user)
            self.assertEqual(log_in(client, "alice"), b"STORED\r\n")
            self.assertEqual(client.set(b"auth", b"alice wrong"), b"STORED\r\n")
            self.assertEqual(sasl(server, "alice", "wrong")[1], 0x20)
            self.assertEqual(sasl(server, "alice")[1], 0)

    def test_commands_behind_a_login_wait_for_it(self):
        with testlib.Server(File("alice %s read,write" % hashed("secret")).option()) as server:
            client = server.connect()
            client.send(b"set x 0 0 12\r\nalice secret\r\nset k 0 0 1\r\n1\r\nget k\r\n")
            self.assertEqual(client.until(b"END\r\n"), b"STORED\r\nSTORED\r\nVALUE k 0 1\r\n1\r\nEND\r\n")

    def test_clients_that_go_before_the_answer(self):
        with testlib.Server(File("alice scrypt:14:8:1:%s:%s read" % ("0" * 32, "0" * 64)).option()) as server:
            for n in range(50):
                client = server.connect()
                text = b"alice wrong%d" % n
                client.send(b"set x 0 0 %d\r\n%s\r\n" % (len(text), text))
                client.reset()
            self.assertEqual(log_in(server.connect(), "alice"), FAILURE)

    def test_clients_that_have_gone_keep_no_connection(self):
        """Though their passwords wait for many others. Who has only said all that it will say is answered."""
        with testlib.Server(File("alice %s read" % DEAR).option(), "-t", "2") as server:
            client = logged_in(server, "alice")
            for n in range(400):
                with server.connect() as one:
                    text = b"alice wrong%04d" % n
                    one.send(b"set x 0 0 %d\r\n%s\r\n" % (len(text), text))
            testlib.wait_for(lambda: int(client.stats()["curr_connections"]) < 10, "the end of the connections")
            self.assertLess(int(client.stats()["auth_errors"]), 400, "all were checked, and so this shows nothing")
            client = server.connect()
            client.send(b"set x 0 0 8\r\nalice no\r\nget k\r\n")
            self.assertEqual(client.finish(), FAILURE + b"CLIENT_ERROR unauthenticated\r\n")

    def test_a_flood_holds_up_nobody(self):
        """Neither those who are in, nor one who comes from elsewhere with a new password."""
        with testlib.Server(File("alice %s read,write" % DEAR, "bob %s read" % DEAR).option(), "-t", "1") as server:
            client = logged_in(server, "alice")
            flood = [server.connect() for _ in range(100)]
            for n, one in enumerate(flood):
                text = b"alice wrong%04d" % n
                one.send(b"set x 0 0 %d\r\n%s\r\n" % (len(text), text))
            times = []
            for _ in range(200):
                begin = time.monotonic()
                self.assertEqual(client.ask(b"get k\r\n"), b"END\r\n")
                times.append(time.monotonic() - begin)
            timing.check(statistics.median(times) < 0.01, "the median get took %.3f s" % statistics.median(times))
            with socket.create_connection(("127.0.0.1", server.port), testlib.PATIENCE, ("127.0.0.2", 0)) as other:
                other.sendall(b"set x 0 0 10\r\nbob secret\r\n")
                self.assertEqual(other.recv(100), b"STORED\r\n")
            self.assertLess(int(client.stats()["auth_errors"]), len(flood), "the flood is over, and so shows nothing")
            for one in flood:
                one.close()

    def test_the_time_tells_no_names(self):
        """A password for a name that is unknown costs the server as much as a wrong one."""
        with testlib.Server(File("alice %s read" % DEAR, "worker7 read").option(), "-t", "1") as server:
            costs = {"alice": 0, "nobody": 0, "worker7": 0}
            for n in range(8):
                for name in costs:
                    begin = server.cpu()
                    self.assertEqual(log_in(server.connect(), name, "no%d" % n), FAILURE)
                    costs[name] += server.cpu() - begin
            self.assertGreater(min(costs.values()), 0.5 * max(costs.values()), costs)

    def test_slow_requests(self):
        """The slow log knows what users with prefixes have asked for. That a password takes its time is no news."""
        with testlib.Server(File("alice %s read user:" % DEAR, "ops %s all" % DEAR).option(), "--slow-threshold=1") as server:
            alice, ops = logged_in(server, "alice"), logged_in(server, "ops")

            def told():
                alice.ask(b"get %s\r\n" % b" ".join([b"user:1"] * 1000), b"END\r\n")
                stats = ops.stats("slow")
                return "user%3A1" in stats.values() and stats

            waited = [value for name, value in testlib.wait_for(told, "the request of alice").items() if name.endswith(":copies_us")]
            self.assertEqual(set(waited), {"0"})

    def test_lines_of_audit_are_few(self):
        with testlib.Server(File("alice %s read" % hashed("secret")).option(), verbose=0) as server:
            client = logged_in(server, "alice")
            # One pipeline, because the limit is per second.
            client.send(b"".join(b"set k%d 0 0 1\r\n1\r\n" % n for n in range(500)) + b"flush_all\r\n")
            self.assertEqual(client.exactly(501 * len(REFUSED)), 501 * REFUSED)
            self.assertEqual(server.stop(), 0)  # completes the log
            lines = [line for line in server.output().split("\n") if "audit:" in line]
            self.assertRegex(lines[0], r"audit: alice at tcp:127.0.0.1:\d+: set k0 refused")
            self.assertLess(len(lines), 250)
            self.assertNotIn("secret", server.output())


class Changes(unittest.TestCase):
    """The file is read again by itself."""

    def test_without_a_restart(self):
        file = File("alice %s read" % hashed("secret"), "bob %s read" % hashed("secret"))
        with testlib.Server(file.option()) as server:
            alice, bob = logged_in(server, "alice"), logged_in(server, "bob")
            self.assertEqual(alice.set(b"k", b"1"), REFUSED)
            file.write("alice %s read,write" % hashed("other"), "* read public:")
            testlib.wait_for(lambda: alice.set(b"k", b"1") == b"STORED\r\n", "the right to write")
            self.assertEqual(bob.rest(), b"", "who is removed is still there")
            self.assertEqual(log_in(server.connect(), "alice"), FAILURE)
            self.assertEqual(log_in(server.connect(), "alice", "other"), b"STORED\r\n")
            self.assertEqual(server.connect().ask(b"get public:x\r\n"), b"END\r\n")
            file.write("alice %s read,wriet" % hashed("other"))
            server.wait_output("cannot reload the users, keeping the current ones: line 1 of the users file %s" % file.path)
            self.assertEqual(alice.set(b"k", b"1"), b"STORED\r\n")
            os.unlink(file.path)
            server.wait_output("cannot read the users file")
            self.assertEqual(alice.set(b"k", b"1"), b"STORED\r\n")
            file.write("alice %s read" % hashed("other"))
            os.kill(server.pid, signal.SIGHUP)
            testlib.wait_for(lambda: alice.set(b"k", b"1") == REFUSED, "the end of the right to write")

    def test_a_password_that_waits_while_it_is_changed(self):
        """It was right when it was sent, and is not when its turn comes."""
        file, changed = File("alice %s read" % DEAR), "alice %s read" % hashed("other", 14)
        with testlib.Server(file.option(), "-t", "1") as server:
            before = [server.connect() for _ in range(15)]
            for n, client in enumerate(before):
                client.send(b"set x 0 0 13\r\nalice wrong%02d\r\n" % n)
            alice = server.connect()
            alice.send(b"set x 0 0 12\r\nalice secret\r\n")
            self.assertEqual(server.connect().ask(b"stats\r\n"), b"CLIENT_ERROR unauthenticated\r\n")  # the worker has read the others
            file.write(changed)
            os.kill(server.pid, signal.SIGHUP)
            server.wait_output("reloaded the users")
            self.assertEqual(alice.line(), FAILURE)

    def test_who_may_no_longer_watch_is_hung_up_on(self):
        file = File("alice %s read,watch" % hashed("secret"), "bob %s watch" % hashed("secret"))
        with testlib.Server(file.option()) as server:
            alice, bob = logged_in(server, "alice"), logged_in(server, "bob")
            for client in (alice, bob):
                self.assertEqual(client.ask(b"watch connevents\r\n"), b"OK\r\n")
            file.write("alice %s read" % hashed("secret"), "bob %s watch" % hashed("secret"))
            alice.rest()
            server.connect()
            bob.until(b"type=conn_new")

    def test_a_start_with_a_wrong_file_fails(self):
        for lines, words in ((["alice secret read"], "line 1 of the users file"), (["# nobody"], "contains no users")):
            status, said = testlib.run(*(["-u", "nobody"] if testlib.IS_ROOT else []), File(*lines).option(), "-l", "127.0.0.1", "-p", "0")
            self.assertEqual(status, 78)
            self.assertIn(words, said)
            self.assertNotIn("secret", said)

    def test_not_with_other_passwords(self):
        status, said = testlib.run(File("a read").option(), "-Y", "/dev/null")
        self.assertNotEqual(status, 0)
        self.assertIn("--users cannot be used with -Y or -S", said)


class Http(unittest.TestCase):
    """The same users, by Basic authentication."""

    def ask(self, method, path, user=None, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=testlib.PATIENCE)
        headers = {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {}
        connection.request(method, path, body, headers)
        with contextlib.closing(connection):
            return connection.getresponse().status

    def test_users(self):
        file = File(*Keys.FILE)
        self.port = testlib.free_ports(1)[0]
        with testlib.Server(file.option(), "--http=127.0.0.1:%d" % self.port) as server:
            rows = [
                ("PUT", "/v1/cache/user:1", "alice:secret", 204), ("GET", "/v1/cache/user%3A1", "alice:secret", 200),
                ("GET", "/v1/cache/user:1", "alice:wrong", 401), ("GET", "/v1/cache/user:1", "nobody:secret", 401),
                ("GET", "/v1/cache/user:1", None, 401), ("GET", "/v1/cache/public:1", None, 404), ("PUT", "/v1/cache/public:1", None, 401),
                ("GET", "/v1/cache/other:1", "alice:secret", 403), ("DELETE", "/v1/cache/other:1", "alice:secret", 403),
                ("GET", "/v1/stats", "alice:secret", 200), ("GET", "/v1/stats/hotkeys", "alice:secret", 403),
                ("GET", "/v1/history", "alice:secret", 200), ("GET", "/v1/history", "alice:wrong", 401),
                ("GET", "/v1/overview", "alice:secret", 403), ("GET", "/v1/overview", "ops:secret", 200),
                ("POST", "/v1/admin/cluster/rebalance", "alice:secret", 403), ("GET", "/healthz", None, 200),
                ("GET", "/v1/cache/user:1", "alice secret", 401), ("GET", "/v1/cache/user:1", "a b:secret", 401),
            ]
            for method, path, user, status in rows:
                with self.subTest(method=method, path=path, user=user):
                    self.assertEqual(self.ask(method, path, user, b"1" if method == "PUT" else None), status)
            self.assertNotIn(self.ask("POST", "/v1/admin/cluster/rebalance", "ops:secret"), (401, 403))
            self.assertEqual(server.stop(), 0)  # completes the log
            self.assertRegex(server.output(), r"audit: alice at http:127.0.0.1:\d+: /v1/cache/other:1 refused")
            self.assertRegex(server.output(), r"audit: ops at http:127.0.0.1:\d+: /v1/admin/cluster/rebalance")

    def test_logins_are_counted(self):
        """Each password counts when it is hashed, not with every request."""
        file = File(*Keys.FILE)
        self.port = testlib.free_ports(1)[0]
        with testlib.Server(file.option(), "--http=127.0.0.1:%d" % self.port) as server:
            for user, status in ("alice:wrong", 401), ("alice:secret", 200), ("alice:secret", 200):
                self.assertEqual(self.ask("GET", "/v1/stats", user), status)
            stats = server.connect().stats()
            self.assertEqual((stats["auth_cmds"], stats["auth_errors"]), ("2", "1"))


class Ringctl(unittest.TestCase):
    """ringctl users."""

    def setUp(self):
        self.path = os.path.join(tempfile.mkdtemp(prefix="ringcache-"), "users")

    def run_users(self, *arguments, password="", options=()):
        done = subprocess.run([testlib.ringctl_path(), "--users=" + self.path, *options, "users", *arguments], input=password.encode() + b"\n",
                              capture_output=True, timeout=testlib.PATIENCE, check=False)
        said = (done.stdout + done.stderr).decode()
        if password:
            self.assertNotIn(password, said)
        return done.returncode, said

    def read(self):
        with open(self.path, encoding="utf-8") as f:
            return f.read()

    def test_a_file_from_the_beginning(self):
        self.assertEqual(self.run_users("add", "alice", "read,write", "user:", password="hunter2")[0], 0)
        self.assertEqual(os.stat(self.path).st_mode & 0o777, 0o600)
        self.assertEqual(self.run_users("add", "worker7", "read", options=["--no-password"])[0], 0)
        self.assertEqual(self.run_users("add", "*", "read", "public:")[0], 0)
        self.assertNotIn("hunter2", self.read())
        self.assertRegex(self.read(), r"\Aalice scrypt:\S+ read,write user:\nworker7 read\n\* read public:\n\Z")
        self.assertEqual(self.run_users("check", "alice", password="hunter2")[0], 0)
        self.assertEqual(self.run_users("check", "alice", password="hunter3")[0], 1)
        self.assertEqual(self.run_users("check", "worker7", password="hunter2")[0], 1)
        self.assertEqual(self.run_users("password", "alice", password="hunter3")[0], 0)
        self.assertEqual(self.run_users("check", "alice", password="hunter3")[0], 0)
        status, said = self.run_users("list")
        self.assertEqual(status, 0)
        self.assertRegex(said, r"alice +password +read,write +user:\n")
        self.assertNotIn("scrypt", said)
        self.assertEqual(self.run_users("remove", "alice")[0], 0)
        self.assertEqual(self.read(), "worker7 read\n* read public:\n")

    def test_permissions_change_and_the_password_stays(self):
        self.assertEqual(self.run_users("add", "app", "read", "a:*", "b:", password="hunter2")[0], 0)
        login = self.read().split(" read")[0]
        with open(self.path, "a", encoding="utf-8") as f:
            f.write("# by certificate\nworker\tread , write  queue:")
        for arguments, app, worker in ((["app", "read,script"], "read,script a:* b:", "\tread , write  queue:"),
                                       (["worker", "read"], "read,script a:* b:", "\tread  queue:"),
                                       (["app", "write", "c:"], "write c:", "\tread  queue:"),
                                       (["worker", "all", "*"], "write c:", "\tall *"),
                                       (["worker", "dump"], "write c:", "\tdump")):
            self.assertEqual(self.run_users("permissions", *arguments)[0], 0)
            self.assertEqual(self.read(), "%s %s\n# by certificate\nworker%s" % (login, app, worker))
        self.assertRegex(self.run_users("permissions", "app", "read")[1], r"app +password +read +c:\n")
        self.assertIn("add the argument '*'", self.run_users("permissions", "app", "read,dump")[1])
        self.assertEqual(self.run_users("check", "app", password="hunter2")[0], 0)

    def test_what_people_wrote_stays(self):
        text = "\ufeff# people\r\n\r\n  alice\tread , write  user:\r\n# the end"
        with open(self.path, "w", encoding="utf-8", newline="") as f:
            f.write(text)
        os.chmod(self.path, 0o640)
        self.assertEqual(self.run_users("add", "bob", "read", password="hunter2")[0], 0)
        with open(self.path, encoding="utf-8", newline="") as f:
            self.assertTrue(f.read().startswith(text + "\nbob scrypt:"))
        self.assertEqual(os.stat(self.path).st_mode & 0o777, 0o640)
        self.assertEqual(self.run_users("remove", "bob")[0], 0)
        self.assertEqual(self.run_users("permissions", "alice", "read")[0], 0)
        with open(self.path, encoding="utf-8", newline="") as f:
            self.assertEqual(f.read(), text.replace("read , write", "read") + "\n")

    def test_what_is_refused_changes_nothing(self):
        self.assertEqual(self.run_users("add", "alice", "read", password="hunter2")[0], 0)
        before = self.read()
        for arguments, status in ((["add", "alice", "read"], 1), (["add", "a b", "read"], 2), (["add", "bob", "raed"], 2), (["add", "a:b", "read"], 2),
                                  (["add", "bob", "dump", "x:"], 2), (["add", "bob", "read", "x y"], 2), (["remove", "bob"], 1),
                                  (["password", "bob"], 1), (["add", "bob"], 2), (["add", "#bob", "read"], 2),
                                  (["permissions", "bob", "read"], 1), (["permissions", "alice"], 2), (["permissions", "alice", "raed"], 2),
                                  (["permissions", "alice", "read,\nwrite"], 2), (["permissions", "alice", "dump", "x:"], 2),
                                  (["permissions", "alice", "read,", "write"], 2), (["permissions", "alice", "read", ",write"], 2)):
            with self.subTest(arguments=arguments):
                self.assertEqual(self.run_users(*arguments, password="hunter2")[0], status)
                self.assertEqual(self.read(), before)
                self.assertEqual(os.listdir(os.path.dirname(self.path)), ["users"])
        self.assertEqual(self.run_users("add", "bob", "read")[0], 2, "an empty password is taken")

    def test_arguments_are_blamed_before_the_password_is_read(self):
        self.assertEqual(self.run_users("add", "r", "read,dump", "cache:"),
                         (2, "ringctl: invalid arguments for users add: dump and watch apply to all keys and cannot be combined with key prefixes\n"))


if __name__ == "__main__":
    timing.run(unittest.main)
