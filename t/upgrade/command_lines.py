"""t/upgrade/command_lines.py: command lines of every release keep their meaning: options, abbreviations and settings."""

import functools
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release  # noqa: E402
from forms import FULL  # noqa: E402
from testlib import Secret, Server, free_ports, ringcached_path  # noqa: E402

# Command lines as unit files, charts and scripts have them; `stats settings` must say the same of each.
LINES = r"""
-m 64 -c 1024 -t 2
-m 100 -p -1 -U 0 -l 127.0.0.1
--memory-limit=100 --conn-limit=2000 --threads=2 --max-item-size=2m
--memory-l=100 --conn=2000 --thr=2 --max-item=2m --disable-ev
-m 100 -I 5m -M -f 1.25 -n 72
-I 512k -m 10
-m 100 -I 1048576
-R 50 -b 2048 -C -F -X -W
-D : -B ascii
-B binary -t 1
-o slab_reassign,lru_crawler,maxconns_fast,hash_algorithm=murmur3
-o modern,no_maxconns_fast,idle_timeout=30,track_sizes
-o no_modern,slab_automove=2,hashpower=20,watcher_logbuf_size=64
-o lru_maintainer,hot_lru_pct=20,warm_lru_pct=40,hot_max_factor=0.2,warm_max_factor=2.0,temporary_ttl=61
-o tail_repair_time=10,slab_chunk_max=524288,worker_logbuf_size=64,read_buf_mem_limit=10,resp_obj_mem_limit=10 -o strict
--extended=slab_automove=0 --max-reqs=10
--eviction=lru --eviction-samples=7 --balance=bytes --no-pin --io=event
--eviction=lfu --promote=2 --pin
-vv -A -k -N 1
-L -m 64
""".strip().splitlines()

# The same for cluster options. {cluster} stands for those that make the server a cluster of one node.
CLUSTER_LINES = r"""
{cluster} --failover=off --failover-wait=500 --minority=refuse --replace-after=5 --refill-rate=7
{cluster} --failover-=300 --mino=serve --repla=0 --ref=3 --slow-t=20 --slow-l=16 --log=json
{cluster} --mi=1 --peer-=700 --replicat=8 --read --no-w
""".strip().splitlines()

# Options that release 0.3.0 introduced.
LINES_0_3 = r"""
-m 1g -B memcached --compress --pool=a,prefix=a:,min=10%,ttl=1h --eviction=volatile-lru
--comp --noti=KEA --sub=8 --tr=5000 --red=7.4.0 --script-t=100 --script-m=8
{cluster} --hash-tags --hot-keys --hot-keys-rate=50 --share-reads --sync-replicas=1 --failover-grace=100
{cluster} --ha --hot-keys-m=4 --sh --held=1000 --res=60 --rec=1 --no-wa
""".strip().splitlines()

# Options that release 0.4.0 introduced.
LINES_0_4 = r"""
--profile=redis -m 64 --no-protected-mode --latency-threshold=5 --max-script-time=9000 --no-bcast
--prof=redis -m 64 --lat=5 --max-s=9000 --fin --sam --slow-a --ret --no-un --ig
--region=west --region-b=8 --pool=a,prefix=a:,share=values
{cluster} --profile=redis -m 64 --no-du --no-share-c --local-s
""".strip().splitlines()

# Options that release 0.5.0 introduced. {directory} has the file `users`, which lets any client in.
LINES_0_5 = r"""
--profile=redis -m 64 --memory-ceiling=256m --databases=64 --data-dir={directory}/data --journal-retain=2h --no-http-browser
--prof=redis -m 64 --memory-c=256m --datab=64 --users={directory}/users --default-u=app --no-http-b --no-sentinel-a
-m 64 --flash={directory}/flash:64m --flash-min=2048 --flash-w=50m
{cluster} --users={directory}/users --cluster-users --state-dir={directory} --sidecar-users=app
""".strip().splitlines()
LINES_OF = {"0.1.0": LINES, "0.2.0": LINES + CLUSTER_LINES, "0.3.0": LINES + CLUSTER_LINES + LINES_0_3,
            "0.4.0": LINES + CLUSTER_LINES + LINES_0_3 + LINES_0_4, "0.5.0": LINES + CLUSTER_LINES + LINES_0_3 + LINES_0_4 + LINES_0_5}
