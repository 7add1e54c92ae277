/* server/journal/unfinished.c: see unfinished.h. */
#include "server/journal/unfinished.h"

#include <xxhash.h>

static uint64_t
filter_of(struct slice key)
{
	const uint64_t hash = XXH3_64bits(key.ptr, key.len);

	return UINT64_C(1) << (hash % 64) | UINT64_C(1) << (hash / 64 % 64);
}

static void
read_grouped(struct unfinished *u, const struct logfile_record *r, uint64_t position)
{
	struct open_group *group = open_groups_add(&u->groups, r->group, position);

	if (group != NULL && r->kind == LOGFILE_COMMIT)
		open_groups_remove(&u->groups, group);
	else if (group != NULL)
		group->keys |= filter_of(r->key);
}

/* The saver ignores key locks. If an open group has changed the key, the earlier value is gone, and
 * only the end of that group gives the key a value that can be loaded. */
static void
read_saved(struct unfinished *u, const struct logfile_record *r)
{
	const uint64_t filter = filter_of(r->value);

	u->saved = r->seqno + 1;
	for (size_t i = 0; i < u->groups.count; i++)
		u->groups.all[i].is_awaited |= (u->groups.all[i].keys & filter) == filter;
}

/* A resync may never pause, so its values are waited for only if they are marked. */
static bool
is_owed(const struct logfile_record *r, bool is_strict)
{
	const bool is_string = r->type == LOGFILE_STRING;
	const bool is_marked = r->warmth == DEFERRED_IS_OWED;

	if (!is_strict)
		return r->version != 0 && (is_marked || !is_string);
	if (is_string && r->version != 0)
		return is_marked;
	return is_marked || r->group != 0 || (!is_string && r->cause == LOGFILE_BY_CLIENT);
}

static void
read_deferred(
    struct unfinished *u, const struct logfile_record *r, uint64_t position, bool is_strict)
{
	if (r->warmth == DEFERRED_HAS_SOURCE) {
		if (u->has_snapshot)
			u->moved = position + 1;
	} else if (is_owed(r, is_strict)) {
		u->owed = position + 1;
	}
}

void
unfinished_read(struct unfinished *u, struct slice records, uint64_t position, bool is_strict)
{
	const uint64_t end = position + records.len;
	struct logfile_record r;

	for (; logfile_record_decode(&r, &records) == LOGFILE_OK; position = end - records.len) {
		if (r.group != 0)
			read_grouped(u, &r, position);
		if (r.kind == LOGFILE_DEFERRED)
			read_deferred(u, &r, position, is_strict);
		else if (r.kind == LOGFILE_FLUSH && r.value.len > 0)
			read_saved(u, &r);
	}
}

bool
unfinished_awaits_group(const struct unfinished *u)
{
	for (size_t i = 0; i < u->groups.count; i++)
		if (u->groups.all[i].is_awaited)
			return true;
	return false;
}

bool
unfinished_lacks_value(const struct unfinished *u)
{
	return unfinished_awaits_group(u) || u->saved < u->owed;
}

void
unfinished_fini(struct unfinished *u)
{
	open_groups_fini(&u->groups);
	*u = (struct unfinished){0};
}
