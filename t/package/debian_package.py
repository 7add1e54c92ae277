"""t/package/debian_package.py SUITE PACKAGE: in a clean Debian, the unit starts and serves real clients, and the items outlive a restart and an upgrade."""

import os
import re
import socket
import ssl
import subprocess
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import debian  # noqa: E402
import real_clients  # noqa: E402
import testlib  # noqa: E402

debian.need("mmdebstrap", "nsenter", "saslpasswd2")

PORT, = testlib.free_ports(1)


def ask(line):
    """Sends LINE to the server, and returns the first line of its answer; empty where there is no server yet."""
    try:
        with socket.create_connection(("127.0.0.1", PORT), timeout=10) as s:
            s.sendall(line)
            return s.makefile("rb").readline()
    except OSError:
        return b""


def main(suite, package):
    with debian.folder() as at:
        needs = subprocess.run(["dpkg-deb", "-f", package, "Depends"], stdout=subprocess.PIPE, text=True, check=True).stdout
        names = [re.match(r"\s*([^\s(|]+)", need).group(1) for need in needs.split(",")]
        root = at + "/root"
        debian.make_root(root, ["systemd", "init-system-helpers", *names], suite)
        system = debian.System(root, ["/lib/systemd/systemd", "--system"])
        try:
            debian.wait_for(lambda: system.run("systemctl", "is-system-running", check=False).strip() in ("running", "degraded"), "systemd")
            subprocess.run(["cp", package, root + "/new.deb"], check=True)
            os.makedirs(root + "/etc/default", exist_ok=True)
            # The machine's port 11211 may be taken: the network is shared.
            sample = subprocess.run(["dpkg-deb", "--fsys-tarfile", package], stdout=subprocess.PIPE, check=True).stdout
            sample = subprocess.run(["tar", "-xO", "./etc/default/ringcached"], input=sample, stdout=subprocess.PIPE, check=True).stdout
            options = sample + b"RINGCACHE_OPT_PORT=%d\n" % PORT
            assert b'OPTIONS=""' in sample
            with open(root + "/etc/default/ringcached", "wb") as file:
                file.write(options)
            print(system.run("dpkg", "--force-confold", "-i", "/new.deb"))
            story(system)
            sasl_story(system)
            init_story(system)
        except BaseException:
            print(system.run("journalctl", "-u", "ringcached*", "-n", "40", "--no-pager", check=False))
            raise
        finally:
            system.end()


