"""t/lib/slow_links.py: TCP proxies on loopback that delay what they carry, and that a test can cut and heal.

One process serves all proxies of a Network. A thread would wait for the test's clients and its
garbage collector, which stalls all links at once."""

import collections
import contextlib
import json
import os
import selectors
import signal
import socket
import subprocess
import sys
import threading
import time

import testlib

OPEN = "open"
CLOSED = "closed"  # Connections are reset, and new ones are refused.
SILENT = "silent"  # Nothing arrives. Healing delivers what was sent meanwhile, as TCP would.
BACKLOG = 128
WINDOW = 4 << 20  # bytes in flight in one direction, after which the sender has to wait

# Carries connections from PORT to the port TARGET. DELAY is the time of one way, in seconds.
Link = collections.namedtuple("Link", "port target delay")


class Network:
    """The test's side. Its process exits when the test does."""

    def __init__(self):
        self.lock = threading.Lock()
        self.control, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.control.settimeout(testlib.PATIENCE)
        with theirs:
            self.process = subprocess.Popen([sys.executable, __file__], stdin=theirs)

    def proxy(self, target, delay=0.0):
        link = Link(*testlib.free_ports(1), target, delay)
        self.set_state([link], OPEN)
        return link

    def set_state(self, links, state):
        """Returns when it has taken effect."""
        with self.lock:
            self.control.send(json.dumps([links, state]).encode())
            assert self.control.recv(1), "the process of the proxies has exited"

    def close(self):
        self.control.close()
        assert self.process.wait(testlib.PATIENCE) == 0, "the process of the proxies has failed"


class Proxy:
    def __init__(self, link):
        self.port, self.target, self.delay = link
        self.state = CLOSED
        self.listener = None


class End:
    """One socket of a proxied connection, with the data that is on its way to it. Empty data stands for the end of the stream."""

    def __init__(self, proxy, connected):
        self.proxy, self.socket = proxy, connected
        self.other = None
        self.due = collections.deque()
        self.queued = 0
        self.has_ended = self.is_full = False
        self.events = 0
        connected.setblocking(False)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def receive(self):
        try:
            data = self.socket.recv(1 << 18)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        self.has_ended = not data
        self.other.due.append((time.monotonic() + self.proxy.delay, data))
        self.other.queued += len(data)

    def next_time(self):
        return self.due[0][0] if self.due and not self.is_full and self.proxy.state == OPEN else float("inf")

    def deliver(self, now):
        """Returns whether the connection goes on."""
        while self.next_time() <= now:
            when, data = self.due.popleft()
            try:
                sent = self.socket.send(data)
            except BlockingIOError:
                sent = 0
            except OSError:
                return False
            if not data:
                return False
            self.queued -= sent
            if sent < len(data):
                self.due.appendleft((when, data[sent:]))
                self.is_full = True
        return True

    def wanted_events(self):
        reads = not self.has_ended and self.other.queued < WINDOW
        return selectors.EVENT_READ * reads | selectors.EVENT_WRITE * self.is_full


class Relay:
    """The event loop of a Network's process."""

    def __init__(self, control):
        self.control = control
        self.selector = selectors.DefaultSelector()
        self.selector.register(control, selectors.EVENT_READ)
        self.proxies = {}  # by port
        self.ends = set()

    def serve(self):
        while True:
            order = None
            wait = min([end.next_time() for end in self.ends], default=float("inf")) - time.monotonic()
            for key, events in self.selector.select(min(max(wait, 0), 1)):
                if key.data is None:
                    if not (order := self.control.recv(1 << 16)):
                        return
                elif isinstance(key.data, Proxy):
                    self._accept(key.data)
                else:
                    key.data.is_full &= not events & selectors.EVENT_WRITE
                    if events & selectors.EVENT_READ:
                        key.data.receive()
            if order:
                self._set_state(*json.loads(order))
                self.control.send(b"!")
            now = time.monotonic()
            self._drop([end for end in self.ends if not end.deliver(now)])
            for end in self.ends:
                self._watch(end, end.wanted_events())

    def _set_state(self, links, state):
        for link in map(Link._make, links):
            proxy = self.proxies.setdefault(link.port, Proxy(link))
            if state == CLOSED and proxy.listener:
                self.selector.unregister(proxy.listener)
                proxy.listener.close()
                proxy.listener = None
                self._drop([end for end in self.ends if end.proxy is proxy])
            elif state != CLOSED and not proxy.listener:
                proxy.listener = socket.create_server(("127.0.0.1", proxy.port), backlog=BACKLOG)
                proxy.listener.setblocking(False)
                self.selector.register(proxy.listener, selectors.EVENT_READ, proxy)
            proxy.state = state

    def _accept(self, proxy):
        """Empties the backlog, since all followers reconnect at once after a cut."""
        with contextlib.suppress(BlockingIOError):
            for _ in range(BACKLOG):
                self._connect(proxy, proxy.listener.accept()[0])

    def _connect(self, proxy, near):
        try:
            far = socket.create_connection(("127.0.0.1", proxy.target), 0.1)
        except OSError:
            near.close()
            return
        one, two = End(proxy, near), End(proxy, far)
        one.other, two.other = two, one
        self.ends |= {one, two}

    def _drop(self, ends):
        for end in {*ends, *(end.other for end in ends)}:
            self._watch(end, 0)
            self.ends.remove(end)
            with contextlib.suppress(OSError):
                end.socket.shutdown(socket.SHUT_RDWR)
            end.socket.close()

    def _watch(self, end, events):
        if events == end.events:
            return
        if end.events:
            self.selector.unregister(end.socket)
        if events:
            self.selector.register(end.socket, events, end)
        end.events = events


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # Like the switch of netlab.py, the proxies must not wait for a CPU behind the nodes.
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -15)
    Relay(socket.socket(fileno=sys.stdin.fileno())).serve()
