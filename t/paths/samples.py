"""t/paths/samples.py: reads samples.txt, and checks it against the command tables.

Samples are separated by semicolons or lines. $hash and $hash2 are keys of the sample's own, which hold VALUES["hash"].
Keys after # are inspected, but not sent. In the text protocol, | ends a line. A first character says what varies in the reply:
~ the numbers, * the order, ? all but its kind. A line "- NAME, PATTERN: REASON" lists commands that have no sample."""

import fnmatch
import hashlib
import re
import time

import command_page

TOP = command_page.TOP
ROWS = {name: row for name, row in command_page.read_rows().items() if row.executor != "container"}
OPCODES = {name.lower(): (int(code, 16), int(extras))
           for code, name, extras in re.findall(r"^OPCODE\((\w+), (\w+),.* (\d+)\)", (TOP / "proto/tbl/opcodes.h").read_text(), re.M)}
TABLES = {
    "redis": set(ROWS),
    "text": set(re.findall(r'^COMMAND\(\w+, \w+, "(.*?)"', (TOP / "proto/tbl/text_commands.h").read_text(), re.M)),
    "binary": set(OPCODES),
}

VALUES = {
    "none": [],
    "string": ["SET $ 10"],
    "expiring": ["SET $ 10 EX 30000"],
    "hash": ["HSET $ a 1 b 2"],
    "fields": ["HSETEX $ EX 30000 FIELDS 1 a 1"],
    "list": ["RPUSH $ a b c"],
    "set": ["SADD $ a b"],
    "zset": ["ZADD $ 1 a 2 b 3 c"],
    "geo": ["GEOADD $ 1 1 a 2 2 b"],
    "hll": ["PFADD $ a b"],
    "stream": ["XADD $ 1-0 f v", "XADD $ 2-0 f v", "XGROUP CREATE $ group 0", "XREADGROUP GROUP group ada COUNT 1 STREAMS $ >"],
}
READER = "return(redis.call('GET',KEYS[1]))"
WRITER = "return(redis.call('INCR',KEYS[1]))"
LIBRARY = """#!lua name=paths
redis.register_function('writer', function(keys) return redis.call('INCR', keys[1]) end)
redis.register_function{function_name='reader', flags={'no-writes'}, callback=function(keys) return redis.call('GET', keys[1]) end}"""
FUTURE = str(int(time.time()) + 50000)
CONSTANTS = {
    "READER": READER, "READER_SHA": hashlib.sha1(READER.encode()).hexdigest(),
    "WRITER": WRITER, "WRITER_SHA": hashlib.sha1(WRITER.encode()).hexdigest(),
    "EMPTY": "", "LIBRARY": LIBRARY, "FUTURE": FUTURE, "FUTURE000": FUTURE + "000",
    "PAYLOAD": "\x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n",  # DUMP of the string 10
}


class Sample:
    def __init__(self, number, protocol, text):
        self.number, self.protocol = number, protocol
        self.varies = text[0] if text[0] in "~*?" else ""
        self.text = text.lstrip("~*?")
        self.words = self.text.split("#")[0].split()
        self.keys = re.findall(r"\$\w+", text)
        self.name = "|".join(self.words[:2]).lower()
        if self.name not in TABLES[protocol]:
            self.name = self.words[0].lower()
        assert self.name in TABLES[protocol], "no table has the command of the sample " + text
        self.flags = ROWS[self.name].flags if protocol == "redis" else ""
        self.flushes = self.name.startswith("flush")

    def __str__(self):
        return "%s %s" % (self.protocol, self.text)


class Case:
    """A sample with names for its keys. PREFIXES has one for each key, and the keys have the hash TAGS in turn.
    OTHER_TAG has another primary than the first key."""

    def __init__(self, sample, prefixes, tags, other_tag=None):
        self.sample, self.other_tag = sample, other_tag
        names = {key: "%s{%s}:%03d:%s" % (prefixes[i], tags[i % len(tags)], sample.number, key[1:]) for i, key in enumerate(sample.keys)}
        self.keys = [name.encode() for name in names.values()]
        self.words = [names.get(word, CONSTANTS.get(word, word)).encode("latin-1") for word in sample.words]
        self.setup = [line.replace("$", name).split() for key, name in names.items() for line in VALUES[key.strip("$2")]]


def number_in(text):
    """The number of the sample whose key TEXT contains, or None."""
    found = re.search(r"\}:(\d{3}):", text)
    return int(found[1]) if found else None


def read():
    samples = []
    parts = re.split(r"^\[(\w+)\]$", (TOP / "t/paths/samples.txt").read_text(), flags=re.M)
    sections = dict(zip(parts[1::2], parts[2::2]))
    for protocol, table in TABLES.items():
        excused = set()
        for line in filter(None, sections[protocol].splitlines()):
            if found := re.fullmatch(r"- (.+?): .+", line):
                for pattern in found[1].split(", "):
                    assert fnmatch.filter(table, pattern), "no table has the command " + pattern
                    excused.update(fnmatch.filter(table, pattern))
            else:
                for text in line.split("; "):
                    samples.append(Sample(len(samples), protocol, text))
        missing = table - excused - {sample.name for sample in samples if sample.protocol == protocol}
        assert not missing, "t/paths/samples.txt has neither a sample nor a reason for the %s commands %s" % (protocol, sorted(missing))
    return samples
