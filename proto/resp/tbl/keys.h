/* proto/resp/tbl/keys.h: commands on keys and their expiry. commands.h explains the columns. */
RESP(DEL, "del", GENERIC, -2, 1, -1, 1, CMD_WRITE, WRITE, DELETE, del,
    RESP_REMOVES, RM | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES | TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key [key ...]", "Deletes keys, and returns how many existed.")
RESP(DUMP, "dump", GENERIC, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, dump, 0, RO | ACCESS, 0,
    "key", "Returns a value in the format of RESTORE.")
RESP(EXISTS, "exists", GENERIC, -2, 1, -1, 1, CMD_READ | RESP_FAST, READ, OTHER, exists, 0, RO, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key [key ...]", "Returns how many of the keys exist.")
RESP(EXPIRE, "expire", GENERIC, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, TOUCH, expire,
    RESP_REMOVES, RW | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING | TRAIT_COPIES_STRING,
    "key seconds [NX | XX | GT | LT]", "Lets a key expire after some seconds.")
RESP(EXPIREAT, "expireat", GENERIC, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, TOUCH, expireat,
    RESP_REMOVES, RW | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING | TRAIT_COPIES_STRING,
    "key unix-seconds [NX | XX | GT | LT]", "Lets a key expire at a Unix time in seconds.")
RESP(EXPIRETIME, "expiretime", GENERIC, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, expiretime,
    0, RO | ACCESS, TRAIT_SKIPS_VALUE,
    "key", "Returns a key's expiry as a Unix time in seconds.")
RESP(OBJECT, "object", GENERIC, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Describes a key.")
RESP(OBJECT_ENCODING, "object|encoding", GENERIC, 3, 2, 2, 1, CMD_READ, READ, OTHER, object_encoding, 0, RO, 0,
    "key", "Returns the name that Redis has for the value's form.")
RESP(OBJECT_FREQ, "object|freq", GENERIC, 3, 2, 2, 1, CMD_READ, READ, OTHER, object_freq, 0, RO, 0,
    "key", "Returns a key's logarithmic access counter, with any eviction policy.")
RESP(OBJECT_HELP, "object|help", GENERIC, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(OBJECT_IDLETIME, "object|idletime", GENERIC, 3, 2, 2, 1, CMD_READ, READ, OTHER, object_idletime, 0, RO, 0,
    "key", "Returns the seconds since a key was last read or written.")
RESP(OBJECT_REFCOUNT, "object|refcount", GENERIC, 3, 2, 2, 1, CMD_READ, READ, OTHER, object_refcount, 0, RO, 0,
    "key", "Returns 1 if the key exists.")
RESP(PERSIST, "persist", GENERIC, 2, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, TOUCH, persist,
    RESP_REMOVES, RW | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING | TRAIT_COPIES_STRING | TRAIT_SKIPS_VALUE,
    "key", "Removes a key's expiry.")
RESP(PEXPIRE, "pexpire", GENERIC, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, TOUCH, pexpire,
    RESP_REMOVES, RW | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING | TRAIT_COPIES_STRING,
    "key milliseconds [NX | XX | GT | LT]", "Lets a key expire after some milliseconds.")
RESP(PEXPIREAT, "pexpireat", GENERIC, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, TOUCH, pexpireat,
    RESP_REMOVES, RW | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING | TRAIT_COPIES_STRING,
    "key unix-milliseconds [NX | XX | GT | LT]", "Lets a key expire at a Unix time in milliseconds.")
RESP(PEXPIRETIME, "pexpiretime", GENERIC, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, pexpiretime,
    0, RO | ACCESS, TRAIT_SKIPS_VALUE,
    "key", "Returns a key's expiry as a Unix time in milliseconds.")
RESP(PTTL, "pttl", GENERIC, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, pttl,
    0, RO | ACCESS, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key", "Returns the milliseconds until a key expires.")
RESP(RESTORE, "restore", GENERIC, -4, 1, 1, 1, CMD_WRITE, WRITE, SET, restore, RESP_ADDS, OW | UPDATE, TRAIT_INFLATES,
    "key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
    "Stores a value from the output of DUMP, also of Redis or Valkey.")
RESP(TOUCH, "touch", GENERIC, -2, 1, -1, 1, CMD_READ | RESP_FAST, READ, OTHER, touch, 0, RO, TRAIT_SKIPS_VALUE,
    "key [key ...]", "Counts a read of the keys for eviction, and returns how many exist.")
RESP(TTL, "ttl", GENERIC, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, ttl, 0, RO | ACCESS, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key", "Returns the seconds until a key expires.")
RESP(TYPE, "type", GENERIC, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, type, 0, RO, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key", "Returns a key's type, or none if the key does not exist.")
RESP(UNLINK, "unlink", GENERIC, -2, 1, -1, 1, CMD_WRITE | RESP_FAST, WRITE, DELETE, del,
    RESP_REMOVES, RM | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES | TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key [key ...]", "The same as DEL.")

RESP(COPY, "copy", GENERIC, -3, 1, 2, 1, CMD_WRITE | RESP_NAMES_DB, READ_WRITE, SET, copy,
    RESP_ADDS, RO | ACCESS | THEN(OW | UPDATE), TRAIT_GATHERED | TRAIT_WRITES_ONE_KEY,
    "source destination [DB database] [REPLACE]", "Copies a value and its expiry to another key.")
RESP(MOVE, "move", GENERIC, 3, 1, 1, 1, CMD_WRITE | RESP_NAMES_DB | RESP_FAST, READ_WRITE, SET, move,
    RESP_MOVES, RW | ACCESS | UPDATE, TRAIT_GATHERED,
    "key database", "Moves a key to another database.")
RESP(RENAME, "rename", GENERIC, 3, 1, 2, 1, CMD_WRITE, READ_WRITE, SET, rename,
    RESP_MOVES, RW | ACCESS | DELETE | THEN(OW | UPDATE), TRAIT_GATHERED,
    "key newkey", "Renames a key, and replaces the destination.")
RESP(RENAMENX, "renamenx", GENERIC, 3, 1, 2, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, renamenx,
    RESP_MOVES, RW | ACCESS | DELETE | THEN(OW | INSERT), TRAIT_GATHERED,
    "key newkey", "Renames a key if the destination does not exist.")

/* See server/resp/types/transfer.h. */
RESP(TRANSFER_PUT, "_put", GENERIC, 4, 1, 1, 1, CMD_WRITE | RESP_INTERNAL, WRITE, SET, transfer_put, RESP_ADDS, OW | UPDATE, 0,
    "key head entries", "Adds entries to a new structure, and stores it with the last ones.")
