"""t/lib/following.py: runs `ringctl import --follow`, and reads its lines."""

import json
import signal
import time

import testlib


class Follower(testlib.Server):
    """ringctl, following URL into the server on PORT. Its standard output and error share one log."""

    def __init__(self, port, url, *options):
        super().__init__("--json", "-s", f"127.0.0.1:{port}", "import", "--follow", url, *options,
                         program=testlib.ringctl_path(), listen=False, user=None, verbose=0)

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print("output of ringctl: " + self.output()[-8000:])
        self.kill()

    def lines(self):
        return [json.loads(line) for line in self.output().splitlines(keepends=True) if line.startswith("{") and line.endswith("\n")]

    def wait_state(self, state, since=0.0):
        """Waits until the last line has STATE, and was written after the Unix time SINCE. Returns that line."""
        def reached():
            self.assert_alive()
            line = (self.lines() or [{}])[-1]
            return line.get("state") == state and line["time_ms"] > since * 1000 and line
        return testlib.wait_for(reached, "the state " + state)

    def wait_synced(self):
        """Waits for a lag of zero that covers all writes so far."""
        line = self.wait_state("synced", time.time())
        assert (line["lag_bytes"], line["lag_ms"], line["doubtful"]) == (0, 0, 0), line

    def ended(self, status, says=""):
        """Waits for the end of ringctl, and returns its summary."""
        assert self.wait() == status and says in self.output(), (self.process.returncode, self.output()[-8000:])
        summary = self.lines()[-1]
        assert summary.get("complete", False) == (status == 0), summary
        return summary

    def finish(self, status=0, says=""):
        """Interrupts ringctl, and returns its summary."""
        testlib.wait_for(self.lines, "the first line")
        self.process.send_signal(signal.SIGINT)
        return self.ended(status, says)
