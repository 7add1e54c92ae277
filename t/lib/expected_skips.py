"""t/lib/expected_skips.py: the reasons for which a test may be skipped, each with its condition.

A skip is expected only while its condition holds. The conditions probe the machine, not the server,
so a server that has lost a feature cannot excuse itself. A missing package that script/bootstrap
installs is never a reason.
"""

import ctypes
import functools
import os
import platform
import re
import resource
import shutil
import socket
import struct
import subprocess
import sys

import cgroups

RELEASE_COMMITS = ("97fe393", "22f4bdf", "c6f81762", "8525f9b2", "4cfdfe8d")
MOST_DESCRIPTORS = 4400  # t/memory/idle.py
SYS_IO_URING_SETUP = 425  # on every architecture but alpha
IORING_SETUP_COOP_TASKRUN = 1 << 8  # Linux 5.19, the oldest kernel that the driver supports
PR_GET_SECCOMP = 21
NOBODY = 65534

_libc = ctypes.CDLL(None, use_errno=True)


def fails(*command):
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode != 0
    except FileNotFoundError:
        return False  # a missing program is no excuse


def is_root():
    return os.geteuid() == 0


def is_not_root():
    return not is_root()


def lacks_network_namespaces():
    return not is_root() or fails("unshare", "-n", "ip", "link", "set", "lo", "up")


def lacks_mount_namespaces():
    return not is_root() or fails("unshare", "-um", "mount", "--bind", "/etc/hosts", "/etc/hosts")


def lacks_tun():
    try:
        os.close(os.open("/dev/net/tun", os.O_RDWR))
    except OSError:
        return True
    return False


def lacks_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as s:
            s.bind(("::1", 0))
    except OSError:
        return True
    return False


def lacks_io_uring(entries=8):
    parameters = ctypes.create_string_buffer(struct.pack("III", 0, 0, IORING_SETUP_COOP_TASKRUN), 120)
    ring = _libc.syscall(SYS_IO_URING_SETUP, entries, parameters)
    if ring >= 0:
        os.close(ring)
    return ring < 0


def lacks_no_iowait():
    return tuple(int(n) for n in re.findall(r"\d+", os.uname().release)[:2]) < (6, 15)


def ignores_memlock():
    """Whether an unprivileged process gets a ring that is larger than its RLIMIT_MEMLOCK."""
    def probe():
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (64 << 10, 64 << 10))
        if is_root():
            os.setuid(NOBODY)
        os._exit(lacks_io_uring(entries=4096))
    return subprocess.run(["true"], preexec_fn=probe, check=False).returncode == 0


def lacks_seccomp():
    return _libc.prctl(PR_GET_SECCOMP, 0, 0, 0, 0) < 0


def lacks_ptrace():
    return fails("gdb", "-nx", "-batch", "-return-child-result", "-ex", "run", "--args", "/bin/true")


def lacks_history():
    source = os.environ.get("srcdir", ".")
    return any(fails("git", "-C", source, "cat-file", "-e", commit + "^{commit}") for commit in RELEASE_COMMITS)


def lacks_kubernetes():
    return fails(sys.executable, os.path.join(os.environ.get("srcdir", "."), "t", "kubernetes", "needs.py"))


def has_few_descriptors():
    return resource.getrlimit(resource.RLIMIT_NOFILE)[1] < MOST_DESCRIPTORS


def has_address_limit():
    return resource.getrlimit(resource.RLIMIT_AS)[1] != resource.RLIM_INFINITY


def is_configured_with(option):
    with open(os.path.join(os.environ.get("RC_BUILDDIR", "."), "config.status"), encoding="utf-8") as status:
        return any(line.startswith("ac_cs_config=") and option in line for line in status)


def is_sanitized():
    return is_configured_with("--enable-sanitize")


def counts_other_instructions(build=None):
    """Whether t/bench/budgets.txt does not apply. valgrind presents the same CPU on every x86-64 machine with AVX2."""
    with open("/proc/cpuinfo", encoding="utf-8") as cpu:
        if os.uname().machine != "x86_64" or "avx2" not in cpu.read().split() or platform.libc_ver() != ("glibc", "2.36"):
            return True
    with open(os.path.join(build or os.environ.get("RC_BUILDDIR", "."), "config.log"), "rb") as log:
        return not any(line.startswith(b"gcc version 16.") for line in log)


# A pattern for the whole reason, and the condition. A cmocka test's reason is "cmocka: " and its name.
EXPECTED = (
    (r"not root|network namespaces need root", is_not_root),
    (r"root may raise any limit", is_root),
    (r"no network namespaces", lacks_network_namespaces),
    (r"a mount namespace of its own needs root|no host with another name can be made", lacks_mount_namespaces),
    (cgroups.NO_CGROUPS, lambda: not cgroups.are_available()),
    (r"no TUN devices: .*", lacks_tun),
    (r"the instruction budgets require .*", counts_other_instructions),
    (r"no IPv6", lacks_ipv6),
    (r"no free port below 1024", is_root),
    (r"(there is )?no io_uring here.*", lacks_io_uring),
    (r"this kernel has no IORING_ENTER_NO_IOWAIT", lacks_no_iowait),
    (r"this kernel does not count the memory of rings", ignores_memlock),
    (r"no seccomp filter can be set", lacks_seccomp),
    (r"there is no gdb that may trace, .*", lambda: is_sanitized() or lacks_ptrace()),
    (r"one core only", lambda: len(os.sched_getaffinity(0)) < 2),
    (r"too few descriptors are allowed|no more than \d+ descriptors are allowed", has_few_descriptors),
    (r"there is no helm", lambda: not shutil.which("helm")),  # Debian does not package it
    (r"Kubernetes requires .*", lacks_kubernetes),  # nor most of its programs
    (r"there is no apt-get to fetch arm64 packages", lambda: not shutil.which("apt-get")),
    (r"no history of the releases: .*", lacks_history),
    (r"built without libsasl2", lambda: is_configured_with("--disable-sasl")),
    (r"sanitizers ignore mlockall|sanitizers have an allocator of their own|the sanitizer's memory is not the server's", is_sanitized),
    (r"cmocka: few_addresses", lambda: is_sanitized() or has_address_limit()),
    (r"cmocka: hot_key_is_not_written", lambda: is_configured_with("--enable-sanitize=thread")),
)


@functools.cache
def is_expected(reason):
    return any(re.fullmatch(pattern, reason) and condition() for pattern, condition in EXPECTED)
