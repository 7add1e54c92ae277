/* ringctl/backup/journal_source.c: see journal_source.h. */
#include "ringctl/backup/journal_source.h"

#include <errno.h>
#include <sys/stat.h>
#include <time.h>

#include "base/key_name.h"
#include "base/log.h"
#include "base/losses.h"
#include "items/record.h"
#include "items/scan.h"
#include "ringctl/backup/past/past.h"
#include "ringctl/key_text.h"
#include "server/journal/aside.h"
#include "server/resp/types/object/object.h"

/* A running server has logged a second so long after it began, and a write so long after its reply. */
#define SECOND_LOGGED_MS 1100u
#define WRITE_LOGGED_MS  20u

/* The items of one journal. */
struct replayed {
	struct store *store;
	int64_t epoch_ms; /* the Unix time at which the store's clock was 0 */
	bool is_exact;
};

struct journal_states {
	struct replayed by_node[TOPOLOGY_NODES_MAX]; /* without a topology, only the first */
	struct topology *topology;
	struct buffer libraries;
	json_t *report; /* may be NULL */
};

/* ---------------------------------------------------------------- loading */

/* WALL is the Unix time that the store's clock shows. */
static void
adopt(struct journal_source *source, unsigned node, const struct journal_salvage *salvage,
    int64_t wall)
{
	struct replayed *to = &source->states->by_node[node];
	struct store_stats stats;

	losses_log(0);
	store_stats(salvage->store, &stats);
	source->items += stats.items;
	source->damaged |= salvage->damaged;
	source->on_flash += salvage->on_flash;
	to->store = salvage->store;
	to->epoch_ms = store_epoch(to->store);
	if (to->epoch_ms == 0)
		to->epoch_ms = (wall - store_clock(to->store)) * 1000;
}

static void
replay(struct journal_source *source, unsigned node, struct node_log *log, uint64_t cut)
{
	const struct journal_salvage salvage = node_log_load(log, cut);

	adopt(source, node, &salvage, salvage.wall);
}

/* If the state is not exact, replicas may have to stand in. */
static void
replay_cluster(struct journal_source *source, struct past *past, const struct past_state *s)
{
	struct journal_states *states = source->states;
	unsigned loaded = 0, copies = topology_options(s->topology)->replicas + 1;

	if (topology_renew(&states->topology, s->topology, topology_epoch(s->topology)) !=
	    TOPOLOGY_OK)
		die(STATUS_REFUSED, "out of memory");
	for (unsigned node = 0; node < topology_count(s->topology); node++) {
		const size_t i = past_log_of(past, topology_node(s->topology, node)->id);

		if (i == past->log_count || s->parts[i].point == NULL ||
		    !topology_node(s->topology, node)->eligible)
			continue;
		if (!s->parts[i].is_needed && s->fault == PAST_EXACT)
			continue;
		replay(source, node, &past->logs[i], s->parts[i].cut);
		states->by_node[node].is_exact = s->parts[i].fault == PAST_EXACT;
		loaded++;
	}
	if (loaded == 0)
		die(STATUS_REFUSED,
		    "none of these nodes had current keys at that time. Nothing was restored");
	source->items /= loaded < copies ? loaded : copies;
}

static struct until
until_of(const struct options *o)
{
	const char *text = option_text(o, OPTION_UNTIL), *why;
	struct until until = {.kind = UNTIL_LATEST};

	if (text != NULL &&
	    (why = until_parse(slice_of_string(text), (uint32_t)(realtime_ms() / 1000), &until)) !=
		NULL)
		die(STATUS_USAGE,
		    "invalid --until %s: %s. Examples: '2026-03-01 14:05:09', 2026-03-01T14:05:09Z, '10m ago', flush",
		    json_string_value(printable_text(slice_of_string(text))), why);
	return until;
}

static void
check_directories(const struct arguments *a)
{
	struct stat info;

	for (int i = 0; i < a->count; i++) {
		const bool exists = stat(a->words[i], &info) == 0;

		if (!exists && a->count == 1 && strcmp(a->words[i], "-") != 0)
			return;
		if (!exists && errno == EACCES)
			return;
		if (!exists || !S_ISDIR(info.st_mode))
			die(STATUS_USAGE,
			    "%s is not a directory. A restore takes one backup, or data directories; "
			    "--until needs directories, and quotes around a time with spaces",
			    a->words[i]);
	}
}

