/* server/core/actions.c: see actions.h. */
#include "server/core/actions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/lock.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "base/printable.h"

#define KEPT_MS (3600 * UINT64_C(1000))

/* An application may flush a prefix for each of its requests. Beyond this many recent records of a
 * user, further prefixes are only counted. */
#define PREFIXES_PER_USER 5u

enum rule { RULE_COUNTED, RULE_SINGLE, RULE_SHARED };

static const struct {
	const char *name;
	enum rule rule;
} kinds[ACTION_KINDS] = {
#define ACTION(symbol, name, rule) {name, RULE_##rule},
#include "server/core/tbl/actions.h"
#undef ACTION
};

struct entry {
	uint64_t noted_us;
	struct action_record record;
};

struct ring {
	uint64_t added;
	struct entry entries[ACTIONS_PER_KIND];
};

static struct lock lock = LOCK_INITIALIZER(ACTIONS);
static struct ring rings[ACTION_KINDS];
static uint64_t last_serial;

bool
action_is_shared(enum action_kind kind)
{
	ASSERT(kind < ACTION_KINDS);
	return kinds[kind].rule == RULE_SHARED;
}

static uint64_t
age_ms(const struct entry *e, uint64_t now_us)
{
	return now_us > e->noted_us ? (now_us - e->noted_us) / 1000 : 0;
}

/* ---------------------------------------------------------------- noting */

/* OUT is all zero. */
static void
copy_text(char out[ACTION_TEXT_MAX], struct slice text)
{
	if (text.len > 0)
		memcpy(out, text.ptr, MIN(text.len, ACTION_TEXT_MAX - 1));
	if (text.len >= ACTION_TEXT_MAX)
		memcpy(out + ACTION_TEXT_MAX - sizeof("..."), "...", sizeof("..."));
}

static void
copy_prefix(char out[ACTION_TEXT_MAX], struct slice prefix)
{
	char text[PRINTABLE_MAX(ACTION_TEXT_MAX)];

	prefix.len = MIN(prefix.len, ACTION_TEXT_MAX);
	if (prefix.len > 0)
		copy_text(out, printable_write(text, prefix));
}

/* Returns the record that FRESH repeats, or NULL. It may take the prefix from FRESH. */
static struct action_record *
find_repeated(struct ring *ring, struct entry *fresh)
{
	struct action_record *r = &fresh->record, *unnamed = NULL;
	unsigned others = 0;

	lock_assert_held(&lock);
	for (uint64_t i = 0; i < MIN(ring->added, ACTIONS_PER_KIND); i++) {
		struct action_record *old = &ring->entries[i].record;

		if (age_ms(&ring->entries[i], fresh->noted_us) >= ACTIONS_REPEAT_MS ||
		    old->amount != r->amount)
			continue;
		if (strcmp(old->user, r->user) != 0 || strcmp(old->detail, r->detail) != 0)
			continue;
		if (strcmp(old->prefix, r->prefix) == 0)
			return old;
		if (old->prefix[0] == '\0')
			unnamed = old;
		others++;
	}
	if (others < PREFIXES_PER_USER)
		return NULL;
	r->prefix[0] = '\0';
	return unnamed;
}

void
actions_note(const struct action *action)
{
	struct entry fresh = {.record = {.kind = action->kind, .amount = action->amount}};
	const uint64_t wall_us = clock_read_ns(CLOCK_REALTIME) / 1000;
	struct ring *ring = &rings[action->kind];
	struct action_record *record = NULL;

	ASSERT(action->kind < ACTION_KINDS);
	copy_text(fresh.record.user, action->user);
	copy_text(fresh.record.detail, action->detail);
	copy_prefix(fresh.record.prefix, action->prefix);
	lock_take(&lock);
	fresh.noted_us = monotonic_us();
	last_serial = MAX(last_serial + 1, wall_us);
	if (kinds[action->kind].rule == RULE_COUNTED)
		record = find_repeated(ring, &fresh);
	if (record == NULL) {
		struct entry *slot = &ring->entries[ring->added++ % ACTIONS_PER_KIND];

		fresh.record.id = last_serial;
		if (age_ms(slot, fresh.noted_us) < KEPT_MS)
			fresh.record.displaced = slot->record.serial;
		*slot = fresh;
		record = &slot->record;
	}
	record->serial = last_serial;
	record->count++;
	lock_release(&lock);
}

