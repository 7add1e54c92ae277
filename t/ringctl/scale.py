#!/usr/bin/env python3
"""t/ringctl/scale.py: `ringctl scale`, and nodes that come and go like the pods of a StatefulSet."""

import concurrent.futures
import contextlib
import http.server
import json
import os
import shutil
import ssl
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
import testcluster  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_story  # noqa: E402
from restartable import KEYS  # noqa: E402

JOURNAL = ["--data-dir={directory}"]
DURABLE = [*JOURNAL, "--durable"]
DELETED = [b"deleted:%d" % n for n in range(300)]
REFUSED, USAGE, DOWN = 1, 2, 4


class Pods(testcluster.Nodes):
    """Nodes with the options of the Helm chart: --join, and in --peers the count at the node's start."""

    def __init__(self, count, options=()):
        super().__init__(7, ["-m", "16", "-t", "1", "-v", "--state-dir={directory}", *options], in_memory=True, kill_at_end=True)
        self.count, self.environment = count, {"RINGCACHED_READINESS": "strict"}

    def membership(self, number, join=()):
        return [*super().membership(number), "--join=" + self.address_of(0)]

    def peers(self, numbers=None):
        return super().peers(numbers or range(self.count))

    def members(self):
        return len(voting.topology(self[0])[1])

    def start(self, numbers):
        for node in [self.launch(number, environment=self.environment) for number in numbers]:
            node.wait_serving()

    def settle(self):
        testlib.wait_for_value(self.members, self.count, "the members")
        self.run_ringctl("wait", "--timeout=%d" % testlib.PATIENCE, node=self[0], timeout=None)

    def grow(self, count):
        """The new nodes start first, so that after a full stop they find no member."""
        self.count = count
        self.start(reversed(range(len(self.running()), count)))
        self.settle()

    def scale(self, count, status=0):
        return self.run_ringctl("scale", count, "--wait=%d" % (2 * testlib.PATIENCE), node=self[0], status=status, timeout=None)

    def shrink(self, count):
        """Two hooks run at once, and the removed nodes get no time afterwards."""
        self.count = count
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self.scale, [count, count]))
        assert self.members() == count
        testcluster.stop(*(node for node in self.running() if node.number >= count))
        self.settle()

    def stop_all(self):
        self.run_ringctl("shutdown")
        for node in self.nodes:
            node.process.wait(testlib.PATIENCE)

    def write(self, keys, value):
        restartable.write(self[0], keys, value, replicas=0)
        self.settle()

    def expect(self, keys=KEYS, value=b"kept"):
        restartable.expect(self.running(), keys, {value})

    @contextlib.contextmanager
    def load(self):
        """No request may fail or miss meanwhile."""
        def work():
            while not done.wait(0.02):
                restartable.write(self[0], [b"load:%d" % n for n in range(10)], b"x", replicas=0)
                restartable.expect([self[0]], KEYS[:30], {b"kept"})
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            client = pool.submit(work)
            try:
                yield
            finally:
                done.set()
            client.result()
        self.expect()


@contextlib.contextmanager
def installed(count, options=()):
    with Pods(count, options) as pods:
        pods.grow(count)
        pods.write(KEYS, b"kept")
        yield pods


def walk(options, first, *counts):
    with installed(first, options) as pods:
        for count in counts:
            with pods.load():
                (pods.grow if count > pods.count else pods.shrink)(count)


def four_to_three():
    with installed(4) as pods:
        for word in "0", "three", "257":
            assert "expected 1 to 256" in pods.scale(word, USAGE).stderr
        with pods.load():
            pods.shrink(3)
        pods.scale(3)
        pods.scale(4)
        assert pods.members() == 3


def removed_at_once():
    """A node that is removed in its first second does not take that for a removal before its start."""
    with Pods(4) as pods:
        pods.start(range(4))
        pods.wait_votes()
        pods.run_ringctl("--no-wait", "nodes", "remove", "n3", node=pods[0])
        pods[3].wait_output("this node is not in topology epoch")
        for _ in range(10):
            time.sleep(0.1)
            assert "add node n3" not in pods[0].output()


@full_story
def large():
    walk([], 5, 3, 7, 3)


@full_story
def small():
    walk([], 1, 3, 2, 3, 1, 3)


@full_story
def small_with_journals():
    walk(JOURNAL, 3, 1, 3, 2, 3)