static void
await_logging(const struct until *until)
{
	const uint64_t now = realtime_ms(), begin = (uint64_t)until->time * 1000;

	if (until->kind != UNTIL_TIME)
		rest(WRITE_LOGGED_MS);
	else if (now >= begin && now < begin + SECOND_LOGGED_MS)
		rest((unsigned)(begin + SECOND_LOGGED_MS - now));
}

static void
load_past(struct journal_source *source, const struct options *o, const struct arguments *a)
{
	const struct until until = until_of(o);
	struct past_state *s = allocated(malloc(sizeof(*s)));
	char error[JOURNAL_ERROR_MAX];
	struct past past;
	json_t *report;

	check_directories(a);
	await_logging(&until);
	if (!past_init(&past, a, error))
		die(STATUS_REFUSED, "%s. Nothing was restored", error);
	source->states->report = report = past_report(&past);
	source->damaged = !past_choose(&past, o, &until, report, s);
	source->created = s->wall;
	if (option_text(o, OPTION_UNTIL) != NULL)
		(void)json_object_set_new(
		    report, "until", json_of(slice_of_string(option_text(o, OPTION_UNTIL))));
	if (s->flush != NULL)
		put_count(report, "before_flush", (uint64_t)(s->flush - past.flushes) + 1);
	past_libraries(&past, o, s->wall, &source->states->libraries);
	past_warn_of_pools(&past.logs[0]);
	if (s->topology != NULL)
		replay_cluster(source, &past, s);
	for (size_t i = 0; s->topology == NULL && i < past.log_count; i++)
		if (s->parts[i].is_needed)
			replay(source, 0, &past.logs[i], s->parts[i].cut);
	past_fini(&past);
	free(s);
}

static void
waive_damage(struct journal_states *states, const char *directory)
{
	struct buffer fault = {0};

	if (states->report == NULL)
		states->report = allocated(json_object());
	buffer_printf(&fault, "the journal in %s is damaged", directory);
	past_waive(states->report, buffer_bytes(&fault), PAST_INEXACT);
	buffer_fini(&fault);
}

/* All that one journal has, replicas too. Only a dry run may read that of a running server. */
static void
load_whole(struct journal_source *source, const struct options *o, const struct arguments *a)
{
	struct journal_salvage salvage;
	char error[JOURNAL_ERROR_MAX];
	struct past past = {0};

	if (journal_salvage(&salvage, a->words[0], error)) {
		adopt(source, 0, &salvage, time(NULL));
		source->created = salvage.wall;
	} else if (!salvage.is_in_use || !o->dry_run) {
		die(STATUS_REFUSED, "%s. Nothing was restored%s", error,
		    salvage.is_in_use ? "; to restore an earlier state, add --until" : "");
	} else {
		rest(WRITE_LOGGED_MS);
	}
	if (o->dry_run && past_init(&past, a, error)) {
		const struct timeline *t = &past.logs[0].timeline;

		source->states->report = past_report(&past);
		if (salvage.is_in_use) {
			replay(source, 0, &past.logs[0], t->points[t->point_count - 1].end);
			source->created = t->points[t->point_count - 1].wall;
		}
	} else if (salvage.is_in_use) {
		die(STATUS_REFUSED, "%s", error);
	}
	if (salvage.damaged && accepts_damage(o))
		waive_damage(source->states, a->words[0]);
	past_fini(&past);
}

bool
journal_source_is_wanted(const struct options *o, const struct arguments *a)
{
	return option_text(o, OPTION_UNTIL) != NULL || a->count > 1;
}

void
journal_source_init(
    struct journal_source *source, const struct options *o, const struct arguments *a)
{
	*source = (struct journal_source){.states = allocated(calloc(1, sizeof(*source->states)))};
	log_init("ringctl", LOG_LEVEL_WARN, false);
	store_thread_join();
	/* --replace deletes the keys of all nodes, so it needs the journals of all primaries. */
	if (journal_source_is_wanted(o, a) || option_text(o, OPTION_REPLACE) != NULL)
		load_past(source, o, a);
	else
		load_whole(source, o, a);
}

void
journal_source_fini(struct journal_source *source)
{
	for (unsigned node = 0; node < TOPOLOGY_NODES_MAX; node++)
		store_free(&source->states->by_node[node].store);
	topology_free(&source->states->topology);
	buffer_fini(&source->states->libraries);
	json_decref(source->states->report);
	free(source->states);
	store_thread_leave();
}

