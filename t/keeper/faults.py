#!/usr/bin/python3
"""Nodes that fail over by themselves die, freeze and lose each other, while clients at all of them write and read.

    faults.py [--rounds N] [--only NAME] [--seed N]

With RINGCACHED_ETCD=1 an etcd keeps who owns which keys. Where a node is cut off from all others, or nodes are parted, it is with most of them.

Each node has a network namespace. The judge is what the clients were answered: see t/lib/history.py. After each round all nodes go by one
list, own their keys and hold the same copies. Without --rounds some of the faults come once, with it all come N times.
"""

import collections
import contextlib
import itertools
import os
import shutil
import signal
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import history
import netlab
import testcluster
import testlib
from forms import sized

PORT = 11211
OPTIONS = ["-m", "64", "-t", "2", "-v", "--failover=auto"]
AWAY = float(os.environ.get("FAULTS_AWAY", "5"))  # seconds for which the etcd is cut off
HAS_ETCD = bool(os.environ.get("RINGCACHED_ETCD"))
LEASE = 1.5 if HAS_ETCD else 0.8  # seconds: so long a node may answer that no other one hears
CLIENTS = 3  # at each node
PROBES = 30  # keys: enough for each node to be the primary of some
EPHEMERAL = 32768  # the first port that the system gives to who connects


# COUNT nodes that keep COPIES beside the owner's, with more OPTIONS, and what happens to them. Where they keep FILES, voters survive a restart.
# With MAY_LOSE, keys may be lost if the nodes count the loss.
Setting = collections.namedtuple("Setting", "count copies files options stories may_lose", defaults=[False])


