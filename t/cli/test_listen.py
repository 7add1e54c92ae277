"""t/cli/test_listen.py: where the server listens: ports, several addresses, IPv6, Unix sockets, and who is there
already."""

import os
import re
import socket
import stat
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from testlib import IS_ROOT, Connection, Server, free_ports, run  # noqa: E402

USER = ["-u", "nobody"] if IS_ROOT else []
VERSION = b"VERSION 1.6.45\r\n"


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as s:
            s.bind(("::1", 0))
        return True
    except OSError:
        return False


class Tcp(unittest.TestCase):
    def test_ephemeral_port(self):
        with Server() as server:
            self.assertEqual(server.connect().ask(b"version\r\n"), VERSION)
            with open(server.port_file, encoding="ascii") as f:
                self.assertEqual(f.read(), f"TCP INET: {server.port}\n")
            self.assertFalse(os.path.exists(server.port_file + ".lck"))

    def test_no_name_for_the_file_with_the_ports(self):
        """An empty variable is as good as none."""
        with tempfile.TemporaryDirectory() as directory:
            status, text = run("-l", "127.0.0.1:0,nosuchhost.invalid", *USER, cwd=directory,
                               env=dict(os.environ, MEMCACHED_PORT_FILENAME=""))
            self.assertEqual(status, 71)
            self.assertNotIn("warning", text)
            self.assertEqual(os.listdir(directory), [])

    def test_several_addresses(self):
        for args in (
            ["-l", "127.0.0.1:0,127.0.0.2:0", "-l", "localhost:-1"],
            ["-l", "127.0.0.1:0;127.0.0.2:0", "-l", "127.0.0.3", "-p", "-1"],
        ):
            with self.subTest(args=args), Server(*args, listen=False) as server:
                server.wait_ready()
                ports = server.ports()
                self.assertGreaterEqual(len(ports), 3)
                self.assertEqual(server.connect(port=ports[0]).ask(b"version\r\n"), VERSION)
                self.assertEqual(server.connect(port=ports[1], host="127.0.0.2").ask(b"version\r\n"), VERSION)

    def test_one_address_by_several_names(self):
        port = free_ports(1)[0]
        with Server("-p", str(port), "-l", "127.0.0.1,localhost", "-l", f"127.0.0.1:{port}", listen=False) as server:
            server.wait_ready()
            self.assertEqual(server.output().count("listening on tcp:127.0.0.1:"), 1)

    def test_all_interfaces(self):
        with Server("-p", "-1", listen=False) as server:
            server.wait_ready()
            self.assertEqual(server.connect(port=server.ports()[0]).ask(b"version\r\n"), VERSION)
            self.assertIn("listening on tcp:0.0.0.0:", server.output())

    @unittest.skipUnless(has_ipv6(), "no IPv6")
    def test_ipv6(self):
        for address in ("[::1]:0", "[::1]", "::1"):
            with self.subTest(address=address), Server("-l", address, "-p", "-1", listen=False) as server:
                port = server.wait_ready().ports()[0]
                self.assertEqual(server.connect(port=port, host="::1").ask(b"version\r\n"), VERSION)
                self.assertIn(f"listening on tcp6:[::1]:{port}", server.output())
                with self.assertRaises(ConnectionRefusedError):
                    server.connect(port=port, host="127.0.0.1")

    def test_port_in_use(self):
        with Server() as server:
            status, text = run("-l", f"127.0.0.1:{server.port}", *USER)
            self.assertEqual(status, 71)
            self.assertEqual(
                text,
                f"ringcached: error: failed to listen on TCP port {server.port} of 127.0.0.1: "
                "Address already in use\n",
            )
            self.assertEqual(server.connect().ask(b"version\r\n"), VERSION)

    def test_the_port_is_free_after_the_end(self):
        with Server() as server:
            client = server.connect()
            self.assertEqual(client.ask(b"version\r\n"), VERSION)
            port = server.port
            server.stop()
            with Server("-l", f"127.0.0.1:{port}", listen=False) as next_one:
                next_one.wait_ready()

    def test_no_port(self):
        with Server("-p", "0", listen=False) as server:
            server.wait_output("not listening on any address")
            self.assertEqual(server.stop(), 0)

    def test_a_udp_port_is_ignored_aloud(self):
        port = str(free_ports(1)[0])
        with Server("-U", port) as server:
            server.wait_output(f"WARNING: UDP is not supported, -U {port} is ignored")
            self.assertEqual(server.connect().ask(b"version\r\n"), VERSION)
            self.assertEqual(server.connect().stats("settings")["udpport"], "0")

    def test_unknown_host(self):
        status, text = run("-l", "nosuchhost.invalid", *USER)
        self.assertEqual(status, 71)
        self.assertIn("cannot resolve nosuchhost.invalid", text)

    @unittest.skipUnless(IS_ROOT, "not root")
    def test_low_port_before_privileges_are_dropped(self):
        for port in range(1000, 1024):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                try:
                    probe.bind(("127.0.0.1", port))
                except OSError:
                    continue
            with Server("-l", f"127.0.0.1:{port}", listen=False) as server:
                server.wait_ready()
                self.assertEqual(server.connect(port=port).ask(b"version\r\n"), VERSION)
            return
        self.skipTest("no free port below 1024")

    def test_socket_options(self):
        """Nagle's delay is off on accepted connections: a hundred small replies come without a pause."""
        with Server("-b", "7") as server:
            client = server.connect()
            for _ in range(100):
                self.assertEqual(client.ask(b"version\r\n"), VERSION)

    def test_protocol_of_an_address(self):
        noop = bytes([0x80, 0x0A]) + bytes(22)
        with Server("-l", "proto[ascii]:tag[a]:127.0.0.1:0", "-l", "proto[negotiating]:127.0.0.2:0", listen=False) as s:
            ports = s.wait_ready().ports()
            self.assertEqual(s.connect(port=ports[0]).ask(b"version\r\n"), VERSION)
            self.assertEqual(s.connect(port=ports[1], host="127.0.0.2").ask(b"version\r\n"), VERSION)
            client = s.connect(port=ports[0])
            client.send(noop)
            self.assertNotEqual(client.finish()[:1], b"\x81")

    def test_settings_are_shown(self):
        with Server("-c", "77", "-o", "strict") as server:
            shown = server.connect().stats("settings")
            self.assertEqual(shown["maxconns"], "77")
            self.assertEqual(shown["inter"], "127.0.0.1")
            self.assertEqual(shown["binding_protocol"], "auto-negotiate")


