"""What the tests over sockets share: a server in a process of its own, several that are one cache, clients that see every byte,
and how a test is told which seed to take and which of its stories to run.

The server under test is $RINGCACHED (make check sets it to the one just built), with the options in $RINGCACHED_ARGS (such as
--io=event) beside its own. With $RINGCACHED_TLS it speaks TLS, and so do the clients of these tests; nodes among each other, too, unless
that is "clients". The oracle is Debian's memcached, $MEMCACHED; a test that needs it is skipped where there is none.

Everything waits for a condition, nothing for a time. PATIENCE is no expectation: it ends a test that would hang, and is long
enough for a busy machine and the slowest sanitizer. What has to happen within a time is measured by the test that says so.
"""

import atexit
import contextlib
import ctypes
import functools
import json
import os
import random
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.parse

import crashes
import modes
from port_blocks import free_ports
from skips import SKIPPED, skip, skip_part  # noqa: F401
from story_runner import arguments_of, is_selected, run_again, run_each, seed_from  # noqa: F401

PATIENCE = float(os.environ.get("TEST_PATIENCE", 60))
MORE_ARGS = os.environ.get("RINGCACHED_ARGS", "").split()
ORACLE_OPTIONS = ["-o", "no_lru_maintainer,no_lru_crawler"]
IS_ROOT = os.geteuid() == 0

# The developer's own connection settings must not reach the ringctl under test.
for _name in [name for name in os.environ if name.startswith("RINGCTL_")]:
    del os.environ[_name]
os.environ["RINGCTL_CONFIG"] = os.devnull

_libc = ctypes.CDLL(None, use_errno=True)
_PR_SET_PDEATHSIG = 1

# By default, malloc maps and unmaps the buffer of each large recv, which costs more than the recv.
_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD = -1, -3
_libc.mallopt(_M_MMAP_THRESHOLD, 32 << 20)
_libc.mallopt(_M_TRIM_THRESHOLD, 64 << 20)


def ringcached_path():
    """The binary under test: $RINGCACHED or the one in the directory that the test runs in."""
    path = os.environ.get("RINGCACHED") or os.path.join(os.getcwd(), "ringcached")
    if not os.access(path, os.X_OK):
        print("no server to test: %s (set RINGCACHED)" % path)
        sys.exit(1)
    return path


def ringctl_path():
    """The program beside the server. With $RINGCACHED_TLS it trusts the servers of these tests."""
    path = os.path.join(os.path.dirname(ringcached_path()), "ringctl", "ringctl")
    return _trusting(path) if SPEAKS_TLS else path


def memcached_path():
    """The oracle, or None where the machine has none."""
    return os.environ.get("MEMCACHED") or shutil.which("memcached")


def is_sanitized():
    """Whether the server under test has a sanitizer, which takes memory and some system calls for itself."""
    with open(ringcached_path(), "rb") as f:
        text = f.read()
    return b"__asan_init" in text or b"__tsan_init" in text


def wait_for(condition, what):
    """The first true value of condition(). WHAT is a text or a function that makes one."""
    begun = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - begun
        if waited > PATIENCE:
            raise AssertionError("not after %g s: %s" % (PATIENCE, what() if callable(what) else what))
        # Long waits poll less often, which leaves CPU time to the servers.
        time.sleep(min(max(0.005, waited / 8), 0.03))


def wait_for_value(ask, expected, what):
    """Repeats ASK until it returns EXPECTED."""
    wait_for(lambda: ask() == expected, lambda: "%s: %r instead of %r" % (what, ask(), expected))


def wait_for_reply(ask, expected, what):
    """Repeats ASK while it returns SERVER_ERROR, as a cluster does during a fault. Any other reply must be EXPECTED."""
    def answered():
        reply = ask()
        assert reply == expected or reply.startswith(b"SERVER_ERROR"), "%s: %r instead of %r" % (what, reply, expected)
        return reply == expected
    wait_for(answered, what)


