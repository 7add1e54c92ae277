"""t/resp/diff_functions.py: FUNCTION and FCALL for diff.py.

Where several names collide, the reference reports any of them. So only one function is in more than one library, and a payload
has one library. There are no tail calls, whose errors have no line number.
"""

LIBRARIES = ["first", "second", "First"]
FLAGS = ["", "'no-writes'", "'allow-oom', 'allow-stale'", "'allow-cross-slot-keys', 'NO-WRITES'", "'odd'"]
BODIES = ["return {keys, args}", "return (redis.call('incr', keys[1]))", "return redis.pcall('get', keys[1])", "return (redis.call('append', args[1], 'x'))",
          "local n = redis.call('nothing')", "error('plain')", "return KEYS", "global = 1", "return {math.floor(2.5), ('a'):rep(2), cjson.encode({1})}"]
BAD_HEADS = ["", "#!lua", "#!lua\n", "#! name=x\n", "#!sh name=x\n", "#!lua name=\n", "#!lua name=a-b\n", "#!lua name=x name=y\n", "#!lua name=x y\n",
             "#!lua name=\"x\n"]
BAD_CODE = ["return 1", "return (", "x = 1", "return math.pi", "redis.call('ping')", "redis.register_function('', function() end)",
            "for i = 1, 2 do redis.register_function('twice', function() end) end", "redis.register_function{function_name='f'}", "redis.register_function()"]


def is_same_error(theirs, ours):
    """Valkey 8 calls the table `server`. A line end in a quoted argument becomes a space, unless it is last."""
    return len({text.replace(b"redis.register", b"server.register").rstrip() for text in (theirs, ours)}) == 1


def same_function(command, theirs, ours, context):
    def in_order(reply):
        """Libraries and functions come in any order."""
        kind, content = reply
        if not isinstance(content, tuple):
            return reply
        parts = [in_order(part) for part in content]
        return kind, sorted(parts, key=repr) if all(isinstance(part[1], list) for part in parts) else parts

    if theirs[0] == ours[0] == b"-":
        return is_same_error(theirs[1], ours[1])
    if command[1:] and command[1].upper() == b"DUMP":
        return theirs[0] == ours[0] == b"$"
    return in_order(theirs) == in_order(ours)


class Functions:
    """A part of diff_commands.Round."""

    def function_name(self, library):
        return "%s_%d" % ("f" + str(LIBRARIES.index(library)), self.chance.randrange(2))

    def library_code(self):
        library = self.one(LIBRARIES)
        head = self.one(BAD_HEADS) if self.maybe(0.1) else self.one(["#!lua name=%s\n", "#!LUA  NAME='%s' \r\n"]) % library
        if self.maybe(0.1):
            return head + self.one(BAD_CODE)
        first = "redis.register_function{function_name='%s', flags={%s}, %s callback=function(keys, args)\n%s\nend}\n" % (
            self.function_name(library), self.one(FLAGS), self.one(["", "description='text',"]), self.one(BODIES))
        return head + first + self.one(["", "redis.register_function('shared', function() return '%s' end)" % library])

    def library_payload(self):
        code = self.library_code().encode()
        whole = self.payload(self.one([b"\xf5"] * 8 + [b"\0"]) + b"\x80" + len(code).to_bytes(4, "big") + code)
        return self.one([whole] * 6 + [whole[:-1], self.payload(b"")])

    def of_functions(self, key):
        name = self.one([self.function_name(self.one(LIBRARIES))] * 3 + ["shared", "SHARED"])
        return self.one([
            *[lambda: ("FUNCTION", "LOAD", *self.one([(), ("REPLACE",), ("REPLACE",)]), self.library_code())] * 4,
            *[lambda: (self.one(["FCALL", "FCALL", "FCALL_RO"]), name, self.one([1] * 8 + [-1, 3, "x"]), key, self.key())] * 6,
            lambda: ("FUNCTION", "RESTORE", self.library_payload(), *self.one([(), ("APPEND",), ("REPLACE",), ("FLUSH",), ("other",)])),
            lambda: ("FUNCTION", "DELETE", self.one(LIBRARIES)),
            lambda: ("FUNCTION", "LIST", *self.some([("WITHCODE",), ("LIBRARYNAME", self.one(["f*", "second", "x"]))])),
            lambda: ("FUNCTION", self.one(["STATS", "STATS", "DUMP", "KILL", "FLUSH"])),
        ])()
