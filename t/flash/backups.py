#!/usr/bin/python3
"""A backup or an export has all items on flash, or fails and says how many it lacks.

    backups.py [--only NAME] [--seed N]
"""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import testlib
from flash_checks import Model, directory, figures, keys, serve, wait_on_disk
from forms import full_story
from ringctl_runner import run_ringctl


def journal(path):
    return ["--data-dir=%s/data" % path, "--journal=keys"]


def reports_corrupt_values(path, chance, *options):
    with serve(path, *options, size="32m") as server:
        Model(chance).write(server, keys(1500))
        wait_on_disk(server)
        for megabyte, (command, name) in enumerate([("backup", "backup"), ("export", "all.jsonl")], 1):
            before = figures(server)["evictions_error"]
            with open(path / "flash", "r+b") as f:
                f.seek(megabyte << 20)
                f.write(bytes(100000))
            message = run_ringctl(command, path / name, at=server.port, status=1).stderr
            lost = figures(server)["evictions_error"] - before
            assert lost > 0 and ": %d of the items on flash were unreadable" % lost in message, (lost, message)
            assert not (path / name).exists()
            run_ringctl(command, path / name, at=server.port)


def values_are_corrupt(path, chance):
    reports_corrupt_values(path, chance)


@full_story
def values_of_a_moment_are_corrupt(path, chance):
    reports_corrupt_values(path, chance, *journal(path))


def read_after_overwrites(server, chance, names):
    """Begins a backup, and reads it when the ring has come round. Returns the keys, those with their first value, and the last line."""
    model, found = Model(chance), {}
    model.write(server, names)
    first = dict(model.values)
    with server.connect() as c:
        assert c.ask(b"backup moment\r\n").startswith(b"OK ")
        for _ in range(3):
            model.write(server, names)
        while (line := c.line()).startswith((b"ITEM ", b"MORE")):
            if words := line.split()[1:]:
                key = c.exactly(int(words[0]))
                assert key not in found, key
                found[key] = c.exactly(int(words[3]) + 2)[:-2]
    return set(found), {key for key in found if found[key] == first[key]}, line


def the_ring_overtakes_a_backup(path, chance):
    with serve(path, size="48m") as server:
        found, _, end = read_after_overwrites(server, chance, names := keys(1500))
        assert (len(found), end) == (len(names), b"END\r\n"), (len(found), end, figures(server))


def the_ring_overtakes_a_moment(path, chance):
    with serve(path, *journal(path), size="48m") as server:
        found, unchanged, end = read_after_overwrites(server, chance, names := keys(1500))
        assert found == unchanged
        assert end == b"SERVER_ERROR items lost on flash: %d\r\n" % (len(names) - len(found)), (len(found), end)


STORIES = [values_are_corrupt, values_of_a_moment_are_corrupt, the_ring_overtakes_a_backup, the_ring_overtakes_a_moment]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