class Nodes:
    """The SERVERS of a testcluster.Nodes, by their numbers, with clients beside each."""

    def __init__(self, servers, setting, chance):
        self.servers, self.lab, self.numbers = servers, servers.lab, servers.numbers
        self.machine = self.lab.count  # of the etcd
        self.copies = setting.copies
        self.options = setting.options
        self.may_lose = setting.may_lose
        self.lost_by_killed = 0
        self.broken = 0.0  # when the last node was lost
        self.returned = 0.0  # how long after the last fault clients of each node wrote all keys
        servers.launch_all()
        testlib.wait_for(lambda: min(self.list_at(n)[0] for n in self.numbers) > 1, "nodes that vote")
        self.history = history.History(self.copies, "--minority=refuse" not in setting.options)
        self.chance = chance

    def start(self, number):
        self.servers.launch(number)

    def kill(self, number):
        self.servers[number].kill()
        self.broken = time.monotonic()

    def cut(self, sources, targets):
        """Nothing passes from SOURCES to TARGETS."""
        if HAS_ETCD and len(targets) == len(self.numbers) - 1:
            targets = [*targets, self.machine]
        elif HAS_ETCD and len(sources) == len(self.numbers) - 1:
            sources = [*sources, self.machine]
        for source in sources:
            for target in targets:
                self.lab.cut(source, target)
        self.broken = time.monotonic()

    def part(self, *groups):
        if HAS_ETCD:
            most = max(groups, key=len)
            groups = [[*group, self.machine] if group is most and len(group) > 1 else group for group in groups]
            groups += [[self.machine]] if len(most) == 1 else []
        self.lab.partition(*groups)
        self.broken = time.monotonic()

    def connections(self, number):
        """The ports of those that the machine has with others."""
        with open("/proc/%d/net/tcp" % self.servers[number].pid, encoding="ascii") as f:
            fields = [line.split() for line in f.readlines()[1:]]
        return [int(local.split(":")[1], 16) for _, local, remote, state, *_ in fields
                if state == "01" and local.split(":")[0] != remote.split(":")[0] and int(local.split(":")[1], 16) >= EPHEMERAL]

    def freeze(self, number, whole):
        """The server stands still; where the WHOLE machine does, its keeper as well."""
        self.signal(number, signal.SIGSTOP, whole)
        self.broken = time.monotonic()

    def thaw(self, number):
        self.signal(number, signal.SIGCONT, True)

    def signal(self, number, what, whole):
        keepers = testlib.wait_for(lambda: testcluster.children_of(self.servers[number]), "the keeper of node %d" % number)
        assert len(keepers) == 1, keepers
        self.servers[number].signal(what, keeper=whole)

    def connect(self, number, patience=testlib.PATIENCE):
        return self.servers[number].connect(patience)

    def assert_refuses(self, number):
        """The node answers, and accepts no change."""
        def asked():
            try:
                with self.connect(number, 3 * LEASE) as c:
                    return c.set(b"alone", b"1")
            except TimeoutError:
                return b"silent"
            except (OSError, EOFError):
                return None
        answer = testlib.wait_for(asked, "node %d that listens" % number)
        assert answer == b"silent" or answer.startswith(b"SERVER_ERROR"), answer

    def stats_at(self, number):
        """What it tells of the cluster."""
        def asked():
            try:
                with self.connect(number) as c:
                    return c.stats("cluster")
            except (OSError, EOFError):
                return None
        return testlib.wait_for(asked, "node %d that serves" % number)

    def lost_at(self, number):
        with self.connect(number) as c:
            return sum(int(value) for name, value in c.stats("losses").items() if name.endswith(":lost_items"))

    def counted_losses(self):
        return self.lost_by_killed + sum(map(self.lost_at, self.numbers))

    def list_at(self, number):
        """The epoch of the node's list, and the numbers of those that own nothing."""
        words = self.stats_at(number)["topology"].split(" ")
        return int(words[2]), [n for n, node in zip(self.numbers, words[-1].split(",")) if "~" in node]

    def others(self, *numbers):
        return [n for n in self.numbers if n not in numbers]

    def wait_taken(self, *lost):
        """Until others own the keys of the nodes LOST, and clients of the others write all keys."""
        rest = self.others(*lost)
        testlib.wait_for(lambda: all(self.list_at(n)[1] == sorted(lost) for n in rest), "nodes that take over")
        self.wait_written(rest)

    def wait_written(self, numbers, each=True):
        """Until clients of EACH of the nodes, or of all together, have written all keys."""
        begin = time.monotonic()

        def missing():
            assert not self.history.wrong, "\n".join(self.history.wrong[:5])
            wanted = {(key, n) for key in self.history.answers for n in numbers}
            found = {(key, a.node) for key, answers in self.history.answers.items() for a in answers[-300:] if a.written and a.begin > begin}
            return wanted - found if each else {key for key, _ in wanted} - {key for key, _ in found}
        testlib.wait_for(lambda: not missing(), lambda: "writes at the nodes %s: %s, %s" % (numbers, sorted(missing())[:20], self.history.errors))

    def are_copied(self, keys):
        """Whether as many nodes hold each of KEYS as are to."""
        held = collections.Counter()
        for n in self.numbers:
            with self.connect(n) as c:
                held.update(list(c.metadump()))
        return all(held[key] == 1 + self.copies for key in keys)

    def are_whole(self):
        """Whether all nodes go by one list in which all own keys, and hold the same copies."""
        lists = {repr(self.list_at(n)) for n in self.numbers}
        self.wrong = lists
        if len(lists) != 1 or not list(lists)[0].endswith("[])"):
            return False
        held = {}
        for n in self.numbers:
            with self.connect(n) as c:
                for key, fields in c.metadump().items():
                    held.setdefault(key, []).append(fields[b"cas"])
        self.wrong = {key: versions for key, versions in held.items()
                      if len(versions) != 1 + self.copies or len(set(versions)) != 1 or key in self.history.deleted}
        return not self.wrong

    def have_caught_up(self):
        """Whether each node owns its keys, and none waits for what others have."""
        stats = [self.stats_at(n) for n in self.numbers]
        return not any("~" in one["topology"] or any(int(value) for name, value in one.items() if name.endswith(":due_us")) for one in stats)

    def is_replicated(self, number):
        """Whether all replicas confirm writes through the node. A replica that would drop its items in a failover does not."""
        writes = b"".join(b"set probe%d 0 0 1\r\n0\r\n" % i for i in range(PROBES))
        try:
            with self.connect(number, LEASE / 2) as c:
                c.send(writes + b"wait %d 200\r\n" % self.copies)
                return [c.line() for _ in range(PROBES + 1)] == [b"STORED\r\n"] * PROBES + [b"WAIT %d\r\n" % self.copies]
        except (OSError, EOFError):
            return False

    @contextlib.contextmanager
    def watched(self):
        """Clients write and read meanwhile. At the end all nodes are one cluster again, and what the clients saw is checked."""
        testlib.wait_for(self.are_whole, lambda: "nodes that are one cluster: %s" % str(self.wrong)[:2000])
        with self.connect(1) as c:
            self.history.begin(c)
        self.history.missed = set() if self.may_lose else None
        counted = self.counted_losses()
        clients = [history.Client(self.history, n, lambda patience, n=n: self.connect(n, patience), self.chance.getrandbits(32))
                   for n in self.numbers for _ in range(CLIENTS)]
        try:
            self.wait_written(self.numbers)
            yield
            self.lab.heal()
            healed = time.monotonic()
            self.wait_written(self.numbers)
            self.returned = time.monotonic() - healed
        finally:
            for c in clients:
                c.ending = True
            for c in clients:
                c.join(testlib.PATIENCE)
        for a in self.history.check():
            assert "--durable" not in self.options or "--sync=second" in self.options, "confirmed and lost: %s" % (a,)
            assert a.begin < self.broken + LEASE, "acknowledged and lost %.1f s after the fault: %s" % (a.begin - self.broken, a)
        testlib.wait_for(self.are_whole, lambda: "the same copies everywhere: %s" % str(self.wrong)[:2000])
        if missed := self.history.missed:
            testlib.wait_for(lambda: self.counted_losses() - counted >= len(missed), "the nodes to count the loss of %s" % sorted(missed))
            print("    %d keys were lost, and counted" % len(missed))


