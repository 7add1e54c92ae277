"""t/lib/pops.py: every kind of pop, as a request that is under way. It must deliver its job, or leave it."""

import itertools
import re

from resp import Error, Resp, encode

LIST = "RPUSH KEY job", "LLEN KEY"
ZSET = "ZADD KEY 1 job", "ZCARD KEY"
SCRIPT = "local\tjobs=redis.call('ZRANGE',KEYS[1],0,0)redis.call('ZREM',KEYS[1],jobs[1])return\tjobs"

# The commands that store the job, that count it, and that take it.
KINDS = [
    *((*LIST, pop) for pop in (
        "BRPOP KEY 1", "RPOP KEY", "LPOP KEY 2", "BLPOP KEY:none KEY 1", "LMPOP 1 KEY LEFT", "LMOVE KEY KEY:to LEFT LEFT",
        "BRPOPLPUSH KEY KEY:to 1", "LPOP KEY:none;LPOP KEY", "MULTI;LPOP KEY;INCR KEY:count;EXEC",
        "WATCH KEY;MULTI;LPOP KEY;EXEC", "MULTI;LRANGE KEY 0 0;LTRIM KEY 1 -1;EXEC")),
    *((*ZSET, pop) for pop in ("ZPOPMIN KEY", "BZPOPMAX KEY 1", "EVAL %s 1 KEY" % SCRIPT)),
    ("RPUSH KEY job" + " other" * 20000, "EXISTS KEY", "LPOP KEY 30000"),
    ("SADD KEY job", "SCARD KEY", "SPOP KEY"),
    ("SET KEY job", "EXISTS KEY", "GETDEL KEY"),
    ("HSET KEY f job", "HLEN KEY", "HGETDEL KEY FIELDS 1 f"),
    ("XADD KEY * f job;XGROUP CREATE KEY g 0", "EVAL_RO return\t1-redis.call('XPENDING',KEYS[1],'g')[1] 1 KEY",
     "XREADGROUP GROUP g c STREAMS KEY >"),
]
BLOCKING, PLAIN = KINDS[:2]
NUMBERS = itertools.count()


class Pop:
    def __init__(self, port, kind, connect=Resp):
        key = "{queue%d}" % next(NUMBERS)
        fill, (self.count,), self.take = ([command.split(" ") for command in re.sub(r"KEY\b", key, text).split(";")] for text in kind)
        self.port, self.connect, self.client = port, connect, connect(port)
        replies = self.client.pipeline(fill)
        assert not any(isinstance(reply, Error) for reply in replies), replies

    def send(self):
        self.client.socket.sendall(b"".join(encode(*words) for words in self.take))

    def left(self):
        """1 if the job is still there, 0 if not, or an error."""
        with self.connect(self.port) as c:
            return c.call(*self.count)

    def finish(self):
        """Returns whether the job was delivered."""
        with self.client:
            self.reply = [self.client.read() for _ in self.take][-1]
        assert "script" not in repr(self.reply), self.reply
        return "b'job'" in repr(self.reply)


def expect_no_loss(pops, settle=lambda: None):
    delivered = [pop.finish() for pop in pops]
    settle()
    wrong = [(pop.port, pop.take, pop.reply) for pop, has_job in zip(pops, delivered) if pop.left() != 1 - has_job]
    assert not wrong, "%d of %d jobs are lost or repeated: %s" % (len(wrong), len(pops), wrong[:5])
    print("%d of %d pops have delivered, and the others have left their job" % (sum(delivered), len(pops)))
    assert any(delivered)
