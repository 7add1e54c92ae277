"""The machines that the manual describes: 10.0.0.1 to 10.0.0.4, and a workstation.

Each machine is a network namespace with its own /etc, /var/lib and /dev/shm. Small scripts replace
ssh, scp, systemctl, journalctl and apt-get, and act on these machines only. ringcached, ringctl
and all clients are the real programs.
"""

import contextlib
import os
import re
import select
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "t" / "lib"))
import testlib  # noqa: E402

PORT = 11211
DESK = 5  # The workstation. The servers have the other numbers.
SERVICE_UID = 64999
FROM_ETC = ("passwd", "group", "nsswitch.conf", "ld.so.cache", "alternatives", "php")
# {0} is the directory of the scripts, {1} the prefix of the namespaces, {2} a directory on a tmpfs.
SCRIPTS = {
    # on NUMBER COMMAND...: runs COMMAND on a machine.
    "on": """export MACHINE=$1; shift
exec ip netns exec {1}$MACHINE sh -ec '[ -e {0}/shm/1 ] || mount --bind {2} {0}/shm
    mount --bind {0}/shm/$MACHINE /dev/shm
    mount --bind {0}/lib$MACHINE /var/lib
    mount --bind {0}/etc$MACHINE /etc
    exec "$@"' sh "$@"
""",
    # Like ssh, joins the words into one line for the remote shell.
    "ssh": """host=$1; shift
exec {0}/on ${{host##*.}} sh -c "$*"
""",
    # scp [-p|-rp] FILE... HOST:PATH, where PATH is in /etc or in the shared home directory.
    # scp -rp HOST:DIRECTORY TARGET copies into that home directory.
    "scp": """case $1 in -p | -rp) shift;; esac
case $1 in *:*) exec ssh "${{1%%:*}}" cp -rp "${{1#*:}}" "$2";; esac
for target; do :; done
host=${{target%%:*}} path=${{target#*:}}
while [ $# -gt 1 ]; do
    case $path in
    /etc/*) cp --preserve=mode,timestamps "$1" "{0}/etc${{host##*.}}/${{path#/etc/}}" || exit;;
    /*) exit 1;;
    *) [ "$1" -ef "./$path/${{1##*/}}" ] || cp -rp "$1" "./$path" || exit;;
    esac
    shift
done
""",
    "journalctl": """exec cat {0}/log$MACHINE
""",
    "systemctl": """case $1 in
show) exec echo 'ExecStart={{ argv[]=/usr/bin/ringcached --config=/etc/ringcached.conf $OPTIONS }}';;
enable) [ "$2" != --quiet ] || exit 0;;
esac
echo "$MACHINE $*" >{0}/asked
read answer <{0}/answered
[ "$answer" = done ] || {{ echo "systemctl $*: $answer" >&2; exit 1; }}
""",
    # Installing the package restarts the service. t/package installs the real package.
    "apt-get": """for package; do :; done
[ "$1" = install ] && [ -e "$package" ] && exec systemctl restart ringcached
""",
}


