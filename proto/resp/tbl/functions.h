/* proto/resp/tbl/functions.h: libraries of Lua functions. commands.h explains the columns. */
RESP(FCALL, "fcall", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, eval,
    RESP_POPS, RW | ACCESS | UPDATE, 0,
    "function numkeys [key [key ...]] [arg [arg ...]]", "Calls a function of a loaded library.")
RESP(FCALL_RO, "fcall_ro", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_READ | RESP_PROGRAM, SCRIPT, OTHER, eval, 0, RO | ACCESS, 0,
    "function numkeys [key [key ...]] [arg [arg ...]]", "Calls a function that has the flag no-writes.")
RESP(FUNCTION, "function", SCRIPTING, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about the libraries of all nodes.")
RESP(FUNCTION_DELETE, "function|delete", SCRIPTING, 3, 0, 0, 0, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, function_delete,
    RESP_ADDS, 0, 0,
    "library-name", "Deletes a library.")
RESP(FUNCTION_DUMP, "function|dump", SCRIPTING, 2, 0, 0, 0, RESP_PROGRAM, SCRIPT, OTHER, function_dump, 0, 0, 0,
    "", "Returns all libraries in Redis' format.")
RESP(FUNCTION_FLUSH, "function|flush", SCRIPTING, -2, 0, 0, 0, RESP_PROGRAM, SCRIPT, OTHER, function_flush, 0, 0, 0,
    "[ASYNC | SYNC]", "Deletes all libraries.")
RESP(FUNCTION_HELP, "function|help", SCRIPTING, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(FUNCTION_KILL, "function|kill", SCRIPTING, -2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, function_kill, 0, 0, 0,
    "[FORCE]", "Stops the functions that have run for 100 ms without writing; with FORCE, also the others.")
RESP(FUNCTION_LIST, "function|list", SCRIPTING, -2, 0, 0, 0, RESP_PROGRAM, SCRIPT, OTHER, function_list, 0, 0, 0,
    "[LIBRARYNAME pattern] [WITHCODE]", "Lists the libraries and their functions.")
RESP(FUNCTION_LOAD, "function|load", SCRIPTING, -3, 0, 0, 0, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, function_load,
    RESP_ADDS, 0, 0,
    "[REPLACE] function-code", "Loads a library on all nodes, and returns its name.")
RESP(FUNCTION_RESTORE, "function|restore", SCRIPTING, -3, 0, 0, 0, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, function_restore,
    RESP_ADDS, 0, 0,
    "serialized-value [FLUSH | APPEND | REPLACE]", "Loads the libraries of a FUNCTION DUMP.")
RESP(FUNCTION_STATS, "function|stats", SCRIPTING, 2, 0, 0, 0, 0, SCRIPT, OTHER, function_stats, 0, 0, 0,
    "", "Shows the function that has run longest on any node, and counts the libraries.")
RESP(FETCH_FUNCTIONS, "fetch_functions", SCRIPTING, 1, 0, 0, 0, RESP_INTERNAL, SCRIPT, OTHER, fetch_functions, 0, 0, 0,
    "", "Gets the latest libraries from the other nodes.")
RESP(SHARE_FUNCTIONS, "share_functions", SCRIPTING, 1, 0, 0, 0, RESP_INTERNAL, SCRIPT, OTHER, share_functions, 0, 0, 0,
    "", "Waits until all primaries have the latest libraries.")