class HostOfItsOwn(Server):
    """A server on a host of its own: a network namespace that SETUP, a shell script, prepares."""

    def __init__(self, setup, *args):
        self.setup = setup
        super().__init__("-p", "11211", *args, listen=False)

    def command(self):
        script = 'ip link set lo up && %s && exec "$@"' % self.setup
        return ["unshare", "-mn", "sh", "-c", script, "sh", *super().command()]


def has_namespaces():
    return IS_ROOT and subprocess.run(
        ["unshare", "-n", "ip", "link", "set", "lo", "up"], capture_output=True, check=False).returncode == 0


@unittest.skipUnless(has_namespaces(), "no network namespaces")
class Hosts(unittest.TestCase):
    NO_IPV6 = "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"
    TWO_LINKS = ("ip link add eth7 type veth peer name eth8 && ip link set eth7 up && ip link set eth8 up && "
                 "ip addr add fe80::1/64 dev eth7 nodad && ip addr add fe80::1/64 dev eth8 nodad")

    def said(self, setup, *args):
        """What a server says from its start to its end."""
        with HostOfItsOwn(setup, *args) as server:
            self.assertEqual(server.wait_ready().stop(), 0)
            return server.output()

    def refused(self, setup, *args):
        """What a server says that does not start."""
        server = HostOfItsOwn(setup, *args)
        self.assertEqual(server.wait(), 71)
        return server.output()

    @unittest.skipUnless(has_ipv6(), "no IPv6")
    def test_a_host_without_ipv6(self):
        for listen in ("127.0.0.1,::1", "::1,127.0.0.1", "127.0.0.1,localhost", "127.0.0.1, [::1]:11212 ,"):
            with self.subTest(listen=listen):
                said = self.said(self.NO_IPV6, "-l", listen)
                self.assertEqual(said.count("listening on tcp"), 1, said)
                self.assertIn("listening on tcp:127.0.0.1:11211", said)
                self.assertEqual("this system has no IPv6" in said, "::1" in listen, said)
        self.assertIn("none of the addresses ::1 is available", self.refused(self.NO_IPV6, "-l", "::1"))

    def test_an_address_that_is_not_there_is_missed(self):
        """It may come a moment later, and then clients look for the server there."""
        for setup in (self.NO_IPV6, "true"):
            self.assertIn("failed to listen on TCP port 11211 of 10.9.8.7: Cannot assign requested address",
                          self.refused(setup, "-l", "127.0.0.1,10.9.8.7"))
        if has_ipv6():
            self.assertIn("of fd00::7: Cannot assign requested address", self.refused("true", "-l", "127.0.0.1,fd00::7"))

    @unittest.skipUnless(has_ipv6(), "no IPv6")
    def test_link_local_addresses(self):
        said = self.said(self.TWO_LINKS, "-l", "fe80::1%eth7,fe80::1%eth8,[fe80::1%eth8]:11212,fe80::1%eth7")
        self.assertEqual(re.findall(r"listening on (.*)", said), [
            "tcp6:[fe80::1%eth7]:11211", "tcp6:[fe80::1%eth8]:11211", "tcp6:[fe80::1%eth8]:11212"])
        self.assertIn("requires an interface", self.refused(self.TWO_LINKS, "-l", "fe80::1"))

    def test_a_name_with_several_addresses(self):
        """Those that this host has are taken, the others are those of other hosts."""
        hosts = ("mount -t tmpfs none /mnt && printf '10.0.0.1 cache\\n10.0.0.2 cache\\n10.0.0.3 cache\\n' >/mnt/hosts && "
                 "mount --bind /mnt/hosts /etc/hosts && ip addr add 10.0.0.1/32 dev lo && ip addr add 10.0.0.3/32 dev lo")
        said = self.said(hosts, "-l", "cache")
        self.assertEqual(sorted(re.findall(r"listening on (.*)", said)), ["tcp:10.0.0.1:11211", "tcp:10.0.0.3:11211"])


