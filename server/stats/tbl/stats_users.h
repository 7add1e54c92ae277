/* server/stats/tbl/stats_users.h: the statistics of a server with users, for `stats users` and `stats
 * cluster`. S is a struct logins_status, and DIGEST its digest as text. */
USERS_STAT(STAT_TEXT, users_mode, TEXT, "", slice_of_string(s.version > 0 ? "cluster" : "file"), "where the users come from: file or cluster")
USERS_STAT(STAT, users_version, GAUGE, "number", s.version, "version of the cluster's users; 0 with a users file")
USERS_STAT(STAT_TEXT, users_digest, TEXT, "", slice_of_string(digest), "checksum of the users; their order and comments do not count")
USERS_STAT(STAT, users_current, GAUGE, "number", s.is_current, "0 while clients are refused because the users may be outdated, otherwise 1")
USERS_STAT(STAT, users_sidecars_behind, GAUGE, "sidecars", s.sidecars_behind, "attached sidecars that do not use this version of the cluster's users")
