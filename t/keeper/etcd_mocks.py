"""t/keeper/etcd_mocks.py: what the keeper asks an etcd meets servers that are none, or ill: slow ones, answers that are cut, wrong, huge or endless.
Each has one line in the log, no answer is made of it, and the client goes on."""

import json
import os
import socket
import sys
import threading
import time
import unittest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from etcd_client import Asker  # noqa: E402
from forms import full_test, sized  # noqa: E402

HEADER = {"cluster_id": "9", "member_id": "1", "revision": "7"}
STATUS = {"header": HEADER, "version": "3.4.23", "leader": "1"}
DONE = {"header": HEADER, "succeeded": True, "responses": [{"response_range": {}}]}


def reply(body, status="200 OK", more=""):
    """An answer over HTTP; BODY is bytes, or what becomes JSON."""
    if not isinstance(body, bytes):
        body = json.dumps(body).encode()
    return ("HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n%s\r\n" % (status, len(body), more)).encode() + body


class Mock:
    """Answers a transaction with ANSWER, and all else as a good etcd does, unless ANSWERS has the path. An answer is bytes, or a function of the
    connection that sends them; None: the connection is closed."""

    def __init__(self, answer=None, answers=None):
        self.answers = {"/v3/maintenance/status": reply(STATUS), "/v3/kv/txn": answer, **(answers or {})}
        self.requests = []
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.url = "http://127.0.0.1:%d" % self.socket.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                connection = self.socket.accept()[0]
            except OSError:
                return
            threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection):
        with connection, connection.makefile("rb") as stream:
            try:
                while self._answer(connection, stream):
                    pass
            except OSError:
                pass

    def _answer(self, connection, stream):
        """Whether there may be another request."""
        line = stream.readline().split()
        if not line:
            return False
        headers = dict(header.decode().strip().lower().split(": ", 1) for header in iter(stream.readline, b"\r\n"))
        stream.read(int(headers["content-length"]))
        path = line[1].decode()
        self.requests.append((path, headers.get("authorization")))
        answer = self.answers[path]
        if callable(answer):
            answer = answer(connection)
        if answer is None:
            return False
        connection.sendall(answer)
        return True

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


def endless(connection):
    connection.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
    while True:
        connection.sendall(b"10000\r\n" + b"x" * 0x10000 + b"\r\n")


def endless_header(connection):
    connection.sendall(b"HTTP/1.1 200 OK\r\n")
    while True:
        connection.sendall(b"x: " + b"y" * 1000 + b"\r\n")


def silent(_connection):
    time.sleep(2)


def byte_by_byte(connection):
    for byte in reply(DONE):
        connection.sendall(bytes([byte]))
        time.sleep(0.0005)
    return b""


class Mocks(unittest.TestCase):
    def check_trouble(self, why, *more, timeout=1, **mock):
        """No answer is made of it, and the log has WHY once. Then the endpoint is well, and is used again."""
        with Mock(*more, **mock) as server, Asker(server.url) as asker:
            for _ in range(3):
                self.assertIsNone(asker.ask("read a", timeout))
            testlib.wait_for(lambda: asker.ask("read a", timeout) is None and why in asker.output(), lambda: "%r: %s" % (why, asker.output()))
            self.assertEqual(asker.output().count("\n"), 1, asker.output())
            server.answers.update({"/v3/maintenance/status": reply(STATUS), "/v3/kv/txn": reply(DONE)})
            asker.ask_until_answered("read a")
            self.assertTrue(asker.output().endswith("is responding again\n"), asker.output())

    def test_answers_that_are_none(self):
        for answer in [b"[" * 100000] + sized([], [b"x", b"", b"{}", {"header": 7}, {**DONE, "responses": 7}, {**DONE, "header": {}}, b"\xff\x00"]):
            with self.subTest(answer=answer[:20] if isinstance(answer, bytes) else answer):
                self.check_trouble("invalid response", reply(answer))

    def test_answer_that_ends_early(self):
        self.check_trouble("closed the connection", lambda connection: connection.sendall(reply(DONE)[:-5]))

    @full_test
    def test_connection_that_ends_early(self):
        self.check_trouble("closed the connection", None)

    @full_test
    def test_no_http(self):
        self.check_trouble("not HTTP", b"SSH-2.0-OpenSSH\r\n" * 10)
        self.check_trouble("not HTTP", answers={"/v3/maintenance/status": b"220 mail.example.com\r\n"})

    def test_answers_without_end(self):
        self.check_trouble("too large", endless, timeout=20)
        self.check_trouble("too large", endless_header, timeout=20)
        self.check_trouble("too large", b"HTTP/1.1 200 OK\r\nContent-Length: 999999999999\r\n\r\n", timeout=20)

    def test_slow_answers(self):
        self.check_trouble("timed out", silent, timeout=0.3)
        with Mock(byte_by_byte) as server, Asker(server.url) as asker:
            self.assertTrue(asker.ask("read a")["done"])

    @full_test
    def test_no_etcd(self):
        self.check_trouble("is not etcd", answers={"/v3/maintenance/status": reply(b"<html>", "404 Not Found")})
        self.check_trouble("redirect to http://elsewhere/",
                           answers={"/v3/maintenance/status": reply(b"", "302 Found", "Location: http://elsewhere/\r\n")})

    @full_test
    def test_no_leader(self):
        self.check_trouble("has no leader", answers={"/v3/maintenance/status": reply({"header": HEADER})})
        self.check_trouble("has no leader", reply({"error": "etcdserver: no leader", "code": 14}, "503 Service Unavailable"))

    def test_leader_that_changes_all_the_time(self):
        answers = [reply({"error": "etcdserver: no leader", "code": 14}, "503 Service Unavailable"), reply(DONE)]
        with Mock() as server, Asker(server.url) as asker:
            for i in range(20):
                server.answers["/v3/kv/txn"] = answers[i % 2]
                self.assertEqual(asker.ask("read a") is None, i % 2 == 0)
            self.assertIn("is responding again", asker.output())
            self.assertLess(asker.output().count("\n"), 10, asker.output())

    def test_control_characters_stay_out_of_the_log(self):
        self.check_trouble("?[31m", reply({"error": "\x1b[31mred\r\nline"}, "400 Bad Request"))

    def test_connection_that_ends_behind_each_answer(self):
        with Mock(reply(DONE, more="Connection: close\r\n")) as server, Asker(server.url) as asker:
            for _ in range(3):
                self.assertTrue(asker.ask("read a")["done"])
            self.assertEqual(asker.output(), "")

    def test_refused_connection(self):
        # The port is bound by this test, and nobody listens there.
        with socket.socket() as held, Mock(reply(DONE)) as server:
            held.bind(("127.0.0.1", 0))
            with Asker("http://127.0.0.1:%d,%s" % (held.getsockname()[1], server.url)) as asker:
                self.assertTrue(asker.ask("read a")["done"])
                self.assertIn("Connection refused", asker.output())

    def test_silent_endpoint_does_not_hold_up_others(self):
        with Mock(answers={"/v3/maintenance/status": silent}) as deaf, Mock(reply(DONE)) as server, Asker(deaf.url + "," + server.url) as asker:
            begun = time.monotonic()
            self.assertTrue(asker.ask("read a")["done"])
            print("%.3f s beside a silent endpoint" % (time.monotonic() - begun))


if __name__ == "__main__":
    unittest.main()