class Unix(unittest.TestCase):
    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="ringcache-")
        os.chmod(self.directory, 0o777)
        self.path = os.path.join(self.directory, "socket")

    def tearDown(self):
        for name in os.listdir(self.directory):
            os.unlink(os.path.join(self.directory, name))
        os.rmdir(self.directory)

    def version(self):
        s = socket.socket(socket.AF_UNIX)
        s.connect(self.path)
        with Connection(s) as client:
            return client.ask(b"version\r\n")

    def test_mask(self):
        for args, mode in (([], 0o700), (["-a", "777"], 0o777), (["-a", "0660"], 0o660), (["-a", "0"], 0)):
            with self.subTest(args=args), Server("-s", self.path, *args, listen=False) as server:
                server.wait_ready()
                self.assertEqual(stat.S_IMODE(os.stat(self.path).st_mode), mode)
                server.stop()
                self.assertFalse(os.path.exists(self.path))

    def test_serves(self):
        with Server("-s", self.path, "-a", "777", listen=False) as server:
            server.wait_ready()
            self.assertEqual(self.version(), VERSION)
            self.assertFalse(os.path.exists(server.port_file))

    def test_owner_is_the_user(self):
        with Server("-s", self.path, listen=False) as server:
            server.wait_ready()
            self.assertEqual(os.stat(self.path).st_uid, os.stat(f"/proc/{server.pid}").st_uid)

    def test_a_socket_left_behind_is_replaced(self):
        with socket.socket(socket.AF_UNIX) as old:
            old.bind(self.path)
        os.chmod(self.path, 0o777)
        with Server("-s", self.path, "-a", "777", listen=False) as server:
            server.wait_ready()
            self.assertEqual(self.version(), VERSION)

    def test_a_socket_in_use_is_not_taken(self):
        with Server("-s", self.path, "-a", "777", listen=False) as server:
            server.wait_ready()
            status, text = run("-s", self.path, *USER)
            self.assertEqual(status, 71)
            self.assertIn(f"failed to listen on UNIX socket: {self.path}: Address already in use", text)
            self.assertEqual(self.version(), VERSION)

    def test_a_file_is_not_removed(self):
        with open(self.path, "w", encoding="ascii") as f:
            f.write("precious")
        self.assertEqual(run("-s", self.path, *USER)[0], 71)
        with open(self.path, encoding="ascii") as f:
            self.assertEqual(f.read(), "precious")

    def test_paths_that_do_not_work(self):
        for path, said in (
            ("/nonexistent/socket", "No such file or directory"),
            ("/" + "x" * 200, "File name too long"),
        ):
            status, text = run("-s", path, *USER)
            self.assertEqual(status, 71)
            self.assertTrue(re.search(f"failed to listen on UNIX socket: {path}: {said}", text), text)


if __name__ == "__main__":
    unittest.main()
