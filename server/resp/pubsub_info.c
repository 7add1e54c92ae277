/* server/resp/pubsub_info.c: the subcommands of PUBSUB. On the cluster port and the replica port,
 * they see only that port's subscribers. */
#include <stdlib.h>

#include "auth/selector.h"
#include "base/buffer.h"
#include "base/glob.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/push/push.h"
#include "server/push/rights.h"
#include "server/resp/impl.h"
#include "server/resp/pubsub.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/resp/slots/local.h"

/* Steps of base/glob.h: the most for one channel, and after which a piece of the report ends. */
#define MATCH_STEPS_MAX     ((size_t)1 << 20)
#define MATCH_STEPS_AT_ONCE ((size_t)1 << 17)

/* Names in one piece of a reply. */
#define NAMES_AT_ONCE 256u

static struct registry *
registry_of(const struct conn *c)
{
	return push_registry(c->worker->server->push);
}

/* Collects the channels, a stripe of the registry at a time, and then writes them. */
struct listing {
	struct conn_report report;
	enum push_kind kind;
	unsigned stripe;          /* the next one */
	struct buffer candidates; /* counted: a copy of the last stripe */
	struct slice unmatched;   /* of CANDIDATES */
	struct buffer names;      /* counted */
	size_t count;
	size_t written;   /* bytes of NAMES */
	bool has_head;    /* NAMES is complete, and the head of the array is written */
	bool with_counts; /* each name is followed by its subscribers */
	bool has_pattern;
	size_t pattern_len;
	char pattern[];
};

static void
add_candidate(void *candidates, struct slice name)
{
	buffer_append_counted(candidates, name);
}

/* False if a channel takes too many steps. */
static bool
match_candidates(const struct conn *c, struct listing *l)
{
	const struct slice pattern = slice_of(l->pattern, l->pattern_len);
	size_t steps = 0;
	struct slice name;

	while (steps < MATCH_STEPS_AT_ONCE && slice_take_counted(&l->unmatched, &name)) {
		size_t budget = MATCH_STEPS_MAX;

		if (push_may_use(c, l->kind, name) &&
		    (!l->has_pattern || glob_match_within(pattern, name, &budget))) {
			buffer_append_counted(&l->names, name);
			l->count++;
		}
		if (budget == 0)
			return false;
		steps += MATCH_STEPS_MAX - budget;
	}
	return true;
}

static enum report_result
collect_more(struct conn *c, struct listing *l)
{
	if (l->unmatched.len == 0 && l->stripe < REGISTRY_STRIPES) {
		buffer_fini(&l->candidates);
		registry_visit_topics(registry_of(c), local_port(c), l->kind, l->stripe++,
		    add_candidate, &l->candidates);
		l->unmatched = buffer_bytes(&l->candidates);
	}
	if (!l->candidates.failed && !match_candidates(c, l)) {
		resp_error(c, "ERR comparing a channel with this pattern takes too long");
		return REPORT_DONE;
	}
	if (l->candidates.failed || l->names.failed) {
		resp_memory_error(c);
		return REPORT_DONE;
	}
	if ((l->has_head = l->unmatched.len == 0 && l->stripe == REGISTRY_STRIPES))
		resp_array(c, l->with_counts ? 2 * l->count : l->count);
	return REPORT_MORE;
}

static enum report_result
listing_more(struct conn *c, struct conn_report *report)
{
	struct listing *l = (void *)report;
	struct slice rest = buffer_bytes(&l->names), name;

	if (!l->has_head)
		return collect_more(c, l);
	slice_advance(&rest, l->written);
	for (unsigned i = 0; i < NAMES_AT_ONCE && !conn_full(c) && slice_take_counted(&rest, &name);
	     i++) {
		resp_bulk(c, name);
		if (l->with_counts)
			resp_integer(c,
			    (int64_t)registry_count(registry_of(c), local_port(c), l->kind, name));
	}
	l->written = l->names.len - rest.len;
	return rest.len > 0 ? REPORT_MORE : REPORT_DONE;
}

static void
listing_free(struct conn_report *report)
{
	buffer_fini(&((struct listing *)report)->candidates);
	buffer_fini(&((struct listing *)report)->names);
	free(report);
}

/* Begins a report on C, or replies that memory is out and returns NULL. */
static struct listing *
listing_begin(struct conn *c, enum push_kind kind, struct slice pattern)
{
	struct listing *l = malloc(sizeof(*l) + pattern.len);

	if (l == NULL) {
		resp_memory_error(c);
		return NULL;
	}
	*l = (struct listing){.report = {.more = listing_more, .free = listing_free},
	    .kind = kind,
	    .pattern_len = pattern.len};
	bytes_copy(l->pattern, pattern.ptr, pattern.len);
	report_begin(c, &l->report);
	return l;
}

static void
list_channels(const struct resp_call *call, enum push_kind kind)
{
	const struct slice pattern = call->argc > 2 ? call->argv[2] : SLICE_LITERAL("");
	struct conn *c = call->conn;
	struct listing *l;

	if (call->argc > 3)
		resp_error(c,
		    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
		    resp_shown(call->argv[1]), call->argv[1].ptr);
	else if (pattern.len > PUSH_PATTERN_MAX)
		pubsub_refuse_length(c, PUSH_PATTERN);
	else if (!delegate_call(call) && (l = listing_begin(c, kind, pattern)) != NULL)
		l->has_pattern = call->argc > 2;
}

/* In Redis' ACL rules, channel patterns do not restrict counting. */
static bool
may_count(const struct resp_call *call, enum push_kind kind)
{
	const struct user *user = conn_user(call->conn);

	if (user != NULL && user_has_only_rules(user))
		return true;
	return pubsub_may_use(call, kind, 2, call->argc);
}

static void
count_subscribers(const struct resp_call *call, enum push_kind kind)
{
	struct listing *l;

	if (delegate_call(call) || !may_count(call, kind) ||
	    (l = listing_begin(call->conn, kind, SLICE_LITERAL(""))) == NULL)
		return;
	l->stripe = REGISTRY_STRIPES;
	l->with_counts = true;
	l->count = call->argc - 2;
	for (uint32_t i = 2; i < call->argc; i++)
		buffer_append_counted(&l->names, call->argv[i]);
}

void
resp_exec_pubsub_channels(const struct resp_call *call)
{
	list_channels(call, PUSH_CHANNEL);
}

void
resp_exec_pubsub_shardchannels(const struct resp_call *call)
{
	list_channels(call, PUSH_SHARD);
}

void
resp_exec_pubsub_numsub(const struct resp_call *call)
{
	count_subscribers(call, PUSH_CHANNEL);
}

void
resp_exec_pubsub_shardnumsub(const struct resp_call *call)
{
	count_subscribers(call, PUSH_SHARD);
}

void
resp_exec_pubsub_numpat(const struct resp_call *call)
{
	struct conn *c = call->conn;

	if (!delegate_call(call))
		resp_integer(
		    c, (int64_t)registry_topics(registry_of(c), local_port(c), PUSH_PATTERN));
}
