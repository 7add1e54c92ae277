"""t/lib/twemproxy.py: runs nutcracker (twemproxy) in front of test servers."""

import contextlib
import os
import shutil
import subprocess
import tempfile

from testlib import die_with_parent, free_ports, listens, skip, wait_for


def nutcracker_path():
    return shutil.which("nutcracker") or shutil.which("nutcracker", path="/usr/sbin:/sbin")


@contextlib.contextmanager
def nutcracker(configuration, ports):
    """The proxy, while the body of the with statement runs: it answers on all PORTS of its CONFIGURATION."""
    if not nutcracker_path():
        skip("there is no nutcracker")
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "nutcracker.yml")
        with open(path, "w", encoding="utf-8") as f:
            f.write(configuration)
        proxy = subprocess.Popen(
            [nutcracker_path(), "-c", path, "-s", str(free_ports(1)[0]), "-a", "127.0.0.1", "-m", "16384",
             "-o", os.path.join(directory, "log")], preexec_fn=die_with_parent)
        try:
            for port in ports:
                wait_for(lambda: listens(port), "nutcracker on its port")
            yield proxy
        finally:
            proxy.kill()
            proxy.wait()
