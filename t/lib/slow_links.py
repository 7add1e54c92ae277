"""t/lib/slow_links.py: TCP proxies on loopback that delay what they carry, and that a test can cut and heal.

One thread serves all proxies of a Network."""

import collections
import contextlib
import queue
import selectors
import socket
import threading
import time

import testlib

OPEN = "open"
CLOSED = "closed"  # Connections are reset, and new ones are refused.
SILENT = "silent"  # Nothing arrives. Healing delivers what was sent meanwhile, as TCP would.
WINDOW = 4 << 20  # bytes in flight in one direction, after which the sender has to wait


class Proxy:
    """Carries connections from .port to the port TARGET. .delay is the time of one way, in seconds."""

    def __init__(self, target, delay):
        (self.port,) = testlib.free_ports(1)
        self.target, self.delay = target, delay
        self.state = CLOSED
        self.listener = None
        self.connections = 0
        self.carried = 0  # bytes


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
            self.proxy.carried += sent
            if sent < len(data):
                self.due.appendleft((when, data[sent:]))
                self.is_full = True
        return True

    def wanted_events(self):
        reads = not self.has_ended and self.other.queued < WINDOW
        return selectors.EVENT_READ * reads | selectors.EVENT_WRITE * self.is_full


class Network:
    def __init__(self):
        self.selector = selectors.DefaultSelector()
        self.proxies = []
        self.ends = set()
        self.orders = queue.SimpleQueue()
        self.bell, self.ringer = socket.socketpair()
        self.selector.register(self.bell, selectors.EVENT_READ)
        self.is_running = True
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def proxy(self, target, delay=0.0):
        self.proxies.append(Proxy(target, delay))
        self.set_state(self.proxies[-1:], OPEN)
        return self.proxies[-1]

    def set_state(self, proxies, state):
        """Returns when it has taken effect."""
        done = threading.Event()
        self.orders.put((proxies, state, done))
        self.ringer.send(b"!")
        assert done.wait(testlib.PATIENCE), "the thread of the proxies has ended"

    def close(self):
        self.set_state(self.proxies, CLOSED)
        self.is_running = False
        self.ringer.close()
        self.thread.join()
        self.selector.close()
        self.bell.close()

    def _serve(self):
        while self.is_running:
            wait = min([end.next_time() for end in self.ends], default=float("inf")) - time.monotonic()
            for key, events in self.selector.select(min(max(wait, 0), 1)):
                if key.data is None:
                    self.bell.recv(100)
                elif isinstance(key.data, Proxy):
                    self._accept(key.data)
                else:
                    key.data.is_full &= not events & selectors.EVENT_WRITE
                    if events & selectors.EVENT_READ:
                        key.data.receive()
            self._obey()
            now = time.monotonic()
            self._drop([end for end in self.ends if not end.deliver(now)])
            for end in self.ends:
                self._watch(end, end.wanted_events())

    def _obey(self):
        while not self.orders.empty():
            proxies, state, done = self.orders.get()
            for proxy in proxies:
                if state == CLOSED and proxy.listener:
                    self.selector.unregister(proxy.listener)
                    proxy.listener.close()
                    proxy.listener = None
                    self._drop([end for end in self.ends if end.proxy is proxy])
                elif state != CLOSED and not proxy.listener:
                    proxy.listener = socket.create_server(("127.0.0.1", proxy.port))
                    self.selector.register(proxy.listener, selectors.EVENT_READ, proxy)
                proxy.state = state
            done.set()

    def _accept(self, proxy):
        near, _ = proxy.listener.accept()
        try:
            far = socket.create_connection(("127.0.0.1", proxy.target), 0.1)
        except OSError:
            near.close()
            return
        one, two = End(proxy, near), End(proxy, far)
        one.other, two.other = two, one
        self.ends |= {one, two}
        proxy.connections += 1

    def _drop(self, ends):
        for end in {*ends, *(end.other for end in ends)}:
            self._watch(end, 0)
            self.ends.remove(end)
            # A child that is being started holds a copy of the socket for a moment.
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
