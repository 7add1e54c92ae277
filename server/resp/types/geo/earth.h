/* server/resp/types/geo/earth.h: the geometry of Redis' geospatial indexes. All functions are pure.
 *
 * The map ends short of the poles, and is a grid of 2^26 by 2^26 *cells*. A score interleaves the
 * bits of a cell's column and row, so a cell of a coarser grid is a range of scores. Clients compare
 * results with Redis' to the last digit, which fixes the order of floating-point operations.
 */
#ifndef SERVER_RESP_TYPES_GEO_EARTH_H
#define SERVER_RESP_TYPES_GEO_EARTH_H

#include <stdbool.h>

#define GEO_HASH_LEN  11u
#define GEO_CELLS_MAX 9u

/* In degrees. */
struct geo_point {
	double longitude, latitude;
};

bool geo_is_on_map(struct geo_point p);

/* P is on the map. */
double geo_score_of(struct geo_point p);

/* The middle of the cell. Any score gives a point on the map. */
struct geo_point geo_point_of(double score);

/* Writes the standard geohash of P, without a terminator. */
void geo_hash_of(struct geo_point p, char hash[GEO_HASH_LEN]);

/* In metres, on a sphere. */
double geo_distance(struct geo_point a, struct geo_point b);

/* A box or a circle. It reaches so many metres from its centre to each side, which may be infinite. */
struct geo_area {
	struct geo_point centre;
	double east, north;
	bool is_box;
};

/* An area, and what all of its tests have in common. */
struct geo_filter {
	struct geo_area area;
	double cosine, sine;    /* of the centre's latitude */
	double within, without; /* haversines that are surely below and above that of area.east */
};

struct geo_filter geo_filter_of(const struct geo_area *area);

/* Whether P, which is on the map, lies in the area. */
bool geo_filter_passes(const struct geo_filter *filter, struct geo_point p);

/* geo_distance from the centre to P. */
double geo_filter_distance(const struct geo_filter *filter, struct geo_point p);

/* Scores from MIN to below END. */
struct geo_cell {
	double min, end;
};

/* Writes distinct cells that cover AREA, and returns their number. */
unsigned geo_area_cells(const struct geo_area *area, struct geo_cell cells[GEO_CELLS_MAX]);

#endif
