/* slab/compress/dictionary.c: see dictionary.h. */
#include "slab/compress/dictionary.h"

#include <errno.h>
#include <stdlib.h>

#include "slab/compress/frame.h"
#include "slab/restart.h"
#include "slab/thread.h"

/* In the memory file's section, each dictionary follows this head. */
struct saved_head {
	uint32_t len;
	uint16_t number, slot;
};

static struct codec_dictionary *
dictionary_for_reading(struct slice bytes)
{
	static uint64_t serials;
	struct codec_dictionary *d = aligned_alloc(CACHE_LINE, sizeof(*d));

	if (d == NULL)
		return NULL;
	*d = (struct codec_dictionary){.reading = ZSTD_createDDict(bytes.ptr, bytes.len),
	    .serial = add_relaxed(&serials, 1) + 1,
	    .bytes = malloc(bytes.len + 1),
	    .len = bytes.len};
	if (d->reading == NULL || d->bytes == NULL)
		codec_dictionary_free(&d);
	else if (bytes.len > 0)
		memcpy(d->bytes, bytes.ptr, bytes.len);
	return d;
}

struct codec_dictionary *
codec_dictionary_new(struct slice bytes, int level)
{
	struct codec_dictionary *d = dictionary_for_reading(bytes);

	if (d != NULL && (d->writing = ZSTD_createCDict(bytes.ptr, bytes.len, level)) == NULL)
		codec_dictionary_free(&d);
	return d;
}

void
codec_dictionary_free(struct codec_dictionary **d)
{
	if (*d == NULL)
		return;
	ZSTD_freeDDict((*d)->reading);
	ZSTD_freeCDict((*d)->writing);
	free((*d)->bytes);
	free(*d);
	*d = NULL;
}

int
codec_init(struct store *st)
{
	if ((st->codec = calloc(1, sizeof(*st->codec))) == NULL)
		return -ENOMEM;
	lock_init(&st->codec->lock, LOCK_DICTIONARIES);
	return 0;
}

void
codec_fini(struct store *st)
{
	for (unsigned n = 1; st->codec != NULL && n <= CODEC_DICTIONARIES; n++)
		codec_dictionary_free(&st->codec->numbered[n]);
	free(st->codec);
}

/* ---------------------------------------------------------------- lifetime */

