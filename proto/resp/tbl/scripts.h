/* proto/resp/tbl/scripts.h: Lua scripts. commands.h explains the columns. */
RESP(EVAL, "eval", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, eval,
    RESP_POPS, RW | ACCESS | UPDATE, 0,
    "script numkeys [key [key ...]] [arg [arg ...]]", "Runs a Lua script.")
RESP(EVAL_RO, "eval_ro", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_READ | RESP_PROGRAM, SCRIPT, OTHER, eval, 0, RO | ACCESS, 0,
    "script numkeys [key [key ...]] [arg [arg ...]]", "Runs a Lua script that may only read.")
RESP(EVALSHA, "evalsha", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM, SCRIPT, OTHER, eval,
    RESP_POPS, RW | ACCESS | UPDATE, 0,
    "sha1 numkeys [key [key ...]] [arg [arg ...]]", "Runs a script that any node has cached.")
RESP(EVALSHA_RO, "evalsha_ro", SCRIPTING, -3, 3, RESP_NUMKEYS, 1, CMD_READ | RESP_PROGRAM, SCRIPT, OTHER, eval, 0, RO | ACCESS, 0,
    "sha1 numkeys [key [key ...]] [arg [arg ...]]", "Runs a cached script that may only read.")
RESP(SCRIPT, "script", SCRIPTING, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Commands about the scripts of all nodes.")
RESP(SCRIPT_EXISTS, "script|exists", SCRIPTING, -3, 0, 0, 0, 0, SCRIPT, OTHER, script_find, 0, 0, 0,
    "sha1 [sha1 ...]", "Reports which scripts are cached.")
RESP(SCRIPT_FLUSH, "script|flush", SCRIPTING, -2, 0, 0, 0, 0, SCRIPT, OTHER, script_flush, 0, 0, 0,
    "[ASYNC|SYNC]", "Empties the script cache.")
RESP(SCRIPT_HELP, "script|help", SCRIPTING, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, TRAIT_FOR_SCRIPTS,
    "", "Lists the subcommands.")
RESP(SCRIPT_KILL, "script|kill", SCRIPTING, -2, 0, 0, 0, CMD_ADMIN, ADMINISTER, OTHER, script_kill, 0, 0, 0,
    "[FORCE]", "Stops the scripts that have run for 100 ms without writing; with FORCE, also the others.")
RESP(SCRIPT_LOAD, "script|load", SCRIPTING, 3, 0, 0, 0, RESP_PROGRAM, SCRIPT, OTHER, script_load, 0, 0, 0,
    "script", "Caches a script, and returns its SHA-1.")
RESP(SCRIPT_SHOW, "script|show", SCRIPTING, 3, 0, 0, 0, 0, SCRIPT, OTHER, script_find, 0, 0, 0,
    "sha1", "Returns the text of a cached script.")
RESP(SHARE_SCRIPT, "share_script", SCRIPTING, 2, 0, 0, 0, RESP_INTERNAL, SCRIPT, OTHER, share_script, 0, 0, 0,
    "script", "Sends a script that compiles to all nodes.")
