#!/usr/bin/python3
"""Strict readiness together with `ringctl prepare-stop`, as in the Helm chart: no rollback or repair waits for ever."""

import strict
import testlib
from strict import JOURNAL, REDIS, VALUE


class Release(strict.Release):
    def prepare(self, i):
        self.run_ringctl("prepare-stop", "--together", "--wait=%d" % testlib.PATIENCE, node=self[i], timeout=None)

    def replace(self, i, *options):
        if self[i].alive():
            self.prepare(i)
        super().replace(i, *options)

    def fill_up(self):
        keys = ["k:%d" % n for n in range(len(self.keys), 4000)]
        with self.client() as c:
            self.keys += [key for key, reply in zip(keys, c.pipeline([("SET", key, VALUE) for key in keys])) if reply == "OK"]
        assert len(self.keys) < 4000


def settings_are_rolled_back():
    with Release(3) as release:
        release.install()
        release.refuses("ringctl replicas 0", "--replicas=0")
        release.refuses("cannot change", "--ring-points=50")


def memory_is_rolled_back():
    for count, options in (2, [REDIS]), (3, [REDIS, "--placement=sharded", "--ring=slots"]):
        with Release(count, *options) as release:
            release.install(7 * count)
            release.refuses("cannot store", "-m", "8", "--memory-ceiling=8")


def a_rollback_begins_above_the_stuck_node():
    with Release(3) as release:
        release.install()
        release.replace(1, "-I", "4k")
        testlib.wait_for(lambda: "larger than its -I" in release.probe(1), "the reason")
        release.update()
        release.check_keys()


def failover_is_turned_off():
    with Release(3) as release:
        release.install()
        release.update("--failover=off")
        release.check_keys()


def a_full_database_gets_more_memory():
    with Release(3, REDIS, JOURNAL, "-m", "16") as release:
        release.install()
        release.fill_up()
        release.update("-m", "64")
        release.check_keys()


def a_full_cache_gets_more_memory():
    with Release(3, "-M", "-m", "16") as release:
        release.install()
        release.fill_up()
        release.update("-m", "64")
        release.check_keys()


STORIES = [settings_are_rolled_back, memory_is_rolled_back, a_rollback_begins_above_the_stuck_node, failover_is_turned_off,
           a_full_database_gets_more_memory, a_full_cache_gets_more_memory]

if __name__ == "__main__":
    testlib.run_each(STORIES, testlib.arguments_of(__doc__), lambda story: story())
