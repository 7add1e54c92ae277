/* server/journal/mixture.c: finds the two states of a directory. See mixture.h.
 *
 * Each rule looks for files that no server leaves together, not even in a crash. A copy of a running
 * server's directory can have such files too, but there the outdated file has arrived first, whereas
 * a restore brings it last. So the files' times only ever decide between a copy and a restore. */
#include "server/journal/mixture.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

#include "server/journal/impl.h"

struct inquiry {
	struct mixture *mixture;
	struct inventory *files;
	int directory;
	struct inventory_file *newest; /* with a head */

	bool has_manifest;
	struct manifest manifest;
	struct file_times manifest_times;
	struct file_times side_times[SIDE_FILES];
	unsigned side_files; /* that exist */
	struct marker marker;
};

/* What a rule has found. */
struct finding {
	enum mixture_verdict verdict;
	struct inventory_file *restored, *current; /* the last segments of the states */
	bool is_in_manifest;                       /* the manifest came with RESTORED */
	const char *reason;                        /* follows the name of the segment WITNESS */
	uint32_t witness;
	bool may_be_damage;
};

#define NOTHING ((struct finding){.verdict = MIXTURE_NONE})

static bool
ends_with(struct inquiry *q, struct inventory_file *f, unsigned flag)
{
	return inventory_end(q->files, f)->flags & flag;
}

static bool
is_covered(const struct inventory_file *f)
{
	return f->head.flags & LOGFILE_IN_MANIFEST;
}

static bool
is_later(const struct inventory_file *a, const struct inventory_file *b)
{
	return file_is_later(&a->times, &b->times);
}

/* A copy that is overtaken by the server takes more than one tick of the file system's clock. */
static bool
has_come_since(const struct file_times *times, const struct inventory_file *f)
{
	return times->changed == f->times.changed || file_is_later(times, &f->times);
}

static struct inventory_file *
before(const struct inquiry *q, const struct inventory_file *f)
{
	return inventory_last(q->files, f->head.id, f->number - 1);
}

static bool
leads_to_newest(const struct inquiry *q, const struct inventory_file *start)
{
	const struct inventory_file *f = q->newest;

	while (f != NULL && f > start)
		f = inventory_previous(q->files, f);
	return f == start;
}

/* Returns the last segment from TOP on that an older release wrote and that was put back with TOP. */
static struct inventory_file *
extend(const struct inquiry *q, struct inventory_file *top)
{
	for (struct inventory_file *f = top + 1; f < q->newest; f++) {
		const bool is_marked = f->number == place_segment(q->marker.place);

		if (!f->has_head || is_covered(f))
			continue;
		/* In a copied volume, the current log's own segments have times in any order. */
		if (inventory_previous(q->files, f) != top && leads_to_newest(q, f) && !is_marked)
			continue;
		if (is_marked || is_later(f, q->newest))
			top = f;
	}
	return top;
}

/* ---------------------------------------------------------------- the rules */

/* An archive of another server. */
static struct finding
find_two_logs(struct inquiry *q)
{
	struct finding found = {.verdict = MIXTURE_UNCLEAR,
	    .restored = q->newest,
	    .reason = "belongs to another journal than the other segments"};
	bool swaps;

	for (struct inventory_file *f = q->files->files; f < q->newest; f++)
		if (f->has_head && f->head.id != q->newest->head.id)
			found.current = f;
	if (found.current == NULL)
		return NOTHING;
	swaps = is_later(found.current, found.restored);
	for (unsigned i = 0; i < 2 && q->has_manifest; i++) {
		const struct inventory_file *own = i == 0 ? found.restored : found.current;
		const struct inventory_file *other = i == 0 ? found.current : found.restored;

		if (own->head.id == q->manifest.id && has_come_since(&q->manifest_times, other)) {
			found.verdict = MIXTURE_RESTORED;
			found.is_in_manifest = is_covered(own);
			swaps = i == 1;
		}
	}
	if (swaps) {
		found.restored = found.current;
		found.current = q->newest;
	}
	found.witness = found.current->number;
	return found;
}