PROGRAMS = ("ringcached", "ringctl/ringctl", "ringbench")


@functools.cache
def settings(program, line):
    """What the server says of itself when it is started by LINE; what a machine or a release gives by chance left out."""
    with Server(*shlex.split(line), program=program, user="root", verbose=0) as server:
        protocol = re.search(r"-B (\w+)", line)
        if protocol and protocol.group(1) == "binary":
            return {}
        return {name: value for name, value in server.stats("settings").items() if name not in ("tcpport", "udpport", "inter")}


def output(program, *arguments):
    done = subprocess.run([program, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=60, check=False, env=dict(os.environ, LC_ALL="C"))
    return done.returncode, done.stdout


def long_options(program):
    """Every name in PROGRAM's getopt table: getopt lists them as the possible meanings of an empty name."""
    return re.findall(r"'(--[^']+)'", output(program, "--=")[1].split("possibilities:")[1].splitlines()[0])


def abbreviations(names):
    """Each word that getopt accepts with a table of NAMES, mapped to the name that it stands for."""
    prefixes = {name[:end] for name in names for end in range(3, len(name))}
    matches = {prefix: [name for name in names if name.startswith(prefix)] for prefix in prefixes}
    return {**{prefix: found[0] for prefix, found in matches.items() if len(found) == 1}, **{name: name for name in names}}


@functools.cache
def effect(program, option):
    """What PROGRAM does with OPTION. The invalid value makes most options name themselves in an error."""
    status, text = output(program, option, "?", "--version")
    assert not re.search(r"ambiguous|unrecognized", text), "%s: %s" % (option, text)
    return status, text


def compare_abbreviations(old, new, meanings):
    """Checks that NEW understands each word as OLD does. MEANINGS has the words of earlier releases, and is extended."""
    for word, name in abbreviations(long_options(old)).items():
        meanings.setdefault(word, name)
    today = abbreviations(long_options(new))
    for word, name in meanings.items():
        assert word in today, "%s does not accept %s for %s" % (new, word, name)
        # A word that is in the table itself is an alias, and only its effect shows which option it stands for.
        if today[word] != name:
            assert today[word] == word and effect(new, word) == effect(new, name), "%s: %s does not mean %s" % (new, word, name)
    return len(meanings)


def compare_settings(version, lines):
    for line in lines:
        before, after = dict(settings(release.server(version), line)), settings(ringcached_path(), line)
        # In a cluster, the default size of the backlog follows -m from 0.3.0 on.
        if version == "0.2.0" and "--peers" in line and "--replicat" not in line:
            del before["replication_backlog"]
        gone = {name: (value, after.get(name)) for name, value in before.items() if after.get(name) != value}
        assert not gone, "%s: (before, after) %s" % (line, gone)
    return len(lines)


def main(directory):
    meanings = {program: {} for program in PROGRAMS}
    secret = Secret()
    cluster = "--node=a --peers=a=127.0.0.1:%d/%d --secret=%s" % (*free_ports(2), secret.name)
    # The last release has all command lines, and all settings of the earlier ones.
    for version in release.COMMITS if FULL else [release.LATEST]:
        lines = [line.format(cluster=cluster, directory=directory) for line in LINES_OF[version]]
        old = release.programs(version)
        for program in PROGRAMS:
            new = os.path.join(os.path.dirname(ringcached_path()), program)
            if os.access(new, os.X_OK):
                count = compare_abbreviations(os.path.join(old, program), new, meanings[program])
                print("%s: %d options and abbreviations of %s" % (version, count, program))
        print("%s: %d command lines have the same settings" % (version, compare_settings(version, lines)))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="ringcache-") as name:
        Path(name, "users").write_text("* all\n")
        main(name)
