/* ringctl/backup/past/past.c: opens the directories, checks that they belong together, and lists
 * their flushes. */
#include "ringctl/backup/past/past.h"

#include <stdio.h>
#include <sys/resource.h>

#include "base/number.h"
#include "ringctl/progress.h"

/* ---------------------------------------------------------------- the directories */

/* Every segment stays open. */
static void
raise_file_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
}

static size_t
count_witnesses(const struct past *p)
{
	for (size_t i = 0; i < p->log_count; i++)
		if (p->logs[i].topology != NULL)
			return topology_count(p->logs[i].topology) -
			    topology_members(p->logs[i].topology);
	return 0;
}

/* Only a witness needs no journal. */
static bool
drop_empty_logs(struct past *p, char *error)
{
	size_t witnesses = count_witnesses(p);
	char path[TIMELINE_PATH_MAX];

	for (size_t i = p->log_count; i-- > 0;) {
		const struct timeline *t = &p->logs[i].timeline;
		const struct timeline_fault *fault = t->damage.what != NULL ? &t->damage : &t->hole;

		if (t->point_count > 0)
			continue;
		if (fault->what != NULL) {
			(void)snprintf(error, JOURNAL_ERROR_MAX, "%s %s",
			    timeline_path(t, fault->segment, path), fault->what);
			return false;
		}
		if (witnesses == 0) {
			(void)snprintf(error, JOURNAL_ERROR_MAX,
			    "%.300s has no journal; name the --data-dir of a server", t->directory);
			return false;
		}
		witnesses--;
		node_log_fini(&p->logs[i]);
		p->logs[i] = p->logs[--p->log_count];
	}
	return true;
}

static void
check_pair(const struct node_log *a, const struct node_log *b)
{
	const char *first = a->timeline.directory, *second = b->timeline.directory;

	if (a->timeline.id == b->timeline.id && a->node == b->node)
		die(STATUS_REFUSED,
		    "%s and %s have the same journal; name it only once. Nothing was restored",
		    first, second);
	if (a->node == 0 || b->node == 0)
		die(STATUS_REFUSED,
		    "%s is from a standalone server, so it cannot be restored together with %s. Nothing was restored",
		    a->node == 0 ? first : second, a->node == 0 ? second : first);
	if (!node_logs_are_related(a, b))
		die(STATUS_REFUSED, "%s and %s are from different clusters. Nothing was restored",
		    first, second);
	if (a->node == b->node)
		die(STATUS_REFUSED,
		    "%s and %s are from the same node; name the one that it used at that time. Nothing was restored",
		    first, second);
}

/* ---------------------------------------------------------------- flushes */

static int
compare_keys(const struct timeline_flush *a, const struct timeline_flush *b)
{
	if (a->database != b->database)
		return a->database < b->database ? -1 : 1;
	if (a->prefix.len != b->prefix.len)
		return a->prefix.len < b->prefix.len ? -1 : 1;
	return memcmp(a->prefix.ptr, b->prefix.ptr, a->prefix.len);
}

bool
past_same_keys(const struct timeline_flush *a, const struct timeline_flush *b)
{
	return compare_keys(a, b) == 0;
}

bool
past_may_continue(const struct timeline_flush *earlier, const struct timeline_flush *later)
{
	if (earlier->is_announced || later->is_announced ||
	    earlier->seqno >> TOPOLOGY_EPOCH_SHIFT == 0)
		return false;
	return past_same_keys(earlier, later) &&
	    later->wall <= earlier->wall + TIMELINE_ROUNDS_SECONDS;
}

const struct past_flush *
past_previous_flush(const struct past *p, const struct past_flush *flush)
{
	for (size_t i = (size_t)(flush - p->flushes); i-- > 0;)
		if (past_same_keys(p->flushes[i].logged, flush->logged))
			return &p->flushes[i];
	return NULL;
}

static int
by_order(const void *a, const void *b)
{
	const struct past_flush *x = a, *y = b;

	if (x->order != y->order)
		return number_compare_u64(&x->order, &y->order);
	return compare_keys(x->logged, y->logged);
}

static bool
was_running(const struct node_log *log, uint32_t wall)
{
	unsigned count;
	const struct timeline_point *before = node_log_point_at(log, wall - 2, 1, &count);
	const struct timeline_point *after = node_log_point_at(log, wall + 2, 1, &count);

	return before != NULL && after != NULL && before->run == after->run && after->wall >= wall;
}