/* Whether a server has stopped between START and the newest segment. IS_LINKED: see leads_to_newest. */
static bool
has_restarted(struct inquiry *q, struct inventory_file *start, bool is_linked)
{
	bool has_stopped = q->manifest.is_stopped;

	for (struct inventory_file *f = start; f <= q->newest && !has_stopped; f++)
		has_stopped = f->has_head &&
		    (ends_with(q, f, LOGFILE_CLEAN) ||
			(is_linked && f < q->newest && !ends_with(q, f, LOGFILE_SEALED)));
	return has_stopped;
}

/* A copy of a running server can be the same, if it has listed the segments after the manifest. */
static enum mixture_verdict
judge_old_manifest(struct inquiry *q, struct inventory_file *own)
{
	const bool came_last = has_come_since(&q->manifest_times, q->newest);
	const bool is_linked = leads_to_newest(q, own);
	const bool has_restart = has_restarted(q, own, is_linked);

	if (!is_covered(q->newest))
		return came_last ? MIXTURE_UNCLEAR : MIXTURE_NONE;
	/* The archive may be from before a rollback or from its time, if equal files were skipped. */
	if (own < q->newest && own[1].has_head && !is_covered(&own[1]) && !is_later(own, q->newest))
		return MIXTURE_UNCLEAR;
	if (is_linked && !has_restart)
		return came_last ? MIXTURE_UNCLEAR : MIXTURE_NONE;
	return came_last || (has_restart && !is_linked) ? MIXTURE_RESTORED : MIXTURE_UNCLEAR;
}

/* While an archive was made, the server may have entered segments that the archive lacks. The
 * manifest's last one is then no empty spare. */
static struct inventory_file *
last_of_archive(const struct inquiry *q, struct inventory_file *own)
{
	const struct inventory_file *spare = inventory_find(q->files, q->manifest.last);

	if (q->manifest.is_stopped || (spare != NULL && spare->size == 0))
		return own;
	for (struct inventory_file *f = own; f != NULL; f = before(q, f))
		if (has_come_since(&f->times, q->newest))
			return f;
	return own;
}

/* The manifest is older than segments that were entered in it. */
static struct finding
find_old_manifest(struct inquiry *q)
{
	struct finding found = {.current = q->newest,
	    .is_in_manifest = true,
	    .reason = "is newer than the file \"" MANIFEST_NAME "\""};
	struct inventory_file *own;

	if (!q->has_manifest || q->manifest.id != q->newest->head.id)
		return NOTHING;
	for (struct inventory_file *f = q->newest; f != NULL && f->number > q->manifest.last;
	     f = before(q, f))
		if (is_covered(f))
			found.witness = f->number;
	if (found.witness == 0)
		return NOTHING;
	own = inventory_last(q->files, q->manifest.id, q->manifest.last);
	found.restored = extend(q, own != NULL ? own : q->files->files);
	if (found.restored->number > q->manifest.last) {
		/* The archive is from the time of a rollback. */
		if (!found.restored->has_head || is_covered(found.restored))
			return NOTHING;
		found.is_in_manifest = false;
	} else if (own != NULL) {
		found.restored = last_of_archive(q, own);
	} else {
		return NOTHING;
	}
	found.verdict = judge_old_manifest(q, found.restored);
	return found;
}

/* If release 0.5.0 has written either state, the marker of --durable does the manifest's job: that
 * release updates it with the first sync of each segment. */
