/* server/push/match.c: finds the topics of a message.
 *
 * Every pattern has to be tried, as in Redis. A worker does that on its own copy of the patterns,
 * which it renews when they have changed. Copying them costs about as much as trying them once.
 */
#include "base/glob.h"
#include "server/push/impl.h"

static void
copy_pattern(void *patterns, struct slice name)
{
	buffer_append_counted(patterns, name);
}

static bool
renew_patterns(struct registry *registry, struct push_worker *pw)
{
	const uint64_t version = registry_patterns_version(registry);

	if (version == pw->patterns_version && !pw->patterns.failed)
		return true;
	buffer_fini(&pw->patterns);
	pw->patterns_version = version;
	for (unsigned stripe = 0; stripe < REGISTRY_STRIPES; stripe++)
		registry_visit_topics(
		    registry, PORT_CLIENT, PUSH_PATTERN, stripe, copy_pattern, &pw->patterns);
	pw->work += pw->patterns.len;
	return !pw->patterns.failed;
}

bool
match_topics(struct worker *w, const struct push_message *m, match_visitor *visit, void *context)
{
	struct push_worker *pw = push_worker_of(w);
	size_t budget = PUSH_MATCH_STEPS_MAX;
	struct slice patterns, pattern;

	visit(context, m->kind, m->channel);
	if (m->kind == PUSH_SHARD)
		return true;
	if (!renew_patterns(w->server->push->registry, pw))
		return false;
	for (patterns = buffer_bytes(&pw->patterns);
	     budget > 0 && slice_take_counted(&patterns, &pattern);)
		if (glob_match_within(pattern, m->channel, &budget) && budget > 0)
			visit(context, PUSH_PATTERN, pattern);
	pw->work += PUSH_MATCH_STEPS_MAX - budget;
	return budget > 0;
}

static void
ignore_topic(void *context UNUSED, enum push_kind kind UNUSED, struct slice name UNUSED)
{
}

/* No byte of a pattern takes more than two steps for a byte of the channel. */
bool
push_can_match(struct worker *w, const struct push_message *m)
{
	struct push_worker *pw = push_worker_of(w);

	if (renew_patterns(w->server->push->registry, pw) &&
	    (uint64_t)2 * pw->patterns.len * (m->channel.len + 1) < PUSH_MATCH_STEPS_MAX)
		return true;
	return match_topics(w, m, ignore_topic, NULL);
}
