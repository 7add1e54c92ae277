/* server/journal/lookahead.c: see lookahead.h. */
#include "server/journal/lookahead.h"
#include "base/number.h"

#include <search.h>
#include <stdlib.h>

bool
lookahead_init(struct lookahead *a, const struct journal *j)
{
	const struct syncer *all = &j->syncer;

	*a = (struct lookahead){.end = all->count > 0 ? all->segments + all->count : NULL};
	return reader_init(&a->reader, j->disk, j->id);
}

static void
forget_run(struct lookahead *a)
{
	reader_close(&a->reader);
	open_groups_fini(&a->groups);
	tdestroy(a->withheld, free);
	a->withheld = NULL;
	a->at_end = a->reader.failed = false;
}

void
lookahead_fini(struct lookahead *a)
{
	forget_run(a);
	reader_fini(&a->reader);
}

/* ---------------------------------------------------------------- blocks */

/* A group that lies wholly behind FIRM is loaded or skipped with its blocks. */
static void
read_groups(struct lookahead *a, const struct logfile_block *block)
{
	struct slice records = block->payload;
	struct logfile_record r;

	while (logfile_record_decode(&r, &records) == LOGFILE_OK) {
		struct open_group *group =
		    r.group != 0 ? open_groups_add(&a->groups, r.group, block->position) : NULL;

		if (group == NULL || r.kind != LOGFILE_COMMIT)
			continue;
		if (group->first >= a->firm)
			open_groups_remove(&a->groups, group);
		else
			group->has_ended = true;
	}
	a->no_memory |= a->groups.incomplete;
}

static void
pass_block(struct lookahead *a, const struct segment *s, const struct logfile_block *block)
{
	a->segment = s;
	a->place = block->position + LOGFILE_BLOCK_HEAD + block->payload.len;
	a->is_sealed = block->flags & LOGFILE_SEALED;
}

static void
take_block(struct lookahead *a, const struct logfile_block *block)
{
	if (block->flags & LOGFILE_GROUPED)
		read_groups(a, block);
	if (block->flags & LOGFILE_PROVISIONAL)
		return;
	a->firm = a->place;
	for (size_t i = a->groups.count; i-- > 0;)
		if (a->groups.all[i].has_ended)
			open_groups_remove(&a->groups, &a->groups.all[i]);
}

/* A run continues in another segment only after a seal. */
bool
lookahead_read(struct lookahead *a, struct logfile_block *block)
{
	const struct segment *s = a->segment + a->is_sealed;
	uint32_t offset = a->is_sealed ? LOGFILE_HEAD : place_offset(a->place);

	if (a->is_sealed &&
	    (s == a->end || s->unused || !s->has_head || s->number != a->segment->number + 1))
		return false;
	if (a->reader.fd < 0 || a->reader.number != s->number)
		reader_open(&a->reader, s->number, s->limit);
	if (!reader_next(&a->reader, &offset, block))
		return false;
	pass_block(a, s, block);
	return true;
}

static bool
read_block(struct lookahead *a)
{
	struct logfile_block block;

	if (!lookahead_read(a, &block))
		return false;
	take_block(a, &block);
	return true;
}

enum lookahead_verdict
lookahead_judge(struct lookahead *a, const struct segment *s, const struct logfile_block *block)
{
	if (block->position >= a->place) {
		if (a->at_end)
			forget_run(a);
		pass_block(a, s, block);
		take_block(a, block);
	}
	while (!a->at_end &&
	    (a->firm <= block->position ||
		open_groups_begin_before(&a->groups, block->position + 1)))
		a->at_end = !read_block(a);
	if (a->reader.failed)
		return LOOKAHEAD_UNREADABLE;
	return a->firm > block->position ? LOOKAHEAD_LOAD : LOOKAHEAD_SKIP;
}

/* ---------------------------------------------------------------- records */

static void
withhold_key(struct lookahead *a, uint64_t hash)
{
	uint64_t *copy = malloc(sizeof(*copy));

	if (copy != NULL) {
		*copy = hash;
		if (tsearch(copy, &a->withheld, number_compare_u64) != NULL)
			return;
	}
	free(copy);
	a->no_memory = true;
}

/* The saver ignores key locks, so its later records of such a key have the group's changes. */
bool
lookahead_withholds(struct lookahead *a, const struct logfile_record *record, uint64_t hash)
{
	const bool is_withheld = tfind(&hash, &a->withheld, number_compare_u64) != NULL;

	if (open_groups_find(&a->groups, record->group) == NULL)
		return is_withheld && record->cause == LOGFILE_BY_SNAPSHOT;
	if (!is_withheld)
		withhold_key(a, hash);
	return true;
}
