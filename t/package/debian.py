"""A Debian system in a folder, with systemd as its first process, in namespaces of its own: for tests of what a user installs.

The root is made by mmdebstrap from the mirror that this machine uses. It shares the machine's network, so that packages can be
fetched, and nothing else: what is started in it ends with it.
"""

import contextlib
import glob
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

SUITE = "bookworm"
PATIENCE = 120
# A request that needs both LuaJIT and lua-cjson, and its reply.
SCRIPT = b"return {ok = cjson.encode({cjson.decode('[6]')[1] * 7})}"
EVAL = b"*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n" % (len(SCRIPT), SCRIPT)
EVAL_REPLY = b"+[42]\r\n"
SASL_GROUP = 45

MOUNTS = """
set -e
mount --make-rprivate /
mount --rbind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for name in null zero full random urandom tty; do
    : >dev/$name
    mount --bind /dev/$name dev/$name
done
mkdir dev/shm dev/pts
mount -t tmpfs tmpfs dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
if mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd 2>/dev/null || {
    mkdir sys/fs/cgroup/systemd && mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd 2>/dev/null; }; then
    mkdir -p sys/fs/cgroup/unified
    mount -t cgroup2 cgroup2 sys/fs/cgroup/unified
else
    umount sys/fs/cgroup
    mount -t cgroup2 cgroup2 sys/fs/cgroup
fi
export container=test
exec chroot "$0" "$@"
"""


def need(*programs):
    """Ends the test as skipped where it cannot run."""
    missing = [name for name in programs if shutil.which(name) is None]
    if missing or os.geteuid() != 0:
        print("skipped: not root" if os.geteuid() != 0 else "skipped: needs %s (script/bootstrap long)" % ", ".join(missing))
        sys.exit(77)


def make_root(path, packages, suite=SUITE):
    """A root with nothing but the base system and PACKAGES."""
    subprocess.run(["mmdebstrap", "--quiet", "--variant=apt", "--include=" + ",".join(packages), suite, path], check=True)
    # The mirror is reached as from this machine.
    for name in glob.glob("/etc/apt/apt.conf.d/*"):
        if not os.path.exists(path + name):
            shutil.copy(name, path + name)
    shutil.copy("/etc/resolv.conf", path + "/etc/resolv.conf")


def add_sasl_users(root):
    """alice is in the database as Debian's sasl2-bin makes it, and bob in the file /etc/passwords. Their password is "secret"."""
    subprocess.run(["saslpasswd2", "-p", "-a", "memcached", "-f", root + "/etc/sasldb2", "alice"], input=b"secret", check=True)
    with open(root + "/etc/passwords", "w") as file:
        file.write("bob@%s:secret\n" % os.uname().nodename)
    for name in "/etc/sasldb2", "/etc/passwords":
        os.chown(root + name, 0, SASL_GROUP)
        os.chmod(root + name, 0o660)


class System:
    """Commands in the root at PATH, with the process FIRST as number 1."""

    def __init__(self, path, first):
        self.path = path
        self.log = open(path + "/first.log", "wb")
        self.outer = subprocess.Popen(
            ["unshare", "--mount", "--pid", "--fork", "--uts", "--ipc", "--cgroup", "--kill-child", "sh", "-c", MOUNTS, path] + first,
            stdin=subprocess.DEVNULL, stdout=self.log, stderr=subprocess.STDOUT)
        self.first = None

    def _find_first(self):
        with contextlib.suppress(OSError, IndexError):
            with open("/proc/%d/task/%d/children" % (self.outer.pid, self.outer.pid)) as children:
                self.first = int(children.read().split()[0])
        return self.first is not None

    def first_pid(self):
        """Number 1 of the inside, as this machine numbers it."""
        wait_for(self._find_first, "the first process")
        return self.first

    def run(self, *command, check=True, **more):
        """Runs COMMAND inside; returns what it prints."""
        command = ["nsenter", "--target", str(self.first_pid()), "--mount", "--uts", "--ipc", "--pid", "--cgroup", "--root", "--wd", *command]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)
        if check and done.returncode != 0:
            raise RuntimeError("%s: status %d\n%s" % (" ".join(command[10:]), done.returncode, done.stdout))
        return done.stdout

    def end(self):
        """Number 1 takes all others with it. It does not end with its parent where it has changed its user."""
        if self._find_first():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.first, signal.SIGKILL)
        self.outer.kill()
        self.outer.wait()
        self.log.close()


def wait_for(condition, what):
    end = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError("waited %d s for %s" % (PATIENCE, what))
        time.sleep(0.1)


@contextlib.contextmanager
def folder():
    """A folder that is removed in the end, on this machine's largest file system for such things."""
    path = tempfile.mkdtemp(prefix="debian.", dir=os.environ.get("TMPDIR", "/var/tmp"))
    os.chmod(path, 0o755)
    try:
        yield path
    finally:
        subprocess.run(["rm", "-rf", "--one-file-system", path], check=False)


def copy_source(source, to):
    """The files of the release, as make dist would pack them, or as they stand in a clone."""
    os.makedirs(to)
    if os.path.exists(source + "/.git"):
        archive = subprocess.run(["git", "-C", source, "ls-files", "-z"], stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "--null", "-C", source, "-cf", to + ".tar", "-T", "-"], input=archive, check=True)
        subprocess.run(["tar", "-xf", to + ".tar", "-C", to], check=True)
    else:
        subprocess.run(["cp", "-a", source + "/.", to], check=True)