def dies(nodes, chance):
    lost = chance.choice(nodes.numbers)
    nodes.kill(lost)
    nodes.wait_taken(lost)
    nodes.start(lost)


def end_in_turn(nodes, chance):
    """Who is told to end gives its keys to others first: no client gets an error, and a patient one no wrong answer."""
    errors = +nodes.history.errors
    for n in chance.sample(nodes.numbers, len(nodes.numbers)):
        begun = time.monotonic()
        nodes.servers[n].signal(chance.choice((signal.SIGTERM, signal.SIGUSR1)))
        assert nodes.servers[n].wait() == 0
        print("ended after %.2f s" % (time.monotonic() - begun), end=", ", flush=True)
        nodes.wait_taken(n)
        nodes.start(n)
        testlib.wait_for(lambda: not any(nodes.list_at(i)[1] for i in nodes.numbers), "a node that gets its keys back")
    assert nodes.history.errors == errors, nodes.history.errors - errors


def freezes(nodes, chance):
    """When it goes on it answers nothing old, and acknowledges nothing that is lost."""
    lost = chance.choice(nodes.numbers)
    nodes.freeze(lost, chance.random() < 0.5)
    nodes.wait_taken(lost)
    time.sleep(chance.random())
    nodes.thaw(lost)


def freezes_for_moments(nodes, chance):
    """Its lease lives on, so its keys stay with it. Where the machine makes the moments longer, nothing can be said."""
    epoch, longest = nodes.list_at(1)[0], 0.0
    for _ in range(20):
        lost, begin = chance.choice(nodes.numbers), time.monotonic()
        nodes.freeze(lost, chance.random() < 0.5)
        time.sleep(0.2)
        nodes.thaw(lost)
        end = time.monotonic()
        testlib.wait_for(lambda: nodes.history.heard[lost] > end, "answers of a node that goes on")
        longest = max(longest, time.monotonic() - begin)
    assert longest > LEASE / 2 or nodes.list_at(1)[0] == epoch