@full_story
def without_replicas():
    walk(["--replicas=0"], 5, 3, 5)


@full_story
def one_primary():
    walk(["--profile=redis"], 5, 3, 1, 3)


@full_story
def with_slots():
    walk(["--ring=slots"], 5, 3, 4)


def return_with_old_files(options):
    """n4 is removed while it is down, so its files still call it a member."""
    with installed(5, options) as pods:
        pods.write(DELETED, b"old")
        voting.power_off(pods[4])
        restartable.wait_failover([pods[0]], pods[4])
        pods.shrink(3)
        restartable.delete(pods[0], DELETED)
        with pods.load():
            pods.grow(5)
        pods.expect(DELETED, None)


@full_story
def old_journals():
    return_with_old_files(JOURNAL)


@full_story
def old_durable_journals():
    return_with_old_files(DURABLE)


@full_story
def new_volumes():
    """The steps that the chart prints for another storage class."""
    for count, options in (3, DURABLE), (3, [*JOURNAL, "--profile=redis"]), (2, JOURNAL):
        with installed(count, options) as pods:
            for number in range(count):
                with pods.load() if number > 0 else contextlib.nullcontext():
                    pods.run_ringctl("failover", pods.name_of(number), node=pods[number])
                    pods.run_ringctl("prepare-stop", node=pods[number])
                    testcluster.stop(pods[number])
                    shutil.rmtree(pods.directory_of(number))
                    os.mkdir(pods.directory_of(number))
                    pods.start([number])
                    testlib.wait_for(lambda n=number: "has failed back" in pods.run_ringctl(
                        "failover", "--back", pods.name_of(n), node=pods[n], status=None).output, "the failback")
                    pods.settle()
                pods.expect()


def grow_from_zero(options):
    with installed(3, options) as pods:
        pods.stop_all()
        pods.grow(5)
        pods.expect()
        pods.write(DELETED, b"old")
        pods.shrink(3)
        restartable.delete(pods[0], DELETED)
        pods.stop_all()
        pods.grow(7)
        pods.expect()
        pods.expect(DELETED, None)


@full_story
def more_after_zero():
    grow_from_zero(JOURNAL)


@full_story
def more_after_zero_durable():
    grow_from_zero(DURABLE)


@full_story
def fewer_after_zero():
    """The keys of the two absent nodes wait for them."""
    for options in JOURNAL, DURABLE:
        with installed(5, options) as pods:
            pods.stop_all()
            pods.count = 3
            pods.start(range(3))
            assert pods.run_ringctl("scale", 3, "--wait=15", status=None, timeout=None).returncode != 0
            pods.count = 5
            pods.start([3, 4])
            pods.scale(5)
            pods.settle()
            pods.expect()


@full_story
def edited_peers():
    """Without strict readiness, a cache follows --peers after a restart of all nodes."""
    with Pods(4, JOURNAL) as pods:
        pods.environment = {}
        pods.grow(4)
        pods.wait_votes()
        pods.stop_all()
        pods.grow(3)


@full_story
def durable_too_small():
    with installed(1, DURABLE) as pods:
        pods.grow(3)
        with pods.load():
            for count in 1, 2:
                assert "a durable cluster requires three nodes" in pods.scale(count, REFUSED).stderr
        assert pods.members() == 3


@full_story
def too_little_memory():
    keys, value = [b"large:%d" % n for n in range(2600)], b"v" * 10000
    with installed(5, ["-M"]) as pods:
        pods.write(keys, value)
        assert "does not evict" in pods.scale(3, REFUSED).stderr
        pods.settle()
        restartable.expect([pods[0]], keys, {value})


@full_story
def too_few_stay_up():
    with installed(3) as pods:
        testcluster.stop(pods[1])
        assert "only 1 of the 2 remaining nodes are up" in pods.scale(2, REFUSED).stderr


@full_story
def never_scheduled():
    with Pods(5) as pods:
        pods.start(range(3))
        testlib.wait_for(lambda: any(pods.run_ringctl("set", key, "x", status=None).returncode == 0 for key in KEYS[:5]), "a write")
        pods.shrink(3)
        pods.write(KEYS, b"kept")
        pods.expect()


