"""t/package/container.py VERSION: the images ringcached and ringcache-redis serve real clients through published ports."""

import os
import subprocess
import sys
from pathlib import Path

import debian
import real_clients
from podman import ask, podman, serving

MEMCACHED, REDIS = 11211, 6379


def serve(port, arguments, line):
    """Starts a container, and returns its reply to LINE."""
    with serving(port, *arguments) as container:
        assert os.stat("/proc/%s/task" % podman("inspect", "--format={{.State.Pid}}", container)).st_uid != 0, "the server runs as root"
        return ask(port, line)


def serve_real_clients(version):
    for image, port in ("ringcached", MEMCACHED), ("ringcache-redis", REDIS):
        with serving(port, image) as container:
            real_clients.share_items(port)
            assert version in podman("exec", container, "ringcached", "--version")
            for client in "redis-cli", "valkey-cli":
                assert podman("exec", container, client, "-p", str(port), "get", "visits") == "42"
            assert "SET" in podman("exec", container, "redis-benchmark", "-p", str(port), "-t", "set", "-n", "100", "--csv")
            assert podman("exec", container, "ringctl", "-s", f"127.0.0.1:{port}", "get", "visits") == "42"
    assert serve(MEMCACHED, ["ringcached", "--scripts"], debian.EVAL) == debian.EVAL_REPLY
    assert serve(REDIS, ["ringcached", "--profile=redis", "--no-protected-mode"], debian.EVAL) == debian.EVAL_REPLY


def replace_redis(at):
    """Each form of a command finds the keys in /data. The image ringcache-redis takes over a volume of another user."""
    Path(at, "my.conf").write_text("appendonly yes\n")
    mounts = ["--volume=data:/data", f"--volume={at}/my.conf:/etc/my.conf:ro"]
    more = ["--bind", "0.0.0.0", "--port", str(REDIS)]
    commands = [["ringcached", "redis-server", *more], ["ringcached", *more], ["ringcached", "/etc/my.conf", *more],
                ["ringcached", "sh", "-c", "exec valkey-server " + " ".join(more)], ["ringcache-redis", *more],
                ["--env=VALKEY_EXTRA_FLAGS=" + " ".join(more), "ringcache-redis"]]
    for count, command in enumerate(commands, 1):
        assert serve(REDIS, mounts + command, b"INCR starts\r\n") == b":%d\r\n" % count, command


def require_a_password():
    with serving(REDIS, "--env=REDIS_PASSWORD=secret", "ringcache-redis") as container:
        assert ask(REDIS, b"GET key\r\n").startswith(b"-NOAUTH")
        assert podman("exec", "--env=REDISCLI_AUTH=secret", container, "redis-cli", "ping") == "PONG"


def log_in_with_sasl(at):
    """A mech_list without its plugin would stop the start. The users' realm is the host name."""
    os.mkdir(at + "/etc")
    debian.add_sasl_users(at)
    Path(at, "memcached.conf").write_text("mech_list: cram-md5\n")
    options = [f"--group-add={debian.SASL_GROUP}", "--hostname=" + os.uname().nodename, f"--volume={at}/memcached.conf:/etc/sasl2/memcached.conf:ro",
               *(f"--volume={at}/etc/{name}:/etc/{name}:ro" for name in ("sasldb2", "passwords"))]
    assert serve(MEMCACHED, [*options, "ringcached", "memcached", "-S"], b"AUTH alice secret\r\n") == b"+OK\r\n"
    assert serve(MEMCACHED, [*options, "--env=MEMCACHED_SASL_PWDB=/etc/passwords", "ringcached", "-S"], b"AUTH bob secret\r\n") == b"+OK\r\n"


def restart_warm(at):
    items = at + "/items"
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "mode=777", "items", items], check=True)
    try:
        kept = [f"--volume={items}:/items", "ringcached", "-m", "64", "-e", "/items/items"]
        assert serve(MEMCACHED, kept, b"set fruit 7 0 5\r\napple\r\n") == b"STORED\r\n"
        assert serve(MEMCACHED, kept, b"get fruit\r\n") == b"VALUE fruit 7 5\r\n", "the stop lost the item"
    finally:
        subprocess.run(["umount", items], check=True)


def main(version):
    serve_real_clients(version)
    require_a_password()
    for check in replace_redis, log_in_with_sasl, restart_warm:
        with debian.folder() as at:
            check(at)


main(*sys.argv[1:])