def starves(nodes, chance):
    """Its machine gives a node a little time now and then. It keeps its keys or loses them, and does not change that all the time."""
    lost, epoch = chance.choice(nodes.numbers), nodes.list_at(1)[0]
    still = chance.choice((0.1, 0.3, 0.6, 1.0))
    end = time.monotonic() + 30
    while time.monotonic() < end:
        nodes.freeze(lost, True)
        time.sleep(still)
        nodes.thaw(lost)
        time.sleep(still / 10)
    last = nodes.list_at(nodes.others(lost)[0])[0]
    assert last <= epoch + 4, "lists from %d to %d while a node stood still for %g s at a time" % (epoch, last, still)


def reads_alone(nodes, chance):
    """Cut off from most, a node answers reads by what it holds: a key without a copy there is a miss. It accepts no change."""
    lost = chance.choice(nodes.numbers)
    keys = [b"kept%d" % i for i in range(60)]
    with nodes.connect(nodes.others(lost)[0]) as c:
        assert {c.set(key, b"value of " + key) for key in keys} == {b"STORED\r\n"}
    testlib.wait_for(lambda: nodes.are_copied(keys), "copies")
    with nodes.connect(lost) as c:
        held = set(c.metadump()) & set(keys)
        assert 0 < len(held) < len(keys)
        nodes.history.without_quorum = lost
        nodes.part([lost], nodes.others(lost))
        testlib.wait_for(lambda: nodes.list_at(nodes.others(lost)[0])[1] == [lost], "nodes that take over")
        answer = c.ask(b"get " + b" ".join(keys) + b"\r\n", b"END\r\n")
        assert answer == b"".join(b"VALUE %s 0 %d\r\nvalue of %s\r\n" % (key, 9 + len(key), key) for key in keys if key in held) + b"END\r\n", answer
        answer = c.set(min(held), b"changed")
        assert answer.startswith(b"SERVER_ERROR"), answer
    nodes.lab.heal()


def is_cut_off(nodes, chance):
    lost = chance.choice(nodes.numbers)
    nodes.cut([lost], nodes.others(lost))
    nodes.cut(nodes.others(lost), [lost])
    nodes.wait_taken(lost)


def hears_nobody(nodes, chance):
    lost = chance.choice(nodes.numbers)
    nodes.cut(nodes.others(lost), [lost])
    nodes.wait_taken(lost)


def is_heard_by_nobody(nodes, chance):
    lost = chance.choice(nodes.numbers)
    nodes.cut([lost], nodes.others(lost))
    nodes.wait_taken(lost)


def loses_the_way_to_one(nodes, chance):
    """An owner does not reach the node that has the copies of some of its keys; both hear the third."""
    lost = chance.choice(nodes.numbers)
    other = chance.choice(nodes.others(lost))
    nodes.cut([lost], [other])
    nodes.wait_written(nodes.numbers, each=False)


def two_lose_each_other(nodes, chance):
    """Both hear the third, so that all keep their keys. Clients of the two write those keys that their node reaches."""
    one, other = chance.sample(nodes.numbers, 2)
    nodes.cut([one], [other])
    nodes.cut([other], [one])
    nodes.wait_written(nodes.numbers, each=False)


def loses_connections(nodes, chance):
    """One, and then all of a node, say nothing more while new ones work: a firewall has forgotten them."""
    for all_of_them in (False, True):
        ports = nodes.connections(chance.choice(nodes.numbers))
        for port in ports if all_of_them else [chance.choice(ports)]:
            nodes.lab.cut_connection(port)
        nodes.broken = time.monotonic()
        nodes.wait_written(nodes.numbers)


