#!/usr/bin/python3
"""This build and another one exchange the samples of t/items on every path, in both directions.

    samples.py [--only PATH]

The other build is release 0.5.0, and in the full form 0.4.0 and 0.3.0 too.
To use any build from 0.4.0 on instead, set $OTHER_RINGCACHED and $OTHER_RINGCTL.
That build must be configured with --enable-debug-commands, and always takes all paths.
"""

import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../items")]

import release
import paths
import table
import testlib
from forms import sized


def other_builds():
    if "OTHER_RINGCACHED" in os.environ:
        return [paths.Build(os.environ["OTHER_RINGCACHED"], os.environ["OTHER_RINGCTL"])]
    return [paths.Build(release.server(version), release.programs(version) + "/ringctl/ringctl", is_0_3_0=version == "0.3.0")
            for version in sized(["0.5.0"], ["0.5.0", "0.4.0", "0.3.0"])]


def exchange(arguments, this, other):
    chosen = paths.ALL
    if other.is_0_3_0:
        table.keep_samples_of_0_3_0()
    if "OTHER_RINGCACHED" not in os.environ and not arguments.only:
        chosen = sized([paths.replication, paths.resync, paths.journal, paths.snapshot_and_edits, paths.backup], paths.ALL)
    print("from", other.server)
    paths.run(chosen, arguments, other, this)
    print("to", other.server)
    # The ringctl of 0.3.0 cannot restore a journal.
    paths.run([path for path in chosen if path is not paths.restored_journal or not other.is_0_3_0], arguments, this, other)


def main():
    arguments = testlib.arguments_of(__doc__)
    for other in other_builds():
        exchange(arguments, paths.this_build(), other)


if __name__ == "__main__":
    main()
