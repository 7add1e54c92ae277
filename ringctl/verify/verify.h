/* ringctl/verify/verify.h: compares a source with the cluster, for `ringctl verify`.
 *
 * collect.c reads both sides into a ledger, and verify.c joins them. The keys that differ on a live
 * source go through recheck.c. findings.c keeps what remains.
 */
#ifndef RINGCTL_VERIFY_VERIFY_H
#define RINGCTL_VERIFY_VERIFY_H

#include <stdio.h>

#include "ringctl/fleet.h"
#include "ringctl/import/file.h"
#include "ringctl/restore/input.h"
#include "ringctl/skips.h"
#include "ringctl/upstream/crawl.h"
#include "ringctl/verify/ledger.h"

#define VERIFY_NO_AOF                                                                                 \
	"Only a server can tell what the commands of an AOF result in: start Redis with it, and run " \
	"ringctl verify redis://HOST:PORT"

/* Return the result of the command. They die if the source or the cluster cannot be reached. */
json_t *verify_servers(
    const struct options *o, const struct upstream_settings *settings, enum status *status);
json_t *verify_file(const struct options *o, struct file_input *in, enum status *status);

/* The same for a backup or journals, for which --redis-db is a filter. It closes IN. */
json_t *verify_backup(const struct options *o, struct input *in, enum status *status);

/* ---------------------------------------------------------------- between the files */

struct findings {
	struct key_list list;
	uint64_t counts[DIFFERENCE_COUNT];
	json_t *keys; /* the first of each kind */

	/* Streams that differ only in their delivery counts, and the names of the first. */
	uint64_t redelivered;
	json_t *redelivered_keys;
};

struct verification {
	const struct options *o;
	struct fleet fleet;
	struct crawl *crawl; /* NULL: the source is a file */
	struct tolerance tolerance;
	uint64_t started_ms; /* Unix time */
	struct ledger *ledger;
	struct pace paces[SIDES];

	/* What the source can have. The cluster's other items are no differences. */
	bool has_database, only_memcached, has_libraries;
	unsigned database;

	pthread_mutex_t lock; /* guards the next three while the sides are read */
	enum status status;   /* of the first error: the source is then incomplete */
	json_t *errors;
	uint64_t records;

	uint64_t keys[SIDES];
	struct findings findings;
};

/* collect.c. Any thread may call the first. */
void verify_fail(struct verification *v, enum status status, const char *text);
void collect_servers(struct verification *v);
void collect_file(struct verification *v, struct file_input *in);
void collect_backup(struct verification *v, struct input *in);

/* recheck.c. recheck_finish reports the keys that still differ, and frees the queue. */
struct recheck;
struct recheck *recheck_new(struct verification *v);
void recheck_add(struct recheck *r, const struct pair *pair);
void recheck_finish(struct recheck **r);

/* findings.c. findings_report adds them to RESULT, frees them, and returns 0 or the file's errno.
 * findings_add_equal takes the keys without a difference. */
void findings_init(struct findings *f, const struct options *o);
void findings_add(
    struct findings *f, enum difference kind, const struct pair *pair, uint64_t now_ms);
void findings_add_equal(struct findings *f, const struct pair *pair);
int findings_report(struct findings *f, json_t *result);

#endif