def story(system):
    debian.wait_for(lambda: ask(b"version\r\n").startswith(b"VERSION"), "the server")
    assert "ringcached" in system.run("ps", "-o", "user:20=", "-C", "ringcached", check=False) or \
        system.run("stat", "-c", "%U", "/dev/shm/ringcached.items").strip() == "ringcached"
    real_clients.share_items(PORT)
    assert ask(b"set fruit 7 0 5\r\napple\r\n") == b"STORED\r\n"

    system.run("systemctl", "restart", "ringcached")
    assert ask(b"get fruit\r\n") == b"VALUE fruit 7 5\r\n", "gone with a restart"

    # A reload applies the file, and fails if the file has an error.
    assert "is valid" in system.run("ringcached", "--config=/etc/ringcached.conf", "--check-config")
    system.run("sh", "-c", "echo disable-flush-all >>/etc/ringcached.conf && systemctl reload ringcached")
    debian.wait_for(lambda: "changed disable-flush-all" in system.run("journalctl", "-u", "ringcached"), "the reload")
    system.run("sh", "-c", "echo nonsense >>/etc/ringcached.conf && ! systemctl reload ringcached && sed -i /nonsense/d /etc/ringcached.conf")
    assert b"ERROR" in ask(b"flush_all\r\n")

    # Scripts are off by default, and work under the unit's MemoryDenyWriteExecute.
    assert ask(debian.EVAL).startswith(b"-")
    system.run("sh", "-c", "echo scripts >>/etc/ringcached.conf && systemctl reload ringcached")
    debian.wait_for(lambda: ask(debian.EVAL) == debian.EVAL_REPLY, "the reply of a script")

    # Backups are off by default, and work in the sandbox of their unit.
    for question, answer in ("is-enabled", "disabled"), ("is-active", "inactive"):
        assert system.run("systemctl", question, "ringcached-backup.timer", check=False).strip() == answer
    system.run("sh", "-c", "echo RINGCTL_SERVER=127.0.0.1:%d >>/etc/default/ringcached-backup" % PORT)
    system.run("systemctl", "start", "ringcached-backup.service")
    assert system.run("ls", "/var/lib/ringcached-backup").strip().endswith(".rcb.zst")
    system.run("systemctl", "enable", "--now", "ringcached-backup.timer")

    # An upgrade runs the same scripts as the package of today installed over itself.
    system.run("dpkg", "--force-confold", "-i", "/new.deb")
    debian.wait_for(lambda: ask(b"version\r\n").startswith(b"VERSION"), "the server after the upgrade")
    assert ask(b"get fruit\r\n") == b"VALUE fruit 7 5\r\n", "gone with an upgrade"
    system.run("systemctl", "is-active", "ringcached-backup.timer")

    # The manual pages, and a server that stays down once it is stopped.
    listing = system.run("dpkg", "-L", "ringcached")
    for name in ("ringcached.1", "ringctl.1", "ringbench.1", "ringcached.service", "sysusers.d", "bash-completion/completions/ringctl",
                 "zsh/vendor-completions/_ringctl", "fish/vendor_completions.d/ringctl.fish"):
        assert name in listing, name
    system.run("systemctl", "stop", "ringcached")
    time.sleep(0.5)
    assert system.run("systemctl", "is-active", "ringcached", check=False).strip() == "inactive"
    system.run("systemctl", "start", "ringcached")
    assert ask(b"get fruit\r\n") == b"VALUE fruit 7 5\r\n", "gone with a stop and a start"

    # The sample's data directory is writable under the unit, and its journal survives a crash.
    system.run("sed", "-i", "/^memory-file/d; s/^#data-dir/data-dir/; s/^#sync .*/sync always/", "/etc/ringcached.conf")
    system.run("systemctl", "restart", "ringcached")
    assert ask(b"set berry 0 0 3\r\nred\r\n") == b"STORED\r\n"
    system.run("systemctl", "kill", "--signal=KILL", "ringcached")
    debian.wait_for(lambda: system.run("systemctl", "show", "--value", "-p", "NRestarts", "ringcached").strip() == "1", "a restart")
    debian.wait_for(lambda: ask(b"get berry\r\n") == b"VALUE berry 0 3\r\n", "the item after a crash")


def sasl_story(system):
    """The unit's user reads the database from within its sandbox."""
    debian.add_sasl_users(system.path)
    system.run("cp", "/etc/default/ringcached", "/default")
    for user, line in (b"alice", "OPTIONS=-S"), (b"bob", "MEMCACHED_SASL_PWDB=/etc/passwords"):
        system.run("sh", "-c", "echo %s >>/etc/default/ringcached && systemctl restart ringcached && systemctl reload ringcached" % line)
        assert ask(b"AUTH %s secret\r\n" % user) == b"+OK\r\n"
        assert ask(b"AUTH %s wrong\r\n" % user).startswith(b"-WRONGPASS")
    system.run("sh", "-c", "mv /default /etc/default/ringcached && systemctl restart ringcached")


