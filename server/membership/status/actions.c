/* server/membership/status/actions.c: see actions.h. */
#include "server/membership/status/actions.h"

#include <inttypes.h>
#include <stdlib.h>

#include "server/core/actions.h"
#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"

#define ANSWER_MAX (1u << 20)

struct actions_cursor {
	struct stats_cursor base;
	struct call_round round;
	unsigned next;       /* the node to report next */
	struct slice unsent; /* of the node before that */
};

static bool
shows_prefixes(const struct worker *w)
{
	return load_relaxed(&w->server->settings->dump_enabled);
}

static void
write_own(const struct worker *w, struct buffer *lines, bool with_prefixes)
{
	buffer_printf(lines, "node %" PRIu64 "\n", w->cluster->cluster->node_id);
	actions_write(lines, with_prefixes && shows_prefixes(w));
}

void
membership_tell_actions(const struct worker *w, bool with_prefixes, struct stats_sink *sink)
{
	struct buffer lines = {0};
	struct slice unsent;

	write_own(w, &lines, with_prefixes);
	unsent = buffer_bytes(&lines);
	while (!lines.failed && stats_tell_lines(sink, &unsent))
		;
	buffer_fini(&lines);
}

/* A node before release 0.5.0 answers with its general statistics. */
static bool
has_actions(const struct node_answer *a)
{
	return a->error == OUTCOME_OK && !a->body.failed &&
	    slice_has_prefix(buffer_bytes(&a->body), "node ");
}

static enum report_result
cursor_more(struct stats_cursor *base, struct stats_sink *sink)
{
	struct actions_cursor *cursor = (struct actions_cursor *)base;
	const struct call_round *round = &cursor->round;

	ASSERT(worker_is_own(round->worker));
	if (round->open > 0)
		return REPORT_PAUSE;
	for (; cursor->unsent.len == 0 && cursor->next < round->count; cursor->next++)
		if (has_actions(&round->answers[cursor->next]))
			cursor->unsent = buffer_bytes(&round->answers[cursor->next].body);
	if (stats_tell_lines(sink, &cursor->unsent) || cursor->next < round->count)
		return REPORT_MORE;
	return REPORT_DONE;
}

static void
cursor_free(struct stats_cursor *base)
{
	call_round_fini(&((struct actions_cursor *)base)->round);
	free(base);
}

struct stats_cursor *
membership_actions(struct conn *c)
{
	struct worker *w = c->worker;
	const char *question = shows_prefixes(w) ? "actions prefixes" : "actions";
	struct actions_cursor *cursor = malloc(sizeof(*cursor));

	if (cursor == NULL)
		return NULL;
	*cursor = (struct actions_cursor){.base = {cursor_more, cursor_free},
	    .round = {.conn = c, .answer_limit = ANSWER_MAX, .skips_silent = true}};
	if (!call_round_init(&cursor->round, w)) {
		free(cursor);
		return NULL;
	}
	for (unsigned i = 0; i < cursor->round.count; i++) {
		struct node_answer *a = &cursor->round.answers[i];

		if (i == w->cluster->self) {
			write_own(w, &a->body, true);
			a->error = OUTCOME_OK;
		} else {
			(void)call_round_ask(
			    a, link_to(w, i), FRAME_STATS, 0, slice_of_string(question));
		}
	}
	return &cursor->base;
}