static struct finding
find_old_marker(struct inquiry *q)
{
	struct finding found = {
	    .current = q->newest, .reason = "is newer than the file \"" MARKER_NAME "\""};
	const bool came_last = file_is_later(&q->side_times[SIDE_MARKER], &q->newest->times);
	struct inventory_file *own;
	bool has_stopped = false;

	if (q->marker.id != q->newest->head.id)
		return NOTHING;
	own = inventory_find(q->files, place_segment(q->marker.place));
	if (own == NULL || own >= q->newest || !own->has_head ||
	    (is_covered(own) && is_covered(q->newest)) || ends_with(q, own, LOGFILE_SEALED))
		return NOTHING;
	for (struct inventory_file *f = q->newest; f > own; f--) {
		if (!f->has_head || !(f->head.flags & LOGFILE_KNOWS_STUBS))
			continue;
		has_stopped |= ends_with(q, f, LOGFILE_CLEAN);
		if (has_stopped || place_segment(f->last.synced) == f->number)
			found.witness = f->number;
	}
	if (found.witness == 0 || !(came_last || has_stopped))
		return NOTHING;
	has_stopped |= ends_with(q, own, LOGFILE_CLEAN);
	found.restored = extend(q, own);
	found.verdict = came_last && has_stopped ? MIXTURE_RESTORED : MIXTURE_UNCLEAR;
	return found;
}

/* Whether the heads and the times show a single log. Then a start reads no block before its load. */
static bool
is_one_chain(struct inquiry *q)
{
	const struct inventory_file *oldest = inventory_follow(q->files, q->newest);

	for (const struct inventory_file *f = q->files->files; f < q->newest; f++)
		if (f->has_head &&
		    (f < oldest || f->is_bypassed || is_later(f, q->newest) ||
			f->times.modified > q->newest->times.modified))
			return false;
	return true;
}

/* Returns the last segment that the log does not need, unless a crash may have left it. */
static struct inventory_file *
find_outsider(struct inquiry *q, uint32_t base)
{
	const struct logfile_block *last = inventory_end(q->files, q->newest);

	for (size_t i = (size_t)(q->newest - q->files->files); i-- > 0;) {
		struct inventory_file *f = &q->files->files[i];

		if (!f->has_head || (f->number >= base && !f->is_bypassed))
			continue;
		/* The first sync of a run deletes the segments that the run skips. */
		if (f->number >= base)
			return place_segment(last->synced) == q->newest->number ? f : NULL;
		/* A snapshot deletes the oldest first. */
		if (!leads_to_newest(q, f) && is_later(f, q->newest))
			return f;
		return inventory_was_trimmed(q->files, q->newest, f->number) ? f : NULL;
	}
	return NULL;
}

/* Segments are back that the server had deleted. A second copy over the first leaves some too. */
static struct finding
find_deleted_segments(struct inquiry *q)
{
	struct inventory_file *old;
	uint32_t base;

	if (is_one_chain(q))
		return NOTHING;
	base = inventory_base(q->files, q->newest);
	if ((old = find_outsider(q, base)) == NULL)
		return NOTHING;
	if (is_later(old, q->newest))
		return (struct finding){.verdict = MIXTURE_UNCLEAR,
		    .restored = extend(q, old),
		    .current = q->newest,
		    .reason = "is back although the server had deleted or replaced it",
		    .witness = old->number};
	/* Another server has continued an earlier copy, and has used lower numbers. */
	if (inventory_end(q->files, old)->wall > inventory_end(q->files, q->newest)->wall &&
	    q->has_manifest && file_is_later(&q->manifest_times, &old->times))
		return (struct finding){.verdict = MIXTURE_RESTORED,
		    .restored = q->newest,
		    .current = old,
		    .is_in_manifest = is_covered(q->newest),
		    .reason = "is newer than the segments that follow it",
		    .witness = old->number};
	q->mixture->first_needed = base;
	return NOTHING;
}

