/* server/resp/types/geo/parse.c: the arguments of the geospatial commands. See geo.h. */
#include "proto/resp/double.h"
#include "server/resp/types/geo/geo.h"

#define OPTION_EFFORT 100u /* in units of structure.effort */

static bool
refuse(const struct resp_call *call, const char *text)
{
	resp_error(call->conn, "ERR %s", text);
	return false;
}

bool
geo_point_arg(const struct resp_call *call, uint32_t i, struct geo_point *p)
{
	if (!resp_parse_double(call->argv[i], &p->longitude) ||
	    !resp_parse_double(call->argv[i + 1], &p->latitude))
		return refuse(call, "value is not a valid float");
	if (geo_is_on_map(*p))
		return true;
	resp_error(
	    call->conn, "ERR invalid longitude,latitude pair %f,%f", p->longitude, p->latitude);
	return false;
}

bool
geo_unit_arg(const struct resp_call *call, uint32_t i, double *metres)
{
	static const struct {
		const char *name;
		double metres;
	} units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};

	for (size_t u = 0; u < sizeof(units) / sizeof(units[0]); u++)
		if (resp_word_is(call->argv[i], units[u].name)) {
			*metres = units[u].metres;
			return true;
		}
	return refuse(call, "unsupported unit provided. please use M, KM, FT, MI");
}

/* ---------------------------------------------------------------- the parts of a search
 *
 * Each takes its values from q->next on. The caller has checked that they exist. */

static bool
take_point(struct geo_query *q, struct collection *k)
{
	q->next += 2;
	return geo_point_arg(k->call, q->next - 2, &q->area.centre);
}

/* A missing key has an empty result, whatever the member. */
static bool
take_member(struct geo_query *q, struct collection *k)
{
	const struct zset_place place = zset_find(&k->s, k->call->argv[q->next++]);

	q->area.centre = geo_point_of(place.score);
	return place.found || !k->s.found ||
	    refuse(k->call, "could not decode requested zset member");
}

static bool
take_radius(struct geo_query *q, struct collection *k)
{
	double radius;

	if (!resp_parse_double(k->call->argv[q->next++], &radius))
		return refuse(k->call, "need numeric radius");
	if (radius < 0)
		return refuse(k->call, "radius cannot be negative");
	if (!geo_unit_arg(k->call, q->next++, &q->unit))
		return false;
	q->area.east = q->area.north = radius * q->unit;
	return true;
}

static bool
take_box(struct geo_query *q, struct collection *k)
{
	double width, height;

	if (!resp_parse_double(k->call->argv[q->next++], &width))
		return refuse(k->call, "need numeric width");
	if (!resp_parse_double(k->call->argv[q->next++], &height))
		return refuse(k->call, "need numeric height");
	if (width < 0 || height < 0)
		return refuse(k->call, "height or width cannot be negative");
	if (!geo_unit_arg(k->call, q->next++, &q->unit))
		return false;
	q->area.east = width * q->unit / 2;
	q->area.north = height * q->unit / 2;
	q->area.is_box = true;
	return true;
}

static bool
take_count(struct geo_query *q, struct collection *k)
{
	return resp_integer_arg(k->call, q->next++, &q->count) &&
	    (q->count > 0 || refuse(k->call, "COUNT must be > 0"));
}

/* The destination is a key of the call (proto/resp/keys.h). */
static bool
skip_key(struct geo_query *q, struct collection *k UNUSED)
{
	q->next++;
	return true;
}

/* ---------------------------------------------------------------- a search */

/* The kinds of commands. */
enum {
	RADIUS = 1u,
	RADIUS_STORE = 2u,
	SEARCH = 4u,
	SEARCH_STORE = 8u,
	SEARCHES = SEARCH | SEARCH_STORE,
	ALL = 15u,
};