struct codec_dictionary *
dictionary_hold(const struct store *st, uint8_t number, uint64_t serial)
{
	struct codec_dictionary *d = dictionary_at(st, number);
	uint64_t holds = d != NULL && d->serial == serial ? load_relaxed(&d->holds) : 0;

	while (holds > 0)
		if (__atomic_compare_exchange_n(
			&d->holds, &holds, holds + 1, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
			return d;
	return NULL;
}

/* Pairs with the load in find_garbage: the holder's use of D is over. */
void
dictionary_release(struct codec_dictionary *d)
{
	const uint64_t holds = __atomic_fetch_sub(&d->holds, 1, __ATOMIC_RELEASE);

	ASSERT(holds > 0);
}

uint64_t
dictionary_items(const struct store *st, const struct codec_dictionary *d)
{
	return load_relaxed(&d->holds) - (codec_current(st, d->slot) == d);
}

static void
publish(struct codec *codec, struct codec_dictionary *d, unsigned number, unsigned slot)
{
	d->number = (uint8_t)number;
	d->slot = (uint8_t)slot;
	store_release(&codec->numbered[number], d);
	(void)add_relaxed(&codec->count, 1);
}

static void
set_current(struct codec *codec, unsigned slot, struct codec_dictionary *d) REQUIRES(codec->lock)
{
	struct codec_dictionary *old = codec->current[slot];

	store_release(&codec->current[slot], d);
	if (old != NULL)
		dictionary_release(old);
}

/* The most bytes that dictionaries_save would write. */
static size_t
saved_size(const struct store *st)
{
	size_t room = 0;

	for (unsigned n = 1; n <= CODEC_DICTIONARIES; n++)
		if (st->codec->numbered[n] != NULL)
			room += sizeof(struct saved_head) + st->codec->numbered[n]->len;
	return room;
}

/* A dictionary must not make store_save fail for lack of space. */
static bool
prepare_saving(const struct store *st, struct codec_dictionary *d)
{
	if (st->options.memory_file != NULL)
		return !st->saves ||
		    restart_reserve(st, saved_size(st) + sizeof(struct saved_head) + d->len);
	free(d->bytes);
	d->bytes = NULL;
	d->len = 0;
	return true;
}

bool
codec_install(struct store *st, unsigned slot, struct codec_dictionary **d)
{
	struct codec *codec = st->codec;
	unsigned number = 1;
	bool is_possible;

	ASSERT(slot < QUOTA_SLOTS);
	lock_take(&codec->lock);
	while (number <= CODEC_DICTIONARIES && codec->numbered[number] != NULL)
		number++;
	is_possible = number <= CODEC_DICTIONARIES && decoders_provide() && prepare_saving(st, *d);
	if (is_possible) {
		(*d)->holds = 1;
		publish(codec, *d, number, slot);
		set_current(codec, slot, *d);
		*d = NULL;
	}
	lock_release(&codec->lock);
	codec_dictionary_free(d);
	return is_possible;
}

void
codec_retire(struct store *st, unsigned slot)
{
	lock_take(&st->codec->lock);
	set_current(st->codec, slot, NULL);
	lock_release(&st->codec->lock);
}

const struct codec_dictionary *
codec_current(const struct store *st, unsigned slot)
{
	ASSERT(slot < QUOTA_SLOTS);
	return load_acquire(&st->codec->current[slot]);
}

/* Finds a retired dictionary with something to free. If *IS_UNUSED, it has left the table. */
static struct codec_dictionary *
find_garbage(struct codec *codec, bool *is_unused) REQUIRES(codec->lock)
{
	for (unsigned n = 1; n <= CODEC_DICTIONARIES; n++) {
		struct codec_dictionary *d = codec->numbered[n];

		if (d == NULL || d == codec->current[d->slot])
			continue;
		if ((*is_unused = load_acquire(&d->holds) == 0)) {
			store_relaxed(&codec->numbered[n], NULL);
			(void)sub_relaxed(&codec->count, 1);
		}
		if (*is_unused || d->writing != NULL)
			return d;
	}
	return NULL;
}

void
codec_maintenance(struct store *st)
{
	struct codec *codec = st->codec;
	struct codec_dictionary *d;
	bool is_unused = false;

	if (load_relaxed(&codec->count) == 0)
		return;
	lock_take(&codec->lock);
	d = find_garbage(codec, &is_unused);
	lock_release(&codec->lock);
	if (d == NULL)
		return;
	thread_await_readers();
	if (is_unused) {
		codec_dictionary_free(&d);
		return;
	}
	lock_take(&codec->lock);
	ZSTD_freeCDict(d->writing);
	d->writing = NULL;
	lock_release(&codec->lock);
}

size_t
store_copied_max(const struct store *st)
{
	return load_relaxed(&st->codec->count) > 0 ? CODEC_VALUE_MAX : PIN_MIN;
}

struct codec_stats
codec_stats(const struct store *st, unsigned slot)
{
	struct codec *codec = st->codec;
	struct codec_stats stats = {.items = load_relaxed(&codec->totals[slot].items),
	    .stored_bytes = load_relaxed(&codec->totals[slot].stored_bytes),
	    .plain_bytes = load_relaxed(&codec->totals[slot].plain_bytes)};

	if (load_relaxed(&codec->count) == 0)
		return stats;
	lock_take(&codec->lock);
	for (unsigned n = 1; n <= CODEC_DICTIONARIES; n++) {
		const struct codec_dictionary *d = codec->numbered[n];

		if (d == NULL || d->slot != slot)
			continue;
		stats.dictionaries++;
		stats.dictionary_bytes +=
		    d->len + ZSTD_sizeof_DDict(d->reading) + ZSTD_sizeof_CDict(d->writing);
	}
	lock_release(&codec->lock);
	return stats;
}

/* ---------------------------------------------------------------- the memory file */

void
dictionaries_save(const struct store *st, struct buffer *section)
{
	for (unsigned n = 1; n <= CODEC_DICTIONARIES; n++) {
		const struct codec_dictionary *d = st->codec->numbered[n];
		struct saved_head head;

		if (d == NULL || dictionary_items(st, d) == 0)
			continue;
		head = (struct saved_head){(uint32_t)d->len, d->number, d->slot};
		buffer_append(section, slice_of((const char *)&head, sizeof(head)));
		buffer_append(section, slice_of(d->bytes, d->len));
	}
}

bool
dictionaries_load(struct store *st, struct slice section)
{
	struct codec_dictionary *d;
	struct saved_head head;

	while (section.len >= sizeof(head)) {
		memcpy(&head, section.ptr, sizeof(head));
		slice_advance(&section, sizeof(head));
		if (head.len > section.len || head.slot >= QUOTA_SLOTS || head.number == 0 ||
		    head.number > CODEC_DICTIONARIES || st->codec->numbered[head.number] != NULL ||
		    !decoders_provide() ||
		    (d = dictionary_for_reading(slice_of(section.ptr, head.len))) == NULL)
			return false;
		publish(st->codec, d, head.number, head.slot);
		slice_advance(&section, head.len);
	}
	if (st->codec->count > 0)
		st->saves = st->saves && restart_reserve(st, saved_size(st));
	return section.len == 0;
}
