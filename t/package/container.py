"""t/package/container.py: the steps of the Containerfile, carried out in plain Debian roots: the image's program serves, and keeps its items
over `docker stop` (SIGTERM) and a new start.

No container engine is needed: FROM is a root of mmdebstrap, RUN a command in it, COPY a copy."""

import copy as copying
import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import debian  # noqa: E402
import testlib  # noqa: E402

debian.need("mmdebstrap", "nsenter", "unshare", "saslpasswd2")

PORT, = testlib.free_ports(1)


class Stage:
    """One stage of the build: a root, and what the image says of its program."""

    def __init__(self, root):
        self.root = root
        self.directory = "/"
        self.user = "0:0"
        self.signal = "SIGTERM"
        self.entry, self.arguments = [], []
        self.variables = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]

    def run(self, command):
        script = "cd %s && %s" % (shlex.quote(self.directory), command)
        done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --make-rprivate / && mount -t proc proc "$0/proc" && '
                               'mount --bind /dev "$0/dev" && exec chroot "$0" sh -c "$1"', self.root, script],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C"}, check=False)
        assert done.returncode == 0, "%s\n%s" % (command, done.stdout[-4000:])


def copy(stages, source, stage, rest):
    """COPY [--from=NAME] SOURCE TO"""
    origin = source
    if rest.startswith("--from="):
        name, rest = rest.split(None, 1)
        origin = stages[name[len("--from="):]].root
    what, to = rest.split()
    what, to = os.path.normpath(origin + "/" + what), stage.root + to
    shutil.copytree(what, to, symlinks=True, dirs_exist_ok=True)


def build(at, source):
    """Carries out the Containerfile; returns its last stage, and the stage "redis"."""
    stages, stage = {}, None
    text = open(source + "/Containerfile").read()
    for line in text.replace("\\\n", " ").splitlines():
        match = re.match(r"([A-Z]+)\s+(.*)", line)
        if not match:
            assert not line.strip() or line.startswith("#"), line
            continue
        step, rest = match.groups()
        print(line[:100], flush=True)
        if step == "FROM":
            image = re.match(r"(\S+)(?:\s+AS\s+(\S+))?", rest)
            if image.group(1) in stages:  # Such stages change no files, so they share a root.
                stage = copying.deepcopy(stages[image.group(1)])
            else:
                assert image.group(1) == "debian:12-slim", "only plain Debian is known here"
                stage = Stage("%s/stage%d" % (at, len(stages)))
                debian.make_root(stage.root, ["ca-certificates"])
            stages[image.group(2) or str(len(stages))] = stage
        elif step == "ENV":
            stage.variables.append(rest)
        elif step == "RUN":
            stage.run(rest)
        elif step == "COPY":
            copy(stages, source, stage, rest)
        elif step == "WORKDIR":
            stage.directory = rest
        elif step == "USER":
            stage.user = rest
        elif step == "STOPSIGNAL":
            stage.signal = rest
        elif step == "ENTRYPOINT":
            stage.entry = json.loads(rest)
        elif step == "CMD":
            stage.arguments = json.loads(rest)
        else:
            assert step in ("EXPOSE", "VOLUME"), "a step that this test does not know: %s" % step
    return stage, stages["redis"]


def ask(line):
    try:
        with socket.create_connection(("127.0.0.1", PORT), timeout=10) as s:
            s.sendall(line)
            return s.makefile("rb").readline()
    except OSError:
        return b""


def serve(stage, arguments, line, groups="--clear-groups"):
    """Starts the image's program, asks LINE, stops it as an engine does, and returns the answer."""
    user, group = stage.user.split(":")
    system = debian.System(stage.root, ["setpriv", "--reuid=" + user, "--regid=" + group, groups,
                                        "env", "-C", stage.directory, *stage.variables, *stage.entry, *arguments])
    try:
        debian.wait_for(lambda: ask(b"PING\r\n").startswith((b"+PONG", b"-NOAUTH")), "the server")
        answer = ask(line)
        assert os.stat("/proc/%d/task" % system.first_pid()).st_uid != 0, "the server runs as root"
        stage.run("/usr/local/bin/valkey-cli -p %d ping | grep -e PONG -e NOAUTH" % PORT)
        os.kill(system.first_pid(), getattr(signal, stage.signal))
        assert system.outer.wait(timeout=debian.PATIENCE) in (0, 128 + 15), "status %d" % system.outer.returncode
    except BaseException:
        print(open(stage.root + "/first.log").read())
        raise
    finally:
        system.end()
    return answer


def replace_redis(stage, redis):
    """Each form of a command finds the keys in /data. The image "redis" takes over a volume of another user."""
    more = ["--bind", "127.0.0.1", "--port", str(PORT)]
    stage.run("echo appendonly yes > /etc/my.conf")
    commands = [(stage, ["redis-server", *more]), (stage, more), (stage, ["/etc/my.conf", *more]),
                (stage, ["sh", "-c", "exec valkey-server " + " ".join(more)]), (redis, more), (redis, [])]
    for count, (image, command) in enumerate(commands, 1):
        if not command:
            image.variables.append("VALKEY_EXTRA_FLAGS=" + " ".join(more))
        assert serve(image, command, b"INCR starts\r\n") == b":%d\r\n" % count, command


def log_in_with_sasl(stage, more):
    """As with the engine's --group-add. A mech_list without its plugin would stop the start."""
    debian.add_sasl_users(stage.root)
    stage.run("mkdir -p /etc/sasl2 && echo 'mech_list: cram-md5' >/etc/sasl2/memcached.conf")
    groups = "--groups=%d" % debian.SASL_GROUP
    assert serve(stage, ["memcached", "-S", *more], b"AUTH alice secret\r\n", groups) == b"+OK\r\n"
    stage.variables.append("MEMCACHED_SASL_PWDB=/etc/passwords")
    assert serve(stage, ["-S", *more], b"AUTH bob secret\r\n", groups) == b"+OK\r\n"
    stage.variables.pop()


def main():
    with debian.folder() as at:
        source = at + "/source"
        debian.copy_source(os.path.abspath(os.environ.get("srcdir", ".")), source)
        stage, redis = build(at, source)
        replace_redis(stage, redis)
        more = ["-p", str(PORT), "-l", "127.0.0.1"]
        assert serve(stage, stage.arguments + more, b"set fruit 7 0 5\r\napple\r\n") == b"STORED\r\n"
        for option in ("--scripts", "--profile=redis"):
            assert serve(stage, [option, *more], debian.EVAL) == debian.EVAL_REPLY
        log_in_with_sasl(stage, more)

        items = stage.root + "/items"
        os.mkdir(items)
        os.chmod(items, 0o777)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=777", "items", items], check=True)
        try:
            kept = ["-m", "64", "-e", "/items/items", *more]
            assert serve(stage, kept, b"set fruit 7 0 5\r\napple\r\n") == b"STORED\r\n"
            assert serve(stage, kept, b"get fruit\r\n") == b"VALUE fruit 7 5\r\n", "gone with a stop by SIGTERM"
        finally:
            subprocess.run(["umount", items], check=True)


main()
