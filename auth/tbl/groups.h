/* auth/tbl/groups.h: the groups of commands that the file of --users grants, once.
 *
 * GROUP(symbol, name, of_keys, text): OF_KEYS where prefixes of keys can bound it; the others are about all keys.
 */
GROUP(READ,       "read",       true,  "look items up")
GROUP(WRITE,      "write",      true,  "store, change and remove items")
GROUP(FLUSH,      "flush",      true,  "remove all items, or those with a prefix")
GROUP(DUMP,       "dump",       false, "list keys")
GROUP(WATCH,      "watch",      false, "follow what others do")
GROUP(ADMINISTER, "administer", true,  "change the server and its cluster")
GROUP(SCRIPT,     "script",     true,  "run Lua scripts")
GROUP(FOLLOW,     "follow",     true,  "read the changes of shared pools, as another region does")
