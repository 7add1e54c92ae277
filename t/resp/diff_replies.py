"""t/resp/diff_replies.py: when two replies of diff.py count as the same.

A reply is a pair of its type byte and its content: bytes, None, or a tuple of replies. So :1 is not $1, and a map is not an array.
"""

from diff_functions import same_function
from diff_hll_geo import HLL_GEO_RULES
from diff_structures import DECLARING

# Every intended difference from the reference, and how the test treats it. doc/redis-differences.md gives the reasons,
# under the same names.
DIFFERENCES = {
    "Distant expiry": "No expiry is more than 13 years away.",
    "Past expiry": "Rounds with transactions or notifications have no SET with a past time.",
    "Moved expiry": "In a cluster, no two expiries are equal, and absolute times are compared with same_time too.",
    "Value size": "With -I 32m, both servers accept a value or both refuse it.",
    "Dump format": "Each server restores the other's payloads.",
    "Object details": "See same_object.",
    "Watched changes": "Rounds with streams have no WATCH. Where it would show, LTRIM always removes, and no OVERFLOW is FAIL.",
    "Order": "Names, members and messages are sorted.",
}

NAME_SHOWN = 128  # an error message cuts longer names
UNCOMPARED_FIELDS = (b"radix-tree-keys", b"radix-tree-nodes", b"idle", b"inactive", b"seen-time", b"active-time")
PROGRESS_FIELDS = {b"entries-read", b"lag"}


def changes_counts(command):
    """Whether COMMAND removes messages or sets a stream's counts. After that, only Redis after 8.0 has our PROGRESS_FIELDS."""
    words = {word.upper() for word in command}
    return bool(words & {b"XDEL", b"XTRIM", b"XSETID", b"ENTRIESREAD"} or b"XADD" in words and words & {b"MAXLEN", b"MINID"})


class Context:
    """What a comparison needs beside the replies."""

    def __init__(self, reference, exact_times):
        self.is_valkey, self.is_8 = reference.is_valkey, reference.is_8
        self.exact_times = exact_times  # Unix milliseconds that must come back unchanged
        self.elapsed = 0.0              # seconds since the first expiry can have been set
        self.ignored = set()            # further fields of XINFO


def same_time(unit):
    """The servers execute a command at different moments, which lie within the elapsed time."""
    def same(command, theirs, ours, context):
        if theirs[0] != b":" or ours[0] != b":":
            return False
        a, b = int(theirs[1]), int(ours[1])
        return min(a, b) > 0 and a not in context.exact_times and abs(a - b) <= (context.elapsed + 1) * unit + 1
    return same


def same_times(unit):
    same_one = same_time(unit)
    return lambda command, theirs, ours, context: (
        are_aggregates(theirs, ours) and all(a == b or same_one(command, a, b, context) for a, b in zip(theirs[1], ours[1])))


def same_type(command, theirs, ours, context):
    return theirs[0] == ours[0] != b"-" and (theirs[1] is None) == (ours[1] is None)


def are_aggregates(theirs, ours):
    return theirs[0] == ours[0] and isinstance(theirs[1], tuple) and isinstance(ours[1], tuple) and len(theirs[1]) == len(ours[1])


def pairs(elements):
    return zip(elements[::2], elements[1::2])


def same_members(command, theirs, ours, context):
    return are_aggregates(theirs, ours) and sorted(theirs[1]) == sorted(ours[1])


def same_pubsub(command, theirs, ours, context):
    return command[1:] and command[1].upper().endswith(b"CHANNELS") and same_members(command, theirs, ours, context)


def same_object(command, theirs, ours, context):
    subcommand = command[1].upper() if command[1:] else b""
    if subcommand == b"FREQ" and theirs[0] == b"-" and b"policy is not selected" in theirs[1]:
        return ours[0] == b":"
    if subcommand == b"ENCODING" and theirs[1] == b"int":
        return False
    return same_type(command, theirs, ours, context)


def same_getex(command, theirs, ours, context):
    """Valkey 9 checks the time before it looks for the key. Redis 7.2 replies with null or WRONGTYPE."""
    is_about_key = ours in ((b"$", None), (b"_", b"")) or ours[1].startswith(b"WRONGTYPE")
    return context.is_valkey and theirs[0] == b"-" and theirs[1] != b"ERR syntax error" and is_about_key


