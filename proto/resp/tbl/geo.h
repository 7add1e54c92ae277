/* proto/resp/tbl/geo.h: geospatial indexes. commands.h explains the columns. */
RESP(GEOADD, "geoadd", GEO, -5, 1, 1, 1, CMD_WRITE, WRITE, SET, geoadd, RESP_ADDS, RW | UPDATE, 0,
    "key [NX|XX] [CH] longitude latitude member [longitude latitude member ...]",
    "Adds members with their positions to a sorted set.")
RESP(GEODIST, "geodist", GEO, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, geodist, 0, RO | ACCESS, 0,
    "key member1 member2 [M|KM|FT|MI]", "Returns the distance between two members.")
RESP(GEOHASH, "geohash", GEO, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, geopos, 0, RO | ACCESS, 0,
    "key [member ...]", "Returns the positions of members as standard geohashes.")
RESP(GEOPOS, "geopos", GEO, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, geopos, 0, RO | ACCESS, 0,
    "key [member ...]", "Returns the longitudes and latitudes of members.")
RESP(GEORADIUS, "georadius", GEO, -6, 1, RESP_STORE_OPTION, 1,
    CMD_WRITE | RESP_PROGRAM, READ_WRITE, GET_HIT, geosearch, RESP_ADDS, RO | ACCESS | THEN(OW | UPDATE), 0,
    "key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
    "[COUNT count [ANY]] [ASC|DESC] [STORE key | STOREDIST key]",
    "Returns or stores the members within a radius of a position.")
RESP(GEORADIUS_RO, "georadius_ro", GEO, -6, 1, 1, 1, CMD_READ, READ, GET_HIT, geosearch, 0, RO | ACCESS, 0,
    "key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
    "[COUNT count [ANY]] [ASC|DESC]",
    "Returns the members within a radius of a position.")
RESP(GEORADIUSBYMEMBER, "georadiusbymember", GEO, -5, 1, RESP_STORE_OPTION, 1,
    CMD_WRITE | RESP_PROGRAM, READ_WRITE, GET_HIT, geosearch, RESP_ADDS, RO | ACCESS | THEN(OW | UPDATE), 0,
    "key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
    "[COUNT count [ANY]] [ASC|DESC] [STORE key | STOREDIST key]",
    "Returns or stores the members within a radius of a member.")
RESP(GEORADIUSBYMEMBER_RO, "georadiusbymember_ro", GEO, -5, 1, 1, 1,
    CMD_READ, READ, GET_HIT, geosearch, 0, RO | ACCESS, 0,
    "key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
    "[COUNT count [ANY]] [ASC|DESC]",
    "Returns the members within a radius of a member.")
RESP(GEOSEARCH, "geosearch", GEO, -7, 1, 1, 1, CMD_READ, READ, GET_HIT, geosearch, 0, RO | ACCESS, 0,
    "key <FROMMEMBER member | FROMLONLAT longitude latitude> "
    "<BYRADIUS radius unit | BYBOX width height unit> [ASC|DESC] [COUNT count [ANY]] "
    "[WITHCOORD] [WITHDIST] [WITHHASH]",
    "Returns the members within a circle or a box. The unit is M, KM, FT or MI.")
RESP(GEOSEARCHSTORE, "geosearchstore", GEO, -8, 1, 2, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, geosearch, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination source <FROMMEMBER member | FROMLONLAT longitude latitude> "
    "<BYRADIUS radius unit | BYBOX width height unit> [ASC|DESC] [COUNT count [ANY]] [STOREDIST]",
    "Stores the members within a circle or a box, with their positions or their distances.")
RESP(GEOFIND, "_geofind", GEO, -6, 1, 1, 1, CMD_READ | RESP_INTERNAL, READ, GET_HIT, geofind, 0, RO | ACCESS, 0,
    "key command argument [argument ...]", "Returns the members that a search is to store.")