/* An earlier version of a segment ends with a whole block, which damage seldom does. */
static struct finding
find_short_segment(struct inquiry *q)
{
	const struct inventory_file *f = inventory_follow(q->files, q->newest);
	const struct inventory_file *named =
	    inventory_find(q->files, place_segment(f->head.previous));
	struct inventory_file *cut;

	if (named == NULL || named->size >= place_offset(f->head.previous) ||
	    (named->size > 0 && !named->has_head))
		return NOTHING;
	cut = inventory_last(q->files, f->head.id, named->number);
	if (cut == NULL || !is_later(cut, q->newest) ||
	    ends_with(q, cut, LOGFILE_SEALED | LOGFILE_CLEAN) || cut->end != cut->size)
		return NOTHING;
	return (struct finding){.verdict = MIXTURE_UNCLEAR,
	    .restored = cut,
	    .current = q->newest,
	    .reason = "is an earlier version of that file, or is damaged",
	    .witness = cut->number,
	    .may_be_damage = true};
}

/* The archive has replaced all segments, but lacks a file that the server created afterwards. */
static struct finding
find_new_side_file(struct inquiry *q)
{
	const unsigned strangers = q->side_files & ~q->manifest.files;

	if (!q->has_manifest || q->manifest.id != q->newest->head.id || !is_covered(q->newest) ||
	    q->newest->number > q->manifest.last)
		return NOTHING;
	for (enum side_file kind = SIDE_FUNCTIONS; kind < SIDE_FILES; kind++)
		if ((strangers & 1u << kind) &&
		    file_is_later(&q->manifest_times, &q->side_times[kind]))
			return (struct finding){.verdict = MIXTURE_RESTORED,
			    .restored = q->newest,
			    .current = q->newest,
			    .is_in_manifest = true,
			    .reason = "is older than the saved functions, pools, settings or users",
			    .witness = q->newest->number};
	return NOTHING;
}

/* ---------------------------------------------------------------- the states */

/* Returns the first segment up to TOP that lacks its predecessor although a load needs that, or NULL. */
static struct inventory_file *
find_gap(struct inquiry *q, struct inventory_file *top)
{
	const uint32_t base = inventory_base(q->files, top);

	for (struct inventory_file *f = top, *previous; f->number > base && f->head.previous != 0;
	     f = previous)
		if ((previous = inventory_previous(q->files, f)) == NULL)
			return f;
	return NULL;
}

static struct mixture_state
state_up_to(struct inquiry *q, struct inventory_file *top)
{
	return (struct mixture_state){.wall = inventory_end(q->files, top)->wall,
	    .keeps = {.id = top->head.id,
		.first = MAX(inventory_base(q->files, top), 1),
		.last = top->number,
		.highest = q->files->files[q->files->count - 1].number,
		.is_stopped = true,
		.files = SIDE_FILES_ALL}};
}

/* Without a manifest, a side file is newer if it was written after TOP and was not put back. An
 * idle server writes a block each second. */
static unsigned
guess_side_files(
    const struct inquiry *q, const struct finding *found, const struct inventory_file *top)
{
	const int64_t end = (top->last.wall + INT64_C(2)) * 1000000000;
	unsigned files = SIDE_FILES_ALL;

	for (enum side_file kind = SIDE_FUNCTIONS; kind < SIDE_FILES; kind++)
		if (q->side_times[kind].modified > end &&
		    !file_is_later(&q->side_times[kind], &found->current->times))
			files &= ~(1u << kind);
	return files;
}

/* The files of a running server are archived one after another, so its log ends at the first gap. */
static struct mixture_state
restored_state(struct inquiry *q, const struct finding *found)
{
	const bool was_stopped = found->is_in_manifest && q->manifest.is_stopped;
	struct inventory_file *top = found->restored, *gap;
	struct mixture_state state;

	while (!was_stopped && (gap = find_gap(q, top)) != NULL && before(q, gap) != NULL)
		top = before(q, gap);
	state = state_up_to(q, top);
	state.keeps.files =
	    found->is_in_manifest ? q->manifest.files : guess_side_files(q, found, top);
	/* The load must notice if an archive has lost its end. */
	state.keeps.is_stopped =
	    was_stopped && (top->number < q->manifest.last || !ends_with(q, top, LOGFILE_CLEAN));
	return state;
}

