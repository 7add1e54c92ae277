/* server/resp/types/geo/earth.c: see earth.h. */
#include "server/resp/types/geo/earth.h"

#include <math.h>
#include <stdint.h>

#include "base/assert.h"

#define LONGITUDE_MAX 180.0
#define LATITUDE_MAX  85.05112878    /* of the Web Mercator projection */
#define EARTH_RADIUS  6372797.560856 /* metres */
#define HALF_EQUATOR  20037726.37
#define DEGREE        (M_PI / 180)

/* A grid has 2^bits cells on each axis. */
#define FINEST_BITS 26u

/* ---------------------------------------------------------------- the grid */

/* The cell of DEGREES on an axis from -MAX to MAX. As in Redis, MAX lies beyond the last cell. */
static uint32_t
cell_at(double degrees, double max, unsigned bits)
{
	return (uint32_t)((degrees + max) / (2 * max) * (double)(1u << bits));
}

/* Where CELL begins. */
static double
edge_of(uint32_t cell, double max, unsigned bits)
{
	return -max + cell / (double)(1u << bits) * (2 * max);
}

static double
middle_of(uint32_t cell, double max)
{
	const double middle =
	    (edge_of(cell, max, FINEST_BITS) + edge_of(cell + 1, max, FINEST_BITS)) / 2;

	return middle < max ? middle : max;
}

/* Mask I has groups of 2^I ones and as many zeros. */
static const uint64_t masks[] = {UINT64_C(0x5555555555555555), UINT64_C(0x3333333333333333),
    UINT64_C(0x0f0f0f0f0f0f0f0f), UINT64_C(0x00ff00ff00ff00ff), UINT64_C(0x0000ffff0000ffff),
    UINT64_C(0x00000000ffffffff)};

/* Moves bit I to bit 2 I, and back. */
static uint64_t
spread(uint64_t bits)
{
#pragma GCC unroll 5
	for (int i = 4; i >= 0; i--)
		bits = (bits | bits << (1u << i)) & masks[i];
	return bits;
}

static uint32_t
gather(uint64_t bits)
{
	bits &= masks[0];
#pragma GCC unroll 5
	for (unsigned i = 0; i < 5; i++)
		bits = (bits | bits >> (1u << i)) & masks[i + 1];
	return (uint32_t)bits;
}

static uint64_t
interleave(uint32_t column, uint32_t row)
{
	return spread(column) << 1 | spread(row);
}

static uint64_t
code_of(struct geo_point p, double latitude_max)
{
	ASSERT(geo_is_on_map(p));
	return interleave(cell_at(p.longitude, LONGITUDE_MAX, FINEST_BITS),
	    cell_at(p.latitude, latitude_max, FINEST_BITS));
}

bool
geo_is_on_map(struct geo_point p)
{
	return fabs(p.longitude) <= LONGITUDE_MAX && fabs(p.latitude) <= LATITUDE_MAX;
}

double
geo_score_of(struct geo_point p)
{
	return (double)code_of(p, LATITUDE_MAX);
}

struct geo_point
geo_point_of(double score)
{
	const uint64_t code = fabs(score) < 0x1p63 ? (uint64_t)(int64_t)score : 0;

	return (struct geo_point){
	    middle_of(gather(code >> 1), LONGITUDE_MAX), middle_of(gather(code), LATITUDE_MAX)};
}

/* Ten digits take 50 of the 52 bits. Redis' last digit is always 0. */
void
geo_hash_of(struct geo_point p, char hash[GEO_HASH_LEN])
{
	static const char digits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
	const uint64_t code = code_of(p, 90);

	for (unsigned i = 0; i < GEO_HASH_LEN - 1; i++)
		hash[i] = digits[code >> (2 * FINEST_BITS - 5 * (i + 1)) & 31];
	hash[GEO_HASH_LEN - 1] = '0';
}

/* ---------------------------------------------------------------- distances */

static double
distance_north(struct geo_point a, struct geo_point b)
{
	return EARTH_RADIUS * fabs(b.latitude * DEGREE - a.latitude * DEGREE);
}

/* The haversine formula. COSINE is that of A's latitude. */
static double
distance_from(struct geo_point a, double cosine, struct geo_point b)
{
	const double across = sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
	double along, h;

	if (fpclassify(across) == FP_ZERO)
		return distance_north(a, b);
	along = sin((b.latitude * DEGREE - a.latitude * DEGREE) / 2);
	h = along * along + cosine * cos(b.latitude * DEGREE) * across * across;
	return 2 * EARTH_RADIUS * asin(sqrt(h < 1 ? h : 1));
}

double
geo_distance(struct geo_point a, struct geo_point b)
{
	return distance_from(a, cos(a.latitude * DEGREE), b);
}

/* ---------------------------------------------------------------- testing points */

/* Far more than the relative error of any calculation here. */
#define MARGIN 1e-9

/* Towards the antipode, the haversine hardly grows with the distance. */
struct geo_filter
geo_filter_of(const struct geo_area *area)
{
	const double latitude = area->centre.latitude * DEGREE;
	const double half_angle = area->east / (2 * EARTH_RADIUS);
	struct geo_filter filter = {*area, cos(latitude), sin(latitude), 0, (double)INFINITY};

	if (half_angle < 1) {
		const double haversine = sin(half_angle) * sin(half_angle);

		filter.within = haversine * (1 - MARGIN);
		filter.without = haversine * (1 + MARGIN);
	}
	return filter;
}

