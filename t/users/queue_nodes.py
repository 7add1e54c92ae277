"""t/users/queue_nodes.py: three nodes that run with the files of `ringctl init queue`, on the addresses of the test."""

import contextlib
import pathlib
import ssl
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import testcluster  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

CLOSED = EOFError, OSError


class Queue(testcluster.Nodes):
    """FILES is the directory that RINGCTL has written. The with statement starts the nodes, and sets PRIMARY, REPLICA and THIRD."""

    def __init__(self, ringctl=None, **more):
        super().__init__(3, in_memory=True, kill_at_end=True, **more)
        self.common.clear()
        self.files = pathlib.Path(self.folder.name, "init")
        run_ringctl("init", "queue", *map(self.entry, self.numbers), "--memory=128m", f"--dir={self.files}", program=ringctl)

    def __enter__(self):
        self.tls = ssl.create_default_context(cafile=self.files / "app/ca.pem")
        self.passwords = {"app": self.read("app/password"), "ops": self.read("admin/ops.login").partition(":")[2]}
        with contextlib.ExitStack() as stack:
            stack.push(self)
            for number in self.numbers:
                path = self.files / self.name_of(number) / "ringcached.conf"
                path.write_text(path.read_text().replace("\nhttp ", "\n#http "))
                self.launch(number, f"--config={path}")
            self.wait_writable(*self.nodes)
            names = self.holders(b"q")
            self.primary, self.replica, self.third = sorted(self.nodes, key=lambda node: [*names, node.name].index(node.name))
            stack.pop_all()
        return self

    def read(self, name):
        return (self.files / name).read_text().strip()

    def run_ringctl(self, *arguments, node=None, **more):
        return run_ringctl(f"--config={self.files}/ringctl.conf", *arguments, prefix=self.nodes[0].prefix, **more)

    def login(self, node, name="app"):
        with self.lab.inside(node.number) if self.lab else contextlib.nullcontext():
            c = Resp(node.port, node.host, tls=self.tls)
        if (reply := c.call("AUTH", name, self.passwords.get(name, name))) != "OK":
            c.close()
            raise ConnectionError(reply)
        return c

    def call(self, node, *words):
        with self.login(node, "ops") as c:
            return c.call(*words)

    def wait_reply(self, node, expected, *words):
        def is_expected():
            node.assert_alive()
            with contextlib.suppress(*CLOSED):
                return self.call(node, *words) == expected
        testlib.wait_for(is_expected, f"{expected} for {words} at {node.name}")

    def wait_writable(self, *nodes):
        for node in nodes:
            self.wait_reply(node, "OK", "SET", "probe", 1)

    def add_user(self, node, name):
        """The password is the name."""
        self.wait_reply(node, "OK", "ACL", "SETUSER", name, "on", ">" + name, "~*", "&*", "+@all")

    def paused(self, node):
        return voting.paused(node.pid, voting.keeper_of(node))

    @contextlib.contextmanager
    def cut_off(self, node):
        self.lab.partition([node.number], [number for number in self.numbers if number != node.number])
        yield
        self.lab.heal()