void
journal_source_report(const struct journal_source *source, json_t *result)
{
	if (source->on_flash > 0)
		put_count(result, "on_flash", source->on_flash);
	if (source->states->report != NULL)
		(void)json_object_update(result, source->states->report);
}

void
journal_source_print(json_t *result)
{
	if (json_object_get(result, "covered") != NULL)
		past_print(result);
}

/* ---------------------------------------------------------------- the items */

/* Returns the one journal that counts for KEY: that of its first holder, and an exact one if possible. */
static const struct replayed *
journal_of(const struct journal_states *states, struct slice key)
{
	const struct topology *t = states->topology;
	const struct replayed *first = NULL;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned count;

	if (t == NULL)
		return &states->by_node[0];
	count = topology_holders(t, topology_point(t, key), holders, TOPOLOGY_HOLDERS_MAX);
	for (unsigned i = 0; i < count; i++) {
		const struct replayed *holder = &states->by_node[holders[i]];

		if (holder->is_exact)
			return holder;
		if (first == NULL && holder->store != NULL)
			first = holder;
	}
	return first;
}

static void
append_object(struct store *st, const struct store_key *key, struct buffer *value)
{
	struct object_cursor cursor = {0};
	struct structure s;

	structure_init(&s, st, key, SLICE_LITERAL(""), STORE_STRING);
	if (structure_open(&s, STRUCTURE_LOCK) != STRUCTURE_OK)
		die(STATUS_REFUSED, "out of memory");
	ASSERT(s.found);
	(void)object_write(&cursor, &s, UINT64_MAX, value);
	structure_cancel(&s);
	structure_fini(&s);
}

struct reading {
	const struct journal_states *states;
	const struct replayed *from;
	journal_source_visitor *visit;
	void *context;
	struct buffer value; /* it begins with the tail of a long key */
};

/* Returns the PUT for ITEM, and copies its bytes. Those of a structure are only the tail. */
static struct logfile_record
describe(struct reading *r, const struct item_record *item)
{
	const uint64_t at = (uint64_t)r->from->epoch_ms + item_record_expiry(item);
	struct logfile_record put = {.kind = LOGFILE_PUT,
	    .type = item->type,
	    .key = slice_of(item->key->data, item->key->len),
	    .marks = item->marks & STORE_TAGGED,
	    .flags = item->kind == ITEM_STRING ? item->flags : 0};

	if (item->exptime != 0) {
		put.expiry = (uint32_t)((at + (item->ms == 0)) / 1000);
		put.ms = item->ms != 0 ? (uint16_t)(at % 1000 + 1) : 0;
	}
	r->value.len = 0;
	if (item->kind == ITEM_STRING)
		item_record_copy(item, allocated(buffer_extend(&r->value, item->size)));
	else
		item_record_append_tail(item, &r->value);
	return put;
}

static bool
read_item(void *reading, const struct store_key *key)
{
	const struct slice name = slice_of(key->data, key->len);
	struct reading *r = reading;
	struct logfile_record put = {0};
	struct store_entry entry;

	if (key_name_is_hidden(name) || journal_of(r->states, name) != r->from)
		return true;
	store_enter(r->from->store, key, &entry);
	if (entry.found) {
		const struct item_record item = item_record_of(entry.store, key, &entry.view);

		if (!item_record_is_provisional(&item))
			put = describe(r, &item);
	}
	store_leave(&entry);
	if (put.type != STORE_STRING)
		append_object(r->from->store, key, &r->value);
	if (r->value.failed)
		die(STATUS_REFUSED, "out of memory");
	put.value = buffer_bytes(&r->value);
	if (put.kind == LOGFILE_PUT)
		r->visit(r->context, &put);
	return true;
}

void
journal_source_each(
    const struct journal_source *source, journal_source_visitor *visit, void *context)
{
	static const struct item_scan_ops ops = {.take = read_item, .each_once = true};
	struct reading r = {.states = source->states, .visit = visit, .context = context};
	const struct logfile_record libraries = {.kind = LOGFILE_PUT,
	    .type = LOGFILE_FUNCTIONS,
	    .key = SLICE_LITERAL("functions"),
	    .value = buffer_bytes(&r.states->libraries)};

	for (r.from = r.states->by_node; r.from < r.states->by_node + TOPOLOGY_NODES_MAX; r.from++)
		if (r.from->store != NULL && !item_scan_all(r.from->store, &ops, &r))
			die(STATUS_REFUSED, "out of memory");
	buffer_fini(&r.value);
	if (libraries.value.len > 0)
		visit(context, &libraries);
}
