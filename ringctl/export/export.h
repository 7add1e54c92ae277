/* ringctl/export/export.h: between `ringctl export` and its kinds of target.
 *
 * The walk's threads take turns under one lock, so a target sees one call at a time. A target dies
 * if it cannot go on. For a single key that it cannot take, it calls export_skip.
 */
#ifndef RINGCTL_EXPORT_EXPORT_H
#define RINGCTL_EXPORT_EXPORT_H

#include "ringctl/backup/walk.h"
#include "ringctl/export/release.h"
#include "ringctl/skips.h"
#include "ringctl/upstream/upstream.h"

/* What to do with the keys that a live target has already. */
enum existing { EXISTING_REFUSE, EXISTING_FLUSH, EXISTING_REPLACE, EXISTING_KEEP };

struct exporter {
	const struct options *o;
	const char *path;         /* of a file */
	const char *regular_path; /* the target sets it, unless that file is a pipe or a device */
	struct upstream_settings settings; /* of a live target */
	enum existing existing;
	struct release release; /* the target's; 0 if unknown */

	/* If only one database of the cluster is exported: which, and its number in a live target. */
	bool has_database;
	unsigned database, target_database;

	/* The target counts these. */
	uint64_t exported, libraries;
	uint64_t evicted; /* by a live target during the export */

	struct skips *skips;
	json_t *result; /* a target may add to it */
	enum status status;
};

struct target_type {
	/* Checks the target without changing its keys, and returns the argument of the other calls. */
	void *(*open)(struct exporter *x);

	/* The cluster has answered, and items follow. May be NULL. */
	void (*begin)(void *target);

	/* Takes a string or a structure. In a dry run, a target only counts. */
	void (*put)(void *target, const struct walk_item *item);

	void (*put_library)(void *target, struct slice name, struct slice code);

	/* Passes on what it has buffered. */
	void (*flush)(void *target);

	/* Completes the export after a flush, and frees TARGET. */
	void (*close)(void *target);
};

extern const struct target_type rdb_target, json_target, redis_target, memcached_target;

static inline void
export_skip(struct exporter *x, enum skip why, const struct walk_item *item)
{
	skips_add(x->skips, why, item->database, item->key);
}

/* Reports an error on standard error and in the result. The export goes on, and fails at the end. */
void export_fail(struct exporter *x, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---------------------------------------------------------------- live.c: for live targets */

#define LIVE_INCOMPLETE "the target has only a part of the keys; repeat the export with --existing"

/* Reads URL and the options for a live target into X. Hides the login in URL from ps. */
void live_read_options(struct exporter *x, char *url);

/* Dies with the failure of S, before the export has changed the target or after that. */
_Noreturn void live_refuse(const struct upstream *s);
_Noreturn void live_give_up(const struct upstream *s);

/* Applies --existing to a target that has KEYS keys: dies, or says what becomes of them. */
void live_check_existing(const struct exporter *x, uint64_t keys);

/* A load balancer, proxy or sidecar may hide that the target is the cluster itself. So the target
 * stores a key with a random name for a moment, and live_sees_probe looks for it in the cluster. */
#define LIVE_PROBE_MAX 64u
void live_name_probe(char key[LIVE_PROBE_MAX]);
bool live_sees_probe(const struct exporter *x, const char *key);
_Noreturn void live_refuse_itself(const struct upstream *s);

/* Counts ITEM, which S has refused with ERROR. The first such error fails the export. */
void live_skip_refused(
    struct exporter *x, const struct upstream *s, const struct walk_item *item, struct slice error);

#endif