/* ---------------------------------------------------------------- the verdict */

static void
find_side_files(struct inquiry *q)
{
	DIR *dir = journal_disk_open_directory(q->directory, ".");

	if (dir == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		const enum side_file kind = manifest_kind_of(entry->d_name);

		if (kind == SIDE_FILES)
			continue;
		q->side_files |= 1u << kind;
		q->side_times[kind] = file_times_of(q->directory, entry->d_name);
	}
	(void)closedir(dir);
}

/* An older release may have run in the directory since the crash. */
static bool
is_separating(const struct inquiry *q)
{
	if (!q->has_manifest || q->manifest.separated_at == 0)
		return false;
	return q->newest == NULL || is_covered(q->newest) ||
	    q->newest->head.wall < q->manifest.separated_at ||
	    q->newest->times.modified <= q->manifest_times.changed;
}

static void
judge(struct inquiry *q, bool clustered)
{
	static struct finding (*const rules[])(struct inquiry *) = {find_two_logs,
	    find_old_manifest, find_old_marker, find_deleted_segments, find_short_segment};
	struct mixture *m = q->mixture;
	struct finding found = NOTHING;

	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]) && found.verdict == MIXTURE_NONE;
	     i++)
		found = rules[i](q);
	if (found.verdict == MIXTURE_NONE && !clustered)
		found = find_new_side_file(q);
	m->verdict = found.verdict;
	if (found.verdict == MIXTURE_NONE)
		return;
	(void)snprintf(
	    m->reason, sizeof(m->reason), SEGMENT_NAME " %s", found.witness, found.reason);
	m->may_be_damage = found.may_be_damage;
	m->restored = restored_state(q, &found);
	m->current = state_up_to(q, found.current);
}

int
mixture_init(struct mixture *m, struct journal_disk *disk, bool clustered)
{
	struct inquiry q = {
	    .mixture = m, .files = &m->inventory, .directory = journal_disk_descriptor(disk)};
	int error;

	*m = (struct mixture){0};
	if ((error = inventory_init(&m->inventory, disk)) != 0)
		return error == ENOMEM ? error : 0;
	if ((error = manifest_read(&q.manifest, q.directory)) != 0 && error != ENOENT)
		return error;
	q.has_manifest = error == 0;
	q.manifest_times = file_times_of(q.directory, MANIFEST_NAME);
	marker_peek(&q.marker, q.directory, MARKER_NAME);
	find_side_files(&q);
	for (size_t i = 0; i < q.files->count; i++)
		if (q.files->files[i].has_head)
			q.newest = &q.files->files[i];
	if (is_separating(&q)) {
		m->verdict = MIXTURE_SEPARATING;
		m->restored.keeps = q.manifest;
		(void)snprintf(
		    m->reason, sizeof(m->reason), "an earlier start has begun to separate them");
	} else if (q.newest != NULL) {
		judge(&q, clustered);
	}
	return 0;
}

void
mixture_fini(struct mixture *m)
{
	inventory_fini(&m->inventory);
}

/* The links of a log that is set aside have the times at which they were made. A reader reports
 * damage itself, and can be told to accept it. */
bool
mixture_is_absent(const char *directory, char error[JOURNAL_ERROR_MAX])
{
	struct journal_disk *disk = NULL;
	struct mixture m;
	bool is_absent;

	if (aside_end_of(directory) != UINT64_MAX ||
	    journal_disk_new_read_only(&disk, directory, UINT64_MAX) != 0)
		return true;
	is_absent =
	    mixture_init(&m, disk, true) != 0 || m.verdict == MIXTURE_NONE || m.may_be_damage;
	if (!is_absent)
		(void)snprintf(error, JOURNAL_ERROR_MAX,
		    "%.200s mixes files of two times: %s. Unpack the archive into an empty directory, or "
		    "let a server separate the files",
		    directory, m.reason);
	mixture_fini(&m);
	journal_disk_free(&disk);
	return is_absent;
}
