/* ringctl/tbl/differences.h: what `ringctl verify` can find. The names appear in its JSON output.
 *
 * DIFFERENCE(symbol, name, text). A key gets the first of type to expiry that applies.
 */
DIFFERENCE(MISSING,      "missing",      "missing in the cluster")
DIFFERENCE(EXTRA,        "extra",        "only in the cluster")
DIFFERENCE(TYPE,         "type",         "with another type")
DIFFERENCE(VALUE,        "value",        "with another value")
DIFFERENCE(FIELD_EXPIRY, "field_expiry", "with another expiry of a field")
DIFFERENCE(GROUPS,       "groups",       "with other groups, consumers or pending entries")
DIFFERENCE(FLAGS,        "flags",        "with other flags")
DIFFERENCE(EXPIRY,       "expiry",       "with another expiry")
DIFFERENCE(CHANGING,     "changing",     "written on both sides and never seen equal; stop the writers and verify again")
DIFFERENCE(UNREADABLE,   "unreadable",   "not compared: the key cannot be read, or Ringcache cannot hold it")
