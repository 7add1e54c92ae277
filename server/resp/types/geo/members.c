/* server/resp/types/geo/members.c: the geospatial commands that name their members. */
#include <math.h>

#include "proto/resp/number.h"
#include "server/resp/types/geo/geo.h"

/* ---------------------------------------------------------------- parts of replies */

/* Unlike a score, a coordinate has up to 17 decimals. */
static void
reply_degrees(struct conn *c, double degrees)
{
	char text[1 + RESP_FLOAT_MAX];
	const size_t len = (size_t)(resp_format_float(text + 1, (long double)degrees) - text);

	if (!resp_is_3(c)) {
		resp_bulk(c, slice_of(text + 1, len - 1));
		return;
	}
	text[0] = ',';
	resp_raw(c, slice_of(text, len));
	resp_raw(c, SLICE_LITERAL("\r\n"));
}

void
geo_reply_point(struct collection *k, struct geo_point p)
{
	resp_array(k->conn, 2);
	reply_degrees(k->conn, p.longitude);
	reply_degrees(k->conn, p.latitude);
	structure_spend(&k->s, GEO_PRINT_EFFORT);
}

/* A string with four decimals, in RESP3 too. */
void
geo_reply_distance(struct collection *k, double distance)
{
	const int64_t parts = llrint(distance * 10000);
	char text[2 * RESP_INTEGER_MAX];
	char *point = resp_format_integer(text, parts / 10000);
	const char *end = resp_format_integer(point, 10000 + parts % 10000);

	*point = '.'; /* in place of the 1 that has kept the zeros */
	resp_bulk(k->conn, slice_of(text, (size_t)(end - text)));
	structure_spend(&k->s, GEO_DISTANCE_EFFORT);
}

/* ---------------------------------------------------------------- GEOADD */

struct addition {
	bool only_new, only_old, counts_changes;
	uint32_t next, counted;
};

static void
add_body(struct collection *k, void *state)
{
	struct addition *a = state;

	for (; a->next < k->call->argc; a->next += 3) {
		const struct slice member = k->call->argv[a->next + 2];
		struct zset_place place;
		struct geo_point p;
		double score;

		if (collection_pause_writes(k, true) || !geo_point_arg(k->call, a->next, &p))
			return;
		score = geo_score_of(p);
		place = zset_find(&k->s, member);
		if (place.found ? a->only_new || !islessgreater(score, place.score) : a->only_old)
			continue;
		zset_put_at(&k->s, place, member, score);
		a->counted += !place.found || a->counts_changes;
	}
	resp_integer(k->conn, a->counted);
}

void
resp_exec_geoadd(const struct resp_call *call)
{
	struct addition a = {.next = 2};
	struct geo_point p;

	for (; a.next < call->argc; a.next++) {
		if (resp_word_is(call->argv[a.next], "nx"))
			a.only_new = true;
		else if (resp_word_is(call->argv[a.next], "xx"))
			a.only_old = true;
		else if (resp_word_is(call->argv[a.next], "ch"))
			a.counts_changes = true;
		else
			break;
	}
	if (a.next == call->argc || (call->argc - a.next) % 3 != 0 || (a.only_new && a.only_old)) {
		resp_syntax_error(call->conn);
		return;
	}
	for (uint32_t i = a.next; i < call->argc; i += 3)
		if (!geo_point_arg(call, i, &p))
			return;
	collection_write(call, STORE_ZSET, NOTIFY_ZADD, add_body, &a, sizeof(a));
}

/* ---------------------------------------------------------------- GEOPOS, GEOHASH and GEODIST */

static void
positions_body(struct collection *k, void *state)
{
	const bool as_hash = k->call->cmd->op == OP_RESP_GEOHASH;
	uint32_t *next = state;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - *next);
	while (*next < k->call->argc && !collection_pause(k)) {
		const struct zset_place place = zset_find(&k->s, k->call->argv[(*next)++]);
		char hash[GEO_HASH_LEN];

		if (!place.found) {
			(as_hash ? resp_null : resp_null_array)(k->conn);
		} else if (as_hash) {
			geo_hash_of(geo_point_of(place.score), hash);
			resp_bulk(k->conn, slice_of(hash, sizeof(hash)));
		} else {
			geo_reply_point(k, geo_point_of(place.score));
		}
	}
}

void
resp_exec_geopos(const struct resp_call *call)
{
	const uint32_t next = 2;

	collection_read(call, STORE_ZSET, positions_body, &next, sizeof(next));
}

static void
distance_body(struct collection *k, void *state)
{
	const struct zset_place a = zset_find(&k->s, k->call->argv[2]);
	const struct zset_place b = zset_find(&k->s, k->call->argv[3]);
	const double *unit = state;

	if (a.found && b.found)
		geo_reply_distance(
		    k, geo_distance(geo_point_of(a.score), geo_point_of(b.score)) / *unit);
	else
		resp_null(k->conn);
}

void
resp_exec_geodist(const struct resp_call *call)
{
	double unit = 1;

	if (call->argc > 5)
		resp_syntax_error(call->conn);
	else if (call->argc == 4 || geo_unit_arg(call, 4, &unit))
		collection_read(call, STORE_ZSET, distance_body, &unit, sizeof(unit));
}
