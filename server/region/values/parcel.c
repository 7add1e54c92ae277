/* server/region/values/parcel.c: see parcel.h. */
#include "server/region/values/parcel.h"

#include <assert.h>
#include <inttypes.h>

#include "base/log.h"
#include "items/record.h"
#include "server/command/routes.h"
#include "server/core/objects.h"
#include "server/flash/loads.h"
#include "slab/sharing.h"

#define KEY_EFFORT 200u
#define TRIES      4u
#define WARNING_MS 60000u

/* A write that drops entries of the layout passes for a removal, and can end a little above the limit. */
#define STRUCTURE_SENT_MAX (STRUCTURE_SHARED_MAX * 5 / 4)

static_assert(BODY_BYTES_MAX >= STORE_COMPRESSED_MAX, "a larger string can be pinned");

struct packing {
	struct parcel *parcel;
	struct worker *worker;
	const struct store_key *key;
	const struct key_share *share;
	unsigned slot;
};

/* Reads the history, and all about ENTRY's item but its bytes. Returns whether those are needed. */
static bool
describe(const struct packing *k, const struct store_entry *entry, struct item_record *item)
{
	const struct store_view *view = &entry->view;
	struct worker *w = k->worker;
	struct parcel *p = k->parcel;

	p->history = key_history_of(w->server->region, k->slot, k->key->hash);
	if (!entry->found)
		return false;
	*item = item_record_of(w->store, k->key, view);
	if (item_record_is_provisional(item) ||
	    (k->share != NULL && !command_routes(w)->share->has(w, k->share, k->key, view)))
		return false;
	p->content = PARCEL_ITEM;
	p->body = (struct body){.type = view->type,
	    .bits = view->marks & STORE_TAGGED ? BODY_TAGGED : 0,
	    .flags = view->flags,
	    .size = view->size};
	body_set_expiry(&p->body, w->server->clock, view);
	return true;
}

bool
parcel_awaits_value(struct worker *w, uint64_t hash)
{
	struct stub stub;

	return w->flash != NULL && store_find_stub(w->store, hash, &stub) &&
	    flash_peek_is_pending(&stub);
}

static void
pack_stub(struct parcel *p, const struct store_entry *entry)
{
	struct flash_value *value;
	enum flash_peek result;
	struct stub stub;

	stub_of(&stub, entry->key, &entry->view);
	if ((result = flash_peek(&stub, &value)) == PEEK_READY) {
		buffer_append(&p->bytes, flash_value_bytes(value));
	} else if (result == PEEK_PENDING || result == PEEK_STALLED) {
		p->content = PARCEL_AWAITED;
	} else {
		p->content = PARCEL_EMPTY;
		flash_count_unsent();
	}
	flash_value_free(&value);
}

/* False if the key has a structure. */
static bool
pack_string(const struct packing *k)
{
	struct parcel *p = k->parcel;
	struct store_entry entry;
	struct item_record item;
	bool is_structure;
	char *to;

	store_enter_from(k->worker->store, k->key, &entry, STORE_FROM_SELF);
	is_structure = entry.found && entry.view.type != STORE_STRING;
	if (!is_structure && describe(k, &entry, &item)) {
		if (store_view_is_stub(&entry.view))
			pack_stub(p, &entry);
		else if (item.size > BODY_BYTES_MAX)
			p->pin = store_entry_pin(&entry);
		else if (item.size > 0 && (to = buffer_extend(&p->bytes, item.size)) != NULL)
			item_record_copy(&item, to);
	}
	store_leave(&entry);
	return !is_structure;
}

static void
pack_members(const struct packing *k, struct structure *s, const struct item_record *item)
{
	struct parcel *p = k->parcel;

	if (s->type == STORE_STREAM || structure_data_exceeds(s, STRUCTURE_SENT_MAX)) {
		p->content = PARCEL_UNSHAREABLE;
		return;
	}
	item_record_append_tail(item, &p->bytes);
	k->worker->server->objects->write_members(s, &p->bytes);
	p->body.size = (uint32_t)p->bytes.len;
	if (p->bytes.len > BODY_STRUCTURE_MAX)
		p->content = PARCEL_UNSHAREABLE;
}

