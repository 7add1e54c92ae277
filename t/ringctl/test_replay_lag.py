"""t/ringctl/test_replay_lag.py: a stream that reaches the target after the deadlines in it still leaves an exact copy.

ringctl stands still while a real Redis gets random writes, so keys and fields expire in the target that the source has kept alive."""

import os
import random
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from following import Follower  # noqa: E402
from forms import full_test, sized  # noqa: E402
from redis_model import Writer, contents, differences  # noqa: E402
from redis_servers import Redis  # noqa: E402
from resp import Resp  # noqa: E402

SEED = int(os.environ.get("SEED", 1))


class Lag(unittest.TestCase):
    maxDiff = None

    def check(self, target):
        """Each round has new keys, because later writes would replace a wrong value."""
        with Redis() as redis, Resp(redis.port) as client, Follower(target.port, redis.url) as follower:
            writer = Writer(client, random.Random(SEED), keys=3)
            follower.wait_synced()
            for _ in range(sized(1, 4)):
                with follower.standing_still():
                    for _ in range(40):
                        writer.first_key += writer.keys
                        writer.write(300)
                    writer.settle()
                follower.wait_synced()
            summary = follower.finish()
            self.assertEqual((summary["snapshots"], summary["doubtful"]), (1, 0))
            expected = contents(redis.port)
        self.assertGreater(len(expected), 100)
        self.assertEqual(differences(expected, contents(target.port)), {})

    def test_standalone(self):
        with testlib.ringcached() as target:
            self.check(target)

    @full_test
    def test_cluster(self):
        with testlib.Cluster(3) as target:
            self.check(target)


if __name__ == "__main__":
    unittest.main()
