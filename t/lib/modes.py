"""t/lib/modes.py: runs a test in another mode, with RINGCACHED_MODE=durable, flash, init, slots or single.

Every cluster node of the server under test gets the mode's options, unless the test has made that
choice itself. The mode flash applies to standalone servers too, and init to sidecars. t/lib/modes.txt lists the cases that
a mode leaves out.
"""

import atexit
import functools
import os
import shutil
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple


class Mode(NamedTuple):
    option: str  # empty for init, whose options are in a file
    unless: tuple[str, ...]  # a node is left alone if one of its options begins like this


MODES = {
    "durable": Mode("--durable", unless=("--durable", "--no-durable")),
    "flash": Mode("--flash=%s/flash:128m", unless=(
        "--flash", "--durable", "--sync=always", "--profile=redis", "--redis-conf", "-M", "--eviction=noeviction", "--eviction=volatile")),
    "init": Mode("", unless=(
        "--config", "--no-durable", "--durable=no", "--users", "--redis-conf", "--password-file", "--cluster-users")),
    "single": Mode("--placement=single", unless=("--placement", "--ring", "--profile")),
    "slots": Mode("--ring=slots", unless=("--placement=single", "--ring=", "--profile")),
}
MODE = os.environ.get("RINGCACHED_MODE", "")
if MODE and MODE not in MODES:
    sys.exit("RINGCACHED_MODE must be one of: " + ", ".join(MODES))
INIT, FLASH = MODE == "init", MODE == "flash"
DURABLE, SINGLE = MODE == "durable" or INIT, MODE == "single" or INIT
if INIT:
    # For testlib. The system's OpenSSL configuration may prefer curves that cost milliseconds per connection.
    os.environ.update(RINGCACHED_TLS="1", OPENSSL_CONF=os.devnull)
if FLASH:
    # Every string moves out after each command, and a command that lacks a value stops the server.
    os.environ["RINGCACHED_FLASH_EAGER"] = "1"

# --durable refuses these. Most tests pass them only to keep a cluster simple and its topology fixed.
# The journal replaces a memory file.
NOT_DURABLE = ("--failover=off", "--replicas=0", "--memory-file=")
INIT_SIDECAR = ["--cluster-users", "--default-user=app", "-o", "ssl_verify_mode=1"]
# A certificate logs nobody in while a node's cluster users are not current.
NOT_LOGGED_IN = (b"CLIENT_ERROR unauthenticated\r\n", b"CLIENT_ERROR bad authentication token format\r\n")
LIST = Path(__file__).resolve().with_suffix(".txt")
if DURABLE:
    # Syncs to a real disk would make the tests slow. Made before any fork, because a child runs no exit handlers.
    DATA = tempfile.mkdtemp(prefix="ringcache-data-", dir="/dev/shm")
    os.chmod(DATA, 0o755)
    atexit.register(shutil.rmtree, DATA, ignore_errors=True)


def _value(options, name):
    return next((option.partition("=")[2] for option in options if option.startswith(name + "=")), "")


@functools.cache
def _data_dir(_node_directory):
    """A node keeps its directory when it restarts."""
    return tempfile.mkdtemp(dir=DATA)


@functools.cache
def _etcd():
    from etcd import Etcd  # which imports testlib, which imports this module
    return Etcd(1)


def _fit_for_durable(options, directory):
    options = [option for option in options if not option.startswith(NOT_DURABLE)]
    if not _value(options, "--data-dir"):
        options.append("--data-dir=" + _data_dir(directory))
    cannot_vote = len(_value(options, "--peers").split(",")) == 2
    if cannot_vote and not _value(options, "--authority"):
        cluster = os.path.basename(_value(options, "--secret"))
        options.append("--authority=%s/%s" % (_etcd().authority(), cluster))
    return options


def _from_init(options):
    """A test that chooses a ring, hash tags or --durable, but no profile, expects several primaries."""
    import init_queue  # which imports testlib
    is_sharded = any(option.startswith(("--durable", "--ring=", "--hash-tags")) for option in options) and not _value(options, "--profile")
    placement = ["--placement=sharded"] if is_sharded and not _value(options, "--placement") else []
    return [init_queue.option(), *options, *placement]


def applies_to(options):
    is_clustered = any(option.startswith(("--peers", "--join")) for option in options)
    return bool(MODE) and (is_clustered or FLASH) and not any(option.startswith(("--sidecar", *MODES[MODE].unless)) for option in options)


def node_options(options, directory):
    """The options of a node in this mode. Its temporary DIRECTORY identifies the node."""
    if INIT and "--sidecar" in options:
        return [*options, *INIT_SIDECAR]
    if not applies_to(options):
        return options
    if FLASH:
        return [*options, MODES[MODE].option % directory]
    if DURABLE:
        options = _fit_for_durable(options, directory)
    if INIT:
        return _from_init(options)
    return [*options, MODES[MODE].option]


def is_locked_out(line):
    """Whether LINE is a node's reply to a memcached client while its cluster users are not current."""
    return INIT and line in NOT_LOGGED_IN


def entries():
    """The lines of the list, each as modes, script, cases, link to the manual and reason."""
    for line in LIST.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            what, link, reason = line.split(" | ")
            modes, script, *cases = what.split()
            yield modes.split(","), script, cases, link, reason


def leaves_out(case):
    """Whether this mode leaves out the CASE of the running script. Prints the reason if so."""
    for modes, script, cases, link, reason in entries() if MODE else ():
        if MODE in modes and case in cases and Path(sys.argv[0]).resolve().match(script):
            print("%s is left out: %s (%s)" % (case, reason, link), flush=True)
            return True
    return False