def two_lose_two(nodes, chance):
    """Two of the three voters are on one side, which serves."""
    one = chance.sample(nodes.numbers, 2)
    other = nodes.others(*one)
    nodes.part(one, other)
    testlib.wait_for(lambda: any(all(nodes.list_at(n)[1] == lost for n in rest) for rest, lost in ((one, other), (other, sorted(one)))),
                     "a side that takes over")
    rest = nodes.others(*(nodes.list_at(one[0])[1] or nodes.list_at(other[0])[1]))
    nodes.wait_written(rest)


def all_lose_each_other(nodes, chance):
    """Nobody decides anything: after a lease no change is accepted, and owners answer reads."""
    epochs = [nodes.list_at(n)[0] for n in nodes.numbers]
    nodes.part(*[[n] for n in nodes.numbers])
    quiet = nodes.broken + LEASE

    def unread():
        return [key for key, answers in nodes.history.answers.items() if not any(a.begin > quiet for a in answers[-300:])]
    testlib.wait_for(lambda: not unread(), lambda: "reads of %s" % unread())
    time.sleep(chance.random())
    wrong = [a for answers in nodes.history.answers.values() for a in answers if a.written and a.begin > quiet]
    assert not wrong, "accepted %.3f s after the cut: %s" % (wrong[0].begin - nodes.broken, wrong[0])
    assert [nodes.list_at(n)[0] for n in nodes.numbers] == epochs


def restart_in_turn(nodes, chance):
    """One after the other dies and is started again, each as soon as the others can spare it."""
    for _ in range(chance.randint(3, 8)):
        testlib.wait_for(nodes.have_caught_up, "nodes that have caught up")
        lost = chance.choice(nodes.numbers)
        nodes.kill(lost)
        time.sleep(chance.random())
        nodes.start(lost)


def lose_packets(nodes, chance):
    """All links lose some, repeat others, and bring them late and in another order."""
    nodes.lab.rule(None, None, drop=chance.choice((0.05, 0.3)), delay=chance.choice((0, 30)), jitter=40, repeat=0.02)
    time.sleep(chance.uniform(2, 6))
    nodes.broken = time.monotonic()


def lose_links_in_turn(nodes, chance):
    """One way after the other is cut, and in another order they come back."""
    ways = [(a, b) for a in nodes.numbers for b in nodes.others(a)]
    for a, b in chance.sample(ways, len(ways)):
        nodes.cut([a], [b])
        time.sleep(chance.random() / 2)
    for a, b in chance.sample(ways, len(ways)):
        nodes.lab.rule(a, b, drop=0.0)
        time.sleep(chance.random() / 2)
    nodes.broken = time.monotonic()


def lose_some_ways(nodes, chance):
    """Whichever are lost, two nodes that hear each other are enough to write all keys."""
    pairs = list(itertools.combinations(nodes.numbers, 2))
    whole = chance.choice(pairs)
    ways = [(a, b) for a in nodes.numbers for b in nodes.others(a) if tuple(sorted((a, b))) != whole and chance.random() < 0.6]
    print("    cut: %s" % ways)
    for a, b in ways:
        nodes.cut([a], [b])
    nodes.wait_written(nodes.numbers, each=False)
    return ways


def lose_some_ways_for_long(nodes, chance):
    """The nodes settle: in half a minute they take two new lists at most."""
    epoch = nodes.list_at(1)[0]
    ways = lose_some_ways(nodes, chance)
    time.sleep(30)
    last = max(nodes.list_at(n)[0] for n in nodes.numbers)
    assert last <= epoch + 2, "lists from %d to %d while these ways were cut: %s" % (epoch, last, ways)


