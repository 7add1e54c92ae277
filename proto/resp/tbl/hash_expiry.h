/* proto/resp/tbl/hash_expiry.h: the expiry of hash fields. commands.h explains the columns. */

/* The rows from HEXPIRE to HSETEX can give a field a deadline. */
RESP(HEXPIRE, "hexpire", HASH, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hexpire, RESP_ADDS, RW | UPDATE, 0,
    "key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    "Sets the TTL of fields in seconds.")
RESP(HEXPIREAT, "hexpireat", HASH, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hexpireat, RESP_ADDS, RW | UPDATE, 0,
    "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    "Sets the expiry of fields to a Unix time in seconds.")
RESP(HPEXPIRE, "hpexpire", HASH, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hpexpire, RESP_ADDS, RW | UPDATE, 0,
    "key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    "Sets the TTL of fields in milliseconds.")
RESP(HPEXPIREAT, "hpexpireat", HASH, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hpexpireat, RESP_ADDS, RW | UPDATE, 0,
    "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    "Sets the expiry of fields to a Unix time in milliseconds.")
RESP(HGETEX, "hgetex", HASH, -5, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, hgetex, RESP_ADDS, RW | ACCESS | UPDATE, 0,
    "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] FIELDS numfields field [field ...]",
    "Returns the values of fields, and sets or removes their expiry.")
RESP(HSETEX, "hsetex", HASH, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hsetex, RESP_ADDS, RW | UPDATE, 0,
    "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]",
    "Sets fields and their expiry.")

RESP(HEXPIRETIME, "hexpiretime", HASH, -5, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, hexpiretime, 0, RO | ACCESS, 0,
    "key FIELDS numfields field [field ...]", "Returns the expiry of fields as a Unix time in seconds.")
RESP(HGETDEL, "hgetdel", HASH, -5, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, hgetdel, RESP_POPS, RW | ACCESS | DELETE, 0,
    "key FIELDS numfields field [field ...]", "Returns the values of fields, and removes the fields.")
RESP(HPERSIST, "hpersist", HASH, -5, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hpersist, RESP_REMOVES, RW | UPDATE, 0,
    "key FIELDS numfields field [field ...]", "Removes the expiry of fields.")
RESP(HPEXPIRETIME, "hpexpiretime", HASH, -5, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, hpexpiretime, 0, RO | ACCESS, 0,
    "key FIELDS numfields field [field ...]", "Returns the expiry of fields as a Unix time in milliseconds.")
RESP(HPTTL, "hpttl", HASH, -5, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, hpttl, 0, RO | ACCESS, 0,
    "key FIELDS numfields field [field ...]", "Returns the TTL of fields in milliseconds.")
RESP(HTTL, "httl", HASH, -5, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, httl, 0, RO | ACCESS, 0,
    "key FIELDS numfields field [field ...]", "Returns the TTL of fields in seconds.")
