/* cluster/tbl/shardings.h: SHARDING(symbol, name): how clients spread keys over a pool, apart from
 * the kinds of ring_kinds.h. doc/migration.md lists the clients. */
SHARDING(MODULA,           "modula")
SHARDING(PYTHON_MEMCACHED, "python-memcached")
SHARDING(PERL,             "perl")
SHARDING(GOMEMCACHE,       "gomemcache")
SHARDING(PYMEMCACHE,       "pymemcache")
SHARDING(DALLI,            "dalli")