/* A node that joins or returns logs the flushes that it has missed, however old they are. Nodes that
 * were running do not. LOGS have FLUSH. */
static bool
is_hearsay(const struct past *p, const struct timeline_flush *flush, size_t logs)
{
	size_t running = 0;

	for (size_t i = 0; i < p->log_count; i++)
		running += was_running(&p->logs[i], flush->wall);
	return !flush->is_announced && running >= 2 * logs;
}

static bool
is_closer_to_command(const struct timeline_flush *a, const struct timeline_flush *b)
{
	return a->is_announced != b->is_announced ? a->is_announced : a->wall < b->wall;
}

/* The last round of a flush is in all logs, and follows a first round in at least one. So what few
 * logs have belongs to the next flush, and a lone round belongs to the previous one. */
static void
merge_flushes(struct past *p)
{
	bool has_rounds = false;
	size_t kept = 0;

	for (size_t i = 0, end; i < p->flush_count; i = end) {
		struct past_flush best = p->flushes[i],
				  *last = kept > 0 ? &p->flushes[kept - 1] : NULL;

		for (end = i; end < p->flush_count && by_order(&best, &p->flushes[end]) == 0;
		     end++) {
			has_rounds |= p->flushes[end].logged->has_rounds;
			if (is_closer_to_command(p->flushes[end].logged, best.logged))
				best = p->flushes[end];
		}
		if (is_hearsay(p, best.logged, end - i)) {
			has_rounds = true;
			continue;
		}
		if (last != NULL && last->logged->wall == best.logged->wall)
			best.occurrence = last->occurrence + 1;
		if (last == NULL || has_rounds || !past_may_continue(last->logged, best.logged))
			p->flushes[kept++] = best;
		p->flushes[kept - 1].last_round = best.logged->seqno;
		p->flushes[kept - 1].logs = end - i;
		has_rounds = false;
	}
	p->flush_count = kept;
}

/* Sequence numbers order the flushes of a cluster, whatever its clocks show. */
static void
list_flushes(struct past *p)
{
	for (size_t i = 0; i < p->log_count; i++)
		for (size_t k = 0; k < p->logs[i].timeline.flush_count; k++) {
			const struct timeline_flush *f = &p->logs[i].timeline.flushes[k];
			const struct past_flush flush = {.logged = f,
			    .order = p->log_count > 1 ? f->seqno : f->cut,
			    .occurrence = 1};

			PAST_APPEND(p->flushes, p->flush_count, flush);
		}
	if (p->flush_count > 0)
		qsort(p->flushes, p->flush_count, sizeof(*p->flushes), by_order);
	merge_flushes(p);
}

/* ---------------------------------------------------------------- the whole */

/* All directories are opened first, so that the logs of running nodes end together. */
bool
past_init(struct past *p, const struct arguments *a, char error[JOURNAL_ERROR_MAX])
{
	*p = (struct past){.logs = allocated(calloc((size_t)a->count, sizeof(*p->logs)))};
	if ((unsigned)a->count > TOPOLOGY_NODES_MAX)
		die(STATUS_USAGE, "a restore takes at most %u directories", TOPOLOGY_NODES_MAX);
	raise_file_limit();
	for (int i = 0; i < a->count; i++)
		if (!timeline_init(&p->logs[p->log_count++].timeline, a->words[i], error))
			return false;
	progress_begin("scan");
	for (size_t i = 0; i < p->log_count; i++)
		progress_expect(PROGRESS_BYTES, p->logs[i].timeline.bytes);
	for (size_t i = 0; i < p->log_count; i++)
		node_log_scan(&p->logs[i]);
	progress_end();
	if (!drop_empty_logs(p, error))
		return false;
	for (size_t i = 0; i < p->log_count; i++)
		for (size_t k = 0; k < i; k++)
			check_pair(&p->logs[k], &p->logs[i]);
	list_flushes(p);
	return true;
}

void
past_fini(struct past *p)
{
	for (size_t i = 0; i < p->log_count; i++)
		node_log_fini(&p->logs[i]);
	free(p->logs);
	free(p->flushes);
}
