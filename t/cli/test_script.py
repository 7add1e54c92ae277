"""t/cli/test_script.py: script/server says that it listens when it does, and how a tree is built that is configured itself.

The scripts run in a small tree of their own: its build is the program under test, or a project of a few lines."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from forms import full_test  # noqa: E402
from testlib import IS_ROOT, PATIENCE, die_with_parent, ringcached_path, skip, wait_for  # noqa: E402

SCRIPTS = os.path.join(os.environ.get("srcdir", "."), "script")
BOTH = "ringcached is listening on 127.0.0.1 port 11211 (memcached and Redis protocols)"


class Tree(unittest.TestCase):
    def setUp(self):
        holder = tempfile.TemporaryDirectory(prefix="ringcache-")
        self.addCleanup(holder.cleanup)
        os.chmod(holder.name, 0o755)
        self.tree = holder.name
        os.mkdir(self.path("script"))
        for name in ("server", "lib.sh"):
            shutil.copy(os.path.join(SCRIPTS, name), self.path("script"))
        self.write("script/bootstrap", "#!/bin/sh\n")
        os.chmod(self.path("script/bootstrap"), 0o755)

    def path(self, name):
        return os.path.join(self.tree, name)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="ascii") as f:
            f.write(text)

    def read(self, name):
        with open(self.path(name), encoding="ascii") as f:
            return f.read()


class Server(Tree):
    """Each on a host of its own, a network namespace, where port 11211 is free or taken."""

    TAKEN = '"$0" -u nobody -l 127.0.0.1 -p 11211 2>/dev/null & until (exec 3<>/dev/tcp/127.0.0.1/11211) 2>/dev/null; do sleep 0.01; done; '

    def setUp(self):
        super().setUp()
        self.write("config.status", "")
        self.write("Makefile", "all:\n")
        os.symlink(ringcached_path(), self.path("ringcached"))

    def start(self, before, *arguments):
        script = "ip link set lo up; %s exec script/server %s" % (before, " ".join(arguments))
        with open(self.path("said"), "wb") as said:
            process = subprocess.Popen(
                ["unshare", "-n", "--kill-child", "--pid", "--fork", "--mount-proc", "bash", "-c", script, ringcached_path()],
                cwd=self.tree, stdin=subprocess.DEVNULL, stdout=said, stderr=said, preexec_fn=die_with_parent)
        self.addCleanup(self.end, process)
        return process

    def end(self, process):
        """Kills what unshare has started, too: a process that changes its user outlives its parent."""
        with contextlib.suppress(FileNotFoundError), open("/proc/%d/task/%d/children" % (process.pid, process.pid), encoding="ascii") as f:
            for child in f.read().split():
                os.kill(int(child), signal.SIGKILL)
        process.kill()
        process.wait(PATIENCE)

    def test_it_says_where_it_listens(self):
        for arguments, said in (([], BOTH), (["--cluster", "2"], "a cluster of 2 nodes on 127.0.0.1, ports 11211 to 11212"),
                                (["--profile=redis"], "port 6379"), (["--cluster 3 --profile redis"], "ports 6379 to 6381"),
                                (["--cluster 1 --profile=redis -p 7000"], "ports 7000 to 7000")):
            with self.subTest(arguments=arguments):
                process = self.start("", *arguments)
                wait_for(lambda: said in self.read("said") or process.poll() is not None, "its greeting")
                self.assertIn(said, self.read("said"))
                self.assertIn("memcached and Redis protocols", self.read("said"))
                self.end(process)

    def test_each_node_gets_its_own_redis_ports(self):
        for arguments, lines in (("--profile=redis-cluster", ["ports 6379 to 6381", "redis-cli -c -p 6379 "]),
                                 ("--profile redis-cluster -p 7000", ["ports 7000 to 7002", "redis-cli -c -p 7000 "]),
                                 ("--profile=redis-cluster --sentinel-port 26379 --sentinel-replica-port=26479 --sentinel-names=jobs,more",
                                  ["ports 11211 to 11213", "redis-cli -c -p 6379 ", "-p 26379 sentinel get-master-addr-by-name jobs\n"])):
            with self.subTest(arguments=arguments):
                process = self.start("", "--cluster 3", arguments)
                wait_for(lambda: "Process IDs" in self.read("said") or process.poll() is not None, "its greeting")
                for line in lines:
                    self.assertIn(line, self.read("said"))
                self.end(process)

    def test_a_cluster_with_sasl(self):
        self.write("passwords", "alice:secret\n")
        process = self.start("MEMCACHED_SASL_PWDB=passwords", "--cluster 2 -S")
        wait_for(lambda: "With -S" in self.read("said") or process.poll() is not None, "its greeting")
        self.assertIn("Started a cluster", self.read("said"))

    def test_two_regions_follow_each_other(self):
        process = self.start("", "--regions -p 7000")
        wait_for(lambda: "kill -STOP" in self.read("said") or process.poll() is not None, "its greeting")
        self.assertIn("east on 127.0.0.1:7000 and west on 127.0.0.1:7001", self.read("said"))

        def ask(port, request):
            talk = 'exec 3<>/dev/tcp/127.0.0.1/%d && printf "%s\\r\\nquit\\r\\n" >&3 && cat <&3' % (port, request)
            return subprocess.run(["nsenter", "-n", "-t", str(process.pid), "bash", "-c", talk], capture_output=True, timeout=PATIENCE, check=True).stdout
        for port in (7000, 7001):
            wait_for(lambda: ask(port, "stats regions").count(b":state streaming") == 2, lambda: self.read("said"))
        wait_for(lambda: ask(7001, r"set sess:1 0 0 5\r\nalice") and b"alice" in ask(7000, "get sess:1"), "the session in east")
        self.assertIn(b"old", ask(7001, r"set page:1 0 0 3\r\nold\r\nget page:1"))
        ask(7000, "delete page:1")
        wait_for(lambda: ask(7001, "get page:1") == b"END\r\n", "the delete in west")

    def test_each_durable_node_gets_a_directory(self):
        process = self.start("", "--cluster 3 -u root --durable --data-dir=data")
        wait_for(lambda: "Started" in self.read("said") or process.poll() is not None, "its greeting")
        self.assertIn("Started a cluster", self.read("said"))
        self.assertEqual(sorted(os.listdir(self.path("data"))), ["n1", "n2", "n3"])

    def test_scripts_are_enabled_only_on_loopback(self):
        os.remove(self.path("ringcached"))
        os.symlink("/bin/echo", self.path("ringcached"))
        for arguments, enabled in (("-l 127.0.0.1:1,::1", True), ("--listen=localhost -m 8", True), ("-m 8", True),
                                   ("-l 127.0.0.1 -l 0.0.0.0", False), ("-l ::1 -vl 0.0.0.0", False), ("-l ::1 --config=file", False),
                                   ("--profile=memcached --redis-conf=file", False)):
            self.assertEqual(self.start("", arguments).wait(PATIENCE), 0)
            self.assertEqual("--scripts" in self.read("said"), enabled, arguments)

    def test_it_stays_on_loopback_unless_told_otherwise(self):
        self.write("plain.conf", "port 11311\n")
        self.write("open.conf", "listen 0.0.0.0\n")
        self.write("redis.conf", "port 7000\nsave ''\n")
        self.write("bind.conf", "bind 0.0.0.0\nsave ''\n")
        forms = ["-p 11311", "-B binary", "-s socket -u root --keep-tcp", "-vp11311 -U 11311", "--conf=plain.conf --http=localhost",
                 "--profile=redis redis.conf", "--redis-conf=redis.conf",
                 "--prof redis-cluster -p 7000 --sentinel-port=26379", "-l 0.0.0.0", "--listen=0.0.0.0", "--config open.conf", "--profile=redis bind.conf",
                 "--profile=redis --bind 0.0.0.0"]
        for before, arguments in [("", form + " -t 1 -m 8") for form in forms] + [("RINGCACHE_OPT_LISTEN=0.0.0.0", "")]:
            process = self.start(before, arguments)
            wait_for(lambda: "started release" in self.read("said") or process.poll() is not None, "its start")
            self.assertIsNone(process.poll(), self.read("said"))
            sockets = subprocess.run(["nsenter", "-n", "-t", str(process.pid), "ss", "-Hlntu"], capture_output=True, text=True, check=True).stdout
            hosts = {line.split()[4].rpartition(":")[0] for line in sockets.splitlines()} - {"[::1]"}
            is_told = any(word in before + arguments for word in ("0.0.0.0", "open.conf", "bind.conf"))
            self.assertEqual(hosts, {"0.0.0.0" if is_told else "127.0.0.1"}, arguments)
            self.end(process)

    def test_a_port_in_use_is_all_that_it_says(self):
        process = self.start(self.TAKEN)
        self.assertEqual(process.wait(PATIENCE), 71)
        self.assertEqual(self.read("said"), "ringcached: error: failed to listen on TCP port 11211 of 127.0.0.1: Address already in use\n")

    def test_a_port_in_use_ends_a_cluster(self):
        process = self.start(self.TAKEN, "--cluster", "2")
        self.assertEqual(process.wait(PATIENCE), 71)
        self.assertNotIn("Started a cluster", self.read("said"))


class Build(Tree):
    """The functions of lib.sh by which script/test builds."""

    def build(self):
        done = subprocess.run(
            ["bash", "-c", "source script/lib.sh && build_tree build/plain"], cwd=self.tree, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=5 * PATIENCE, check=False)
        self.assertEqual(done.returncode, 0, done.stdout.decode())
        return subprocess.run([self.path("build/plain/program")], stdout=subprocess.PIPE, check=True).stdout

    def program(self, says):
        self.write("program.c", '#include <stdio.h>\nint main(void) { return puts("%s") < 0; }\n' % says)

    def setUp(self):
        super().setUp()
        self.write("configure.ac", "AC_INIT([small], [1])\nAM_INIT_AUTOMAKE([foreign])\nAC_PROG_CC\nAC_CONFIG_FILES([Makefile])\nAC_OUTPUT\n")
        self.write("Makefile.am", "bin_PROGRAMS = program\nprogram_SOURCES = program.c\n")
        self.program("one")

    def test_the_server_alone_is_built_with_progress(self):
        def start():
            done = subprocess.run(["script/server", "-V"], cwd=self.tree, capture_output=True, text=True, timeout=5 * PATIENCE, check=False)
            return done.returncode, done.stdout, done.stderr

        self.write("Makefile.am", "bin_PROGRAMS = ringcached other\nringcached_SOURCES = program.c\n")
        self.write("configure.ac", self.read("configure.ac").replace("AC_PROG_CC", "AM_SILENT_RULES([yes])\nAC_PROG_CC"))
        self.write("other.c", "#error not needed\n")
        status, output, progress = start()
        self.assertEqual((status, output), (0, "one\n"), progress)
        self.assertRegex(progress, r"configuring.*\n.*compiling file 1 of 1 ")
        self.assertEqual(start(), (0, "one\n", ""))
        self.write("program.c", "#error a mistake\n")
        status, output, progress = start()
        self.assertEqual((status, output), (1, ""))
        self.assertRegex(progress, r"(?s)a mistake.*the build failed")

    @full_test
    def test_a_file_that_the_tarball_lacks(self):
        self.write("forgotten.py", "")
        script = "source script/lib.sh && git init -q && git add program.c && unpack_tarball one && echo complete && git add *.py && unpack_tarball two"
        done = subprocess.run(["bash", "-c", script], cwd=self.tree, capture_output=True, text=True, timeout=5 * PATIENCE, check=False)
        self.assertEqual((done.returncode, done.stdout), (1, "complete\n"), done.stderr)
        self.assertIn("forgotten.py: error: not in the tarball", done.stderr)

    @full_test
    def test_a_tree_that_is_configured_itself(self):
        os.mkdir(self.path("build"))
        for command in ("autoreconf -fi", "./configure --quiet", "make -s"):
            subprocess.run(command.split(), cwd=self.tree, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        self.assertEqual(self.build(), b"one\n")
        self.program("two")
        self.assertEqual(self.build(), b"two\n")
        self.assertEqual(subprocess.run([self.path("program")], stdout=subprocess.PIPE, check=True).stdout, b"one\n")
        subprocess.run(["make", "-s", "distclean"], cwd=self.tree, check=True)
        self.program("three")
        self.assertEqual(self.build(), b"three\n")


if __name__ == "__main__":
    if not IS_ROOT or subprocess.run(["unshare", "-n", "ip", "link", "set", "lo", "up"], capture_output=True, check=False).returncode != 0:
        skip("no network namespaces")
    if not shutil.which("automake"):
        skip("no automake")
    unittest.main()
