#!/usr/bin/python3
"""--io: what is taken, what the log says of it, and what happens where the system forbids io_uring.

The refusal is a seccomp filter as containers have it: io_uring_setup fails with the error of one's choice."""

import ctypes
import errno
import os
import resource
import struct
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import IS_ROOT, Server, ringcached_path, run, skip  # noqa: E402

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_NO_NEW_PRIVS = 38
PR_SET_SECCOMP = 22
SECCOMP_MODE_FILTER = 2
IO_URING_SETUP = 425
ALLOW, REFUSE = 0x7FFF0000, 0x00050000
# BPF: load the call's number, jump if equal, return.
LOAD, JUMP_EQUAL, RETURN = 0x20, 0x15, 0x06


class Program(ctypes.Structure):
    _fields_ = [("len", ctypes.c_ushort), ("filter", ctypes.c_char_p)]


def forbid(error):
    """A function for the child: from there on io_uring_setup fails with ERROR."""
    code = b"".join(
        struct.pack("HBBI", *instruction)
        for instruction in (
            (LOAD, 0, 0, 0),
            (JUMP_EQUAL, 0, 1, IO_URING_SETUP),
            (RETURN, 0, 0, REFUSE | error),
            (RETURN, 0, 0, ALLOW),
        )
    )

    def apply():
        program = Program(4, code)
        LIBC.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        if LIBC.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.byref(program), 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "seccomp")

    return apply


def can_forbid():
    try:
        subprocess.run(["true"], preexec_fn=forbid(errno.EPERM), check=True)
    except (OSError, subprocess.SubprocessError):
        return False
    return True


LIMIT = "the locked memory limit is too low (ulimit -l)"
FORBIDDEN = {
    errno.EPERM: "blocked by kernel.io_uring_disabled or a container's seccomp profile",
    errno.ENOSYS: "the kernel does not support it",
    errno.ENOMEM: LIMIT,
}


class Choice(unittest.TestCase):
    def serves(self, server, text):
        self.assertIn(text, server.wait_ready().output())
        self.assertEqual(server.connect().ask(b"mn\r\n"), b"MN\r\n")

    def test_event_is_libevent(self):
        with Server("--io=event") as server:
            self.serves(server, "connections are served by libevent\n")

    def test_uring_is_io_uring(self):
        if not HAS_URING:
            self.skipTest("no io_uring here")
        with Server("--io=uring") as server:
            self.serves(server, "connections are served by io_uring\n")

    def test_auto_says_why_it_took_libevent(self):
        for error, why in FORBIDDEN.items():
            with Server("--io=auto", preexec_fn=forbid(error)) as server:
                self.serves(server, "connections are served by libevent; io_uring is unavailable: ")
                self.assertEqual(server.output().count("io_uring is unavailable"), 1)
                if "no liburing support" not in server.output():
                    self.assertIn(f"io_uring is unavailable: {why}\n", server.output())

    def test_uring_that_is_forbidden_is_an_error(self):
        for error, why in FORBIDDEN.items():
            status, text = run("-p", "-1", "--io=uring", *USER, preexec_fn=forbid(error))
            self.assertNotEqual(status, 0)
            self.assertTrue(text.startswith("--io=uring: io_uring is unavailable: "), text)
            if "no liburing support" not in text:
                self.assertEqual(text, f"--io=uring: io_uring is unavailable: {why}\n")

    def test_too_little_memory_for_all_workers(self):
        """It is enough for the probe, and not for 16 rings: then all workers are served by libevent."""
        if not HAS_URING:
            self.skipTest("no io_uring here")

        def limit():
            resource.setrlimit(resource.RLIMIT_MEMLOCK, (64 << 10, 64 << 10))

        with Server("--io=auto", "-t", "16", preexec_fn=limit) as server:
            said = server.wait_ready().output()
            for _ in range(16):
                self.assertEqual(server.connect().ask(b"mn\r\n"), b"MN\r\n")
        if "served by io_uring" in said:
            self.skipTest("this kernel does not count the memory of rings")
        self.assertEqual(said.count("served by"), 1)
        self.assertIn(f"warning: connections are served by libevent; io_uring is unavailable: {LIMIT}\n", said)
        status, text = run("-p", "-1", "-t", "16", "--io=uring", *USER, preexec_fn=limit)
        self.assertEqual(status, 69)
        self.assertIn(f"--io=uring: io_uring is unavailable: {LIMIT}", text)

    def test_what_is_no_driver_is_refused(self):
        status, text = run("--io=poll")
        self.assertNotEqual(status, 0)
        self.assertIn("must be auto, event or uring", text)


if __name__ == "__main__":
    if not can_forbid():
        skip("no seccomp filter can be set")
    USER = ["-u", "nobody"] if IS_ROOT else []
    with Server("--io=auto") as probe:
        HAS_URING = "served by io_uring" in probe.wait_ready().output()
    if not HAS_URING:
        print(f"{ringcached_path()} has no io_uring here")
    unittest.main()