def same_bit_search(command, theirs, ours, context):
    """Redis 7 looks for the key before it checks the range, and its BITCOUNT needs an end."""
    return not context.is_valkey and (ours[1].startswith(b"ERR") or len(command) == 3 and theirs[1] == b"ERR syntax error")


def same_hello(command, theirs, ours, context):
    return theirs[0] == ours[0] == b"%"


def same_pairs(command, theirs, ours, context):
    return are_aggregates(theirs, ours) and sorted(pairs(theirs[1])) == sorted(pairs(ours[1]))


def same_scan(same_elements):
    def same(command, theirs, ours, context):
        rule = same_members if {b"NOVALUES", b"NOSCORES"} & set(map(bytes.upper, command[3:])) else same_elements
        return are_aggregates(theirs, ours) and theirs[1][0] == ours[1][0] and rule(command, theirs[1][1], ours[1][1], context)
    return same


def same_shape(command, theirs, ours, context):
    if isinstance(theirs[1], tuple):
        return are_aggregates(theirs, ours) and all(same_shape(command, a, b, context) for a, b in zip(theirs[1], ours[1]))
    return same_type(command, theirs, ours, context)


def timeless(reply, ignored):
    """A reply about a stream, without times, the fields that describe Redis' memory, and those IGNORED."""
    kind, content = reply
    if not isinstance(content, tuple):
        return reply
    if content[:1] in (((b"$", b"name"),), ((b"$", b"length"),)):
        return kind, [(name, timeless(value, ignored)) for name, value in pairs(content) if name[1] not in (*UNCOMPARED_FIELDS, *ignored)]
    if [part[0] for part in content[-3:]] == [b"$", b":", b":"]:  # a pending message ends with its time and its deliveries
        return kind, content[:-2] + content[-1:]
    return kind, [timeless(part, ignored) for part in content]


def same_timeless(command, theirs, ours, context):
    return timeless(theirs, context.ignored) == timeless(ours, context.ignored)


def same_script(command, theirs, ours, context):
    return same((command[4], command[3], *command[5:]) if command[1] == DECLARING else command[3:], theirs, ours, context)


RULES = {
    b"TTL": same_time(1), b"EXPIRETIME": same_time(1), b"PTTL": same_time(1000), b"PEXPIRETIME": same_time(1000),
    b"DUMP": same_type, b"MEMORY": same_type, b"RANDOMKEY": same_type, b"OBJECT": same_object,
    b"KEYS": same_members, b"PUBSUB": same_pubsub, b"HELLO": same_hello, b"GETEX": same_getex,
    **dict.fromkeys([b"HKEYS", b"HVALS", b"SMEMBERS", b"SPOP", b"SINTER", b"SUNION", b"SDIFF"], same_members),
    b"HTTL": same_times(1), b"HEXPIRETIME": same_times(1), b"HPTTL": same_times(1000), b"HPEXPIRETIME": same_times(1000),
    b"FUNCTION": same_function,
    b"HGETALL": same_pairs, b"HSCAN": same_scan(same_pairs), b"ZSCAN": same_scan(same_pairs), b"SSCAN": same_scan(same_members),
    **HLL_GEO_RULES,
    b"HRANDFIELD": same_shape, b"SRANDMEMBER": same_shape, b"ZRANDMEMBER": same_shape,
    b"XINFO": same_timeless, b"XPENDING": same_timeless, b"EVAL": same_script, b"BITCOUNT": same_bit_search, b"BITPOS": same_bit_search,
}


def same(command, theirs, ours, context):
    if theirs[:1] == ours[:1] == (b"-",) and theirs[1].startswith(b"NOGROUP") and max(map(len, command)) > NAME_SHOWN:
        return theirs[1][:NAME_SHOWN] == ours[1][:NAME_SHOWN]
    rule = RULES.get(command[0].upper())
    return theirs == ours or bool(rule and rule(command, theirs, ours, context))


def same_pushes(theirs, ours):
    """For all that a subscriber receives. UNSUBSCRIBE without arguments takes the channels in any order."""
    def parts(replies):
        lists = [reply for reply in replies if isinstance(reply[1], tuple)]
        counted = [reply for reply in lists if reply[1][0][1].endswith(b"subscribe")]
        messages = [reply for reply in lists if not reply[1][0][1].endswith(b"subscribe")]
        return ([reply for reply in replies if not isinstance(reply[1], tuple)], sorted(map(repr, messages)),
                sorted(repr(reply[1][:2]) for reply in counted), [(reply[0], reply[1][2]) for reply in counted])
    return parts(theirs) == parts(ours)
