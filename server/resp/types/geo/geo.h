/* server/resp/types/geo/geo.h: what the geospatial commands share: arguments and parts of replies. */
#ifndef SERVER_RESP_TYPES_GEO_GEO_H
#define SERVER_RESP_TYPES_GEO_GEO_H

#include "server/resp/types/collection.h"
#include "server/resp/types/geo/earth.h"
#include "server/resp/types/zset/zset.h"

/* In units of structure.effort. */
#define GEO_POINT_EFFORT    25u
#define GEO_DISTANCE_EFFORT 50u
#define GEO_PRINT_EFFORT    200u

enum {
	GEO_WITH_DISTANCE = 1u,
	GEO_WITH_SCORE = 2u,
	GEO_WITH_POINT = 4u,
	GEO_WITH = 7u,
	GEO_ANY = 8u,
	GEO_ASCENDING = 16u,
	GEO_DESCENDING = 32u,
	GEO_STORES_DISTANCE = 64u,
	GEO_FROM_MEMBER = 128u,
	GEO_FROM_POINT = 256u,
	GEO_BY_RADIUS = 512u,
	GEO_BY_BOX = 1024u,
};

/* A search. The caller sets the first four fields, and zeroes the others. */
struct geo_query {
	unsigned op;       /* of the client's command */
	struct slice name; /* of that command, as the client has written it */
	uint32_t next;     /* the index of the first word after the source key */
	bool stores;

	unsigned options;
	struct geo_area area;
	double unit;   /* in metres */
	int64_t count; /* 0 = all */
};

/* ---------------------------------------------------------------- parse.c
 *
 * These return false if they have replied with an error. */

/* Parses the two words from I on. */
bool geo_point_arg(const struct resp_call *call, uint32_t i, struct geo_point *p);
bool geo_unit_arg(const struct resp_call *call, uint32_t i, double *metres);

/* Parses the words of k->call, and looks up a member that they name. It also returns false if the
 * body has to pause, and goes on in the next call. */
bool geo_query_parse(struct geo_query *q, struct collection *k);

/* ---------------------------------------------------------------- members.c */

void geo_reply_point(struct collection *k, struct geo_point p);
void geo_reply_distance(struct collection *k, double distance);

/* ---------------------------------------------------------------- search.c */

struct algebra;

/* Searches key number SOURCE of a program that runs at once, and makes the hits the result of A. False
 * if it has replied with an error. */
bool geo_collect(struct algebra *a, uint32_t source);

/* ---------------------------------------------------------------- store.c */

/* The executor of a search with a destination. */
void geo_store(const struct resp_call *call);

#endif
