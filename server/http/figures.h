/* server/http/figures.h: the figures of `stats`, kept by name. Groups tell them by label, all of one size class before the next one; Prometheus
 * wants all samples of a name together.
 *
 *	family   group "items", figure "evicted"      first -> class 3: 17 -> class 5: 2 (last)
 *
 * A worker fills this in while the thread of HTTP waits for it (errand_run); at all other times it is that thread's.
 */
#ifndef SERVER_HTTP_FIGURES_H
#define SERVER_HTTP_FIGURES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/core/errand.h"
#include "server/stats/stats.h"

/* Longer texts are left out: lists of nodes. A key has 750 bytes at most when it is escaped. */
#define FIGURES_TEXT_MAX 1024u

/* No sample. */
#define FIGURES_NONE UINT32_MAX

/* One value. The texts are offsets in figures.bytes. */
struct sample {
	uint32_t next;          /* of the same family, or FIGURES_NONE */
	const char *label_name; /* NULL: it has no label */
	uint32_t label, label_len;
	uint32_t value, value_len;
};

/* A figure of a group. */
struct family {
	const char *group, *prefix; /* see struct stats_group */
	struct stats_figure figure;
	uint32_t first, last; /* samples */
	bool written;         /* exposition.c */
};

/* An array that grows. */
struct figures_array {
	void *data;
	uint32_t count, capacity;
};

struct figures {
	struct stats_sink sink; /* the first member: this is a sink */
	struct errand errand;
	const char *wanted;            /* the group that the errand is about */
	struct figures_array families; /* struct family */
	struct figures_array samples;  /* struct sample */
	struct figures_array bytes;    /* char */
	uint32_t next_family;          /* the family that is told next, most likely */
	bool told;       /* the server has the group that was wanted last, and it is short */
	bool incomplete; /* memory ran out */
};

/* False where the process has no descriptor left; figures_fini is harmless then. */
bool figures_init(struct figures *f);
void figures_fini(struct figures *f);

/* Forgets all figures. */
void figures_clear(struct figures *f);

/* Adds the statistics of COUNT GROUPS to F. False if no worker responds in time, or memory ran out.
 * A group that the server does not have, or that may be long, tells nothing. */
bool figures_gather(
    struct figures *f, struct server *server, const char *const *groups, size_t count);

/* Returns the family of the figure NAME of GROUP; NULL: it was not told. */
struct family *figures_find(const struct figures *f, const char *group, const char *name);

/* ---------------------------------------------------------------- samples */

static inline const struct sample *
figures_sample(const struct figures *f, uint32_t index)
{
	ASSERT(index < f->samples.count);
	return (const struct sample *)f->samples.data + index;
}

static inline struct slice
figures_label(const struct figures *f, const struct sample *s)
{
	return slice_of((const char *)f->bytes.data + s->label, s->label_len);
}

static inline struct slice
figures_value(const struct figures *f, const struct sample *s)
{
	return slice_of((const char *)f->bytes.data + s->value, s->value_len);
}

#endif
