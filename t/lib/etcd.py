"""An etcd of one or more members on loopback, for the tests of what the nodes keep there: each member can be killed, stand still, and come back.

    with Etcd(3) as etcd:
        node = ["--authority=" + etcd.authority(), ...]
        etcd.leader().stop()

It is Debian's (etcd-server); tests are skipped where there is none."""

import atexit
import base64
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import testlib  # noqa: E402

ROOT = "root-of-etcd"


def path():
    """The program; ends the test as skipped where there is none."""
    found = os.environ.get("ETCD") or shutil.which("etcd")
    if not found:
        testlib.skip("there is no etcd (Debian: etcd-server)")
    return found


def start_in_lab(lab, machine, directory, logs=None):
    """Starts one member on a MACHINE of a netlab.Lab. Returns its process and the nodes' option."""
    url = "http://%s:2379" % lab.address(machine)
    with open(os.path.join(logs or directory, "etcd.log"), "ab") as log:
        process = lab.popen(machine, [path(), "--data-dir", os.path.join(directory, "etcd"), "--listen-client-urls", url, "--advertise-client-urls", url,
                                      "--unsafe-no-fsync"], stdout=log, stderr=log, preexec_fn=testlib.die_with_parent)
    return process, "--authority=etcd:" + url


def text64(text):
    return base64.b64encode(text.encode()).decode()


class Refused(Exception):
    """What an etcd said in place of an answer."""


class Member:
    """One process. Its ports and data stay when it is killed and started again."""

    def __init__(self, etcd, name, port, peer_port):
        self.etcd = etcd
        self.name = name
        self.url = "%s://127.0.0.1:%d" % (etcd.scheme, port)
        # Certificates do not name the second address.
        self.listen = self.url + "," + self.url.replace("127.0.0.1", "127.0.0.2")
        self.port = port
        self.peer_url = "http://127.0.0.1:%d" % peer_port
        self.folder = os.path.join(etcd.folder.name, name)
        self.log_path = self.folder + ".log"
        self.process = None

    def start(self):
        """Runs it, and does not wait until it answers: for that others may be needed."""
        peers = ",".join("%s=%s" % (m.name, m.peer_url) for m in self.etcd.members)
        command = [path(), "--name", self.name, "--data-dir", self.folder, "--listen-client-urls", self.listen, "--advertise-client-urls", self.url,
                   "--listen-peer-urls", self.peer_url, "--initial-advertise-peer-urls", self.peer_url, "--initial-cluster", peers,
                   "--unsafe-no-fsync", "--logger", "zap", "--log-level", "warn", *self.etcd.options]
        with open(self.log_path, "ab") as log:
            # Its own settings may be in the environment.
            environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCD_")}
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment,
                                            preexec_fn=testlib.die_with_parent)

    def stop(self):
        """Has it stand still, with its connections open."""
        self.process.send_signal(signal.SIGSTOP)

    def go_on(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def output(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def ask(self, where, body=None, token=None):
        """What it answers to BODY at WHERE, such as /v3/kv/range."""
        import urllib.error
        import urllib.request  # which is slow, and most scripts that import this module start no etcd
        request = urllib.request.Request(self.url + where, json.dumps(body or {}).encode(), {"Authorization": token} if token else {})
        try:
            with urllib.request.urlopen(request, timeout=10, context=self.etcd.context) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise Refused(error.read().decode(errors="replace")) from None

    def status(self):
        """How it does, or None where it does not say."""
        if self.process.poll() is not None:
            raise AssertionError("etcd ended with %d: %s" % (self.process.returncode, self.output()[-4000:]))
        try:
            return self.ask("/v3/maintenance/status")
        except (OSError, Refused):
            return None


class Etcd:
    """COUNT members. With CERTIFICATES (see certificates.py) they speak TLS to clients, as n1; with MUTUAL they want certificates, too."""

    def __init__(self, count=1, certificates=None, mutual=False, options=()):
        path()
        self.folder = tempfile.TemporaryDirectory(prefix="ringcache-etcd-")
        self.scheme = "https" if certificates else "http"
        self.context = certificates.context(self.client_of(certificates) if mutual else None) if certificates else None
        self.options = list(options)
        if certificates:
            self.options += ["--cert-file", certificates.file("n1.pem"), "--key-file", certificates.file("n1.key")]
        if mutual:
            self.options += ["--client-cert-auth", "--trusted-ca-file", certificates.file("ca.pem")]
        ports = testlib.free_ports(2 * count)
        self.members = []
        self.members += [Member(self, "m%d" % i, ports[2 * i], ports[2 * i + 1]) for i in range(count)]
        atexit.register(self.end)
        for member in self.members:
            member.start()
        self.wait()

    @staticmethod
    def client_of(certificates):
        """A certificate that is taken also where there are users: without a common name."""
        certificates.make_nameless("of-etcd")
        return "of-etcd"

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind is not None:
            for member in self.members:
                print("%s: %s" % (member.name, member.output()[-2000:]))
        self.end()

    def end(self):
        for member in self.members:
            member.kill()

    def wait(self):
        """Until all members know their leader."""
        testlib.wait_for(lambda: all(member.status() and "leader" in member.status() for member in self.members), "an etcd with a leader")
        return self

    def authority(self, prefix=""):
        """For --authority."""
        return "etcd:" + ",".join(member.url for member in self.members) + prefix

    def leader(self):
        """The member that leads, as soon as there is one."""
        def leads():
            for member in self.members:
                status = member.process.poll() is None and member.status()
                if status and status["header"]["member_id"] == status.get("leader"):
                    return member
            return None
        return testlib.wait_for(leads, "a leader")

    def add_user(self, name, password, prefix="/ringcache/"):
        """Has users log in from then on: root with ROOT, and NAME, who may read and write the keys behind PREFIX alone."""
        ask = self.members[0].ask
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        ask("/v3/auth/user/add", {"name": "root", "password": ROOT})
        ask("/v3/auth/role/add", {"name": "root"})
        ask("/v3/auth/user/grant", {"user": "root", "role": "root"})
        ask("/v3/auth/role/add", {"name": name})
        ask("/v3/auth/role/grant", {"name": name, "perm": {"permType": "READWRITE", "key": text64(prefix), "range_end": text64(end)}})
        ask("/v3/auth/user/add", {"name": name, "password": password})
        ask("/v3/auth/user/grant", {"user": name, "role": name})
        ask("/v3/auth/enable")

    def token(self, name="root", password=ROOT):
        return self.members[0].ask("/v3/auth/authenticate", {"name": name, "password": password})["token"]
