/* proto/resp/tbl/sort.h: SORT and SORT_RO. commands.h explains the columns. */
RESP(SORT, "sort", GENERIC, -2, 1, RESP_STORE_OPTION, 1, CMD_WRITE | RESP_PROGRAM, READ_WRITE, OTHER, sort,
    RESP_ADDS, RO | ACCESS | THEN(OW | UPDATE), 0,
    "key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]",
    "Sorts a list, set or sorted set, and returns or stores the result.")
RESP(SORT_RO, "sort_ro", GENERIC, -2, 1, 1, 1, CMD_READ | RESP_PROGRAM, READ, OTHER, sort, 0, RO | ACCESS, 0,
    "key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]",
    "Like SORT, but without STORE.")

/* See server/resp/types/sort/source.c. */
RESP(SORT_ELEMENTS, "_elements", GENERIC, 4, 1, 1, 1, CMD_READ | RESP_INTERNAL, READ, OTHER, sort_elements, 0, RO | ACCESS, 0,
    "key rank count", "Returns the type, the length and some elements of a list, set or sorted set.")
RESP(LOOKUP, "_lookup", GENERIC, -3, 1, -1, 2, CMD_READ | RESP_INTERNAL, READ, GET_HIT, lookup, 0, RO | ACCESS, 0,
    "key field [key field ...]", "Returns fields of hashes, or strings where the field is empty.")