def anything_at_once(nodes, chance):
    """Faults of all kinds come and go. A node is killed only where the others have all that it has."""
    dead, frozen = [], []
    ways = [(a, b) for a in nodes.numbers for b in nodes.others(a)]
    for _ in range(chance.randint(10, 30)):
        what, number, way = chance.choice(("kill", "freeze", "cut", "cut", "mend", "heal", "lose")), chance.choice(nodes.numbers), chance.choice(ways)
        if what == "kill" and not dead and not frozen and nodes.have_caught_up() and all(map(nodes.is_replicated, nodes.numbers)):
            nodes.lost_by_killed += nodes.lost_at(number)
            nodes.kill(number)
            dead.append(number)
        elif what == "freeze" and not dead and not frozen:
            nodes.freeze(number, chance.random() < 0.5)
            frozen.append(number)
        elif what in ("cut", "mend", "lose"):
            nodes.lab.rule(*way, drop={"cut": 1.0, "mend": 0.0, "lose": 0.2}[what])
        elif what == "heal":
            nodes.lab.heal()
        else:
            what = "wait"
        print("    %.3f %s, node %d, way %s" % (time.monotonic(), what, number, way))
        time.sleep(chance.uniform(0, 1.5))
        if dead and chance.random() < 0.4:
            print("    %.3f start %d" % (time.monotonic(), dead[0]))
            nodes.start(dead.pop())
        if frozen and chance.random() < 0.4:
            print("    %.3f thaw %d" % (time.monotonic(), frozen[0]))
            nodes.thaw(frozen.pop())
    for n in dead:
        nodes.start(n)
    for n in frozen:
        nodes.thaw(n)
    nodes.broken = time.monotonic()


def lose_the_etcd(nodes, _):
    """It is cut off from all nodes, and comes back: nobody notices."""
    epoch, errors = nodes.list_at(1)[0], +nodes.history.errors
    nodes.lab.partition(nodes.numbers, [nodes.machine])
    time.sleep(AWAY)
    nodes.lab.heal()
    time.sleep(2 * LEASE)
    assert (nodes.list_at(1)[0], nodes.history.errors) == (epoch, errors), nodes.history.errors - errors


def two_return_together(nodes, chance):
    """Before one that stood still has its keys again the next one stands still. Links are slow while both catch up."""
    one, other = chance.sample(nodes.numbers, 2)
    delay, drop = chance.choice((0, 10, 30)), chance.choice((0, 0.05, 0.2))
    nodes.lab.rule(None, None, delay=delay, jitter=30, drop=drop)
    if drop > 0.1:
        # As in lose_packets, the heir can be without a lease for longer than --failover-grace. It must then count what it drops.
        nodes.history.missed = set()
    nodes.freeze(one, True)
    testlib.wait_for(lambda: all(nodes.list_at(n)[1] == [one] for n in nodes.others(one)), "nodes that take over")
    nodes.thaw(one)
    nodes.freeze(other, True)
    testlib.wait_for(lambda: other in nodes.list_at(nodes.others(one, other)[0])[1], "a node that takes over")
    nodes.thaw(other)
    time.sleep(2 * chance.random())


def two_restart_at_once(nodes, chance):
    """Most voters are gone for a moment. The third node has a copy of everything."""
    lost = chance.sample(nodes.numbers, 2)
    for n in lost:
        nodes.kill(n)
    for n in lost:
        nodes.start(n)


def all_restart_at_once(nodes, _):
    """They are empty, and serve again."""
    for n in nodes.numbers:
        nodes.kill(n)
    for n in nodes.numbers:
        nodes.start(n)


def returns_alone(nodes, chance):
    """A node is killed and others own its keys. Then all are killed, and start one after the other: none changes anything alone."""
    order = chance.sample(nodes.numbers, len(nodes.numbers))
    lost = chance.choice(nodes.numbers)
    nodes.kill(lost)
    testlib.wait_for(lambda: all(nodes.list_at(n)[1] == [lost] for n in nodes.others(lost)), "nodes that take over")
    for n in nodes.others(lost):
        nodes.kill(n)
    nodes.start(order[0])
    if not HAS_ETCD:
        nodes.assert_refuses(order[0])
    for n in order[1:]:
        time.sleep(chance.random())
        nodes.start(n)


