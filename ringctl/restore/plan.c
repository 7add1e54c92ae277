/* ringctl/restore/plan.c: see plan.h. */
#include "ringctl/restore/plan.h"

#include <pthread.h>
#include <stdarg.h>
#include <time.h>

#include "ringctl/backup/libraries.h"
#include "ringctl/import/fit.h"
#include "ringctl/resp_client.h"
#include "ringctl/restore/access.h"
#include "ringctl/restore/census.h"
#include "ringctl/restore/filter.h"
#include "ringctl/restore/footprint.h"
#include "ringctl/shared_pools.h"

#define NAMES_MAX 5u

struct planner {
	struct plan *plan;
	const struct options *o;
	const struct fleet *fleet;
	struct input *in;
	struct skips *skips;
	struct capacity capacity;
	uint64_t now;
	bool may_overfill;

	pthread_mutex_t lock; /* guards the rest while the target is read */
	struct fit *fit;
	struct footprint *footprint;
	struct shared_pools *pools;
	struct write_check writes;
	uint64_t restored, expired;   /* keys of the input */
	uint64_t keys[KEY_DATABASES]; /* to delete */
	json_t *names;                /* of the first of them */
	struct buffer functions;      /* of the target */
};

/* The first reason stays. */
static void __attribute__((format(printf, 2, 3))) refuse(struct planner *p, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	if (p->plan->refusal == NULL)
		p->plan->refusal = allocated(json_vsprintf(format, arguments));
	va_end(arguments);
}

static void
refuse_key(struct planner *p, struct slice name, const char *why)
{
	json_t *key = skips_name_text(name);
	json_t *input = allocated(json_of(slice_of_string(p->in->name)));

	refuse(p, "cannot restore %s: key %s %s", json_string_value(input), json_string_value(key),
	    why);
	json_decref(input);
	json_decref(key);
}

/* ---------------------------------------------------------------- the input */

static const char *
explain(const struct logfile_record *item, enum skip why)
{
	if (why == SKIP_TOO_LARGE)
		return "is too large for the target; raise its -I";
	if (why == SKIP_NO_MEMORY)
		return "does not fit into the memory that one key may take; raise the target's -m or the pool's max";
	return input_item_is_supported(item) ? "is a malformed structure"
					     : "has a type that needs a newer ringctl";
}

static void
note_redis_item(struct buffer *name, const struct logfile_record *item)
{
	if (item->type == LOGFILE_STRING && item->ms == 0 && key_name_form(item->key) == 0)
		return;
	if (name->len > 0 && key_name_db(buffer_bytes(name)) >= key_name_db(item->key))
		return;
	name->len = 0;
	buffer_put(name, item->key.ptr, item->key.len);
}

/* For each key that will be written or deleted. */
static enum skip
examine(struct planner *p, const struct logfile_record *item, uint64_t *bytes)
{
	(void)shared_pools_refuse(p->pools, item->key);
	write_check_add(&p->writes, item->key);
	*bytes = 0;
	if (!input_item_is_supported(item))
		return SKIP_TYPE;
	return footprint_measure(p->footprint, item, fit_compresses(p->fit, item->key), bytes);
}

static void
visit_input(void *planner, unsigned lane UNUSED, const struct logfile_record *item)
{
	struct planner *p = planner;
	uint64_t bytes;
	enum skip why;

	input_check_database(p->in, item, false);
	if (input_item_has_expired(item, p->now)) {
		p->expired++;
		if (p->o->dry_run)
			skips_add_name(p->skips, SKIP_EXPIRED, item->key);
		return;
	}
	why = examine(p, item, &bytes);
	if (why == SKIP_NONE && item->type != LOGFILE_STRING &&
	    bytes > fit_key_max(p->fit, item->key))
		why = SKIP_NO_MEMORY;
	if (why == SKIP_NO_MEMORY && p->may_overfill)
		why = SKIP_NONE;
	if (why != SKIP_NONE) {
		skips_add_name(p->skips, why, item->key);
		refuse_key(p, item->key, explain(item, why));
	}
	p->plan->unsupported += !input_item_is_supported(item);
	p->restored++;
	fit_charge(p->fit, item->key, bytes);
	note_redis_item(&p->plan->redis_name, item);
}

/* ---------------------------------------------------------------- the target */

static void
visit_target(void *planner, unsigned lane UNUSED, const struct walk_item *item)
{
	struct planner *p = planner;
	uint64_t bytes;

	(void)pthread_mutex_lock(&p->lock);
	if (item->kind == WALK_FUNCTIONS) {
		buffer_put(&p->functions, item->value.ptr, item->value.len);
	} else {
		(void)examine(p, item->record, &bytes);
		fit_credit(p->fit, item->record->key, bytes);
		p->keys[item->database]++;
		if (json_array_size(p->names) < NAMES_MAX)
			(void)json_array_append_new(
			    p->names, skips_key_text(item->database, item->key));
	}
	(void)pthread_mutex_unlock(&p->lock);
}

static void
list_target(struct planner *p)
{
	const struct walk walk = {
	    .visit = visit_target, .context = p, .outcome = "nothing was changed"};

	footprint_lend(p->footprint);
	p->plan->keys = census_walk(p->fleet, "check the target", &walk);
	footprint_reclaim(p->footprint);
}

static void
estimate_target(struct planner *p)
{
	struct resp_client c;
	json_t *reply;

	p->plan->keys = p->capacity.items;
	if (!p->capacity.has_scripts || !resp_client_try(&c, p->o))
		return;
	reply = resp_client_ask(&c, RESP_WORDS("FUNCTION", "DUMP"));
	buffer_put(&p->functions, resp_bytes(reply).ptr, resp_bytes(reply).len);
	json_decref(reply);
	resp_client_fini(&c);
}

