"""t/resp/diff_field_expiry.py: the random commands of diff.py for the expiry of hash fields. Only Valkey 9 is a reference for them.

A command has at most one fault, because the servers check the time and the type of the key in a different order.
"""

UNITS = {"EX": "HEXPIRE", "PX": "HPEXPIRE", "EXAT": "HEXPIREAT", "PXAT": "HPEXPIREAT"}


def time_in(plan, unit):
    """For a time in the past, Valkey's HSETEX sends events even if it changes nothing."""
    if plan.maybe(0.1) and not {"events", "transactions"} & set(plan.families):
        return 0
    milliseconds = plan.deadline() if unit.endswith("AT") else next(plan.lifetimes) * 1000000
    return milliseconds if unit.startswith("P") else milliseconds // 1000


def field_expiry_command(plan, key):
    """PLAN is a diff_commands.Round."""
    names, unit = list(dict.fromkeys(str(name).encode() if isinstance(name, int) else name for name in plan.many())), plan.one(list(UNITS))
    count = plan.one([0, -1, b"x", len(names) + 1]) if plan.maybe(0.05) else len(names)
    fields, option = ("FIELDS", count, *names), (unit, time_in(plan, unit))
    conditions = plan.one([()] * 6 + [("NX",), ("XX",), ("GT",), ("LT",), ("XX", "LT"), ("NX", "GT"), ("GT", "LT"), ("SOON",)])
    presence = plan.one([()] * 6 + [("FNX",), ("FXX",), ("NX",), ("XX", "FNX"), ("FNX", "FXX")])
    return plan.one([
        (UNITS[unit], key, option[1], *conditions, *fields),
        (UNITS[unit], key, plan.one([option[1]] * 3 + [-1, b"x"]), *fields),
        (plan.one(["HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME"]), key, *fields),
        (plan.one(["HPERSIST", "HGETDEL"]), key, *fields),
        ("HGETEX", key, *plan.one([option, option, (), ("PERSIST",), ("KEEPTTL",)]), *fields),
        ("HSETEX", key, *presence, *plan.one([option] * 4 + [(), ("KEEPTTL",), ("PERSIST",)]), "FIELDS", count,
         *(word for name in names for word in (name, plan.member()))),
    ])
