/* ringctl/replay/tbl/rules.h: the propagated commands that are not passed on as they are.
 *
 * RULE(name, the least number of words, enum time_form, function in translate.c)
 */
RULE("set",            3, 0, set)
RULE("setnx",          3, 0, set)
RULE("getset",         3, 0, set)
RULE("setex",          4, TIME_RELATIVE | TIME_SECONDS, setex)
RULE("psetex",         4, TIME_RELATIVE, setex)
RULE("mset",           3, 0, mset)
RULE("msetnx",         3, 0, mset)
RULE("msetex",         4, 0, msetex)

RULE("del",            2, 0, del)
RULE("unlink",         2, 0, del)
RULE("getdel",         2, 0, del_first)
RULE("delex",          2, 0, del_first)
RULE("delifeq",        3, 0, del_first)

RULE("pexpireat",      3, 0, expire)
RULE("expireat",       3, TIME_SECONDS, expire)
RULE("pexpire",        3, TIME_RELATIVE, expire)
RULE("expire",         3, TIME_RELATIVE | TIME_SECONDS, expire)
RULE("persist",        2, 0, persist)
RULE("getex",          3, 0, getex)

RULE("restore",        4, TIME_RELATIVE, restore)
RULE("restore-asking", 4, TIME_RELATIVE, restore)
RULE("rename",         3, 0, rename_key)
RULE("renamenx",       3, 0, rename_key)
RULE("move",           3, 0, move)
RULE("copy",           3, 0, copy)

RULE("hpexpireat",     6, 0, hexpire)
RULE("hexpireat",      6, TIME_SECONDS, hexpire)
RULE("hpexpire",       6, TIME_RELATIVE, hexpire)
RULE("hexpire",        6, TIME_RELATIVE | TIME_SECONDS, hexpire)
RULE("hpersist",       5, 0, hpersist)
RULE("hgetex",         5, 0, hgetex)
RULE("hsetex",         6, 0, hsetex)
RULE("hincrby",        4, 0, hincrby)
RULE("hincrbyfloat",   4, 0, hincrby)

RULE("xadd",           5, 0, xadd)
RULE("xtrim",          4, 0, xadd)
RULE("xdelex",         5, 0, xdelex)

/* These change no value: only a cached count, an encoding, or what Ringcache has no place for. */
RULE("replconf",       1, 0, ignore)
RULE("pfcount",        1, 0, ignore)
RULE("pfdebug",        1, 0, ignore)
RULE("xcfgset",        1, 0, ignore)
RULE("xidmprecord",    1, 0, ignore)
