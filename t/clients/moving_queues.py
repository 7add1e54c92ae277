"""t/clients/moving_queues.py: RQ workers and busy counters move from Redis to a cluster with `ringctl import --follow`, and back with
`ringctl export`. Every job runs once, no increment is lost, and `ringctl verify` finds nothing."""

import multiprocessing
import os
import tempfile
import time

from redis_setup import need, redis

import redis_servers
import testlib
import timing
from following import Follower
from forms import full_story, sized
from redis_servers import Redis, RedisCluster
from resp import Error, Resp
from ringctl_runner import run_ringctl

rq = need("rq", "python3-rq")
processes = multiprocessing.get_context("fork")

COUNTERS = [f"counter:{n}" for n in range(20)]
JOBS_PER_PHASE = sized(30, 2000)
PAUSE_MAX = 2.0


def renamed(value, old, new):
    if isinstance(value, (list, tuple)):
        return [renamed(element, old, new) for element in value]
    value = value.encode() if isinstance(value, str) and value.startswith(old.decode()) else value
    return new + value[len(old):] if isinstance(value, bytes) and value.startswith(old) else value


class Tagged(redis.Connection):
    """RQ does not support Redis Cluster. A hash tag puts its keys into one slot."""

    def send_command(self, *args, **options):
        super().send_command(*renamed(args, b"rq:", b"{rq}:"), **options)

    def pack_commands(self, commands):
        return super().pack_commands(renamed(commands, b"rq:", b"{rq}:"))

    def read_response(self, *args, **options):
        return renamed(super().read_response(*args, **options), b"{rq}:", b"rq:")


def owner_of(key, ports):
    for port in ports:
        with Resp(port) as client:
            if not isinstance(client.call("EXISTS", key), Error):
                return port
    raise AssertionError("no server has " + key)


class Application:
    """Two workers, a producer and a process that counts. A job writes its number to a file, outside any Redis."""

    def __init__(self):
        self.log = tempfile.TemporaryFile("a+b")
        self.enqueued, self.rounds = processes.Value("q", 0), processes.Value("q", 0)
        self.stopping = processes.Event()
        self.workers, self.others, self.queue = [], [], None

    def done(self):
        return [int(line) for line in os.pread(self.log.fileno(), 1 << 24, 0).split()]

    def enqueue(self):
        self.queue.enqueue("os.write", self.log.fileno(), b"%d\n" % self.enqueued.value)
        self.enqueued.value += 1

    def produce(self):
        while not self.stopping.wait(0.002):
            if len(self.queue) < 100:
                self.enqueue()

    def work(self):
        stopping = self.stopping

        class Worker(rq.SimpleWorker):
            def check_for_suspension(self, burst):
                if stopping.is_set():
                    raise rq.worker.StopRequested()
        while not stopping.is_set():
            Worker([self.queue], connection=self.queue.connection).work(burst=True, logging_level="CRITICAL")

    def count(self, ports):
        owners = {key: owner_of(key, ports) for key in COUNTERS}
        clients = {port: Resp(port) for port in ports}
        while not self.stopping.wait(0.001):
            self.rounds.value += 1
            for port, client in clients.items():
                replies = client.pipeline([("INCR", key) for key in COUNTERS if owners[key] == port])
                assert set(replies) <= {self.rounds.value}, (replies, self.rounds.value)

    def start(self, ports):
        """Returns when the application writes to the servers on PORTS."""
        pool = redis.ConnectionPool(connection_class=Tagged, host="127.0.0.1", port=owner_of("{rq}", ports), socket_timeout=testlib.PATIENCE)
        self.queue = rq.Queue("jobs", connection=redis.Redis(connection_pool=pool))
        self.stopping.clear()
        rounds, done = self.rounds.value, len(self.done())
        self.workers = [processes.Process(target=self.work, daemon=True) for _ in range(2)]
        self.others = [processes.Process(target=self.produce, daemon=True), processes.Process(target=self.count, args=(ports,), daemon=True)]
        for process in self.others + self.workers:
            process.start()
        self.wait(lambda: self.rounds.value > rounds + 1 and len(self.done()) > done)

    def wait(self, condition):
        testlib.wait_for(lambda: condition() or not all(process.is_alive() for process in self.others + self.workers), "the application")
        assert condition(), "a process of the application has ended"

    def run_jobs(self):
        """The time limit applies to each step, so it finds a queue that hangs, whatever the speed of the build."""
        begin = len(self.done())
        for count in *range(100, JOBS_PER_PHASE, 100), JOBS_PER_PHASE:
            self.wait(lambda: len(self.done()) >= begin + count)

    def stop(self):
        """Some jobs are left in the queue."""
        self.stopping.set()
        for process in self.others + self.workers:
            process.join(testlib.PATIENCE)
            assert process.exitcode == 0
        for _ in range(5):
            self.enqueue()

    def finish(self):
        self.stop()
        self.stopping.clear()
        last = processes.Process(target=lambda: rq.SimpleWorker([self.queue], connection=self.queue.connection).work(burst=True, logging_level="CRITICAL"))
        last.start()
        last.join(testlib.PATIENCE)
        assert sorted(self.done()) == list(range(self.enqueued.value))
        assert (self.queue.finished_job_registry.count, self.queue.failed_job_registry.count) == (self.enqueued.value, 0)


def ringctl(port, *arguments):
    run_ringctl(*arguments, at=port)


def move(source, primaries, target):
    old, new = [server.port for server in primaries], target.nodes[0].port
    source.pipeline([("SET", f"cached:{n}", n, "EX", 86400) for n in range(sized(500, 50000))])
    application = Application()
    application.start(old)
    with Follower(new, source.url, "--flush") as follower:
        testlib.wait_for(lambda: any(line["state"] in ("streaming", "synced") for line in follower.lines()), follower.output)
        application.run_jobs()
        began = time.monotonic()
        application.stop()
        stopped = time.monotonic()
        summary = follower.finish()
    drained = time.monotonic()
    ringctl(new, "verify", source.url)
    verified = time.monotonic()
    with testlib.without_tls(target.nodes[1].port) as ports:
        application.start(ports)
        pause = time.monotonic() - verified + drained - began
        application.run_jobs()
        application.stop()
    print(f"writers paused for {pause:.2f} s, of which ringctl took {drained - stopped:.2f} s; verify took another {verified - drained:.2f} s")
    timing.check(pause < PAUSE_MAX, f"the writers were paused for {pause:.2f} s")
    assert summary["commands"] > JOBS_PER_PHASE and summary["snapshots"] == len(primaries), summary

    for server in primaries:
        server.pipeline([("FLUSHALL",)])
    ringctl(new, "export", source.url)
    ringctl(new, "verify", source.url)
    application.start(old)
    application.finish()
    print(f"{application.enqueued.value} jobs ran once, and each counter reached {application.rounds.value}")


@full_story
def from_a_server(target, _):
    with Redis() as source:
        move(source, [source], target)


def from_a_cluster(target, _):
    with RedisCluster(sized(2, 3)) as source:
        move(source, source.primaries, target)


def main():
    if not redis_servers.program():
        testlib.skip("there is no redis-server")
    # RQ retries nothing, so a node that a busy machine pauses must not fail over.
    options = ["-m", "128", "-t", "1", "--peer-timeout=60000", "--failover=off"]
    testlib.tell([from_a_server, from_a_cluster], testlib.arguments_of(__doc__), lambda _: testlib.Cluster(3, options))


timing.run(main)