static const struct search_option {
	const char *name;
	unsigned kinds, values;
	bool (*take)(struct geo_query *q, struct collection *k);
	unsigned sets, clears, excludes;
} options[] = {
    {"withdist", ALL, .sets = GEO_WITH_DISTANCE},
    {"withhash", ALL, .sets = GEO_WITH_SCORE},
    {"withcoord", ALL, .sets = GEO_WITH_POINT},
    {"asc", ALL, .sets = GEO_ASCENDING, .clears = GEO_DESCENDING},
    {"desc", ALL, .sets = GEO_DESCENDING, .clears = GEO_ASCENDING},
    {"count", ALL, 1, .take = take_count},
    {"any", ALL, .sets = GEO_ANY},
    {"frommember", SEARCHES, 1, take_member, GEO_FROM_MEMBER, .excludes = GEO_FROM_POINT},
    {"fromlonlat", SEARCHES, 2, take_point, GEO_FROM_POINT, .excludes = GEO_FROM_MEMBER},
    {"byradius", SEARCHES, 2, take_radius, GEO_BY_RADIUS, .excludes = GEO_BY_BOX},
    {"bybox", SEARCHES, 3, take_box, GEO_BY_BOX, .excludes = GEO_BY_RADIUS},
    {"store", RADIUS_STORE, 1, skip_key, .clears = GEO_STORES_DISTANCE},
    {"storedist", RADIUS_STORE, 1, skip_key, .sets = GEO_STORES_DISTANCE},
    {"storedist", SEARCH_STORE, .sets = GEO_STORES_DISTANCE},
};

static unsigned
kind_of(const struct geo_query *q)
{
	if (q->op == OP_RESP_GEOSEARCH || q->op == OP_RESP_GEOSEARCHSTORE)
		return q->stores ? SEARCH_STORE : SEARCH;
	return q->stores ? RADIUS_STORE : RADIUS;
}

static bool
take_option(struct geo_query *q, struct collection *k)
{
	const struct slice word = k->call->argv[q->next++];

	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		const struct search_option *o = &options[i];

		if (!(o->kinds & kind_of(q)) || !resp_word_is(word, o->name))
			continue;
		if (o->values > k->call->argc - q->next || (q->options & o->excludes))
			break;
		q->options = (q->options & ~o->clears) | o->sets;
		return o->take == NULL || o->take(q, k);
	}
	return refuse(k->call, "syntax error");
}

/* The words that GEORADIUS and GEORADIUSBYMEMBER require. Redis reads no radius of a missing key's
 * member. */
static bool
take_circle(struct geo_query *q, struct collection *k)
{
	q->options = GEO_BY_RADIUS | GEO_FROM_POINT;
	if (q->op == OP_RESP_GEORADIUS || q->op == OP_RESP_GEORADIUS_RO)
		return take_point(q, k) && take_radius(q, k);
	if (k->s.found)
		return take_member(q, k) && take_radius(q, k);
	q->next += 3;
	return true;
}

static bool
check(const struct geo_query *q, struct conn *c)
{
	if (q->stores && (q->options & GEO_WITH))
		resp_error(c,
		    "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
		    kind_of(q) == SEARCH_STORE ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
	else if (!(q->options & (GEO_FROM_MEMBER | GEO_FROM_POINT)))
		resp_error(c,
		    "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %.*s",
		    resp_shown(q->name), q->name.ptr);
	else if (!(q->options & (GEO_BY_RADIUS | GEO_BY_BOX)))
		resp_error(c, "ERR exactly one of BYRADIUS and BYBOX can be specified for %.*s",
		    resp_shown(q->name), q->name.ptr);
	else if ((q->options & GEO_ANY) && q->count == 0)
		resp_error(c, "ERR the ANY argument requires COUNT argument");
	else
		return true;
	return false;
}

bool
geo_query_parse(struct geo_query *q, struct collection *k)
{
	if (!k->is_resumed && !(kind_of(q) & SEARCHES) && !take_circle(q, k))
		return false;
	while (q->next < k->call->argc) {
		structure_spend(&k->s, OPTION_EFFORT);
		if (collection_pause(k) || !take_option(q, k))
			return false;
	}
	if (q->count > 0 && !(q->options & (GEO_ANY | GEO_DESCENDING)))
		q->options |= GEO_ASCENDING;
	return check(q, k->conn);
}
