#!/usr/bin/python3
"""Every command has the same replies and effects on every path, under every condition. See README.md."""

import collections
import os
import re
import sys
import time

sys.path[1:1] = [os.path.join(os.path.dirname(__file__), "..", name) for name in ("lib", "resp")]
import conditions  # noqa: E402
import differences  # noqa: E402
import modes  # noqa: E402
import places  # noqa: E402
import restartable  # noqa: E402
import samples  # noqa: E402
import testlib  # noqa: E402
from forms import FULL  # noqa: E402
from senders import CLIENTS, Redis  # noqa: E402

# Whether the users have ACL rules, and further options.
WITH_USERS, WITH_RULES, WITH_AUDIT = (False, ()), (True, ()), (False, ("--audit-keys=in:",))

# The name; the servers; a pattern that must be observed, to prove that the condition is in effect; the class and its arguments.
# A monitor closes the fast paths for some seconds after it has left, so it is the last on its servers.
CONDITIONS = [
    ("plain", WITH_USERS, "STORED", conditions.Plain),
    ("only_read", WITH_USERS, "NOPERM", conditions.Plain, "reader"),
    ("only_write", WITH_USERS, "NOPERM", conditions.Plain, "writer"),
    ("prefix", WITH_USERS, "STORED", conditions.Plain, "tenant"),
    ("prefix_not_first", WITH_USERS, "access a key", conditions.Plain, "tenant", 0),
    ("prefix_not_last", WITH_USERS, "access a key", conditions.Plain, "tenant", -1),
    ("paused_writes", WITH_USERS, r"\['held", conditions.PausedWrites),
    ("paused_all", WITH_USERS, r"\['held", conditions.PausedAll),
    ("notifications", WITH_USERS, "keymiss", conditions.Notified),
    ("invalidations", WITH_USERS, "events", conditions.Invalidating),
    ("tracking", WITH_USERS, "events", conditions.Tracked),
    ("monitor", WITH_USERS, "events", conditions.Monitored),
    ("acl_strings", WITH_RULES, "NOPERM", conditions.Rules, "strings"),
    ("acl_no_strings", WITH_RULES, "NOPERM", conditions.Rules, "no_strings"),
    ("acl_composite", WITH_RULES, "NOPERM", conditions.Rules, "composite"),
    ("acl_pattern", WITH_RULES, "STORED", conditions.Plain, "tenant"),
    ("acl_pattern_not_last", WITH_RULES, "access a key", conditions.Plain, "tenant", -1),
    ("acl_selectors", WITH_RULES, "access a key", conditions.Plain, "selectors", -1),
    ("full_memory", WITH_RULES, "OOM", conditions.Full),
    ("audit", WITH_AUDIT, "events", conditions.Audited),
]

# The short form runs these samples under every condition, and each other sample under one, at fewer places.
ALWAYS = {"GET $string", "GET $none", "SET $string new", "MGET $string $none $hash $string2", "HSET $hash c 3",
          "SORT $list ALPHA DESC", "get $string $none $string2", "set $string 0 0 3 | new", "mg $string v"}


def batches_of(everything, turn):
    """The samples of a batch run together, so a flush has a batch of its own."""
    chosen = [sample for sample in everything if FULL or sample.text in ALWAYS or (sample.number + turn) % len(CONDITIONS) == 0]
    return [[sample for sample in chosen if not sample.flushes], *([sample] for sample in chosen if sample.flushes)]


def can_take(sample, place, way):
    if way == "lanes" and not (modes.DURABLE and place.other_tag and "CMD_WRITE" in sample.flags):
        return False
    if place.name == "two_primaries" and len(sample.keys) < 2:
        return False
    if place.name == "cluster_port" and sample.protocol != "redis":
        return False
    if place.name in ("cluster_port", "standalone") and not FULL and sample.text not in ALWAYS:
        return False
    return way in CLIENTS[sample.protocol].WAYS


def normalized(aspect, texts):
    """Only the events of one key have an order."""
    texts = [re.sub(r"\{\w\}:\d{3}:", "", text) for text in texts]
    return texts if aspect == "replies" else sorted(texts, key=lambda text: re.findall(r"(?:in|out):\w+", text))


def observe(condition, batches):
    """Yields a sample, a path and what was seen there."""
    for batch in batches:
        all_cases = [condition.case_of(sample) for sample in batch if condition.takes(sample)]
        for way in Redis.WAYS:
            cases = [case for case in all_cases if can_take(case.sample, condition.place, way)]
            seen = condition.run(way, cases) if cases else {}
            for case in cases:
                aspects = {aspect: normalized(aspect, texts) for aspect, texts in seen[case.sample.number].items()}
                yield case.sample, "%s/%s" % (condition.place.name, way), aspects


def compare(name, results):
    """Prints how each path differs from a single command, and returns the number of differences."""
    faults = collections.defaultdict(list)
    for sample, paths in results.items():
        for path, seen in paths.items():
            expected = paths["standalone/alone" if path == "standalone/pipelined" else "primary/alone"]
            for aspect in sorted({*expected, *seen}):
                first, second = expected.get(aspect, []), seen.get(aspect, [])
                if first != second and not differences.is_documented(name, path, sample.name, aspect, expected, seen):
                    faults[str(sample), aspect, str(first), str(second)].append(path)
    for (sample, aspect, first, second), paths in faults.items():
        print("FAIL %s: %s: the %s differ\n    alone: %.400s\n    %s: %.400s" % (name, sample, aspect, first, " ".join(paths), second))
    return len(faults)


def check(all_places, batches, name, evidence, kind, *more):
    begun, results = time.monotonic(), collections.defaultdict(dict)
    for place in all_places:
        with kind(place, *more) as condition:
            for sample, path, seen in observe(condition, batches):
                results[sample][path] = seen
    print("%-24s %5d cases %5.1f s" % (name, sum(map(len, results.values())), time.monotonic() - begun), flush=True)
    faults = compare(name, results)
    assert any(re.search(evidence, str(paths["primary/alone"])) for paths in results.values()), "%s has had no effect" % name
    return faults


def main():
    arguments = testlib.arguments_of(__doc__)
    everything = samples.read()
    differences.check_manual()
    unstable = os.environ.get("UNSTABLE_CASES", "").split()  # from t/unstable.txt
    chosen = [row for row in CONDITIONS if re.fullmatch(arguments.only or ".*", row[0]) and row[0] not in unstable]
    assert chosen, "there is no such condition"

    def check_all(*servers):
        with places.started(*servers) as all_places:
            faults = sum(check(all_places, batches_of(everything, arguments.seed + CONDITIONS.index(row)), row[0], *row[2:])
                         for row in chosen if row[1] == servers)
        assert faults == 0, "%d undocumented differences" % faults
    restartable.side_by_side(check_all, {row[1] for row in chosen})


if __name__ == "__main__":
    main()
