/* ringctl/verify/verify.c: see verify.h. */
#include "ringctl/verify/verify.h"

#include "base/quantity.h"
#include "ringctl/progress.h"

/* memcached reports TTLs in seconds, and its clock ticks once a second, or less often under load. */
#define DEFAULT_TOLERANCE_MS 5000u
#define TOLERANCE_MAX_MS     (UINT64_C(1000) * UINT32_MAX)
#define TEXT_MAX             256u

struct join {
	struct verification *v;
	struct recheck *recheck; /* NULL: differences are final */
	uint64_t now_ms;
};

static uint64_t
read_tolerance(const char *text)
{
	uint64_t ms = DEFAULT_TOLERANCE_MS;

	if (text != NULL &&
	    (!quantity_parse(slice_of_string(text), "seconds", "milliseconds", &ms) ||
		ms > TOLERANCE_MAX_MS))
		die(STATUS_USAGE,
		    "invalid --ttl-tolerance %s: expected a number of seconds, or a duration such as 500ms",
		    text);
	return ms;
}

static void
begin(struct verification *v, const struct options *o)
{
	*v = (struct verification){.o = o,
	    .tolerance = {read_tolerance(option_text(o, OPTION_TTL_TOLERANCE)),
		o->import.max_ttl * UINT64_C(1000)},
	    .started_ms = realtime_ms(),
	    .paces = {{.rate = o->import.rate}, {.rate = o->import.rate}},
	    .has_database = o->has_redis_db,
	    .database = o->redis_db,
	    .errors = allocated(json_array())};
	(void)pthread_mutex_init(&v->lock, NULL);
	findings_init(&v->findings, o);
	fleet_init(&v->fleet, o);
	v->ledger = ledger_new();
}

static enum difference
compare(const struct join *j, const struct pair *pair)
{
	return fingerprint_compare(
	    &pair->sides[SIDE_SOURCE], &pair->sides[SIDE_CLUSTER], &j->v->tolerance, j->now_ms);
}

static bool
differs(void *join, const struct pair *pair)
{
	return compare(join, pair) != DIFFERENCE_NONE;
}

/* A client of memcached would take a structure for a missing key. */
static bool
can_recheck(const struct join *j, const struct pair *pair)
{
	return j->recheck != NULL && pair->database != LEDGER_LIBRARIES &&
	    pair->key.len <= KEY_BYTES_MAX &&
	    !(j->v->only_memcached && pair->sides[SIDE_CLUSTER].type >= FINGERPRINT_HASH);
}

/* If a part of the source was not read, nobody knows which keys only the cluster has. */
static void
visit(void *join, const struct pair *pair)
{
	struct join *j = join;
	struct verification *v = j->v;
	const bool is_library = pair->database == LEDGER_LIBRARIES;
	const enum difference kind = compare(j, pair);

	for (enum side side = SIDE_SOURCE; side < SIDES && !is_library; side++)
		v->keys[side] += pair->sides[side].type != FINGERPRINT_ABSENT;
	if (kind == DIFFERENCE_NONE)
		findings_add_equal(&v->findings, pair);
	if (kind == DIFFERENCE_NONE ||
	    (kind == DIFFERENCE_EXTRA &&
		(v->status != STATUS_OK || (is_library && !v->has_libraries))))
		return;
	if (can_recheck(j, pair))
		recheck_add(j->recheck, pair);
	else
		findings_add(&v->findings, kind, pair, j->now_ms);
}

/* What can be read again is first compared as of the start, so that no expiry hides a difference. */
static void
join_sides(struct verification *v)
{
	const bool is_live = v->crawl != NULL && v->status == STATUS_OK;
	struct join j = {
	    v, is_live ? recheck_new(v) : NULL, is_live ? v->started_ms : realtime_ms()};

	progress_begin("compare");
	progress_expect(PROGRESS_ITEMS, v->records);
	ledger_join(v->ledger, &(struct ledger_visitor){differs, visit, &j});
	progress_end();
	ledger_free(&v->ledger);
	if (is_live)
		recheck_finish(&j.recheck);
}

static json_t *
finish(struct verification *v, enum status *status)
{
	const bool is_complete = v->status == STATUS_OK;
	char text[TEXT_MAX];
	json_t *result;
	int error;

	join_sides(v);
	result =
	    allocated(json_pack("{s:b, s:I, s:I, s:I, s:I}", "complete", is_complete, "source_keys",
		(json_int_t)v->keys[SIDE_SOURCE], "cluster_keys", (json_int_t)v->keys[SIDE_CLUSTER],
		"ttl_tolerance_ms", (json_int_t)v->tolerance.expiry_ms, "milliseconds",
		(json_int_t)(realtime_ms() - v->started_ms)));
	if ((error = findings_report(&v->findings, result)) != 0) {
		(void)snprintf(text, sizeof(text), "the file of --differences is incomplete: %s",
		    strerror(error));
		verify_fail(v, STATUS_REFUSED, text);
	}
	(void)json_object_set_new(result, "errors", v->errors);
	*status = v->status == STATUS_OK && number_in(result, "differences") > 0 ? STATUS_REFUSED
										 : v->status;
	fleet_fini(&v->fleet);
	(void)pthread_mutex_destroy(&v->lock);
	return result;
}

json_t *
verify_servers(
    const struct options *o, const struct upstream_settings *settings, enum status *status)
{
	const struct url *url = &settings->url;
	struct verification v;
	struct crawl crawl;
	json_t *result;

	begin(&v, o);
	crawl_init(&crawl, o, settings, "Nothing was compared");
	v.crawl = &crawl;
	v.only_memcached = url->protocol == URL_MEMCACHED;
	v.has_libraries =
	    url->protocol == URL_REDIS && !url->has_database && !crawl.libraries.are_hidden;
	if (url->has_database && !o->has_redis_db) {
		v.has_database = true;
		v.database = url->database;
	}
	collect_servers(&v);
	result = finish(&v, status);
	crawl_fini(&crawl);
	return result;
}

json_t *
verify_file(const struct options *o, struct file_input *in, enum status *status)
{
	struct verification v;

	begin(&v, o);
	v.has_libraries = !o->has_redis_db && in->is_rdb;
	collect_file(&v, in);
	return finish(&v, status);
}

json_t *
verify_backup(const struct options *o, struct input *in, enum status *status)
{
	struct verification v;

	begin(&v, o);
	collect_backup(&v, in);
	input_fini(in);
	return finish(&v, status);
}
