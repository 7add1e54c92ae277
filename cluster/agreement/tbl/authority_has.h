/* cluster/agreement/tbl/authority_has.h: AUTHORITY_HAS(symbol, text): what stands as the map where an authority keeps it, once. */
AUTHORITY_HAS(UNKNOWN, "nothing is known yet")
AUTHORITY_HAS(OURS,    "the map of this cluster")
AUTHORITY_HAS(OLD,     "no map, or an old one")
AUTHORITY_HAS(GARBAGE, "something that is no map")
AUTHORITY_HAS(FOREIGN, "the map of another cluster")