class Kubernetes(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.tokens.add(self.headers["Authorization"])
        if self.server.errors:
            self.send_error(self.server.errors.pop())
            return
        self.send_response(200 if self.path == "/apis/apps/v1/namespaces/shop/statefulsets/n/scale" else 403)
        self.end_headers()
        self.wfile.write(json.dumps({"spec": {"replicas": self.server.replicas}}).encode())

    do_PATCH = do_GET

    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def api_server(files, replicas, presented="n1", trusted="ca"):
    """Yields a mock for ringctl, which collects the tokens that it receives."""
    files.write("token", "of-the-pod\n")
    files.write("ca.crt", files.read(trusted + ".pem"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.file(presented + ".pem"), files.file(presented + ".key"))
    with http.server.HTTPServer(("127.0.0.1", 0), Kubernetes) as server:
        server.socket, server.tokens = context.wrap_socket(server.socket, server_side=True), set()
        server.replicas, server.errors = replicas, []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        with testlib.environment_with(RINGCTL_STATEFULSET="shop/n", RINGCTL_SERVICE_ACCOUNT=files.path,
                                      KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(server.server_port)):
            try:
                yield server
            finally:
                server.shutdown()


def account_of(pods):
    return Certificates(os.path.join(pods.folder.name, "account"))


@full_story
def before_a_stop():
    with installed(4) as pods, api_server(account_of(pods), 3) as server, pods.load():
        server.errors.append(http.HTTPStatus.TOO_MANY_REQUESTS)
        pods.run_ringctl("prepare-stop", "--delay=3", node=pods[3], timeout=None)
        testlib.wait_for_value(pods.members, 3, "the members")


@full_story
def api_certificates():
    """Only the very certificate in ca.crt may lack the address."""
    with Pods(0) as pods:
        files = account_of(pods)
        files.make_alone("alone", "DNS:other.invalid")
        files.write("namesake.pem", files.read("alone.pem"))
        files.make_alone("alone", "DNS:other.invalid")
        files.issue("misnamed", "subjectAltName=DNS:other.invalid")
        files.issue("child", "subjectAltName=DNS:other.invalid", ca="alone")
        accepted = [("n1", "ca"), ("alone", "alone")]
        for pair in *accepted, ("alone", "ca"), ("alone", "namesake"), ("misnamed", "ca"), ("child", "alone"):
            with api_server(files, 3, *pair) as server:
                testlib.run("pod-secret", "shop", "n", program=testlib.ringctl_path())
                assert server.tokens == ({"Bearer of-the-pod"} if pair in accepted else set()), pair


@full_story
def change_back():
    """The number rises again while the hook removes its node. Whichever is faster, the restarted node is a member."""
    with installed(4, DURABLE) as pods, api_server(account_of(pods), 3) as server:
        epoch = voting.topology(pods[0])[0]
        with pods.load(), concurrent.futures.ThreadPoolExecutor() as pool:
            hook = pool.submit(pods.run_ringctl, "prepare-stop", node=pods[3], timeout=None)
            testlib.wait_for(lambda: voting.topology(pods[0])[0] > epoch, "the start of the removal")
            server.replicas = 4
            hook.result()
            testcluster.stop(pods[3])
            pods.grow(4)


@full_story
def small_after_zero():
    """Without voters, the old nodes refuse another number. Neither the job nor a hook holds up the change back."""
    for count in 1, 2:
        with installed(count, JOURNAL) as pods:
            pods.stop_all()
            pods.count = 3
            pods.start(range(count, 3))
            for number in range(count):
                node = pods.launch(number, environment=pods.environment)
                assert node.process.wait(testlib.PATIENCE) != 0 and "Start with %d and" % count in node.output()
            pods.run_ringctl("scale", count, node=pods[2], status=DOWN)
            with api_server(account_of(pods), count):
                for node in pods.running():
                    pods.run_ringctl("prepare-stop", node=node)
                    testcluster.stop(node)
            pods.grow(count)
            pods.grow(3)
            pods.expect()


STORIES = [four_to_three, removed_at_once, large, small, small_with_journals, without_replicas, one_primary, old_journals, old_durable_journals,
           more_after_zero, more_after_zero_durable, fewer_after_zero, new_volumes, durable_too_small, too_little_memory, too_few_stay_up, never_scheduled,
           before_a_stop, with_slots, edited_peers, api_certificates, change_back, small_after_zero]

if __name__ == "__main__":
    testlib.run_each(STORIES, testlib.arguments_of(__doc__), lambda story: story())
