"""A load whose clients keep a known ratio, however fast the machine is."""

import contextlib
import threading
import time

import resp


def named(node, name, library=None, login=()):
    """A Redis connection."""
    c = node.connect()
    setup = [("AUTH", *login)] if login else []
    setup += [("CLIENT", "SETNAME", name)] + ([("CLIENT", "SETINFO", "LIB-NAME", library)] if library else [])
    for words in setup:
        assert c.ask(resp.encode(*words)) == b"+OK\r\n", words
    return c


def exchange(c, request, reply):
    c.send(request)
    assert (got := c.exactly(len(reply))) == reply, (got[:100], got[-100:])


@contextlib.contextmanager
def repeating(one_round, pause=0.005):
    """Calls ONE_ROUND in a thread until the block ends. Yields a list with the time of each call."""
    stop, times, errors = threading.Event(), [], []

    def run():
        try:
            while not stop.wait(pause):
                one_round()
                times.append(time.monotonic())
        except (AssertionError, OSError) as error:
            errors.append(error)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield times
    finally:
        stop.set()
        thread.join()
        assert not errors, errors