/* ---------------------------------------------------------------- the verdict */

/* A flush would also empty a pool with share=values in the other regions. And if the input is the
 * target's own journal, a repeated command would take it for the flush to undo. */
static void
choose_method(struct planner *p)
{
	const char *reason = NULL;

	p->plan->can_list = access_can_list(p->fleet);
	if (p->in->is_journal && p->plan->can_list)
		return;
	if (filter_is_set(p->o))
		reason = "with a filter";
	else if (shared_pools_first(p->pools, SHARE_VALUES) != NULL)
		reason = "beside a pool with share=values";
	else if (!access_can_flush(p->fleet))
		reason = "if a flush is not permitted";
	p->plan->flushes = reason == NULL;
	if (reason != NULL && !p->plan->can_list)
		refuse(p,
		    "%s, --replace deletes key by key. To list the keys, the user needs the dump and "
		    "read permissions, and the nodes must run without -X",
		    reason);
}

static void
check_libraries(struct planner *p)
{
	const struct slice wanted = buffer_bytes(&p->in->functions);
	const struct slice present = buffer_bytes(&p->functions);
	char text[SESSION_QUOTE_MAX];
	const char *why;

	if (!input_covers_libraries(p->in))
		return;
	if (p->in->has_functions && !libraries_are_intact(wanted))
		die(STATUS_REFUSED, "%s has damaged libraries of functions. Nothing was changed",
		    p->in->name);
	if (slice_equal(wanted, present) || libraries_count(wanted) + libraries_count(present) == 0)
		return;
	p->plan->changes_libraries = true;
	why = p->capacity.lacks_scripts ? "scripts are off" : access_check_libraries(p->o, text);
	if (why != NULL)
		refuse(p,
		    "cannot replace the libraries of functions: %s. The target needs --scripts, and "
		    "the user the permission script",
		    why);
}

static void
check_totals(struct planner *p, uint64_t slack)
{
	json_t *shared = shared_pools_refusal(p->pools);
	json_t *shortage = fit_shortage(p->fit, !filter_is_set(p->o), slack);

	write_check_flush(&p->writes);
	if (p->writes.denied.len > 0)
		refuse_key(p, buffer_bytes(&p->writes.denied),
		    "needs the write permission, which the user lacks");
	if (shared != NULL)
		refuse(p, "%s", json_string_value(shared));
	if (shortage != NULL && !p->may_overfill)
		refuse(p, "the %s %s, or skip this check with --overfill", input_kind(p->in),
		    json_string_value(shortage));
	else if (shortage != NULL)
		(void)json_object_set(p->plan->report, "warning", shortage);
	json_decref(shared);
	json_decref(shortage);
}

static void
report(const struct planner *p)
{
	const struct plan *plan = p->plan;
	json_t *databases = allocated(json_array());

	for (unsigned db = 0; db < KEY_DATABASES; db++)
		if (p->keys[db] > 0)
			(void)json_array_append_new(databases,
			    json_pack(
				"{s:i, s:I}", "db", (int)db, "keys", (json_int_t)p->keys[db]));
	(void)json_object_update_new(plan->report,
	    allocated(json_pack("{s:o, s:s, s:b, s:o, s:O, s:O?}", "server",
		json_of(slice_of_string(p->fleet->name)), "method",
		plan->flushes ? "flush" : "keys", "exact", plan->can_list, "databases", databases,
		"first_keys", p->names, "shared_pool",
		shared_pools_first(p->pools, SHARE_DELETES))));
	put_count(plan->report, "delete_keys", plan->keys);
	put_count(plan->report, "restore_keys", p->restored);
	put_count(plan->report, "expired_keys", p->expired);
	put_count(plan->report, "delete_libraries",
	    plan->changes_libraries ? libraries_count(buffer_bytes(&p->functions)) : 0);
}

static void
make_plan(struct planner *p)
{
	uint64_t slack;

	choose_method(p);
	if (!input_pass(p->in, "check", 1, visit_input, p))
		input_fail(p->in, 0);
	slack = footprint_slack(p->footprint);
	if (p->plan->can_list)
		list_target(p);
	else
		estimate_target(p);
	check_libraries(p);
	check_totals(p, slack);
	report(p);
}

void
plan_init(struct plan *plan, struct input *in, const struct fleet *fleet, struct skips *skips)
{
	struct planner p = {.plan = plan,
	    .o = in->o,
	    .fleet = fleet,
	    .in = in,
	    .skips = skips,
	    .now = (uint64_t)time(NULL),
	    .may_overfill = option_text(in->o, OPTION_OVERFILL) != NULL,
	    .lock = PTHREAD_MUTEX_INITIALIZER,
	    .names = allocated(json_array())};

	*plan = (struct plan){.report = allocated(json_object())};
	write_check_init(&p.writes, fleet);
	capacity_init(&p.capacity, fleet);
	p.fit = fit_new(fleet, true);
	p.pools = shared_pools_new(fleet);
	p.footprint = footprint_new(&p.capacity, in->is_journal);
	make_plan(&p);
	footprint_free(&p.footprint);
	shared_pools_free(&p.pools);
	fit_free(&p.fit);
	capacity_fini(&p.capacity);
	write_check_fini(&p.writes);
	buffer_fini(&p.functions);
	json_decref(p.names);
}

void
plan_fini(struct plan *p)
{
	json_decref(p->refusal);
	json_decref(p->report);
	buffer_fini(&p->redis_name);
}
