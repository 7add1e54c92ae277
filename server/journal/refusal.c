/* server/journal/refusal.c: with --durable, refuses a start that would lose items. */
#include <stdio.h>

#include "server/journal/impl.h"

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
	return has_peers(j)
	    ? "If the other nodes serve all keys, you can also start with an empty directory"
	    : "To accept the loss, start once with --durable=no -M, which sets the journal aside for "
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

bool
refusal_of_limits(struct journal *j)
{
	const uint64_t items = j->options.durable ? missing_refused(j) : 0;
	char reason[128];

	(void)snprintf(reason, sizeof(reason),
	    "-m, -I or a pool's max is too small for %llu of its items", (unsigned long long)items);
	return items > 0 && refuse(j, reason, "Raise the limit to its previous value or more");
}

const char *
journal_refusal(const struct journal *j)
{
	return j->refusal;
}
