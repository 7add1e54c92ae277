"""t/users/logging_in.py: clients and clusters for the tests of --cluster-users."""

import contextlib
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import testcluster  # noqa: E402
import testlib  # noqa: E402
from passwords import hashed  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

FIRST = f"ops {hashed('ops')} all\napp {hashed('app')} read,write\ngone {hashed('gone')} read,write\n"
OUTDATED = b"this server's users are not current"


def redis(c, *words):
    """The first line of the reply."""
    return c.ask(("*%d\r\n" % len(words) + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())


def auth(server, name, password):
    """OK, WRONGPASS or LOADING."""
    with server.connect() as c:
        return redis(c, "AUTH", name, password)[1:].split()[0].decode()


def client(server, name="ops", password=None):
    c = server.connect()
    login = f"{name} {password or name}"
    reply = c.ask(f"set auth 0 0 {len(login)}\r\n{login}\r\n".encode())
    assert reply == b"STORED\r\n", reply
    return c


def edit(server, text, expected="OK"):
    with client(server) as c:
        reply = c.ask(f"users edit {text}\r\n".encode()).decode()
    assert expected in reply, reply
    return reply


def stats(server, group="users"):
    with client(server) as c:
        return c.stats(group)


def wait_login(server, name="ops", password=None):
    def accepts():
        server.assert_alive()
        with contextlib.suppress(OSError, EOFError):
            return auth(server, name, password or name) == "OK"
    testlib.wait_for(accepts, "a login of " + name)


def wait_agreed(*servers):
    for server in servers:
        wait_login(server)
        testlib.wait_for(lambda: stats(server)["users_mode"] == "cluster", "the first vote")


def revoke(server):
    edit(server, "remove gone")
    edit(server, "password app " + hashed("new"))


def expect_revoked(*servers):
    """The old logins fail at every moment, and the new one works in the end."""
    def is_current(server):
        with contextlib.suppress(OSError, EOFError):
            replies = {auth(server, "app", "app"), auth(server, "gone", "gone")}
            assert "OK" not in replies
            return replies == {"WRONGPASS"} and auth(server, "app", "new") == "OK"
    for server in servers:
        testlib.wait_for(lambda: is_current(server), "current users")


class Nodes(testcluster.Nodes):
    """With START, the nodes have agreed on USERS. Otherwise none runs yet, and they lack --cluster-users."""

    def __init__(self, count, *options, users=FIRST, start=True, **more):
        super().__init__(count, ["-m", "32", "-t", "2", "--state-dir={directory}", *options], in_memory=True, kill_at_end=True, **more)
        self.file = pathlib.Path(self.folder.name, "users")
        self.file.write_text(users)
        self.common.append(f"--users={self.file}")
        self.starts = start

    def __enter__(self):
        if self.starts:
            self.common.append("--cluster-users")
            wait_agreed(*self.launch_all())
        return self

    def operate(self, node, *words, **more):
        """Runs ringctl with only the secret."""
        return run_ringctl("-t", "60000", *words, at=self.address_of(node.number), secret=self.secret, **more)

    def saved(self, node):
        return next(pathlib.Path(self.directory_of(node.number)).glob("users-" + "?" * 16))

    def sidecar(self, *options):
        join = "--join=" + self.address_of(self.first_number)
        return self.launch_with(self.add_address(), ["--sidecar", join, "--secret=" + self.secret.name, *options])