def shell(system, command):
    """Runs COMMAND as root would after a login."""
    output = system.run("env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "sh", "-ec", "cd; " + command, timeout=debian.PATIENCE)
    print(f"$ {command}\n{output}", end="")
    return output


def clear_the_way(system):
    """Each remnant of story() must keep `start` from changing anything. Leaves the package's default cache running."""
    def assert_refused(cause):
        state = "cat /etc/ringcached.conf /etc/default/ringcached* | cksum; ls -d /etc/ringcache*; systemctl show -p MainPID ringcached"
        before = shell(system, state)
        assert cause in shell(system, "! queue1/start")
        assert shell(system, state) == before

    assert_refused("/etc/ringcached.conf configures another server")
    shell(system, """systemctl stop ringcached; mv /var/lib/ringcached earlier
        cp /usr/share/ringcache/ringcached.conf.sample /etc/ringcached.conf; systemctl start ringcached""")
    assert_refused("the options of another server")
    shell(system, """echo 'OPTIONS="-m 128"' >/etc/default/ringcached""")
    assert_refused("the options of another server")
    shell(system, r"""echo 'OPTIONS=""' >/etc/default/ringcached; cd /etc/systemd/system; mkdir ringcached.service.d
        printf '[Service]\nEnvironment=RINGCACHE_OPT_THREADS=1\n' >ringcached.service.d/own.conf; systemctl daemon-reload""")
    assert_refused("the options of another server")
    shell(system, "rm -r /etc/systemd/system/ringcached.service.d; systemctl daemon-reload; mv earlier /var/lib/ringcached")
    assert_refused("/var/lib/ringcached has the files of another server")
    shell(system, "rm -r /var/lib/ringcached/earlier /var/lib/ringcached-backup; sed -i /^RINGCTL_/d /etc/default/ringcached-backup")


def init_story(system):
    """The first node of `ringctl init` becomes the service, as on a machine of its own. Its peers run in their directories."""
    http, *ports = testlib.free_ports(7)
    hosts = " ".join(f"127.0.0.1:{port}/{peer}" for port, peer in zip(ports[:3], ports[3:]))
    shell(system, f"ringctl init queue --memory=64 --http-port={http} {hosts}; cp -rp ringcache-cluster/queue? .")
    # The configuration is as an editor on Windows saves it.
    shell(system, r"sed -i /^shares_machine/s/yes/no/ queue1/node.env; sed -i 's/$/\r/' queue1/ringcached.conf")
    clear_the_way(system)
    output = shell(system, "queue1/start")
    assert "stopping the package's default cache" in output and "running as ringcached.service" in output
    shell(system, "cmp /etc/ringcached.conf.~1~ /usr/share/ringcache/ringcached.conf.sample; systemctl is-enabled ringcached")
    shell(system, "queue2/start; queue3/start; ringctl wait; ringctl set job mail")
    assert "durability: in effect" in shell(system, "ringctl status --check --writes")
    public = shell(system, r"setpriv --reuid=nobody --regid=nogroup --clear-groups env -C / find /etc/ringcache /var/lib/ringcached"
                           r" ! -readable -prune -o -type f -printf '%f\n'")
    assert public == "node.id\n"

    # Neither a second start nor new certificates restart the node.
    def served():
        return ssl.get_server_certificate(("127.0.0.1", ports[0]))

    process, certificate = shell(system, "systemctl show -p MainPID ringcached"), served()
    shell(system, "queue1/start; ringctl init renew queue1; cp -p ringcache-cluster/queue1/*.pem queue1; queue1/start --renew")
    debian.wait_for(lambda: served() != certificate, "the new certificate")
    assert shell(system, "systemctl reload ringcached; systemctl show -p MainPID ringcached") == process
    assert ".rcb.zst" in shell(system, "systemctl start ringcached-backup.service; ls /var/lib/ringcached-backup")

    assert "disabled" in shell(system, "queue1/start --stop; ! systemctl is-enabled ringcached")
    shell(system, "queue2/start --stop; queue3/start --stop; queue1/start; queue2/start; queue3/start; ringctl wait")
    assert shell(system, "ringctl get job") == "mail\n"
    shell(system, "! journalctl | grep -F -f ringcache-cluster/admin/secret -f ringcache-cluster/app/password")


main(*sys.argv[1:])
