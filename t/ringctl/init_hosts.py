#!/usr/bin/python3
"""Takes machines from installed programs to a secure cluster, with the commands that `ringctl init` prints.

The machines are those of t/manual/machines.py, but each has its own home directory."""

import concurrent.futures
import contextlib
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "t" / "lib"), str(TOP / "t" / "manual")]
import machines  # noqa: E402
import netlab  # noqa: E402
import testlib  # noqa: E402
from expected_skips import lacks_ipv6  # noqa: E402
from forms import full_story  # noqa: E402

try:
    import redis
except ImportError:
    testlib.skip("there is no redis-py (python3-redis)")

machines.FROM_ETC = ("passwd", "group", "nsswitch.conf", "ld.so.cache")
THREE = "10.0.0.1 10.0.0.2 10.0.0.3"
SCRIPTS = {
    # The last digit of a host is its machine. The owner of the home directory logs in.
    "ssh": """number=$(echo "$1" | tr -cd 0-9 | tail -c 1); shift
user=$(stat -c %u {0}/lib$number/home)
exec {0}/on $number setpriv --reuid=$user --regid=$user --clear-groups sh -c "cd /var/lib/home && $*"
""",
    "scp": """for target; do :; done
while shift && [ $# -gt 1 ]; do
    tar -C "${{1%/*}}" -c "${{1##*/}}" | ssh "${{target%%:*}}" tar -xp -C "./${{target#*:}}" || exit
done
""",
    "systemctl": """[ ! -e /etc/no-systemd ] || exit 1
case $1 in
show) echo 'ExecStart={{ path=/usr/bin/ringcached ; argv[]=/usr/bin/ringcached --config=/etc/ringcached.conf $OPTIONS ; pid=0 }}' ;;
is-active) exit 3 ;;
enable) touch /etc/enabled ;;
*) exec {0}/manager "$@" ;;
esac
""",
}