class Machines:
    def __init__(self, lab, directory, tmpfs):
        self.lab = lab
        self.home = Path(directory)
        self.nodes = {}  # The service on each machine.
        self.others = []  # Programs that a page runs in the foreground.
        self.tls = None
        self.tmpfs = Path(tmpfs)
        self.variables = {}  # For all commands. They start in the directory HOME.
        for place in (directory, tmpfs):
            os.chmod(place, 0o755)
        (self.home / "shm").mkdir()
        (self.home / "ringctl").symlink_to(testlib.ringctl_path())
        (self.home / "ringcached").symlink_to(testlib.ringcached_path())
        for name, text in SCRIPTS.items():
            (self.home / name).write_text("#!/bin/sh\n" + text.format(directory, lab.prefix, tmpfs))
            (self.home / name).chmod(0o755)
        for number in range(1, lab.count + 1):
            self._install(number)
            Path(tmpfs, str(number)).mkdir()
            Path(tmpfs, str(number)).chmod(0o1777)
        for name in ("asked", "answered"):
            os.mkfifo(self.home / name)
        threading.Thread(target=self._serve_systemctl, daemon=True).start()

    def etc(self, number):
        return self.home / f"etc{number}"

    def _install(self, number):
        """Creates the system files, and the user and directories that the package provides."""
        etc = self.etc(number)
        (etc / "default").mkdir(parents=True)
        shutil.copy(TOP / "contrib" / "ringcached.conf.sample", etc / "ringcached.conf")
        shutil.copy(TOP / "debian" / "ringcached.default", etc / "default" / "ringcached")
        (etc / "hosts").write_text("127.0.0.1 localhost\n10.0.0.2 cache.example.org\n")  # A node plays the load balancer.
        for name in FROM_ETC:
            source = Path("/etc", name)
            if source.is_dir():
                shutil.copytree(source, etc / name, symlinks=True)
            elif source.exists():
                shutil.copy(source, etc)
        ids = {"passwd": f"{SERVICE_UID}:{SERVICE_UID}::/nonexistent:/usr/sbin/nologin",
               "group": f"{SERVICE_UID}:"}
        for name, rest in ids.items():
            others = re.sub(r"(?m)^ringcached:.*\n", "", (etc / name).read_text())
            (etc / name).write_text(f"{others}ringcached:x:{rest}\n")
        state = self.home / f"lib{number}" / "ringcached"
        state.mkdir(parents=True)
        os.chown(state, SERVICE_UID, SERVICE_UID)

    def reinstall(self, number):
        """Ends the service, and leaves the machine as the package has installed it."""
        if number in self.nodes:
            self.stop(number)
        shutil.copy(TOP / "contrib" / "ringcached.conf.sample", self.etc(number) / "ringcached.conf")
        state = self.home / f"lib{number}"
        for path in (*self.etc(number).glob("ringcache"), *state.glob("ringcached-*"), *state.glob("ringcached/*"),
                     *self.tmpfs.glob(f"{number}/*"), *self.home.glob(f"log{number}")):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def popen(self, number, command, variables=None, **options):
        """Starts COMMAND on a machine, with the replacement scripts first in its PATH."""
        environment = {name: value for name, value in os.environ.items()
                       if not name.lower().endswith("_proxy") and name not in ("RINGCTL_CONFIG", "XDG_CONFIG_HOME")}
        environment.update(variables or {}, HOME=str(self.home),
                           PATH=f"{self.home}:{os.environ['PATH']}")
        environment.update(self.variables)
        return subprocess.Popen([self.home / "on", str(number), *command], cwd=environment["HOME"],
                                env=environment, stdin=subprocess.DEVNULL,
                                preexec_fn=testlib.die_with_parent, **options)

    # ------------------------------------------------------------ the service

    def _serve_systemctl(self):
        while True:
            number, *words = (self.home / "asked").read_text().split()
            try:
                self._systemctl(int(number), words)
                answer = "done"
            except Exception as error:  # The script prints it and fails.
                answer = " ".join(str(error).split()) or repr(error)
            (self.home / "answered").write_text(answer + "\n")

    def _systemctl(self, number, words):
        *action, unit = words
        assert unit == "ringcached", unit
        if action == ["reload"]:
            self._reload(number)
            return
        stops = action in (["stop"], ["restart"], ["disable", "--now"])
        starts = action in (["start"], ["restart"])
        assert stops or starts, f"unknown action {action}"
        if number in self.nodes and self.nodes[number].poll() == 0:
            del self.nodes[number]
        if stops and number in self.nodes:
            status = self.stop(number, signal.SIGUSR1)
            assert status == 0, f"ringcached exited with {status}"
        if starts and number not in self.nodes:
            self.start(number)

    def options(self, number):
        text = (self.etc(number) / "default" / "ringcached").read_text()
        return shlex.split(re.search(r"(?m)^OPTIONS=(.*)$", text).group(1))[0].split()

    def start(self, number):
        """Starts the service and waits for READY=1, as systemd does with Type=notify."""
        place = self.home / f"notify{number}"
        place.unlink(missing_ok=True)
        command = ["ringcached", *testlib.MORE_ARGS, "-u", "ringcached", "--config=/etc/ringcached.conf",
                   *self.options(number)]
        variables = {"NOTIFY_SOCKET": str(place), "STATE_DIRECTORY": "/var/lib/ringcached"}
        variables.update(re.findall(r"(?m)^(MEMCACHED_\w+)=(.*)$", (self.etc(number) / "default" / "ringcached").read_text()))
        with open(self.home / f"log{number}", "ab") as log, \
                socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(place))
            place.chmod(0o777)
            manager.setblocking(False)
            node = self.nodes[number] = self.popen(number, command, variables, stdout=log, stderr=log)

            def is_ready():
                assert node.poll() is None, f"ringcached exited: {self.log(number)[-500:]}"
                with contextlib.suppress(BlockingIOError):
                    return manager.recv(200).startswith(b"READY=1")
                return False
            testlib.wait_for(is_ready, f"READY=1 from machine {number}")

    def _reload(self, number):
        """Waits for the log line, because two signals in quick succession would merge."""
        before = self.log(number)
        has_secret = re.search(r"(?m)^secret ", (self.etc(number) / "ringcached.conf").read_text())
        self.nodes[number].send_signal(signal.SIGHUP)
        testlib.wait_for(lambda: ("secret" if has_secret else "reloaded") in self.log(number)[len(before):],
                         f"a reload on machine {number}")

    def stop(self, number, sig=signal.SIGKILL):
        """Signals the server and, like systemd, also waits for its keeper to exit."""
        server = self.nodes.pop(number)
        children = Path(f"/proc/{server.pid}/task/{server.pid}/children").read_text().split()
        keepers = [os.pidfd_open(int(pid)) for pid in children]
        server.send_signal(sig)
        status = server.wait(testlib.PATIENCE)
        for keeper in keepers:
            assert select.select([keeper], [], [], testlib.PATIENCE)[0], "the keeper does not exit"
            os.close(keeper)
        return status

    def log(self, number):
        return (self.home / f"log{number}").read_text(errors="replace")

    def close(self):
        for process in (*self.nodes.values(), *self.others):
            process.kill()
            process.wait()

    # ------------------------------------------------------------ a client for the checks

    def log_in(self):
        """Makes this client the application of the cache from `ringctl init`."""
        self.tls = ssl.create_default_context(cafile=self.home / "ringcache-cluster/app/ca.pem")
        self.tls.load_cert_chain(self.home / "ringcache-cluster/app/app.pem")

    def connect(self, number, address=None):
        address = address or self.lab.address(number)
        plain = self.lab.connect(number, address, PORT)
        return testlib.Connection(self.tls.wrap_socket(plain, server_hostname=address) if self.tls else plain)

    def wait_for_port(self, number, address=None):
        def listens():
            with contextlib.suppress(OSError), self.connect(number, address):
                return True
            return False
        testlib.wait_for(listens, f"the client port of machine {number}")

    def wait_for_stats(self, number, condition, what):
        """Waits until CONDITION holds for `stats cluster`. A topology change may disconnect us."""
        def holds():
            with contextlib.suppress(OSError, EOFError), self.connect(number) as client:
                return condition(client.stats("cluster"))
            return False
        testlib.wait_for(holds, what)

    def wait_for_voters(self, **nodes):
        for name, number in nodes.items():
            self.wait_for_stats(number, lambda stats: int(stats.get(name + ":voters", 0)) > 0,
                                f"voters on {name}")

    def wait_until_settled(self, number=1):
        """Waits until no membership change is under way and every member serves its keys."""
        def is_settled(stats):
            # A join is not a job. Its last step removes the mark "+".
            return stats["job_state"] != "runs" and not re.search("[~+]", stats.get("full_topology", stats["topology"]))
        self.wait_for_stats(number, is_settled, "the end of the membership change")

    def wait_for_drained(self, *names):
        def is_so(stats):
            nodes = stats["topology"].split(" ")[-1].split(",")
            return tuple(node.split("=")[0] for node in nodes if node.endswith("~")) == names
        self.wait_for_stats(1, is_so, f"a topology with the drained nodes {names}")

    def fill(self, items, replicas=1):
        with self.connect(1) as client:
            client.send(b"".join(b"set item:%d 0 0 5 noreply\r\nvalue\r\n" % i for i in range(items)))
            assert client.ask(b"wait %d 60000\r\n" % replicas) == b"WAIT %d\r\n" % replicas

    def assert_filled(self, items):
        """Every running node serves every item that fill() stored."""
        for number in self.nodes:
            found = 0
            with self.connect(number) as client:
                for first in range(0, items, 100):
                    keys = b" ".join(b"item:%d" % i for i in range(first, first + 100))
                    found += client.ask(b"get %s\r\n" % keys, b"END\r\n").count(b"VALUE ")
            assert found == items, f"machine {number} serves {found} of {items} items"
