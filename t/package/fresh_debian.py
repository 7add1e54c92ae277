"""t/package/fresh_debian.py: script/server and script/test work on a Debian that has only its base system.

    fresh_debian.py 12|13 [server] [STEP...]

`server` starts script/server and asks it with real clients. The other words are steps of script/test. Without a word,
script/server and the whole of script/test run. Both install their own packages, so the root shares this machine's network."""

import contextlib
import os
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import debian  # noqa: E402
import testlib  # noqa: E402

SUITES = {"12": "bookworm", "13": "trixie"}
BUILD_SECONDS = 3600

# Unlike debian.System, this replaces the root of the mount namespace, because the tests make namespaces of their own.
# They also make memory cgroups, below the one that they run in. The last shell is process 1, and reaps orphans.
ENTER = """
mount --bind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount --rbind /sys/fs/cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/net dev/pts dev/shm
for name in null zero full random urandom tty net/tun; do
    [ ! -e /dev/$name ] || { : >dev/$name && mount --bind /dev/$name dev/$name; }
done
mount -t tmpfs tmpfs dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s fd/0 dev/stdin
ln -s fd/1 dev/stdout
ln -s fd/2 dev/stderr
pivot_root . mnt
umount --lazy /mnt
cd /ringcache
exec bash -c '"$@"; exit $?' bash "$@"
"""


def copy_clone(source, to):
    """The working files, and the history from which the upgrade tests build earlier releases."""
    debian.copy_source(source, to)
    if os.path.exists(source + "/.git"):
        for arguments in ["clone", "-q", "--bare", "--no-hardlinks", source, ".git"], ["config", "core.bare", "false"], ["reset", "-q"]:
            subprocess.run(["git", "-C", to, *arguments], check=True)


@contextlib.contextmanager
def running(root, *command, **variables):
    """COMMAND in the clone in ROOT. Every process that it starts ends with the with statement."""
    proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
    environment = {"HOME": "/root", "PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **proxies, **variables}
    print("running", *command, flush=True)
    with subprocess.Popen(["unshare", "--mount", "--pid", "--uts", "--ipc", "--kill-child", "sh", "-ec", ENTER, root, *command],
                          stdin=subprocess.DEVNULL, env=environment) as process:
        try:
            yield process
        finally:
            process.kill()


def check_server(root):
    port, = testlib.free_ports(1)

    def client(*command):
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout.strip()

    redis = ("redis-cli", "-h", "127.0.0.1", "-p", str(port))
    with running(root, "script/server", "-p", str(port)) as server:
        end = time.monotonic() + BUILD_SECONDS
        while client(*redis, "ping") != "PONG":
            assert server.poll() is None, f"script/server exited with status {server.returncode}"
            assert time.monotonic() < end, f"script/server does not answer after {BUILD_SECONDS} s"
            time.sleep(1)
        assert client(*redis, "set", "greeting", "hello") == "OK"
        assert client("memccat", f"--servers=127.0.0.1:{port}", "greeting") == "hello"
        assert client(*redis, "eval", debian.SCRIPT, "0") == "[42]"
    print("script/server has served redis-cli and memccat", flush=True)


def check_steps(root, release, steps):
    """The steps divide the tests among them, as in a whole run. Debian 12 has the pinned linters."""
    with running(root, "script/test", *steps, TEST_DIVIDED="1", LINTERS="pinned" if release == "12" else "any") as test:
        assert test.wait() == 0, f"script/test exited with status {test.returncode} on Debian {release}"


def main(release="", *words):
    if release not in SUITES:
        sys.exit(__doc__)
    debian.need("mmdebstrap", "redis-cli", "memccat")
    steps = [word for word in words if word != "server"]
    with debian.folder() as at:
        root = at + "/root"
        debian.make_root(root, ["mount"], suite=SUITES[release])
        shutil.copy("/etc/hosts", root + "/etc/hosts")
        copy_clone(os.path.abspath(os.environ.get("srcdir", ".")), root + "/ringcache")
        if not words or "server" in words:
            check_server(root)
        if not words or steps:
            check_steps(root, release, steps)


if __name__ == "__main__":
    main(*sys.argv[1:])