# ---------------------------------------------------------------- TLS

SPEAKS_TLS = bool(os.environ.get("RINGCACHED_TLS"))
NODES_SPEAK_TLS = SPEAKS_TLS and os.environ["RINGCACHED_TLS"] != "clients"
# What a socket that does not block raises where it would.
WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
# What a socket raises whose other side has closed.
HUNG_UP = (ConnectionResetError, BrokenPipeError, ssl.SSLEOFError)
# For run_again. Without the configuration of the system, which may want curves that cost milliseconds a connection.
WITH_TLS = {"RINGCACHED_TLS": "1", "OPENSSL_CONF": os.devnull}
NAMES = ("localhost", "cache1", "cache2", "cache-0.svc", "cache-1.svc")
REDIS_PORT_OPTIONS = ("--redis-cluster-port=", "--redis-replica-port=", "--sentinel-port=", "--sentinel-replica-port=")
# Where servers speak TLS.
tls_ports = set()


@functools.cache
def certificate():
    """A file with a certificate for this machine and those of a netlab.Lab, by all names that tests give them, and its key."""
    folder = tempfile.mkdtemp(prefix="ringcache-certificate-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = os.path.join(folder, "server.pem")
    names = ",".join(["IP:127.0.0.1", *("IP:10.77.0.%d" % n for n in range(1, 10)), *("DNS:" + name for name in NAMES)])
    subprocess.run(["openssl", "req", "-config", os.devnull, "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                    "-addext", "basicConstraints=critical,CA:TRUE", "-addext", "subjectAltName=" + names, "-keyout", path, "-out", path + ".part"],
                   check=True, capture_output=True)
    with open(path, "ab") as whole, open(path + ".part", "rb") as part:
        whole.write(part.read())
    for name in (folder, path) if SPEAKS_TLS and IS_ROOT else ():
        shutil.chown(name, "nobody")  # servers look for a renewal after they have dropped root
    return path


def tls_options(node=False):
    """Those of a server that speaks TLS to clients, and as a NODE to others."""
    between = ["--peer-tls=require"] if node and NODES_SPEAK_TLS else []
    return ["-Z", "-o", "ssl_chain_cert=%s,ssl_ca_cert=%s" % (certificate(), certificate()), *between]


def node_command(port):
    """The server under test with what each node begins with that a test starts on a machine of a netlab.Lab: its clients come to PORT."""
    if not SPEAKS_TLS:
        return [ringcached_path(), *MORE_ARGS]
    tls_ports.add(port)
    return [ringcached_path(), *MORE_ARGS, *tls_options(node=True)]


@functools.cache
def _trusting(ringctl):
    """A script that runs the program RINGCTL with the certificate of a node."""
    path = os.path.join(tempfile.mkdtemp(dir=os.path.dirname(certificate())), "ringctl")  # a forked test may be running its own copy
    with open(path, "w", encoding="utf-8") as script:
        script.write("#!/bin/sh\nexec %s --ca=%s --cert=%s \"$@\"\n" % (shlex.quote(ringctl), certificate(), certificate()))
    os.chmod(path, 0o755)
    return path


@functools.cache
def _tls_context():
    return ssl.create_default_context(cafile=certificate())


if SPEAKS_TLS:
    _tls_context()  # before threads make several


def present_certificate():
    """From now on clients present certificate(), which logs in the user `test` at a server that verifies clients."""
    _tls_context().load_cert_chain(certificate())


def tls_context(port):
    """What clients of PORT need that have TLS of their own; None where no server speaks it there."""
    return _tls_context() if port in tls_ports else None


def secured(s, port):
    """The connected socket S as clients of PORT need it: with TLS where a server speaks that."""
    context = tls_context(port)
    return context.wrap_socket(s, server_hostname="127.0.0.1") if context else s


@contextlib.contextmanager
def without_tls(*ports):
    """The ports by which clients without TLS reach the servers at PORTS: those of stunnel where a server speaks TLS, else the same."""
    if not tls_ports.intersection(ports):
        yield ports
        return
    if not shutil.which("stunnel"):
        skip("there is no stunnel")
    plain = free_ports(len(ports))
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "stunnel.conf")
        with open(path, "w", encoding="utf-8") as f:
            f.write("foreground = yes\npid =\nsyslog = no\nclient = yes\nsocket = l:TCP_NODELAY=1\nsocket = r:TCP_NODELAY=1\n")
            f.write("CAfile = %s\nverifyChain = yes\ncheckIP = 127.0.0.1\n" % certificate())
            f.writelines("[%d]\naccept = 127.0.0.1:%d\nconnect = 127.0.0.1:%d\n" % (port, own, port) for own, port in zip(plain, ports))
        tunnel = subprocess.Popen(["stunnel", path], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        try:
            for port in plain:
                wait_for(lambda: listens(port), "stunnel on its port")
            yield tuple(plain)
        finally:
            tunnel.kill()
            tunnel.wait()


@contextlib.contextmanager
def environment_with(**variables):
    """Sets VARIABLES in the body of the with statement. Importing unittest.mock for this would slow the start of most scripts."""
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables.keys() - before.keys():
            os.environ.pop(name, None)
        os.environ.update(before)


def die_with_parent():
    """For the child: it is killed when the test ends, however that comes about (but not where it changes its user)."""
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def run(*args, program=None, **options):
    """Runs the program to its end: status and what it printed. For command lines that it refuses or only prints."""
    done = subprocess.run([program or ringcached_path(), *args], stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE,
                          check=False, **options)
    return done.returncode, (done.stdout + done.stderr).decode(errors="replace")


class Server:
    """A server that runs, on a port of 127.0.0.1 that the system chooses.

    With listen=False the arguments say where it listens. A program of None is the server under test. It says what it does at
    level VERBOSE; where the test runs as root, it runs as USER."""

    is_node = False

    def __init__(self, *args, program=None, listen=True, user="nobody", verbose=1, log_path=None, **popen):
        self.program = program or ringcached_path()
        self.options = ["-" + "v" * verbose] if verbose else []
        if program is None:
            self.options += MORE_ARGS
        self.secure = SPEAKS_TLS and listen and os.path.basename(self.program) == "ringcached" and "release-0.1.0" not in self.program
        if self.secure:
            self.options += tls_options(self.is_node or "--sidecar" in args)
        if listen:
            self.options += self.listen_options()
        if IS_ROOT and user:
            self.options += ["-u", user]
        self.options += args
        self.listen = listen
        self.popen = {"preexec_fn": die_with_parent, **popen}
        self.directory = tempfile.TemporaryDirectory(prefix="ringcache-")
        os.chmod(self.directory.name, 0o777)
        self.port_file = os.path.join(self.directory.name, "ports")
        self.log_path = log_path or os.path.join(self.directory.name, "log")
        self.clients = []
        self.port = None
        self.launch()
        atexit.register(crashes.show_report, self.log_path)
        atexit.register(self.kill)
        self.wait_started()

    def listen_options(self):
        return ["-l", "127.0.0.1", "-p", "-1", "-U", "0"]

    def launch(self):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.port_file)
        crashes.show_report(self.log_path)
        with self.open_log() as log:
            self.process = subprocess.Popen(
                self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=dict(os.environ, MEMCACHED_PORT_FILENAME=self.port_file), **self.popen)
        crashes.watch(self.process)

    def open_log(self):
        return open(self.log_path, "wb")

    def command(self):
        if (modes.FLASH or modes.INIT or self.is_node) and self.program == ringcached_path():
            return [self.program, *modes.node_options(self.options, self.directory.name)]
        return [self.program, *self.options]

    def wait_started(self):
        if self.listen:
            self.port = self.ports()[0]
            self.note_tls(self.ports())

    def note_tls(self, ports):
        """Has clients of PORTS speak what they do."""
        if self.secure:
            tls_ports.update(ports)
        else:
            tls_ports.difference_update(ports)

    def start(self):
        self.launch()
        self.wait_started()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        # memcached notices a signal only once a second, and how it stops is not under test.
        is_asked_to_stop = self.alive() and self.program != memcached_path()
        if kind is None and (is_asked_to_stop or self.has_crashed()):
            status = self.stop()
            assert status == 0, "it ended with %d: %s" % (status, self.output()[-8000:])
        elif kind is not None:
            print("output of the server: %s" % self.output()[-8000:])
        self.kill()

    @property
    def pid(self):
        return self.process.pid

    def alive(self):
        return self.process.poll() is None

    def has_crashed(self):
        """Whether it has ended by a signal that no test sends."""
        return (self.process.poll() or 0) < 0 and -self.process.returncode not in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT)

    def assert_alive(self):
        if not self.alive():
            raise AssertionError("%s ended with %d: %s" % (self.program, self.process.returncode, self.output()[-8000:]))

    def output(self):
        """What it wrote to standard output and error."""
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait_output(self, text):
        """Until it has said TEXT."""
        def said():
            if text in self.output():
                return True
            self.assert_alive()
            return text in self.output()
        wait_for(said, lambda: "%r in the log: %s" % (text, self.output()[-8000:]))
        return self

    def wait_ready(self):
        """Until it has said that it listens."""
        return self.wait_output("listening on")

    def ports(self):
        """The ports that it listens on, in the order in which they were opened."""
        def look():
            if os.path.exists(self.port_file):
                with open(self.port_file, encoding="ascii") as f:
                    return [int(line.split(": ")[1]) for line in f]
            self.assert_alive()
            return None
        return wait_for(look, "file with the ports")

    def connect(self, timeout=PATIENCE, port=None, host="127.0.0.1"):
        client = Connection(port or self.port, timeout, host)
        self.clients.append(client)
        return client

    def rss(self):
        """Resident bytes."""
        with open("/proc/%d/statm" % self.pid) as f:
            return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def cpu(self):
        """Seconds of processor time."""
        with open("/proc/%d/stat" % self.pid) as f:
            fields = f.read().rsplit(") ", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def stats(self, what=""):
        with Connection(self.port) as c:
            return c.stats(what)

    @contextlib.contextmanager
    def standing_still(self):
        """While the body of the with statement runs, none of its threads does."""
        def states():
            tasks = "/proc/%d/task" % self.pid
            for task in os.listdir(tasks):
                with open("%s/%s/stat" % (tasks, task)) as f:
                    yield f.read().rsplit(") ", 1)[1][0]
        self.process.send_signal(signal.SIGSTOP)
        wait_for(lambda: set(states()) == {"T"}, "threads that stand still")
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def stop(self, sig=signal.SIGTERM):
        """Asks it to end and returns its exit status."""
        if self.alive():
            self.process.send_signal(sig)
        return self.wait()

    def wait(self):
        """Until it has ended; returns its exit status. A server that does not end is a failure."""
        try:
            return self.process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError("it did not stop within %g s: %s" % (PATIENCE, self.output()[-8000:])) from None

    def kill(self):
        for client in self.clients:
            client.close()
        self.clients = []
        if self.alive():
            self.process.kill()
            self.process.wait()

    def restart(self):
        """An empty server in place of this one."""
        self.kill()
        self.start()


def ringcached(options=(), **more):
    return Server(*options, **{"user": "root", "verbose": 0, **more})


def memcached(options=(), **more):
    """The oracle, without the background threads that would make it less than deterministic."""
    path = memcached_path()
    if path is None:
        skip("there is no memcached to compare with")
    return Server(*ORACLE_OPTIONS, *options, program=path, user="root", verbose=0, **more)


class Node(Server):
    """One of several that know of each other, on a port that stays. It is started and not waited for: the others may be needed."""

    is_node = True

    def __init__(self, port, options, **more):
        self.fixed = port
        super().__init__(*options, user="root", verbose=0, **more)

    def listen_options(self):
        return ["-l", "127.0.0.1", "-p", str(self.fixed), "-U", "0"]

    def wait_started(self):
        self.port = self.fixed
        further = [option.partition("=")[2] for option in self.options if option.startswith(REDIS_PORT_OPTIONS)]
        self.note_tls([self.port, *map(int, further)])

    def wait_serving(self):
        """That it can be connected to is not enough: it looks for the others before it serves."""
        def serves():
            self.assert_alive()
            try:
                with Connection(self.port) as c:
                    return c.ask(b"version\r\n").startswith(b"VERSION")
            except (OSError, EOFError):
                return False
        wait_for(serves, lambda: "a node that serves: %s" % self.output()[-8000:])
        return self

    def start(self):
        super().start()
        self.wait_serving()

    def votes(self):
        """Whether it knows of voters: from then on others take over the keys of a lost node."""
        return any(int(value) > 0 for name, value in self.stats("cluster").items() if name.endswith(":voters"))


class Secret:
    """A file with the secret of a cluster."""

    def __init__(self):
        self.file = tempfile.NamedTemporaryFile(prefix="ringcache-secret-")
        self.file.write(b"%032x" % random.SystemRandom().getrandbits(128))
        self.file.flush()
        self.name = self.file.name


class Cluster:
    """COUNT nodes that are one cache, with the face of one server: each connection goes to a node of chance."""

    def __init__(self, count, options=(), seed=0, named=True, program=None, zones=None):
        """The nodes run with the product's defaults, except for OPTIONS. A test that needs --failover=off or
        another timeout passes the option itself, with the reason. If NAMED is false, a node's name is its
        host:port. ZONES has the zone of each node. PROGRAM replaces the server under test."""
        self.secret = Secret()
        ports = free_ports(2 * count)
        names = ["n%d" % i if named else "127.0.0.1:%d" % ports[2 * i] for i in range(count)]
        self.list = ["%s127.0.0.1:%d/%d%s" % (names[i] + "=" if named else "", ports[2 * i], ports[2 * i + 1], "@" + zones[i] if zones else "")
                     for i in range(count)]
        common = ["--peers=" + ",".join(self.list), "--secret=" + self.secret.name, *options]
        self._hold([Node(ports[2 * i], ["--node=" + names[i], *common], program=program) for i in range(count)], seed)
        self.wait()
        if count > 2 and self._can_fail_over():
            wait_for(lambda: all(node.votes() for node in self.nodes), "nodes that vote")

    def _can_fail_over(self):
        """Release 0.1.0 has no automatic failover, and so no such setting."""
        settings = self.nodes[0].stats("settings")
        return settings.get("failover", "off") != "off" and settings["replicas"] != "0"

    def _hold(self, nodes, seed):
        self.nodes = nodes
        self.chance = random.Random(seed)

    @classmethod
    def of(cls, nodes, seed=0):
        """NODES that were started one by one."""
        self = cls.__new__(cls)
        self._hold(nodes, seed)
        return self

    def wait(self):
        """Until every node serves, and answers reads of any key. A replica may be answering them."""
        for node in self.nodes:
            node.wait_serving()
        for node in self.nodes:
            wait_for(lambda: self._all_linked(node), "links of all nodes")

    def wait_linked(self):
        """Until each worker of each node has its link to every other node."""
        def linked(node):
            links = {value for name, value in node.stats("replication").items() if name.endswith(":links")}
            return links == {node.stats()["threads"]}
        wait_for(lambda: all(map(linked, self.nodes)), "links of all workers")

    def wait_recovered(self):
        """Until every node has its keys back and no resync is due. Only then is the next failure a single one."""
        def recovered():
            views = [node.stats("cluster") for node in self.nodes]
            topologies = {view["topology"] for view in views}
            return len(topologies) == 1 and "~" not in min(topologies) and all(
                value != "unreachable" and (value == "0" or not name.endswith(":due_us"))
                for view in views for name, value in view.items())
        wait_for(recovered, "a cluster that has recovered")

    @staticmethod
    def _all_linked(node):
        asked = b"".join(b"get probe:%d\r\n" % n for n in range(50)) + b"mn\r\n"
        clients = [Connection(node.port) for _ in range(8)]
        for c in clients:
            c.send(asked)
        answers = [c.until(b"MN\r\n") for c in clients]
        for c in clients:
            c.close()
        return not any(b"SERVER_ERROR" in answer for answer in answers)

    @property
    def port(self):
        return self.chance.choice(self.nodes).port

    def alive(self):
        return all(node.alive() for node in self.nodes)

    def output(self):
        return "\n".join(node.output() for node in self.nodes)

    def connect(self, timeout=PATIENCE):
        return Connection(self.port, timeout)

    def stats(self, what=""):
        """The sums of what is a number at every node."""
        total = {}
        for node in self.nodes:
            for name, value in node.stats(what).items():
                if value.isdigit():
                    total[name] = total.get(name, 0) + int(value)
        return total

    def ringctl(self, *arguments):
        """What ringctl prints as JSON, asked at a node that lives."""
        node = next(node for node in self.nodes if node.alive())
        done = subprocess.run([ringctl_path(), "-j", "-t", "60000", "-s", "127.0.0.1:%d" % node.port, "-S", self.secret.name, *arguments],
                              stdout=subprocess.PIPE, check=True)
        return json.loads(done.stdout)

    def holders(self, key):
        """The names of the nodes that hold KEY, its primary first."""
        found = self.ringctl("ring", key.decode())
        return [found["owner"], *found["copies"]]

    def by_role(self, key):
        """All nodes: the primary of KEY, then its replicas, then the others."""
        holders = [self.nodes[int(name[1:])] for name in self.holders(key)]
        return holders + [node for node in self.nodes if node not in holders]

    def name_of(self, node):
        return "n%d" % self.nodes.index(node)

    def stop(self):
        return max([node.stop() for node in self.nodes], key=abs)

    def kill(self):
        for node in self.nodes:
            node.kill()

    def restart(self):
        self.kill()
        for node in self.nodes:
            node.launch()
        self.wait()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind is None:
            status = self.stop()
            assert status == 0, "a node ended with %d: %s" % (status, self.output()[-8000:])
        else:
            print("output of the nodes: %s" % self.output()[-8000:])
        self.kill()


class Connection:
    """A client that sees every byte."""

    def __init__(self, where, timeout=PATIENCE, host="127.0.0.1"):
        """WHERE is a port of HOST, or a socket that is connected."""
        if isinstance(where, socket.socket):
            self.socket = where
            self.socket.settimeout(timeout)
        else:
            self.socket = socket.create_connection((host, where), timeout)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket = secured(self.socket, where)
        # Unlike bytes, a bytearray grows and drops its start without copying the rest.
        self.buffer = bytearray()

    def send(self, data):
        try:
            self.socket.sendall(data)
        except ssl.SSLEOFError as e:
            raise BrokenPipeError(*e.args) from e

    def until(self, end):
        """Everything up to and with END."""
        start = 0
        while (at := self.buffer.find(end, start)) < 0:
            start = max(0, len(self.buffer) - len(end))
            self.more()
        return self.exactly(at + len(end))

    def line(self):
        return self.until(b"\r\n")

    def exactly(self, n):
        while len(self.buffer) < n:
            self.more()
        data = bytes(self.buffer[:n])
        del self.buffer[:n]
        return data

    def more(self):
        """Reads what has come, or waits for it."""
        data = self.socket.recv(1 << 18)
        if not data:
            raise EOFError("closed after %r" % bytes(self.buffer[-200:]))
        self.buffer += data

    def ask(self, data, end=b"\r\n"):
        """Sends DATA; the reply up to and with END, one line by default."""
        self.send(data)
        return self.until(end)

    def metadump(self):
        """Key to what `lru_crawler metadump` tells of it, by field, for all that the node holds."""
        self.send(b"lru_crawler metadump all\r\n")
        dumped = {}
        while True:
            line = self.until(b"\n")
            if line.startswith(b"END"):
                return dumped
            if line.startswith(b"key="):
                fields = dict(word.split(b"=", 1) for word in line.split())
                dumped[urllib.parse.unquote_to_bytes(fields[b"key"])] = fields

    def rest(self):
        """Everything until the server closes; a reset counts as closing."""
        parts = [self.exactly(len(self.buffer))]
        try:
            while True:
                data = self.socket.recv(1 << 18)
                if not data:
                    break
                parts.append(data)
        except (ConnectionResetError, BrokenPipeError, ssl.SSLError):
            pass
        return b"".join(parts)

    def no_more(self):
        """Says that no more will be sent."""
        with contextlib.suppress(OSError):
            # That of a socket with TLS would have it forget its keys.
            socket.socket.shutdown(self.socket, socket.SHUT_WR)

    def finish(self):
        """Says that no more will be sent, and returns everything until the server closes."""
        self.no_more()
        return self.rest()

    def get(self, key):
        """The value of KEY or None."""
        self.send(b"get %s\r\n" % key)
        return self.read_value()

    def read_value(self):
        """The answer to a get of one key: its value or None."""
        head = self.line()
        if head == b"END\r\n":
            return None
        if not head.startswith(b"VALUE "):
            raise AssertionError("the answer to get: %r" % head)
        value = self.exactly(int(head.split()[3]) + 2)[:-2]
        assert self.line() == b"END\r\n"
        return value

    def set(self, key, value, flags=0, exptime=0):
        return self.ask(b"set %s %d %d %d\r\n%s\r\n" % (key, flags, exptime, len(value), value))

    def stats(self, what=""):
        """The reply to stats as a dictionary of strings."""
        def is_accepted():
            self.send(("stats " + what).strip().encode() + b"\r\n")
            first = self.line()
            if modes.is_locked_out(first):
                return False
            self.buffer[:0] = first
            return True
        wait_for(is_accepted, "a node whose users are current")
        lines = self.until(b"END\r\n").decode("latin-1").split("\r\n")
        return {words[1]: words[2] for line in lines if len(words := line.split(" ", 2)) == 3 and words[0] == "STAT"}

    def close(self):
        self.socket.close()

    def reset(self):
        """Closes with a RST instead of a FIN."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def compress_if_asked(ports):
    """With $DIFF_COMPRESS, compresses all items of the servers at PORTS."""
    for port in ports if os.environ.get("DIFF_COMPRESS") else ():
        with Connection(port) as c:
            assert c.ask(b"debugcompress\r\n").startswith(b"OK ")


def listens(port):
    try:
        Connection(port).close()
        return True
    except OSError:
        return False


# ---------------------------------------------------------------- stories

def sidecar_of(cluster, *options):
    """A sidecar that has its links to all nodes of CLUSTER."""
    sidecar = Server("--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + cluster.secret.name, "-t", "1", *options)
    wait_for(lambda: int(sidecar.stats("sidecar")["reachable_nodes"]) == len(cluster.nodes), "the sidecar's links")
    return sidecar


def _ignores_mode(made):
    """Whether a story's setting is a cluster whose own options decide what $RINGCACHED_MODE would."""
    return isinstance(made, Cluster) and not any(modes.applies_to(node.options) for node in made.nodes)


def tell(stories, arguments, setting, *more):
    """Runs each story (or the one asked for) as story(cluster, chance, *MORE), where setting(story) makes its cluster."""
    def run_one(story):
        with setting(story) as cluster:
            if modes.MODE and _ignores_mode(cluster):
                print("%s is not repeated: its options override the mode" % story.__name__)
            else:
                story(cluster, arguments.chance, *more)
    run_each(stories, arguments, run_one)
