"""Takes Redis Cluster and Sentinel clients through a crash, a failback and a join, all at the same time.

Each library has a small program, smart_LIBRARY.*, whose last arguments are `cluster` or `sentinel` and the ports to start from.
With $APP_PASSWORD it logs in as the user `app`, and uses TLS with the CA in $SSL_CERT_FILE. It keeps the library's other defaults.
The program reads one request per line, and answers `ok` and the words of the result, or `error` and the library's message.

    connect             replaces the library's client with a new one
    set KEY VALUE
    get KEY             the value
    scan PATTERN        the matching keys of the whole cluster
    pipeline KEY...     increments the keys in one pipeline; their values
    multi KEY...        the same in a transaction
    script KEY          increments the key in a script; its value
    publish CHANNEL MESSAGE
    receive CHANNEL     subscribes; the first message
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import select
import subprocess
import sys
import threading
import time

import client
import redis_nodes
import testlib
import voting
from redis_setup import run
from resp import Resp

MODES = ("cluster", "sentinel")
KEYS_PER_CLIENT = 40
MAX_ERRORS_PER_CRASH = 2

# LACKS has the requests for which the library's cluster client has no interface. FOLLOWS_MASTER: it leaves an old master by itself.
Library = collections.namedtuple("Library", "name command modes lacks follows_master", defaults=(MODES, (), False))


def debian_redis_py():
    return Library("redis-py-4", [sys.executable, "-B", "smart_redis_py.py"], lacks=["multi"])


def phpredis():
    run("php-redis", "php", "-r", "exit(class_exists('RedisCluster') ? 0 : 77);")
    return Library("phpredis", ["php", "-d", "display_errors=stderr", "smart_phpredis.php"], lacks=["pipeline"])


class LibraryError(Exception):
    """The library has raised an error to the application."""


class Application:
    """One library in one mode, and the values that its keys may have."""

    def __init__(self, library, mode, nodes):
        self.name = "%s/%s" % (library.name, mode)
        self.mode = mode
        self.lacks = library.lacks if mode == "cluster" else ()
        self.stays_with_old_master = mode == "sentinel" and not library.follows_master
        self.keys = ["%s:key:%d" % (self.name, n) for n in range(KEYS_PER_CLIENT)]
        self.allowed = {key: [] for key in self.keys}
        self.values = map(str, itertools.count())
        self.errors = []
        self.process = subprocess.Popen([*library.command, mode, *map(str, nodes.seeds(mode))], cwd=client.HERE, env=dict(os.environ, **nodes.environment),
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=testlib.die_with_parent)

    def close(self):
        self.process.kill()
        self.process.communicate()

    def send(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def has_answered(self, seconds):
        return select.select([self.process.stdout], [], [], seconds)[0]

    def read(self):
        assert self.has_answered(testlib.PATIENCE), "the library hangs"
        line = self.process.stdout.readline()
        assert line, "the program has exited with %d" % self.process.wait()
        status, *words = line.split()
        if status != "ok":
            raise LibraryError(" ".join(words))
        return words

    def ask(self, *words):
        self.send(*words)
        return self.read()

    def expect(self, expected, *words):
        if words[0] not in self.lacks:
            found = self.ask(*words)
            assert found == expected, "%s: %s instead of %s" % (" ".join(words), found, expected)

    def connect(self):
        self.ask("connect")

    def write(self, key, may_be_lost=False):
        """A write that fails may have been executed."""
        value = next(self.values)
        self.allowed[key].append(value)
        self.ask("set", key, value)
        if not may_be_lost:
            self.allowed[key] = [value]

    def write_all(self):
        for key in self.keys:
            self.write(key)

    def keep_writing(self, done, may_be_lost):
        """Writes until the event DONE is set. After an error it waits for DONE, so that the number of errors does not depend on
        the speed of the machine. Then it uses every slot once more, first in a transaction, and scans."""
        with self.noting_errors():
            for key in itertools.cycle(self.keys):
                self.write(key, may_be_lost)
                if done.wait(0.01):
                    break
        done.wait()
        for key, step in itertools.product(self.keys, (self.transact, self.check, self.write)):
            self.retry(step, key)
        self.retry(self.scan)

    def retry(self, step, *arguments):
        while len(self.errors) <= MAX_ERRORS_PER_CRASH:
            with self.noting_errors():
                return step(*arguments)

    @contextlib.contextmanager
    def noting_errors(self):
        try:
            yield
        except LibraryError as error:
            self.errors.append(str(error))

    def check(self, key):
        found = self.ask("get", key)
        assert found and found[0] in self.allowed[key], "%s is %s instead of %s" % (key, found, self.allowed[key])

    def new_key(self, tag):
        return "{%s}%s" % (tag, next(self.values))

    def transact(self, tag, request="multi"):
        first, second = self.new_key(tag), self.new_key(tag)
        self.expect(["1", "2", "1"], request, first, first, second)

    def use_keys(self):
        """Sends only commands on one slot."""
        self.write_all()
        for key in self.keys:
            self.check(key)
        for tag in self.keys[:8]:
            self.transact(tag)
            self.transact(tag, "pipeline")
            self.expect(["1"], "script", self.new_key(tag))

    def scan(self):
        found = self.ask("scan", self.name + ":key:*")
        assert sorted(found) == sorted(self.keys), "the scan has %d keys, and lacks %d" % (len(found), len(set(self.keys) - set(found)))

    def exchange_messages(self, nodes):
        with nodes.connect() as other:
            if "receive" not in self.lacks:
                self.send("receive", self.name)
                testlib.wait_for(lambda: other.call("PUBLISH", self.name, "in") is not None and self.has_answered(0.02), "a message")
                assert self.read() == ["in"]
            other.call("SUBSCRIBE", self.name + ":out")
            self.ask("publish", self.name + ":out", "out")
            assert other.read()[2] == b"out"


class Nodes(redis_nodes.RedisNodes):
    """Three nodes, of which the master of the sentinels is to crash."""

    def __init__(self, options, password=None):
        self.options = ["-m", "64", "--scripts", "--failback-delay=0", *options]  # A delay would only add time.
        super().__init__(3, self.options)
        self.password = password
        self.environment = {"APP_PASSWORD": password, "SSL_CERT_FILE": testlib.certificate(), "NODE_EXTRA_CA_CERTS": testlib.certificate()} if password else {}
        with self.connect(self.redis_ports[0].sentinel) as sentinel:
            master = int(sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
        self.victim, = (node for node in self.nodes if node.port == master)

    def seeds(self, mode):
        """The victim comes first, so that clients depend on it as much as they can."""
        pairs = sorted(zip(self.nodes, self.redis_ports), key=lambda pair: pair[0] is not self.victim)
        return [getattr(ports, mode) for node, ports in pairs if node.alive()]

    def connect(self, port=None):
        return Resp(port or self.seeds("cluster")[-1], timeout=testlib.PATIENCE, tls=testlib.tls_context(self.nodes[0].port))

    def forwarded(self):
        return sum(int(voting.own_stats(node)["forwarded_out"]) for node in self.running())

    def crash(self):
        self.victim.kill()
        testlib.wait_for(lambda: all("~" in ",".join(voting.topology(node)[1]) for node in self.running()), "the failover")
        voting.wait_writable(self.running())

    def fail_back(self):
        self.victim.start()
        self.settle()

    def join(self):
        number = self.add_address()
        self.redis_ports.append(redis_nodes.new_ports())
        self.launch_with(number, [*voting.OPTIONS, *self.membership(number, join=[0]), "--secret=" + self.secret.name, *self.options,
                                  *redis_nodes.options_of(self.redis_ports[-1])]).wait_serving()
        testlib.wait_for(lambda: all(len(voting.topology(node)[1]) == len(self.nodes) for node in self.nodes), "the new member")
        self.settle()

    def settle(self):
        voting.wait_healthy(self.nodes)
        self.wait_recovered()


def run_tool(nodes, program, *arguments, text=""):
    login = ["--tls", "--cacert", testlib.certificate(), "--user", "app", "-a", nodes.password] if nodes.password else []
    done = subprocess.run([program, "-p", str(nodes.seeds("cluster")[0]), *login, *arguments], input=text, text=True, capture_output=True,
                          timeout=testlib.PATIENCE, check=False)
    assert done.returncode == 0, done
    return done.stdout.splitlines()


def use_tools(nodes, is_sharded):
    """redis-cli follows redirections. redis-benchmark needs several primaries, and exits with 1 after an error reply."""
    value, keys = str(time.monotonic_ns()), ["tool:%d" % n for n in range(20)]
    lines = run_tool(nodes, "redis-cli", "-c", text="".join("SET %s %s\nGET %s\n" % (key, value, key) for key in keys))
    assert [line for line in lines if not line.startswith("-> Redirected")] == ["OK", value] * len(keys), lines
    if is_sharded:
        lines = run_tool(nodes, "redis-benchmark", "--cluster", "-c", "8", "-n", "200", "-t", "set,get", "--csv")
        assert "Cluster has %d master nodes:" % len(nodes.running()) in lines and lines[-1].startswith('"GET'), lines


def for_each(applications, action, meanwhile=lambda: None):
    """Runs ACTION for all applications at once, and reports every failure."""
    with concurrent.futures.ThreadPoolExecutor(max(len(applications), 1)) as pool:
        futures = {application.name: pool.submit(action, application) for application in applications}
        meanwhile()
    failures = ["%s: %r" % (name, future.exception()) for name, future in futures.items() if future.exception()]
    assert not failures, "\n".join(failures)


def write_through(applications, event, allowed_errors, may_be_lost=False):
    done = threading.Event()

    def write(application):
        application.errors = []
        application.keep_writing(done, may_be_lost)
        for error in application.errors:
            print("%s, %s: %s" % (event.__name__, application.name, error), flush=True)
        assert len(application.errors) <= allowed_errors(application), "too many errors"

    def cause_event():
        try:
            event()
        finally:
            done.set()
    for_each(applications, write, cause_event)


def check_all(nodes, applications, direct):
    """Nothing may fail. The commands of the modes in DIRECT must go straight to their primary.
    So a library that gives no name must send no PING: see may_not_know in server/resp/slots/redirect.c."""
    before = nodes.forwarded()
    for_each([application for application in applications if application.mode in direct], Application.use_keys)
    assert nodes.forwarded() == before, "%d commands were forwarded" % (nodes.forwarded() - before)
    for_each([application for application in applications if application.mode not in direct], Application.use_keys)
    for_each(applications, Application.scan)
    for_each(applications, lambda application: application.exchange_messages(nodes))
    use_tools(nodes, is_sharded="sentinel" not in direct)


def errors_per_move(application):
    """phpredis follows no redirection in a transaction, also when Redis moves a slot."""
    return int(application.name == "phpredis/cluster")


def survive(nodes, libraries, direct):
    with contextlib.ExitStack() as stack:
        applications = [stack.enter_context(contextlib.closing(Application(library, mode, nodes))) for library in libraries for mode in library.modes]
        for_each(applications, Application.connect)
        check_all(nodes, applications, direct)
        # By default, a crash may lose the writes that race with it: see doc/guarantees.md.
        write_through(applications, nodes.crash, lambda _: MAX_ERRORS_PER_CRASH, may_be_lost="--sync-replicas=1" not in nodes.options)
        check_all(nodes, applications, direct)
        for move in nodes.fail_back, nodes.join:
            write_through(applications, move, errors_per_move)
            if "sentinel" in direct:
                # An old master closes no connection. It forwards the commands of these clients until they connect again.
                for_each([application for application in applications if application.stays_with_old_master], Application.connect)
            check_all(nodes, applications, direct)
            # phpredis knows no replica of a node that it has learnt from a redirection, and can crash without one.
            for_each([application for application in applications if application.name == "phpredis/cluster"], Application.connect)


def on_the_ring_of_slots(libraries, _):
    with Nodes(["--ring=slots"]) as nodes:
        survive(nodes, libraries, direct=["cluster"])


def with_the_redis_profile(libraries, _):
    with Nodes(["--profile=redis"]) as nodes:
        survive(nodes, libraries, direct=MODES)
