"""Runs the code blocks of a manual page as they are printed. See README.md in this directory."""

import contextlib
import copy
import dataclasses
import hashlib
import re
import shutil
import subprocess
import tempfile

from machines import DESK, TOP, Machines, testlib

import netlab

FENCE = re.compile(r"(?ms)^(?P<level>#+) (?P<title>[^\n]*)$|^```(?P<language>\w*)\n(?P<text>.*?)^```$")
PROMPT = re.compile(r"(?m)^\$ ((?:.*\\\n)*.*\n)((?:(?!\$ ).*\n)*)")
PLAIN = "doc/cluster.md#Run a cluster without init"
NODES = (1, 2, 3)
SERVER = "127.0.0.1:11211"
WHERE = re.compile(r"(?:^|\. |\.\*\* )(?:On|Then on) (each node in turn|each node|`[a-d]`(?: and `[a-d]`)?)")
TOKEN = re.compile(r" c(\d+)")
NUMBER = r"[-+]?\d[\d.,]*(?: ?(?:[kKMG]i?B?|B|[nmuµ]?s|min|%)(?!\w))?"
# Functions and lower-case variables carry over to the next block, as in one terminal.
SESSION = """[ ! -e ~/.session ] || . ~/.session
trap '{ declare -f; declare -p | grep "^declare -- [a-z]" || true; } >~/.session' EXIT
"""


@dataclasses.dataclass(eq=False)
class Block:
    title: str
    language: str
    text: str
    part: str  # PATH#TITLE, with the last heading of level 1 or 2
    place: tuple  # The page and the offset, which identify the block in a copy of the page
    where: str  # The machines that the line above the block names, if any


def read_blocks(path):
    """The fenced blocks of a page, each with the heading above it."""
    blocks, title, part = [], "", ""
    text = (TOP / path).read_text(encoding="utf-8")
    for match in FENCE.finditer(text):
        if match["title"]:
            title = match["title"]
            part = f"{path}#{title}" if len(match["level"]) <= 2 else part
        else:
            where = WHERE.search(text[:match.start()].rstrip().rpartition("\n")[2])
            blocks.append(Block(title, match["language"], match["text"], part, (path, match.start()), where[1] if where else ""))
    return blocks


def tested():
    """The pages and parts that the scripts pass to page()."""
    makefile = (TOP / "t/manual/Makefile.inc").read_text(encoding="utf-8")
    scripts = "".join((TOP / name).read_text(encoding="utf-8") for name in re.findall(r"t/manual/\w+\.py", makefile))
    return re.findall(r'"([^"]+)"', "".join(re.findall(r"(?s)\brunner\.page\((.*?)\)", scripts)))


def blocks_of(name):
    """The blocks of the part PATH#TITLE, or those of the page PATH that are in no script's part."""
    path, _, title = name.partition("#")
    parts = tested()
    return [block for block in read_blocks(path) if (block.part == name if title else block.part not in parts)]


def matches(shown, printed):
    """Whether a command PRINTED what the page has SHOWN.

    Spacing is ignored, any measurement matches any other, and "..." matches any text.
    """
    def normalize(text):
        lines = (" ".join(line.split()) for line in text.splitlines())
        return re.sub(NUMBER, "0", "\n".join(line for line in lines if line))
    pattern = ".*".join(re.escape(part.strip()) for part in normalize(shown).split("..."))
    return re.fullmatch(pattern, normalize(printed), re.S) is not None


def require(command, what):
    """Skips the test if the shell COMMAND fails."""
    if subprocess.run(command, shell=True, capture_output=True, check=False).returncode != 0:
        testlib.skip(what + " is not installed")