REFUSES = ["--minority=refuse"]
DURABLE = [*REFUSES, "--durable"]
SETTINGS = [
    Setting(3, 1, False, REFUSES, [
        dies, end_in_turn, freezes, freezes_for_moments, starves, is_cut_off, hears_nobody, is_heard_by_nobody, loses_the_way_to_one, two_lose_each_other,
        loses_connections, restart_in_turn, lose_links_in_turn, lose_some_ways, lose_some_ways_for_long]),
    Setting(4, 2, False, REFUSES, [two_lose_two]),
    Setting(3, 1, False, [], [all_lose_each_other, reads_alone]),
    Setting(3, 2, True, REFUSES, [two_restart_at_once, all_restart_at_once, returns_alone, two_return_together]),
    Setting(3, 2, False, REFUSES, [two_restart_at_once, all_restart_at_once, returns_alone, two_return_together]),
    Setting(3, 1, False, REFUSES, [lose_packets], may_lose=True),
    Setting(3, 2, True, REFUSES, [anything_at_once], may_lose=True),
    Setting(3, 2, False, REFUSES, [anything_at_once], may_lose=True),
    Setting(3, 1, False, DURABLE, [lose_packets, anything_at_once]),
    Setting(3, 2, False, [*DURABLE, "--sync=second"], [lose_packets, anything_at_once]),
]
if HAS_ETCD:
    SETTINGS[0].stories.append(lose_the_etcd)
UNWATCHED = [all_restart_at_once, returns_alone]  # before clients write anything
SOME = [dies, freezes, is_cut_off, reads_alone] + sized([], [lose_some_ways, loses_connections, all_lose_each_other, two_restart_at_once])


def tell(setting, stories, arguments, directory):
    """What happens to the nodes of one cluster."""
    options = [*OPTIONS, *setting.options, "--replicas=%d" % setting.copies, *["--state-dir=" + directory] * setting.files]
    journals = {n: ["--data-dir=%s/data%d" % (directory, n)] for n in range(1, setting.count + 1) if "--durable" in options}
    with netlab.Lab(setting.count + HAS_ETCD, arguments.seed) as lab:
        servers = testcluster.Nodes(setting.count, options, journals, lab=lab, ports=(PORT,), with_etcd=HAS_ETCD, logs=directory)
        nodes = None
        try:
            nodes = Nodes(servers, setting, arguments.chance)
            for story in stories:
                for _ in range(max(arguments.rounds, 1)):
                    begun = time.monotonic()
                    if story in UNWATCHED:
                        story(nodes, arguments.chance)
                    with nodes.watched():
                        if story not in UNWATCHED:
                            story(nodes, arguments.chance)
                    print("%-32s %.1f s, %.1f s to return, epoch %d, %s" % (
                        story.__name__, time.monotonic() - begun, nodes.returned, nodes.list_at(1)[0], nodes.history.summary()), flush=True)
            assert servers.alive() and servers.stop() == 0
        except BaseException:
            if nodes:
                nodes.history.save(os.path.join(directory, "answers"))
            print("logs of the nodes, and what they answered: %s" % directory)
            raise
        finally:
            servers.close()


def main():
    arguments = testlib.arguments_of(__doc__, rounds=0)
    reason = netlab.skip_reason()
    if reason:
        testlib.skip(reason)
    for setting in SETTINGS:
        stories = [story for story in setting.stories if testlib.is_selected(story, arguments) and (arguments.only or arguments.rounds or story in SOME)]
        if stories:
            directory = tempfile.mkdtemp(prefix="ringcache-faults-")
            tell(setting, stories, arguments, directory)
            # A keeper outlives its server for a moment, and writes.
            testlib.wait_for(lambda: shutil.rmtree(directory, ignore_errors=True) or not os.path.exists(directory), "keepers that end")


if __name__ == "__main__":
    main()
