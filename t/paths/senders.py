"""t/paths/senders.py: the ways to send a command. Each sends it twice, and returns the replies without their wrapping."""

import re
import struct

import samples
import testlib
from resp import Error, Resp

PASSWORD = "secret"
SHORT_COMMANDS_MAX = 200


class Redis(Resp):
    WAYS = ["alone", "pipelined", "short_multi", "long_multi", "script", "pipelined_scripts", "lanes"]

    def __init__(self, port, user):
        super().__init__(port, timeout=testlib.PATIENCE)
        assert self.call("AUTH", user, PASSWORD) == "OK"

    def must(self, *commands):
        replies = self.pipeline(commands)
        errors = [(words[:4], reply) for words, reply in zip(commands, replies) if isinstance(reply, Error)]
        assert not errors, errors[:3]
        return replies[-1]

    def alone(self, case):
        return [self.call(*case.words), self.call(*case.words)]

    def pipelined(self, case):
        return self.pipeline([case.words] * 2)

    def short_multi(self, case):
        replies = self.pipeline([["MULTI"], case.words, ["EXEC"]] * 2)
        return [self.executed(*replies[:3]), self.executed(*replies[3:])]

    def lanes(self, case):
        """A transaction for another primary stands between the two."""
        block = [["MULTI"], case.words, ["EXEC"]]
        replies = self.pipeline([*block, ["MULTI"], ["DEL", "in:{%s}:between" % case.other_tag], ["EXEC"], *block])
        return [self.executed(*replies[:3]), self.executed(*replies[6:])]

    def long_multi(self, case):
        """The first transaction has too many commands to be short. The second one arrives in pieces."""
        self.send("MULTI")
        self.send(*case.words)
        self.socket.sendall(b"*2\r\n$4\r\nECHO\r\n$1\r\n-\r\n" * SHORT_COMMANDS_MAX)
        begun, queued = self.read(), self.read()
        self.skip(b"+QUEUED\r\n" * SHORT_COMMANDS_MAX)
        self.send("EXEC")
        if self.file.peek(1).startswith(b"*"):
            self.skip(b"*%d\r\n" % (SHORT_COMMANDS_MAX + 1))
            result = [self.read()]
            self.skip(b"$1\r\n-\r\n" * SHORT_COMMANDS_MAX)
        else:
            result = self.read()
        return [self.executed(begun, queued, result), self.executed(*self.pipeline([["MULTI"], case.words]), self.call("EXEC"))]

    def script(self, case):
        """The script does not declare its keys."""
        words = [self.eval_for(case), "return redis.pcall(unpack(ARGV))", 0, *case.words]
        return [self.returned(self.call(*words)) for _ in range(2)]

    def pipelined_scripts(self, case):
        """The scripts evidently use only KEYS, so they can run together."""
        row = samples.ROWS[case.sample.name]
        keys = case.keys if row.first != "0" and "RESP_CHANNELS" not in row.flags else []
        arguments = []
        for word in case.words:
            if word in keys:
                arguments.append(b"KEYS[%d]" % (keys.index(word) + 1))
            else:
                arguments.append(b"'%s'" % re.sub(rb"[^\w-]", lambda found: b"\\%03d" % found[0][0], word))
        words = [self.eval_for(case), b"return redis.pcall(%s)" % b",".join(arguments), len(keys), *keys]
        return [self.returned(reply) for reply in self.pipeline([words] * 2)]

    def skip(self, expected):
        found = self.file.read(len(expected))
        assert found == expected, found[:200]

    @staticmethod
    def eval_for(case):
        return "EVAL" if "CMD_WRITE" in case.sample.flags or case.sample.name in ("publish", "spublish", "pfcount") else "EVAL_RO"

    @staticmethod
    def executed(begun, queued, result):
        assert begun == "OK", begun
        if queued != "QUEUED":
            assert result.startswith("EXECABORT"), (queued, result)
            return queued
        if isinstance(result, Error):
            return Error(result.removeprefix("EXECABORT Transaction discarded because of: "))
        [reply] = result
        return reply

    @staticmethod
    def returned(reply):
        return Error(reply.replace("ERR ACL failure in script:", "NOPERM")) if isinstance(reply, Error) else reply


class Memcached(testlib.Connection):
    """A quiet command may have no reply, so a no-op ends the replies."""

    WAYS = ["alone", "pipelined"]

    def alone(self, case):
        replies = b""
        for _ in range(2):
            self.send(self.request(case))
            if not self.is_quiet(case):
                self.more()
            replies += self.ask(self.NOOP, self.END).removesuffix(self.END)
        return self.parse(replies)

    def pipelined(self, case):
        return self.parse(self.ask(self.request(case) * 2 + self.NOOP, self.END).removesuffix(self.END))


class Text(Memcached):
    NOOP, END = b"mn\r\n", b"MN\r\n"

    def __init__(self, port, user):
        super().__init__(port)
        login = ("%s %s" % (user, PASSWORD)).encode()
        assert self.ask(b"set auth 0 0 %d\r\n%s\r\n" % (len(login), login)) == b"STORED\r\n"

    def request(self, case):
        return b" ".join(case.words).replace(b" | ", b"\r\n") + b"\r\n"

    def is_quiet(self, case):
        return b"noreply" in case.words

    def parse(self, replies):
        lines = re.sub(r"(VALUE \S+ \d+ \d+) \d+", r"\1 CAS", replies.decode()).splitlines()
        return [Error(line) if re.match(r"\w*ERROR", line) else line for line in lines]


class Binary(Memcached):
    HEADER = struct.Struct(">BBHBxHI4xQ")
    NOOP, END = HEADER.pack(0x80, 0x0a, 0, 0, 0, 0, 0), HEADER.pack(0x81, 0x0a, 0, 0, 0, 0, 0)
    EXTRAS = {0: b"", 4: struct.pack(">I", 20000), 8: struct.pack(">II", 5, 20000), 20: struct.pack(">QQI", 2, 7, 20000)}

    def __init__(self, port, user):
        super().__init__(port)
        self.ask(self.packet("sasl_auth", b"PLAIN", ("\0%s\0%s" % (user, PASSWORD)).encode()), b"Authenticated")

    def packet(self, name, key=b"", value=b""):
        code, extras = samples.OPCODES[name]
        body = self.EXTRAS[extras] + key + value
        return self.HEADER.pack(0x80, code, len(key), extras, 0, len(body), 0) + body

    def request(self, case):
        return self.packet(case.sample.name, *case.words[1:])

    def is_quiet(self, case):
        return case.sample.name.endswith("q")

    def parse(self, replies):
        found = []
        while replies:
            _, code, key, extras, status, size, cas = self.HEADER.unpack_from(replies)
            body, replies = replies[self.HEADER.size:][:size], replies[self.HEADER.size + size:]
            found.append(Error("%d %d %r" % (code, status, body)) if status else (code, key, extras, cas != 0, body))
        return found


CLIENTS = {"redis": Redis, "text": Text, "binary": Binary}