/* False if the key has a string. */
static bool
pack_structure(const struct packing *k)
{
	struct parcel *p = k->parcel;
	enum structure_result result;
	struct item_record item;
	struct structure s;

	structure_init(&s, k->worker->store, k->key, SLICE_LITERAL(""), STORE_STRING);
	if ((result = structure_open(&s, STRUCTURE_LOCK)) == STRUCTURE_OK) {
		if (describe(k, &s.entry, &item))
			pack_members(k, &s, &item);
		p->effort += s.effort;
		structure_cancel(&s);
	}
	structure_fini(&s);
	return result == STRUCTURE_OK;
}

static void
warn_unshareable(struct region *r, unsigned slot)
{
	const uint64_t count = add_relaxed(&r->values->unshareable, 1) + 1, now = monotonic_ms();
	const uint64_t warned = load_relaxed(&r->values->warned);
	struct quota_pool settings;

	if (warned != 0 && now < warned + WARNING_MS)
		return;
	store_relaxed(&r->values->warned, now);
	(void)region_pool_settings(r, slot, &settings);
	log_warn(
	    "pool %s has a stream or a structure above 256 KiB, which other regions do not get "
	    "(%" PRIu64 " times so far): move such keys to a pool without share=values",
	    settings.name, count);
}

/* If the key keeps changing its type, the parcel has neither an item nor an entry. */
void
parcel_pack(struct parcel *p, struct worker *w, unsigned slot, const struct store_key *key,
    const struct key_share *share)
{
	const struct packing k = {p, w, key, share, slot};

	ASSERT(p->content == PARCEL_EMPTY && p->pin == NULL && p->bytes.len == 0);
	p->history = (struct key_history){.horizon = REGION_NEVER};
	p->effort = KEY_EFFORT;
	p->hash = key->hash;
	p->name_len = (uint8_t)key->len;
	memcpy(p->name, key->data, key->len);
	for (unsigned i = 0; i < TRIES && !pack_string(&k) && !pack_structure(&k); i++)
		continue;
	p->effort += p->bytes.len;
	if (p->bytes.failed)
		p->content = PARCEL_NO_MEMORY;
	if (p->content == PARCEL_UNSHAREABLE)
		warn_unshareable(w->server->region, slot);
	p->piece = buffer_bytes(&p->bytes);
	p->cursor = 0;
}

static void
copy_bytes(struct parcel *p, struct store *st, char *to, size_t len)
{
	while (len > 0) {
		size_t n;

		if (p->piece.len == 0) {
			const bool has_more =
			    store_pin_next(st, p->pin, &p->cursor, &p->piece.ptr, &p->piece.len);

			ASSERT(has_more);
		}
		n = len < p->piece.len ? len : p->piece.len;
		to = mempcpy(to, p->piece.ptr, n);
		slice_advance(&p->piece, n);
		len -= n;
	}
}

void
parcel_write(struct parcel *p, struct worker *w, struct buffer *to)
{
	const struct region_record record = {
	    .kind = p->kind, .stamp = p->stamp, .key = slice_of(p->name, p->name_len)};
	const size_t left = p->body.size - p->body.offset;
	char *bytes;

	ASSERT(p->content == PARCEL_ITEM);
	p->body.bytes.len = left < BODY_BYTES_MAX ? left : BODY_BYTES_MAX;
	if ((bytes = body_begin(to, record, &p->body)) != NULL)
		copy_bytes(p, w->store, bytes, p->body.bytes.len);
	p->body.offset += (uint32_t)p->body.bytes.len;
	if (p->body.offset == p->body.size)
		parcel_empty(p, w);
}

void
parcel_empty(struct parcel *p, struct worker *w)
{
	if (p->pin != NULL)
		store_unpin(w->store, p->pin);
	p->pin = NULL;
	p->content = PARCEL_EMPTY;
	buffer_clear(&p->bytes);
}

void
parcel_fini(struct parcel *p, struct worker *w)
{
	parcel_empty(p, w);
	buffer_fini(&p->bytes);
}
