#!/usr/bin/python3
"""--cluster-users on a single server: edits, the saved file, and Redis' ACL rules as the first users."""

import os
import pathlib
import tempfile
import unittest.mock

from logging_in import FIRST, auth, client, edit, expect_revoked, redis, revoke, stats, wait_agreed
import testlib
from passwords import hashed

with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
    folder = pathlib.Path(name)
    folder.chmod(0o777)
    first, saved = folder / "first", folder / "users-0000000000000000"
    options = ["-t", "1", "--cluster-users", f"--state-dir={folder}"]

    def refusal(*words):
        status, text = testlib.run("-u", "nobody", "-l", "127.0.0.1", "-p", str(testlib.free_ports(1)[0]), *words)
        assert status != 0
        return text

    assert "--data-dir or --state-dir" in refusal("--cluster-users")
    assert "--data-dir or --state-dir" in refusal("--cluster-users", "--state-dir=")
    with unittest.mock.patch.dict(os.environ, STATE_DIRECTORY=name):
        assert "give the first users" in refusal("--cluster-users")
    assert "give the first users" in refusal(*options)

    first.write_text("# in another order\n" + "\n".join(reversed(FIRST.replace(" ", "  ").splitlines())))
    with testlib.Server(f"--users={first}") as server:
        edit(server, "remove app", "not cluster state")
        from_file = stats(server)
    first.write_text(FIRST)
    with testlib.Server(*options, f"--users={first}") as server:
        wait_agreed(server)
        assert from_file["users_mode"] == "file" and from_file["users_digest"] == stats(server)["users_digest"]
        with client(server, "app") as c:
            assert c.ask(b"users list\r\n") == c.ask(b"users edit remove gone\r\n") == b"CLIENT_ERROR not permitted\r\n"
        revoke(server)
        assert saved.stat().st_mode & 0o777 == 0o600 and from_file["users_digest"] != stats(server)["users_digest"]
        assert "administrator" in edit(server, "remove ops", "CLIENT_ERROR")
        edit(server, f"add second {hashed('second')} all")
        with client(server, "second") as c:
            assert c.ask(b"users edit remove second\r\n") == b"OK 5 1 1\r\n" and c.rest() == b""
        server.kill()
        server.start()
        expect_revoked(server)

    saved.write_bytes(saved.read_bytes()[:-1])
    assert "damaged" in refusal(*options, f"--users={first}")
    saved.unlink()

    first.write_text("user default off\nuser ops on >ops ~* &* +@all\nuser app on >app ~a:* +@all -acl\nuser gone on >gone\n")
    (folder / "conf").write_text(f'dir /none\nsave ""\naclfile {first}\nrename-command lpush ""\n')
    with testlib.Server(*options, f"--redis-conf={folder}/conf", "--profile=cache") as server:
        wait_agreed(server)
        with client(server, "app") as c:
            assert c.ask(b"users edit remove gone\r\n") == b"CLIENT_ERROR not permitted\r\n"
        revoke(server)
        assert auth(server, "gone", "gone") == "WRONGPASS"
        with server.connect() as c:
            assert redis(c, "AUTH", "app", "new") == redis(c, "SET", "a:1", "1") == b"+OK\r\n"
            assert b"NOPERM" in redis(c, "GET", "b") and b"unknown command" in redis(c, "LPUSH", "a:2", "1")