class Page:
    """One page, or several whose examples share their servers."""

    def __init__(self, machines, *paths):
        self.path = " or ".join(paths)
        self.machines = machines
        self.blocks = [block for path in paths for block in blocks_of(path)]
        self.unused = list(self.blocks)
        self.home = machines.home
        self.machine = DESK  # Where a block runs, unless the page or the script names a machine.

    def copy(self):
        """The same page for other servers, with its own substitutions. A block that the copy takes counts as checked."""
        other = copy.copy(self)
        other.blocks = [copy.copy(block) for block in self.blocks]
        return other

    def take(self, title, first=0, last=None):
        """Blocks FIRST to LAST (exclusive) of a section. The caller must check them."""
        blocks = [block for block in self.blocks if block.title == title][first:last]
        assert blocks, f"{self.path} has no such block under {title!r}"
        places = {block.place for block in blocks}
        self.unused[:] = [block for block in self.unused if block.place not in places]
        return blocks

    def substitute(self, shown, real):
        """Changes all blocks, for what a reader supplies: a time, or consent on a terminal."""
        for block in self.blocks:
            block.text = block.text.replace(shown, real)

    def text(self, title, index=0):
        return self.take(title, index, index + 1)[0].text

    def run(self, title, first=0, last=None, on=None):
        """Runs blocks of a section on a machine, and returns their output."""
        return "".join([self._run_where_named(block, on) for block in self.take(title, first, last)])

    def roll(self, title, index=0):
        """Runs a block on each running node in turn, as the pages describe a rolling restart."""
        block, = self.take(title, index, index + 1)
        return self._run_where_named(dataclasses.replace(block, where="each node in turn"), None)

    def start(self, title, index=0, on=None):
        """Starts a block that consists of one long-running command."""
        self.background(self.text(title, index), on)

    def converse(self, title, client, index=0):
        """Plays a protocol transcript. Each CAS token of the page stands for the server's token."""
        tokens = {}
        for line in self.text(title, index).splitlines():
            if line.startswith("> "):
                request = re.sub(r" C(\d+)", lambda match: " C" + tokens[match[1]], line[2:])
                client.send(request.encode() + b"\r\n")
                continue
            reply = client.line().decode()[:-2]
            for shown, real in zip(TOKEN.findall(line), TOKEN.findall(reply)):
                assert tokens.setdefault(shown, real) == real, (line, reply)
            assert TOKEN.sub(" c", line) == TOKEN.sub(" c", reply), (line, reply)

    def cannot_run(self, title, reason, first=0, last=None):
        """Checks the syntax of shell blocks, and that the project's scripts in them exist."""
        for block in self.take(title, first, last):
            print(f"not run: {title}: {reason}")
            subprocess.run(["bash", "-n", "-c", block.text], check=True)
            for script in re.findall(r"\bscript/\w+", block.text):
                assert (TOP / script).is_file(), script

    def _run_where_named(self, block, on):
        if on or not block.where:
            return self._run(block, on)
        if block.where == "each node in turn":
            return "".join([self._run(block, number) + self.shell("ringctl wait", DESK) for number in sorted(self.machines.nodes)])
        numbers = NODES if block.where == "each node" else [1 + "abcd".index(name) for name in re.findall("`(.)`", block.where)]
        return "".join([self._run(dataclasses.replace(block, text=block.text.replace("address=10.0.0.1", f"address=10.0.0.{number}")), number)
                        for number in numbers])

    def _run(self, block, on):
        if block.language == "sh":
            return self.shell(block.text, on)
        if block.language == "console":
            return "".join([self._compare(*pair, on) for pair in PROMPT.findall(block.text)])
        assert block.language == "python", block
        return self.python(block.text, on)

    def _compare(self, command, shown, on):
        printed = self.shell(command, on)
        assert matches(shown, printed), f"{self.path} shows different output:\n{shown}"
        return printed

    def python(self, text, on=None):
        """Runs a program. A comment `# prints TEXT` promises a line of output."""
        printed = self._execute(["/usr/bin/python3", "-c", text], text, on)
        for line in re.findall(r"# prints (.*)", text):
            assert line in printed.splitlines(), f"{self.path} promises {line!r}"
        return printed

    def shell(self, text, on=None):
        return self._execute(["bash", "-eo", "pipefail", "-c", SESSION + text], text, on)

    def background(self, text, on=None):
        self.machines.others.append(self.machines.popen(on or self.machine, ["bash", "-c", "exec " + text]))

    def _execute(self, command, text, on):
        on = on or self.machine
        print(re.sub("(?m)^", f"{on}$ ", text.rstrip()), flush=True)
        process = self.machines.popen(on, command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        try:
            printed = process.communicate(timeout=3 * testlib.PATIENCE)[0].decode()
        finally:
            process.kill()
        print(printed, flush=True)
        assert process.returncode == 0, f"exit status {process.returncode}"
        return printed


@contextlib.contextmanager
def page(*paths, count=DESK):
    """The pages at PATHS with COUNT fresh machines. Fails at the end if a block was left unchecked."""
    reason = netlab.skip_reason()
    if reason:
        testlib.skip(reason)
    with tempfile.TemporaryDirectory(prefix="ringcache-manual-") as directory, \
            tempfile.TemporaryDirectory(prefix="ringcache-manual-", dir="/dev/shm") as tmpfs, \
            netlab.Lab(count, network="10.0.0.") as lab:
        machines = Machines(lab, directory, tmpfs)
        opened = Page(machines, *paths)
        try:
            yield opened
        except BaseException:
            for number in sorted(machines.nodes):
                print(f"log of machine {number}:\n{machines.log(number)[-3000:]}")
            raise
        finally:
            machines.close()
    left = [block.title for block in opened.unused if block.language != "text"]
    assert not left, f"{opened.path}: unchecked blocks under {left}"


@contextlib.contextmanager
def one_server(opened, options="", port=11211):
    """A copy of the page whose blocks run on machine 1, where the package's server has no TLS, users or remembered connection.

    Afterwards the machine is fresh, so a cluster can follow.
    """
    machines = opened.machines
    single = opened.copy()
    single.machine = 1
    single.home = machines.home / "single"
    single.home.mkdir()
    machines.variables = {"HOME": str(single.home), "RINGCTL_SERVER": f"127.0.0.1:{port}"}
    config = machines.etc(1) / "ringcached.conf"
    packaged = re.sub(r"(?m)^memory-file .*\n", "", config.read_text()) if "data-dir" in options else config.read_text()
    config.write_text(packaged + "threads 1\n" + options)
    machines.start(1)
    yield single
    machines.reinstall(1)
    machines.variables = {}
    shutil.rmtree(single.home)


def on_cluster(opened, names="abc"):
    """A copy of the page for a cluster of `ringctl init`, with the changes of "Adapt the examples" in doc/configuration.md."""
    def adapt(match):
        command, shown = match.groups()
        if command.startswith("ringctl stats") and not shown.startswith("a "):
            shown = "".join(f"{name} {line}" for name in names for line in shown.splitlines(keepends=True))
        elif command.startswith("ringctl config get") and " on a" not in shown:
            shown = re.sub(r"(?m)^(.*?) from ", rf"\1 on {', '.join(names)}: from ", shown)
        elif shown.startswith(SERVER):
            shown = "".join(shown.replace(SERVER, name) for name in names)
        return "$ " + command + re.sub(rf"(effect on|restart of) {SERVER}", rf"\1 {', '.join(names)}", shown)

    cluster = opened.copy()
    for block in cluster.blocks:
        if block.language == "console":
            block.text = PROMPT.sub(adapt, block.text)
    cluster.substitute("redis-cli -p 11211", "cli")
    cluster.substitute("curl -sS http://127.0.0.1:9150", "curl -sS --cacert ringcache-cluster/app/ca.pem https://10.0.0.1:9150")
    with open(opened.home / ".session", "a", encoding="utf-8") as session:
        session.write(borrow(opened, "redis").text("Connect a client", 1))
    return cluster


def start_cluster(opened):
    """Starts the cluster that doc/cluster.md sets up, which other pages refer to."""
    Page(opened.machines, PLAIN).run("Start a cluster")
    opened.machines.wait_for_voters(a=1, b=2, c=3)
    opened.shell("ringctl -s 10.0.0.1 wait")


def assert_members(opened, items, **members):
    """The cluster is healthy, has exactly these MEMBERS, and every running node serves the ITEMS of fill()."""
    if len(members) >= 3:
        opened.machines.wait_for_voters(**members)
    opened.machines.wait_until_settled()
    opened.shell("ringctl -s 10.0.0.1 wait; ringctl -s 10.0.0.1 status --check")
    listed = opened.shell("ringctl -s 10.0.0.1 nodes list").strip().split(",")
    assert sorted(listed) == [f"{name}=10.0.0.{members[name]}:11211" for name in sorted(members)]
    opened.machines.assert_filled(items)


def borrow(opened, name):
    """All of doc/NAME.md, which other scripts check."""
    other = Page(opened.machines)
    other.path = f"doc/{name}.md"
    other.blocks = read_blocks(other.path)
    other.machine, other.home = opened.machine, opened.home
    return other


def follow(opened, name, title, first=0, last=None):
    """Runs a section of doc/NAME.md, which another script checks too, on a cluster."""
    return on_cluster(borrow(opened, name)).run(title, first, last)


def init_cluster(security, kind, options="", prepare=None):
    """Sets up the cluster of the page doc/security.md. To save time, the nodes are small."""
    security.substitute("ringctl init queue", "ringctl init " + kind)
    if kind == "redis":
        security.substitute("(peers) and", "(peers), 26379 (Sentinel), 26479 (Sentinel replica) and")
    security.run("Set up a secure cluster", 0, 1)
    for config in security.machines.home.glob("ringcache-cluster/*/ringcached.conf"):
        config.write_text(config.read_text() + "threads 1\nmemory-limit 64\n" + options)
    if prepare:
        prepare(security.machines.home / "ringcache-cluster")
    security.run("Set up a secure cluster", 1, 3)
    # The page's last block would store a key, but the scripts start with an empty cluster.
    security.shell('redis-cli --no-auth-warning --cacert ringcache-cluster/app/ca.pem -u "$(cat ringcache-cluster/app/url)" PING | grep PONG')


def add_backup_service(opened):
    """In place of systemd, systemctl runs the unit's command with the unit's variables. Returns the default command.

    Call it before the cluster starts, because `start` adds the connection to the package's file.
    """
    unit = (TOP / "contrib/ringcached-backup.service.in").read_text(encoding="utf-8")
    shutil.copy(TOP / "debian/ringcached.ringcached-backup.default", opened.machines.etc(1) / "default/ringcached-backup")
    defaults, settings, command = re.search(r"Environment=(.*)\nEnvironmentFile=-(.*)\nExecStart=@bindir@/(.*)", unit).groups()
    systemctl = opened.machines.home / "systemctl"
    systemctl.write_text(f"""#!/bin/sh
case $* in
enable*" ringcached-backup.timer") exec test -e {TOP}/contrib/ringcached-backup.timer;;
"start ringcached-backup.service") set -a; RINGCTL_CONFIG=/dev/null {defaults}; . {settings}; exec {command} >/dev/null;;
esac
""" + systemctl.read_text())
    return opened.shell(f"{defaults}; echo {command}")


def quick_logins(directory):
    """Gives the users in the DIRECTORY of `ringctl init` Redis' hashes, which saves a run of scrypt in each login."""
    for name, path in ("ops", "admin/ops.login"), ("app", "app/password"):
        digest = hashlib.sha256((directory / path).read_bytes().strip().removeprefix(b"ops:")).hexdigest()
        for users in directory.glob("*/users"):
            users.write_text(re.sub(rf"(?m)^{name} \S+", f"{name} sha256:{digest}", users.read_text()))


def init_quick_cluster(opened, kind, options="", alone=False):
    """Like init_cluster(), with quick logins. With ALONE, the cluster has only the node a."""
    security = Page(opened.machines, "doc/security.md")
    if alone:
        hosts = opened.machines.etc(DESK) / "hosts"
        hosts.write_text(hosts.read_text().replace("10.0.0.2", "10.0.0.1"))
        for block in security.blocks:
            block.text = re.sub(r"(?m) [bc]=10\.0\.0\.[23]|^(  |scp -rp ringcache-cluster/)[bc] .*\n", "", block.text)
    init_cluster(security, kind, options, prepare=quick_logins)
