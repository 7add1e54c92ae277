#!/usr/bin/python3
"""Every sample of table.py arrives unchanged on every path of paths.py, or is refused as documented.

    samples.py [--only PATH]
"""

import paths
import testlib

paths.run(paths.ALL, testlib.arguments_of(__doc__), paths.this_build(), paths.this_build())