double
geo_filter_distance(const struct geo_filter *filter, struct geo_point p)
{
	return distance_from(filter->area.centre, filter->cosine, p);
}

struct bounds {
	double low, high;
};

/* This and the next function cut a Taylor series short. Of the squared sine of half of ANGLE. */
static struct bounds
haversine_bounds(double angle)
{
	const double square = angle * angle / 4;

	return (struct bounds){square < 3 ? square * (1 - square / 3) : 0, square};
}

/* Of the cosine of the latitude that is NORTH radians from the centre. It is positive. */
static struct bounds
cosine_bounds(const struct geo_filter *filter, double north)
{
	const double middle = filter->cosine - filter->sine * north, error = north * north / 2;

	return (struct bounds){middle > error ? middle - error : 0, middle + error};
}

/* Bounds of the haversine decide for all points but those near the edge, without trigonometry. The
 * width of a box is measured at the latitude of P. */
bool
geo_filter_passes(const struct geo_filter *filter, struct geo_point p)
{
	const struct geo_area *area = &filter->area;
	const double north = p.latitude * DEGREE - area->centre.latitude * DEGREE;
	const double east = p.longitude * DEGREE - area->centre.longitude * DEGREE;
	const struct bounds across = haversine_bounds(east), here = cosine_bounds(filter, north);
	struct bounds along = {0, 0}, there = here;

	if (area->is_box && distance_north(p, area->centre) > area->north)
		return false;
	if (!area->is_box) {
		along = haversine_bounds(north);
		there = (struct bounds){filter->cosine, filter->cosine};
	}
	if (along.high + there.high * here.high * across.high < filter->within)
		return true;
	if (along.low + there.low * here.low * across.low > filter->without)
		return false;
	if (!area->is_box)
		return geo_filter_distance(filter, p) <= area->east;
	return geo_distance(p, (struct geo_point){area->centre.longitude, p.latitude}) <=
	    area->east;
}

/* ---------------------------------------------------------------- covering an area */

/* One axis of an area, and the cell of its centre. */
struct axis {
	double max, centre, reach; /* degrees */
	uint32_t cell;
	unsigned bits;
};

static void
axis_place(struct axis *a, unsigned bits)
{
	a->bits = bits;
	a->cell = cell_at(a->centre, a->max, bits);
}

/* STEP is -1, 0 or 1. Both axes wrap around. */
static uint32_t
axis_neighbour(const struct axis *a, int step)
{
	return step == 0 ? a->cell : (a->cell + (uint32_t)step) % (1u << a->bits);
}

/* Whether the area reaches beyond the cell and its two neighbours. */
static bool
axis_is_short(const struct axis *a)
{
	return edge_of(axis_neighbour(a, 1) + 1, a->max, a->bits) < a->centre + a->reach ||
	    edge_of(axis_neighbour(a, -1), a->max, a->bits) > a->centre - a->reach;
}

/* Whether the area ends before that neighbour. On the coarsest grid it may reach over a pole. */
static bool
axis_spares(const struct axis *a, int step)
{
	if (step == 0 || a->bits == 1)
		return false;
	return step < 0 ? edge_of(a->cell, a->max, a->bits) < a->centre - a->reach
			: edge_of(a->cell + 1, a->max, a->bits) > a->centre + a->reach;
}

/* A grid whose cells are about as large as AREA. Cells get narrow towards the poles. */
static unsigned
estimate_bits(const struct geo_area *area)
{
	const double latitude = fabs(area->centre.latitude);
	double radius =
	    area->is_box ? sqrt(area->east * area->east + area->north * area->north) : area->east;
	int bits = -1 - (latitude > 66) - (latitude > 80);

	for (; radius < HALF_EQUATOR && bits < (int)FINEST_BITS; bits++)
		radius *= 2;
	return bits > 1 ? (unsigned)bits : 1;
}

unsigned
geo_area_cells(const struct geo_area *area, struct geo_cell cells[GEO_CELLS_MAX])
{
	static const int steps[GEO_CELLS_MAX][2] = {
	    {0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
	const double height = area->north / EARTH_RADIUS / DEGREE;
	const double narrowest = cos((fabs(area->centre.latitude) + height) * DEGREE);
	struct axis x = {.max = LONGITUDE_MAX,
	    .centre = area->centre.longitude,
	    .reach = area->east / EARTH_RADIUS / narrowest / DEGREE};
	struct axis y = {.max = LATITUDE_MAX, .centre = area->centre.latitude, .reach = height};
	unsigned bits = estimate_bits(area), count = 0;

	axis_place(&x, bits);
	axis_place(&y, bits);
	if (bits > 1 && (axis_is_short(&x) || axis_is_short(&y))) {
		axis_place(&x, --bits);
		axis_place(&y, bits);
	}
	for (unsigned i = 0; i < GEO_CELLS_MAX; i++) {
		const uint64_t code =
		    interleave(axis_neighbour(&x, steps[i][0]), axis_neighbour(&y, steps[i][1]));
		const unsigned shift = 2 * (FINEST_BITS - bits);
		bool is_wanted = !axis_spares(&x, steps[i][0]) && !axis_spares(&y, steps[i][1]);

		for (unsigned j = 0; j < count; j++)
			is_wanted &= (uint64_t)cells[j].min != code << shift;
		if (is_wanted)
			cells[count++] = (struct geo_cell){
			    (double)(code << shift), (double)((code + 1) << shift)};
	}
	return count;
}
