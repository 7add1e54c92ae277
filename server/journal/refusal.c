/* server/journal/refusal.c: with --durable or strict readiness, refuses a start that would lose items. */
#include <stdio.h>
#include <sys/param.h>

#include "server/journal/impl.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/headroom/write_reserve.h"

static bool
has_peers(const struct journal *j)
{
	return j->options.clustered && !j->options.alone;
}

void
journal_expect_peers(struct journal *j)
{
	j->options.alone = false;
}

static const char *
way_to_accept(const struct journal *j)
{
	if (has_peers(j))
		return "If the other nodes serve all keys, you can also start with an empty directory";
	if (j->options.must_fit)
		return "To accept the loss, start once with --durable=no -M and RINGCACHED_READINESS=off, "
		       "which sets the journal aside for ringctl restore";
	return "To accept the loss, start once with --durable=no -M, which sets the journal aside for "
	       "ringctl restore";
}

static bool
refuse(struct journal *j, const char *reason, const char *remedy)
{
	(void)snprintf(j->refusal, sizeof(j->refusal), "%.200s. The journal is unchanged. %s. %s",
	    reason, remedy, way_to_accept(j));
	return true;
}

/* A read error may pass, so even a cluster node keeps its log. */
bool
refusal_of_damage(struct journal *j, uint32_t number, const char *what, bool is_read_error)
{
	char reason[128];

	if (!j->options.durable || (has_peers(j) && !is_read_error))
		return false;
	(void)snprintf(reason, sizeof(reason), SEGMENT_NAME " %s", number, what);
	return refuse(
	    j, reason, is_read_error ? "Check the disk" : "Restore the directory or a backup");
}

bool
refusal_of_foreign_log(struct journal *j)
{
	return j->options.durable &&
	    refuse(j, "a cluster node wrote it, and a standalone server would drop its items",
		"Start with the node's --peers or --join");
}

static unsigned long long
megabytes_for(uint64_t bytes)
{
	return (bytes >> 20) + 1;
}

/* The load had the ceiling or its overdraft. An eighth is for padding. */
static void
name_size(const struct journal *j, char *out, size_t size)
{
	const struct missing_needs *needs = &j->missing.needs;
	const uint64_t limit = store_limit(j->store);
	const uint64_t had = MAX(memory_ceiling(j->store), limit + write_reserve_size_for(limit));
	const uint64_t largest =
	    needs->largest > store_item_max(j->store) ? needs->largest : needs->bytes;

	if (needs->exceeds_item_max)
		(void)snprintf(out, size, "Start with --max-item-size=%llum",
		    megabytes_for(MIN(largest, STORE_VALUE_MAX - 1)));
	else if (needs->exceeds_key_max)
		(void)snprintf(out, size,
		    "Start with --memory-limit=%llum, and as high a max for the pool",
		    megabytes_for(MAX(limit, 2 * needs->bytes)));
	else
		(void)snprintf(out, size,
		    "Start with --memory-ceiling=%llum, or with as high an -m, and provide the memory for it",
		    megabytes_for((had + needs->bytes) / 8 * 9));
}

bool
refusal_of_limits(struct journal *j)
{
	const bool guards_items = j->options.must_fit && store_keeps_items(j->store);
	const uint64_t items = j->options.durable || guards_items ? missing_refused(j) : 0;
	char reason[128], remedy[128];

	if (items == 0)
		return false;
	(void)snprintf(reason, sizeof(reason), "%s is too small for %llu of its items",
	    j->missing.needs.exceeds_item_max ? "-I" : "the memory", (unsigned long long)items);
	name_size(j, remedy, sizeof(remedy));
	return refuse(j, reason, remedy);
}

const char *
journal_refusal(const struct journal *j)
{
	return j->refusal;
}
