/* cluster/health/problems.c: see problems.h. */
#include "cluster/health/problems.h"

#include "base/assert.h"
#include "cluster/health/capacity.h"
#include "cluster/health/exposure.h"
#include "cluster/health/remedy.h"

#define NAMED_MAX 3u /* a summary only counts more nodes than this */

static void
append_subject(struct problem *p, const struct facts *f)
{
	if (p->count > NAMED_MAX) {
		buffer_printf(&p->summary, "%u nodes", p->count);
		return;
	}
	for (unsigned i = 0; i < p->count; i++) {
		if (i > 0)
			buffer_printf(&p->summary, "%s", i + 1 < p->count ? ", " : " and ");
		if (p->nodes[i] < f->count)
			buffer_append(&p->summary, topology_node_name(f->topology, p->nodes[i]));
		else if (f->topology == NULL)
			buffer_printf(&p->summary, "The server");
		else
			buffer_printf(&p->summary, "%s sidecar", i == 0 ? "The" : "the");
	}
}

static void
write_summary(struct problem *p, const struct facts *f)
{
	struct slice predicate = slice_of_string(cause_row(p->cause)->predicate);
	const char *plural = "";

	if (p->count > 1 && slice_take_prefix(&predicate, "is"))
		plural = "are";
	else if (p->count > 1 && slice_take_prefix(&predicate, "has"))
		plural = "have";
	append_subject(p, f);
	buffer_printf(&p->summary, " %s%s", plural, predicate.ptr);
}

/* What the node N says about CAUSE; it may be empty. */
static struct slice
evidence_of(const struct node_facts *n, enum cause cause, const char **label)
{
	*label = "";
	switch (cause) {
	case PROBLEM_POOL_FULL:
		*label = "full: ";
		return n->full_pools;
	case PROBLEM_JOURNAL_BEHIND:
		*label = "state: ";
		return n->journal_state;
	case PROBLEM_PAUSED:
		return n->pause;
	case PROBLEM_REPLICA_INCOMPLETE:
		return n->cannot_store;
	case PROBLEM_STOP_BLOCKED:
		return n->stop_blocked;
	case PROBLEM_UNKNOWN:
		return n->problems;
	default:
		return slice_is(n->health, cause_row(cause)->name) ? n->health_reason
								   : SLICE_LITERAL("");
	}
}

static void
write_detail(struct problem *p, const struct facts *f)
{
	const char *label;
	const struct slice evidence = evidence_of(&f->nodes[p->nodes[0]], p->cause, &label);

	buffer_printf(&p->detail, "%s", cause_row(p->cause)->effect);
	if (evidence.len > 0)
		buffer_printf(&p->detail, " (%s%.*s)", label, (int)evidence.len, evidence.ptr);
}

/* Commands take one node at a time, so the advice is about the first. */
static void
write_remedy(struct problem *p, const struct facts *f)
{
	const uint64_t behind = cause_bit(PROBLEM_CATCHING_UP) | cause_bit(PROBLEM_STARTING) |
	    cause_bit(PROBLEM_REPLICA_INCOMPLETE) | cause_bit(PROBLEM_JOURNAL_BEHIND);
	const unsigned node = p->nodes[0];

	remedy_for_outage(f, &p->advice);
	if (p->advice.len > 0)
		return;
	if (facts_is_down(f, node))
		remedy_for_down(f, node, &p->advice);
	else if (p->cause == PROBLEM_DRAINED || p->cause == PROBLEM_FAILBACK_DELAYED)
		remedy_for_drained(f, node, !(facts_causes_at(f, node) & behind), &p->advice);
	else
		buffer_printf(&p->advice, "Start all nodes with their data directories");
}

void
problem_init(struct problem *p, const struct facts *f, enum cause cause)
{
	*p = (struct problem){.cause = cause};
	for (unsigned i = 0; i <= f->count; i++)
		if (facts_causes_at(f, i) & cause_bit(cause))
			p->nodes[p->count++] = (uint16_t)i;
	ASSERT(p->count > 0);
	write_summary(p, f);
	write_detail(p, f);
	if (cause == PROBLEM_TOO_FEW_REPLICAS && f->topology == NULL)
		buffer_printf(&p->advice,
		    "A standalone server has none, so remove --min-replicas or min-replicas-to-write");
	else if (cause_row(cause)->advice != NULL)
		buffer_printf(&p->advice, "%s", cause_row(cause)->advice);
	else if (p->nodes[0] < f->count)
		write_remedy(p, f);
}

void
problem_fini(struct problem *p)
{
	buffer_fini(&p->summary);
	buffer_fini(&p->detail);
	buffer_fini(&p->advice);
}

/* ---------------------------------------------------------------- JSON */

static void
put_problem(struct json *j, const struct facts *f, enum cause cause)
{
	struct problem p;

	problem_init(&p, f, cause);
	json_open(j, NULL, '{');
	json_put_string(j, "cause", slice_of_string(cause_row(cause)->name));
	json_put_string(j, "severity", slice_of_string(cause_severity_name(cause)));
	json_open(j, "nodes", '[');
	for (unsigned i = 0; i < p.count && p.nodes[i] < f->count; i++)
		json_put_string(j, NULL, topology_node_name(f->topology, p.nodes[i]));
	json_close(j, ']');
	json_put_string(j, "summary", buffer_bytes(&p.summary));
	json_put_string(j, "detail", buffer_bytes(&p.detail));
	json_put_string(j, "advice", buffer_bytes(&p.advice));
	json_close(j, '}');
	problem_fini(&p);
}

static void
put_capacity(struct json *j, const struct facts *f)
{
	struct buffer text = {0};
	struct capacity c;

	if (!capacity_of(f, &c)) {
		json_put_null(j, "capacity");
		return;
	}
	json_open(j, "capacity", '{');
	json_put_number(j, "used_bytes", c.used);
	json_put_number(j, "writable_bytes", c.writable);
	if (c.limited_by < f->count)
		json_put_string(j, "limited_by", topology_node_name(f->topology, c.limited_by));
	json_put_flag(j, "known", c.doubt == CAPACITY_KNOWN);
	capacity_describe(f, &c, &text);
	json_put_string(j, "text", buffer_bytes(&text));
	json_close(j, '}');
	buffer_fini(&text);
}

static void
put_loss(struct json *j, const struct facts *f)
{
	struct buffer text = {0};

	exposure_describe(f, &text);
	if (text.len == 0) {
		json_put_null(j, "loss");
	} else {
		json_open(j, "loss", '{');
		json_put_string(j, "text", buffer_bytes(&text));
		json_close(j, '}');
	}
	buffer_fini(&text);
}

void
problems_write_json(struct json *j, const struct facts *f)
{
	const uint64_t set = facts_causes(f);

	json_open(j, "problems", '[');
	for (enum cause cause = 0; cause < CAUSES; cause++)
		if (set & cause_bit(cause))
			put_problem(j, f, cause);
	json_close(j, ']');
	put_capacity(j, f);
	put_loss(j, f);
}
