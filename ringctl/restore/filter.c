/* ringctl/restore/filter.c: see filter.h. */
#include "ringctl/restore/filter.h"

#include <sys/param.h>

#include "base/key_name.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

void
filter_check(const struct options *o)
{
	for (unsigned i = 0; i < o->prefix_count; i++)
		if (o->prefixes[i].len == 0)
			die(STATUS_USAGE, "--prefix is empty; to select all keys, leave it out");
}

bool
filter_is_set(const struct options *o)
{
	return o->has_redis_db || o->prefix_count > 0;
}

static bool
key_has_prefix(struct slice head, struct slice tail, struct slice prefix)
{
	const size_t in_head = MIN(prefix.len, head.len);

	if (!slice_equal(slice_of(head.ptr, in_head), slice_of(prefix.ptr, in_head)))
		return false;
	slice_advance(&prefix, in_head);
	return prefix.len <= tail.len && slice_equal(slice_of(tail.ptr, prefix.len), prefix);
}

static bool
has_any_prefix(const struct options *o, struct slice head, struct slice tail)
{
	for (unsigned i = 0; i < o->prefix_count; i++)
		if (key_has_prefix(head, tail, o->prefixes[i]))
			return true;
	return o->prefix_count == 0;
}

bool
filter_selects(const struct options *o, const struct logfile_record *item)
{
	const struct key_parts parts = key_name_parse(item->key);

	if (item->type == LOGFILE_FUNCTIONS || key_name_is_hidden(item->key))
		return false;
	if (o->has_redis_db && parts.db != o->redis_db)
		return false;
	return has_any_prefix(
	    o, parts.head, slice_of(item->value.ptr, MIN(parts.tail_len, item->value.len)));
}

bool
filter_selects_key(const struct options *o, struct slice key)
{
	return has_any_prefix(o, key, SLICE_LITERAL(""));
}

/* Frees TEXT and WORD. */
static json_t *
extend(json_t *text, const char *link, json_t *word)
{
	json_t *longer = json_sprintf("%s%s%s %s", json_string_value(text),
	    json_string_length(text) > 0 ? " " : "", link, json_string_value(word));

	json_decref(text);
	json_decref(word);
	return allocated(longer);
}

json_t *
filter_describe(const struct options *o)
{
	json_t *text = allocated(json_string(""));

	for (unsigned i = 0; i < o->prefix_count; i++)
		text =
		    extend(text, i == 0 ? "with the prefix" : "or", printable_text(o->prefixes[i]));
	if (o->has_redis_db)
		text = extend(text, "in database", allocated(json_sprintf("%u", o->redis_db)));
	return text;
}

void
filter_report_no_match(const struct options *o, const char *name)
{
	json_t *filter = filter_describe(o);
	const char *text = json_string_value(filter);

	if (strchr(text, '*') != NULL)
		die(STATUS_REFUSED,
		    "%s has no keys %s. A prefix is not a pattern: leave out the *. Nothing was changed",
		    name, text);
	progress_note("warning: %s has no keys %s", name, text);
	json_decref(filter);
}
