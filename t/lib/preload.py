"""t/lib/preload.py: runs servers with a library of this directory in LD_PRELOAD."""

import contextlib
import os
import subprocess
import tempfile
import unittest.mock
from pathlib import Path


@contextlib.contextmanager
def library(name, *flags):
    """Compiles NAME.c with FLAGS. Every process that starts in the body of the with statement loads it."""
    with tempfile.TemporaryDirectory(prefix="ringcache-preload-") as directory:
        path = os.path.join(directory, name + ".so")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", *flags, "-o", path, Path(__file__).with_name(name + ".c")], check=True)
        options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=path, ASAN_OPTIONS=options):
            yield
