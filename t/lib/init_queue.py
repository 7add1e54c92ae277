"""t/lib/init_queue.py: gives a test node the configuration that `ringctl init queue` writes.

The node reads init's own ringcached.conf, without its addresses and directories, and may flush. Its command line overrides that file.
The certificate of the tests replaces init's certificates. It logs in one more user, `test`, who has all permissions, also on sidecars.
"""

import functools
import shutil
import tempfile
from pathlib import Path

import testlib
from ringctl_runner import run_ringctl

LEFT_OUT = ("node", "peers", "port", "listen", "http", "secret", "data-dir", "state-dir", "disable-flush-all")


@functools.cache
def _files():
    """The directory is removed with that of the certificate."""
    files = Path(tempfile.mkdtemp(dir=Path(testlib.certificate()).parent), "cluster")
    run_ringctl("init", "queue", "a=localhost", "b=localhost", "c=localhost", "--memory=64m", "--dir=%s" % files)
    for name in "node.pem", "nodes-ca.pem", "clients-ca.pem":
        shutil.copyfile(testlib.certificate(), files / "a" / name)
    with open(files / "a/users", "a", encoding="utf-8") as users:
        users.write("test all\n")
    configuration = files / "a/ringcached.conf"
    lines = configuration.read_text(encoding="utf-8").splitlines(keepends=True)
    kept = "".join(line for line in lines if line.strip().partition(" ")[0] not in LEFT_OUT)
    configuration.write_text(kept.replace("sidecar-users ", "sidecar-users test,"), encoding="utf-8")
    testlib.present_certificate()
    return files


def option():
    """The node also needs --data-dir."""
    return "--config=%s" % (_files() / "a/ringcached.conf")


def app_login():
    """The command with which an application logs in."""
    return "AUTH", "app", (_files() / "app/password").read_text(encoding="utf-8").strip()
