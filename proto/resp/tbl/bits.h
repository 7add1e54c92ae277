/* proto/resp/tbl/bits.h: bit operations on strings. commands.h explains the columns. */
RESP(BITCOUNT, "bitcount", BITMAP, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, bitcount, 0, RO | ACCESS, 0,
    "key [start [end [BYTE | BIT]]]", "Counts the bits that are set.")
RESP(BITFIELD, "bitfield", BITMAP, -2, 1, 1, 1, CMD_WRITE, READ_WRITE, SET, bitfield,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_INFLATES,
    "key [GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | OVERFLOW mode ...]",
    "Reads and changes integers of any width in a string. The mode is WRAP, SAT or FAIL.")
RESP(BITFIELD_RO, "bitfield_ro", BITMAP, -2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, bitfield, 0, RO | ACCESS, 0,
    "key [GET encoding offset ...]", "Reads integers of any width in a string.")
RESP(BITOP, "bitop", BITMAP, -4, 2, -1, 1, CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, bitop,
    RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "operation destination key [key ...]",
    "Stores the AND, OR or XOR of strings, or the NOT of one.")
RESP(BITPOS, "bitpos", BITMAP, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, bitpos, 0, RO | ACCESS, 0,
    "key bit [start [end [BYTE | BIT]]]", "Finds the first bit that is 1, or 0.")
RESP(GETBIT, "getbit", BITMAP, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, getbit, 0, RO | ACCESS, TRAIT_BOUNDED,
    "key offset", "Returns one bit of a string.")
RESP(SETBIT, "setbit", BITMAP, 4, 1, 1, 1, CMD_WRITE, READ_WRITE, SET, setbit, RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_INFLATES,
    "key offset value", "Sets one bit of a string, and returns its previous value.")