uint64_t
actions_serial(void)
{
	uint64_t serial;

	lock_take(&lock);
	serial = last_serial;
	lock_release(&lock);
	return serial;
}

/* ---------------------------------------------------------------- lines */

static void
write_text(struct buffer *lines, const char *text, char end)
{
	for (; *text != '\0'; text++) {
		const unsigned char byte = (unsigned char)*text;

		if (byte < ' ' || byte > '~' || byte == ',' || byte == '%')
			buffer_printf(lines, "%%%02X", byte);
		else
			buffer_append(lines, slice_of(text, 1));
	}
	buffer_append(lines, slice_of(&end, 1));
}

/* NEXT has the number of the next entry of each ring. Returns NULL after the last entry. */
static const struct entry *
take_oldest(uint64_t next[ACTION_KINDS])
{
	const struct entry *oldest = NULL;

	lock_assert_held(&lock);
	for (unsigned k = 0; k < ACTION_KINDS; k++) {
		const struct entry *e = &rings[k].entries[next[k] % ACTIONS_PER_KIND];

		if (next[k] < rings[k].added &&
		    (oldest == NULL || e->record.id < oldest->record.id))
			oldest = e;
	}
	if (oldest != NULL)
		next[oldest->record.kind]++;
	return oldest;
}

void
actions_write(struct buffer *lines, bool shows_prefixes)
{
	uint64_t next[ACTION_KINDS], now_us;
	const struct entry *e;

	lock_take(&lock);
	now_us = monotonic_us();
	for (unsigned k = 0; k < ACTION_KINDS; k++)
		next[k] = rings[k].added - MIN(rings[k].added, ACTIONS_PER_KIND);
	while ((e = take_oldest(next)) != NULL) {
		const struct action_record *r = &e->record;

		if (age_ms(e, now_us) >= KEPT_MS)
			continue;
		buffer_printf(lines,
		    "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " ",
		    kinds[r->kind].name, r->serial, r->id, age_ms(e, now_us), r->count, r->amount,
		    r->displaced);
		write_text(lines, r->user, ',');
		write_text(lines, r->detail, ',');
		write_text(lines, shows_prefixes ? r->prefix : "", '\n');
	}
	lock_release(&lock);
}

/* OUT is all zero. */
static void
take_text(struct slice *rest, char out[ACTION_TEXT_MAX])
{
	struct slice text = slice_take_until(rest, ',');

	for (size_t n = 0; n < ACTION_TEXT_MAX - 1 && text.len > 0; n++) {
		const bool is_escape = text.len >= 3 && text.ptr[0] == '%';

		out[n] = text.ptr[0];
		if (is_escape)
			out[n] = (char)strtoul((char[]){text.ptr[1], text.ptr[2], '\0'}, NULL, 16);
		slice_advance(&text, is_escape ? 3 : 1);
	}
}

bool
action_parse(struct slice kind, struct slice rest, struct action_record *record)
{
	uint64_t *const numbers[] = {&record->serial, &record->id, &record->age_ms, &record->count,
	    &record->amount, &record->displaced};

	memset(record, 0, sizeof(*record));
	while (record->kind < ACTION_KINDS && !slice_is(kind, kinds[record->kind].name))
		record->kind++;
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (!number_parse_u64(slice_take_until(&rest, ' '), numbers[i]))
			return false;
	take_text(&rest, record->user);
	take_text(&rest, record->detail);
	take_text(&rest, record->prefix);
	return record->kind < ACTION_KINDS && record->age_ms < KEPT_MS;
}