class Hosts(machines.Machines):
    def __init__(self, lab, directory, tmpfs):
        super().__init__(lab, directory, tmpfs)
        self.cluster = self.home / "ringcache-cluster"
        self.ca = str(self.cluster / "app" / "ca.pem")
        (self.home / "systemctl").rename(self.home / "manager")
        for name, text in SCRIPTS.items():
            (self.home / name).write_text("#!/bin/sh\n" + text.format(directory))
            (self.home / name).chmod(0o755)
        for program in self.home / "ringctl", self.home / "ringcached":
            built = program.resolve()
            program.unlink()
            try:
                os.link(built, program)
            except OSError:
                shutil.copy(built, program)
        for number in range(1, machines.DESK + 1):
            self.home_of(number).mkdir(0o700)
            # Debian maps a machine's own name to a loopback address.
            names = [f"{'127.0.1.1' if other == number else lab.address(other)} host{other}\n" for other in range(1, 5)]
            (self.etc(number) / "hosts").write_text("127.0.0.1 localhost\n" + "".join(names))

    def home_of(self, number):
        return self.home / f"lib{number}" / "home"

    def shell(self, command, status=0):
        process = self.popen(machines.DESK, ["sh", "-ec", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.others.append(process)
        output = process.communicate(timeout=4 * testlib.PATIENCE)[0]
        print(f"$ {command}\n{output}", end="")
        assert process.returncode == status, process.returncode
        return output

    def init(self, words, without=None):
        """Runs `ringctl init`, and each command that it prints. Returns all output."""
        output = self.shell("ringctl init " + words)
        commands = [line for line in commands_in(output) if without is None or without not in line]
        return output + "".join(map(self.shell, commands))

    def client(self, url, number=None):
        if number is not None:
            url = re.sub(r"@[^:]*", "@" + self.lab.address(number), url)
        return redis.from_url(url, ssl_ca_certs=self.ca, ssl_check_hostname=True, socket_timeout=testlib.PATIENCE)

    def await_certificate(self, name, host, port):
        text = (self.cluster / name / "node.pem").read_text()
        wanted = ssl.PEM_cert_to_DER_cert(text[:text.index("-----BEGIN PRIVATE")])

        def is_served():
            with ssl.create_default_context(cafile=self.ca).wrap_socket(socket.create_connection((host, port)), server_hostname=name) as tls:
                return tls.getpeercert(True) == wanted
        testlib.wait_for(is_served, f"the new certificate of {name}")

    def close(self):
        for number in range(1, machines.DESK + 1):
            for pid in subprocess.check_output(["ip", "netns", "pids", self.lab.name(number)]).split():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
        super().close()


@contextlib.contextmanager
def fresh_hosts():
    with tempfile.TemporaryDirectory(prefix="ringcache-init-") as directory, \
            tempfile.TemporaryDirectory(prefix="ringcache-init-", dir="/dev/shm") as tmpfs, \
            netlab.Lab(machines.DESK, network="10.0.0.") as lab, contextlib.closing(Hosts(lab, directory, tmpfs)) as hosts:
        try:
            with lab.inside(machines.DESK):
                yield hosts
        except BaseException:
            for log in (*hosts.home.glob("log?"), *hosts.home.rglob("ringcached.log")):
                print(f"{log}:\n{log.read_text()[-2500:]}")
            raise


def commands_in(output):
    return re.findall(r"(?m)^    (.*)", output)


def url_in(output):
    return re.search(r"rediss://\S+", output)[0]


class Application:
    """Counts at some nodes, on old and on new connections. It retries nothing, and any error fails the test."""

    def __init__(self, hosts, url, numbers):
        self.hosts, self.url, self.numbers = hosts, url, numbers
        self.count = 0
        self.stops = threading.Event()
        threads = concurrent.futures.ThreadPoolExecutor(1 + len(numbers))
        self.work = threads.submit(self._run)
        self.loads = [threads.submit(self._load, number) for number in numbers]

    def _load(self, number):
        """Keeps requests in flight on one connection, so that no short outage is missed. Returns their number."""
        connection = self.hosts.client(self.url, number).connection_pool.get_connection("INCR")
        key, count = f"load{number}", 0
        while not self.stops.is_set():
            connection.send_packed_command(connection.pack_commands(4 * [("INCR", key), ("GET", key)]))
            for _ in range(4):
                count += 1
                assert (connection.read_response(), int(connection.read_response())) == (count, count)
        return 2 * count

    def _run(self):
        old = [self.hosts.client(self.url, number) for number in self.numbers]
        while not self.stops.wait(0.2):
            for client in 5 * old + [self.hosts.client(self.url, number) for number in self.numbers]:
                assert client.incr("count") == self.count + 1
                self.count += 1

    def proceed(self):
        """Waits for a whole round."""
        wanted = self.count + 12 * len(self.numbers)
        testlib.wait_for(lambda: self.count >= wanted or (self.work.done() and self.work.result()), "more requests")

    def close(self):
        self.stops.set()
        self.work.result()
        print(self.count + sum(load.result() for load in self.loads), "requests succeeded")


def rotate_password(hosts, application):
    old = application.url
    hosts.shell("echo second-password | ringctl users rotate app")
    application.proceed()
    application.url = re.sub(r"app:\w+", "app:second-password", old)
    application.proceed()
    hosts.shell("ringctl users retire app")


def assert_refused(client):
    try:
        client.ping()
    except redis.RedisError as error:
        assert "invalid username-password" in str(error), error
    else:
        raise AssertionError("the old password works")


def connections_of(hosts, command):
    """The TCP connections that COMMAND opens. Nothing else runs on its machine."""
    def opened():
        names, values = (line.split() for line in Path("/proc/thread-self/net/snmp").read_text().splitlines() if line.startswith("Tcp:"))
        return int(values[names.index("ActiveOpens")])
    before = opened()
    hosts.shell(command)
    return opened() - before


def three_hosts(hosts):
    """To save time, the nodes start together, and only one is a service."""
    for number in 2, 3:
        (hosts.etc(number) / "no-systemd").touch()
    output = hosts.shell("ringctl init queue --memory=64 " + THREE)
    *starts, wait, ping = commands_in(output)
    assert hosts.shell(" & ".join(starts) + "; wait").count("running as") == 3
    assert "PONG" in hosts.shell(f"{wait}; {ping}")
    assert hosts.client(url_in(output)).lpush("jobs", "mail") == 1
    # While the cluster settles, ringctl also asks on the peer ports, and nodes send news there that ends a connection's reuse.
    testlib.wait_for(lambda: 3 <= connections_of(hosts, "ringctl status") <= 6, "two connections for each node")
    hosts.shell("cd ringcache-cluster && grep -v ^user ringctl.conf > secret.conf")
    testlib.wait_for(lambda: 3 <= connections_of(hosts, "ringctl --config=ringcache-cluster/secret.conf status") <= 6, "the same without a user")
    status = hosts.shell("ringctl status --check")
    assert status.startswith("healthy: ") and "durability: in effect" in status and len(status.splitlines()) <= 15, status


@full_story
def rotations_and_a_replacement(hosts):
    hosts.shell("ssh host1 systemctl start ringcached")  # as the package does
    output = hosts.init("queue " + THREE)
    url = url_in(output)
    assert "PONG" in output and (hosts.etc(1) / "enabled").exists()
    assert hosts.client(url).lpush("jobs", "mail") == 1
    assert "durability: in effect" in hosts.shell("ringctl status --check")
    primary = int(re.search(r"primary +queue(\d)", hosts.shell("ringctl ring jobs"))[1])
    others = [number for number in (1, 2, 3) if number != primary]
    with contextlib.closing(Application(hosts, url, others)) as application:
        application.proceed()
        rotate_password(hosts, application)
        hosts.init("renew")
        for number in 1, 2, 3:
            hosts.await_certificate(f"queue{number}", hosts.lab.address(number), 6379)
        hosts.init("add 10.0.0.4")
        hosts.init(f"remove queue{primary}")
        application.proceed()
    assert sorted(hosts.nodes) == [*others, 4]
    for number in hosts.nodes:
        assert_refused(hosts.client(url, number))
        assert hosts.client(application.url, number).lrange("jobs", 0, -1) == [b"mail"]
    status = hosts.shell("ringctl status --check && ringctl config diff")
    assert "durability: in effect" in status and "Settings differ" not in status
    hosts.shell("ssh host4 'set -a; . /etc/default/ringcached-backup; cd /var/lib/ringcached;"
                " setpriv --reuid=ringcached ringctl backup all.rcb'")
    hosts.shell(f"curl -fsS --cacert {hosts.ca} -u $(cat ringcache-cluster/admin/ops.login) https://10.0.0.4:9150/v1/cache/count")


@full_story
def a_dead_node_is_replaced(hosts):
    url = url_in(hosts.init("queue " + THREE))
    primary = int(re.search(r"primary +queue(\d)", hosts.shell("ringctl ring count"))[1])
    with contextlib.closing(Application(hosts, url, {1, 2, 3} - {primary})) as application:
        application.proceed()
        hosts.stop(primary)
        hosts.init("add 10.0.0.4")
        hosts.init(f"remove queue{primary}", without="--stop")
        application.proceed()
    assert int(hosts.client(url, 4).get("count")) == application.count


@full_story
def a_machine_is_reinstalled(hosts):
    """Its directory has the first password, which must not come back."""
    output = hosts.init("queue " + THREE)
    assert hosts.client(url_in(output)).set("kept", "yes")
    hosts.shell("echo second-password | ringctl users password app")
    hosts.stop(1)
    for directory in hosts.etc(1) / "ringcache", hosts.home / "lib1/ringcached":
        shutil.rmtree(directory)
    shutil.copy(TOP / "contrib/ringcached.conf.sample", hosts.etc(1) / "ringcached.conf")
    hosts.shell(commands_in(output)[0] + "; ringctl wait")
    assert_refused(hosts.client(url_in(output)))
    assert hosts.client("rediss://:second-password@10.0.0.1").get("kept") == b"yes"


@full_story
def any_user_and_any_directory(hosts):
    """Host 1 has the service, host 2 has no systemd, and on host 3 we are not root."""
    (hosts.etc(2) / "no-systemd").touch()
    os.chown(hosts.home_of(3), 65534, 65534)
    url = url_in(hosts.init("cache host1 host2 host3 --alias=10.0.0.1"))
    assert list(hosts.nodes) == [1] and hosts.client(url).set("kept", "yes")
    assert (hosts.home_of(2) / "cache2/data/ringcached.pid").stat().st_uid == machines.SERVICE_UID
    hosts.init("renew")
    for number in 1, 2, 3:
        hosts.await_certificate(f"cache{number}", hosts.lab.address(number), 11211)
        assert "running" in hosts.shell(f"ssh host{number} cache{number}/start")
    hosts.shell("""ssh host3 'cache3/start --stop && mv cache3 "my node" && chmod -R a+rw "my node" && sh "my node/start"'; ringctl wait""")
    assert hosts.shell(f"ringctl -F /dev/null -s host3 --ca={hosts.ca} --cert=ringcache-cluster/app/app.pem get kept") == "yes\n"


@full_story
def other_servers_stay(hosts):
    (hosts.etc(1) / "ringcached.conf").write_text("memory-limit 128\n")
    (hosts.home / "lib2/ringcached/durable").touch()
    hosts.shell("ringctl init cache host1 host2 host3; ringctl init cache host1 host2 host3 --dir=again")
    hosts.shell("scp -rp again/cache3 host3: && ssh host3 cache3/start --here")
    for number in 1, 2, 3:
        before = (hosts.etc(number) / "ringcached.conf").read_text()
        command = f"scp -rp ringcache-cluster/cache{number} host{number}: && ssh host{number} cache{number}/start"
        assert "another server, so nothing was changed" in hosts.shell(command, 1)
        assert (hosts.etc(number) / "ringcached.conf").read_text() == before and not (hosts.etc(number) / "ringcache").exists()


@full_story
def one_node_grows(hosts):
    first = url_in(hosts.init("sessions 10.0.0.1"))
    hosts.shell("echo second-password | ringctl users password app; ssh host1 sed -i s/^peers./peers=/ /etc/ringcached.conf")
    url = "rediss://app:second-password@10.0.0.1:6379"
    assert hosts.client(url).set("session", "Ada")
    hosts.init("add 10.0.0.2 '10.0.0.3!'")
    assert "durability: in effect" in hosts.shell("ringctl wait; ssh host1 systemctl restart ringcached; ringctl wait; ringctl status")
    assert "sessions3=10.0.0.3:6379!" in (hosts.etc(1) / "ringcached.conf").read_text()
    assert 80000 < hosts.client(url, 2).ttl("session") <= 86400
    for number in 1, 2:
        assert_refused(hosts.client(first, number))


@full_story
def two_nodes_on_ipv6(hosts):
    if lacks_ipv6():
        testlib.skip("no IPv6")
    assert "cannot reach each other" in hosts.shell("ringctl init cache ::1 host2", 2)
    output = hosts.init("cache ::1 ::1")
    assert "PONG" in output and hosts.client(url_in(output)).set("key", "value")
    hosts.init("add ::1")
    assert "all 3 nodes" in hosts.shell("ringctl wait")


LIBRARIES = """
import sys, celery, celery.contrib.testing.worker, django.conf, redis, rq
url = sys.argv[1]
store = redis.from_url(url)
with store.lock("lock", timeout=60):
    assert store.config_set("notify-keyspace-events", "Egx")
queue = rq.Queue(connection=store)
job = queue.enqueue("math.sqrt", 49)
rq.SimpleWorker([queue], connection=store).work(burst=True)
assert job.result == 7
app = celery.Celery(broker=url, backend=url)
@app.task
def double(number):
    return 2 * number
with celery.contrib.testing.worker.start_worker(app, perform_ping_check=False):
    assert double.delay(4).get(60) == 8
django.conf.settings.configure(SECRET_KEY="key", CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}})
from django.contrib.sessions.backends.cache import SessionStore
session = SessionStore()
session["name"] = "Ada"
session.save()
assert SessionStore(session.session_key)["name"] == "Ada"
"""


@full_story
def libraries_take_the_url(hosts):
    (hosts.etc(machines.DESK) / "no-systemd").touch()
    with socket.create_server(("127.0.0.1", 6379)):
        output = hosts.init("sessions localhost")
    url, query = url_in(output), re.search(r"\?ssl\S+", output)[0]
    assert url.endswith("@localhost:6380/0")
    (hosts.home / "libraries.py").write_text(LIBRARIES)
    hosts.shell(f"{sys.executable} libraries.py '{url}{query}'")
    hosts.shell(f"""mkdir trust; cp {hosts.ca} trust; openssl rehash trust
        export SSL_CERT_DIR=$PWD/trust:/etc/ssl/certs REDIS_URL={url}
        {sys.executable} -c 'import redis; assert redis.from_url("{url}").ping()'
        ruby -rsidekiq/api -e 'Sidekiq::Client.push("class" => "Mail", "args" => []); exit Sidekiq::Stats.new.enqueued == 1'
        redis-cli -u {url} PING | grep PONG""")


@full_story
def script_server_starts_it(hosts):
    """The script runs in a small tree, whose build is the programs under test."""
    hosts.shell(f"""mkdir -p tree/script tree/ringctl; cd tree; cp {TOP}/script/server {TOP}/script/lib.sh script
        ln -s /bin/true script/bootstrap; ln ../ringcached .; ln ../ringctl ringctl; touch config.status; echo all: >Makefile""")
    log = hosts.home / "log0"
    for count, words in enumerate((["--init", "queue"], ["ringcache-cluster"], ["ringcache-cluster"]), 1):
        if count == 3:
            hosts.shell("echo outdated >ringcache-cluster/app/password")
        with log.open("w") as out:
            script = hosts.popen(machines.DESK, ["tree/script/server", *words], stdout=out, stderr=out)
        testlib.wait_for(lambda: "Ctrl-C" in log.read_text() or script.poll() is not None, "the greeting")
        assert ("no longer works" in log.read_text()) == (count == 3)
        url = url_in(log.read_text())
        assert (":second-password@" in url) == (count > 1)
        assert hosts.client(url).incr("starts") == count
        hosts.shell("ringctl status --check && ringctl config diff && echo second-password | ringctl users password app")
        script.terminate()
        assert script.wait(testlib.PATIENCE) == 0


def run(story):
    with fresh_hosts() as hosts:
        story(hosts)


if __name__ == "__main__":
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    if shutil.which("redis-cli") is None:
        testlib.skip("there is no redis-cli (redis-tools)")
    testlib.run_each([three_hosts, rotations_and_a_replacement, a_dead_node_is_replaced, a_machine_is_reinstalled,
                      any_user_and_any_directory, other_servers_stay, one_node_grows,
                      libraries_take_the_url, script_server_starts_it, two_nodes_on_ipv6], testlib.arguments_of(__doc__), run)
