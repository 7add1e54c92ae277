/* server/resp/types/sort/options.c: see options.h and sort.h. */
#include "server/resp/types/sort/options.h"

#include <string.h>

#include "cluster/topology.h"
#include "proto/resp/number.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/resp/types/sort/sort.h"
#include "server/settings/settings.h"
#include "slab/structure.h"

/* Each fits into a node of a tree, so the reply is short. */
#define FEW_ELEMENTS 100

/* Only the first "*" counts, and the first "->" after it, unless that ends the pattern. */
static struct sort_pattern
pattern_of(struct slice text)
{
	const char *star = memchr(text.ptr, '*', text.len), *end = text.ptr + text.len, *arrow;
	struct sort_pattern p = {.kind = SORT_KEY, .field = SLICE_LITERAL("")};

	if (star == NULL)
		return (struct sort_pattern){.kind = SORT_NOTHING};
	p.prefix = slice_of(text.ptr, (size_t)(star - text.ptr));
	p.suffix = slice_of(star + 1, (size_t)(end - star - 1));
	arrow = memmem(p.suffix.ptr, p.suffix.len, "->", 2);
	if (arrow != NULL && arrow + 2 < end) {
		p.suffix.len = (size_t)(arrow - p.suffix.ptr);
		p.field = slice_of(arrow + 2, (size_t)(end - arrow - 2));
	}
	return p;
}

static void
add_get(struct sort_options *o, struct slice text)
{
	const struct sort_pattern p =
	    slice_is(text, "#") ? (struct sort_pattern){.kind = SORT_ELEMENT} : pattern_of(text);

	buffer_append(&o->outputs, slice_of((const char *)&p, sizeof(p)));
}

/* Moves *I to the option's last word. In Redis, no later BY undoes one that keeps the order. */
static const char *
take_option(struct sort_options *o, const struct resp_call *call, uint32_t *i)
{
	const struct slice word = call->argv[*i];
	const uint32_t left = call->argc - *i - 1;

	if (resp_word_is(word, "asc") || resp_word_is(word, "desc")) {
		o->is_descending = resp_word_is(word, "desc");
	} else if (resp_word_is(word, "alpha")) {
		o->is_alpha = true;
	} else if (left >= 2 && resp_word_is(word, "limit")) {
		*i += 2;
		if (!resp_parse_integer(call->argv[*i - 1], &o->offset) ||
		    !resp_parse_integer(call->argv[*i], &o->count))
			return RESP_NOT_AN_INTEGER;
	} else if (left >= 1 && resp_word_is(word, "store") && call->cmd->op == OP_RESP_SORT) {
		o->stores = true;
		++*i;
	} else if (left >= 1 && resp_word_is(word, "by")) {
		++*i;
		if (o->by.kind != SORT_NOTHING)
			o->by = pattern_of(call->argv[*i]);
	} else if (left >= 1 && resp_word_is(word, "get")) {
		add_get(o, call->argv[++*i]);
	} else {
		return RESP_SYNTAX_ERROR;
	}
	return NULL;
}

const char *
sort_options_parse(struct sort_options *o, const struct resp_call *call)
{
	const char *error = NULL;

	*o = (struct sort_options){.by.kind = SORT_ELEMENT, .count = -1};
	for (uint32_t i = 2; i < call->argc && error == NULL; i++)
		error = take_option(o, call, &i);
	o->has_get = o->outputs.len > 0;
	if (!o->has_get)
		add_get(o, SLICE_LITERAL("#"));
	ASSERT(error != NULL || o->stores == (resp_key_count(call) == 2));
	return error;
}

/* ---------------------------------------------------------------- the reach of patterns */

bool
sort_may_have_patterns(const struct resp_call *call)
{
	for (uint32_t i = 2; i < call->argc; i++)
		if (resp_word_is(call->argv[i], "get") ||
		    (resp_word_is(call->argv[i - 1], "by") &&
			pattern_of(call->argv[i]).kind == SORT_KEY))
			return true;
	return false;
}

bool
sort_reads_few(const struct resp_call *call, const struct target *t)
{
	struct store_entry entry;
	struct sort_options o;
	bool is_few = sort_options_parse(&o, call) == NULL && o.by.kind == SORT_NOTHING &&
	    o.count >= 0 && o.count <= FEW_ELEMENTS;

	buffer_fini(&o.outputs);
	if (!is_few)
		return false;
	store_enter(t->store, &t->key, &entry);
	is_few = entry.found && (entry.view.type == STORE_LIST || entry.view.type == STORE_ZSET) &&
	    structure_view_longest(&entry.view) == 0;
	store_leave(&entry);
	return is_few;
}

static void
open_for(const struct sort_pattern *p, const struct resp_call *call, struct txn *t, unsigned db)
{
	const struct cluster_worker *cw = call->conn->worker->cluster;
	bool keeps_tag;

	if (p->kind != SORT_KEY)
		return;
	/* Without a tag, the guard of the sorted key is that of the database anyway. */
	keeps_tag = cw != NULL &&
	    slice_equal(topology_tag(cw->topology, db, p->prefix),
		topology_tag(cw->topology, db, call->argv[1]));
	txn_open(t, keeps_tag ? TXN_GROUP : TXN_WIDE, db);
}

/* A sidecar leaves this to the host, because only a user with `script` may ask for a guard. */
void
sort_declare(const struct resp_call *call, struct txn *t, unsigned db)
{
	struct sort_options o;

	if (call->conn->worker->server->settings->sidecar)
		return;
	if (sort_options_parse(&o, call) == NULL) {
		open_for(&o.by, call, t, db);
		for (size_t i = 0; i < sort_get_count(&o); i++)
			open_for(sort_get_at(&o, i), call, t, db);
	}
	buffer_fini(&o.outputs);
}
