/* server/core/tbl/shortcuts.h: the ways in which a Redis command can skip work. A shortcut changes no
 * reply and no effect. See server/core/shortcut.h, and "Add a shortcut" in server/core/README.md.
 *
 * SHORTCUT(name, workload, test)
 *
 *	workload  the workload of bench/shortcuts on which it saves CPU time or syncs
 *	test      the file below t/ that tests it
 */
SHORTCUT(FAST, "GET", "resp/test_connection.c")
SHORTCUT(SHORT_MULTI, "MULTI with two SETs", "resp/test_short_multi.c")
SHORTCUT(RUN_AT_ONCE, "MSET of 10 keys", "resp/test_multi.c")
SHORTCUT(RUN_UNLOCKED, "EXISTS of 10 keys", "resp/test_multi.c")
SHORTCUT(PROGRAM_AT_ONCE, "SINTER", "types/test_zset.c")
SHORTCUT(LIST_AT_ONCE, "LMOVE", "types/test_list.c")
SHORTCUT(RUN_AHEAD, "A script with 10 commands", "resp/test_script_shortcuts.c")
SHORTCUT(SCRIPT_CONVOY, "A short script", "resp/test_scripts.c")
SHORTCUT(LOCK_AT_ONCE, "A short script, no pipeline", "resp/test_script_shortcuts.c")
SHORTCUT(WRITE_CONVOY, "200 durable MULTIs", "resp/shared_syncs.py")
SHORTCUT(LANES, "200 durable MULTIs, three hash tags", "resp/shared_syncs.py")
