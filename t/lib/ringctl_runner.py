"""Runs ringctl for a test."""

import subprocess
from typing import NamedTuple

import testlib


class Result(NamedTuple):
    returncode: int
    raw_stdout: bytes
    raw_stderr: bytes

    @property
    def stdout(self):
        return self.raw_stdout.decode()

    @property
    def stderr(self):
        return self.raw_stderr.decode()

    @property
    def output(self):
        return (self.raw_stdout + self.raw_stderr).decode(errors="replace")


def ringctl_command(*words, at=None, secret=None, program=None, prefix=()):
    """AT is a port of 127.0.0.1, or the text for -s. SECRET is a testlib.Secret. PREFIX enters a namespace."""
    command = [*prefix, program or testlib.ringctl_path()]
    if at is not None:
        command += ["-s", "127.0.0.1:%d" % at if isinstance(at, int) else at]
    if secret is not None:
        command += ["-S", secret.name]
    return command + [word if isinstance(word, bytes) else str(word) for word in words]


def run_ringctl(*words, at=None, secret=None, program=None, prefix=(), status=0, timeout=testlib.PATIENCE, **options):
    """Runs a ringctl_command, which must exit with STATUS unless that is None. OPTIONS go to subprocess.run."""
    command = ringctl_command(*words, at=at, secret=secret, program=program, prefix=prefix)
    if "input" not in options:
        options.setdefault("stdin", subprocess.DEVNULL)
    done = subprocess.run(command, capture_output=True, timeout=timeout, check=False, **options)
    assert status in (None, done.returncode), (command, done.returncode, done.stdout[:10000], done.stderr)
    return Result(done.returncode, done.stdout, done.stderr)
