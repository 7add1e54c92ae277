/* server/stats/client_table.c: see client_table.h. */
#include "server/stats/client_table.h"

#include <assert.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"

#define SLOTS (2 * CLIENT_ROWS)
#define WAYS  4u /* places that a key use can have */

static_assert(alignof(struct client_identity) == 1, "an identity has no padding");

struct client_row *
client_table_row(struct client_table *t, const struct client_identity *identity)
{
	size_t slot = XXH3_64bits(identity, sizeof(*identity)) % SLOTS;

	for (; t->slots[slot] != 0; slot = (slot + 1) % SLOTS)
		if (memcmp(&t->rows[t->slots[slot]].identity, identity, sizeof(*identity)) == 0)
			return &t->rows[t->slots[slot]];
	if (t->last == CLIENT_ROWS - 1)
		return &t->rows[0];
	t->slots[slot] = ++t->last;
	t->rows[t->last].identity = *identity;
	return &t->rows[t->last];
}

void
port_vote_add(struct port_vote *vote, uint16_t port, uint64_t weight)
{
	if (vote->port == port)
		vote->lead += weight;
	else if (vote->lead > weight)
		vote->lead -= weight;
	else
		*vote = (struct port_vote){weight - vote->lead, port};
}

void
client_table_use(struct client_table *t, const struct client_row *row, struct slice key,
    uint16_t port, uint64_t requests)
{
	const uint16_t index = (uint16_t)(row - t->rows);
	const uint64_t hash = XXH3_64bits_withSeed(key.ptr, key.len, index);
	struct key_use *ways = &t->uses[hash % (CLIENT_KEY_USES / WAYS) * WAYS], *use = ways;

	ASSERT(index <= t->last);
	if (index == 0 || key.len == 0 || key.len > STORE_KEY_MAX)
		return;
	for (unsigned i = 1; i < WAYS && use->hash != hash; i++)
		if (ways[i].hash == hash || ways[i].credit < use->credit)
			use = &ways[i];
	if (use->hash != hash && use->credit > requests) {
		use->credit -= requests;
		return;
	}
	if (use->hash != hash) {
		*use = (struct key_use){.hash = hash, .row = index, .len = (uint16_t)key.len};
		memcpy(use->key, key.ptr, key.len);
	}
	use->requests += requests;
	use->credit += requests;
	port_vote_add(&use->busiest, port, requests);
}

static uint64_t
per_second(uint64_t count, uint64_t milliseconds)
{
	ASSERT(milliseconds > 0);
	return (count * 1000 + milliseconds / 2) / milliseconds;
}

void
client_load_add(struct client_load *sum, const struct client_load *load, uint64_t milliseconds)
{
	sum->requests += per_second(load->requests, milliseconds);
	sum->bytes_in += per_second(load->bytes_in, milliseconds);
	sum->bytes_out += per_second(load->bytes_out, milliseconds);
	sum->closed += per_second(load->closed, milliseconds);
	sum->connections += load->connections;
	sum->blocked += load->blocked;
	sum->slow += load->slow;
	sum->unsent_bytes += load->unsent_bytes;
}

void
client_table_add(struct client_table *sum, const struct client_table *from, uint64_t milliseconds,
    uint64_t least, uint64_t below)
{
	struct client_row *added[CLIENT_ROWS] = {0};

	for (unsigned i = 0; i <= from->last; i++) {
		const struct client_row *row = &from->rows[i];

		if (row->load.requests < least || row->load.requests >= below)
			continue;
		added[i] = i > 0 ? client_table_row(sum, &row->identity) : &sum->rows[0];
		client_load_add(&added[i]->load, &row->load, milliseconds);
		port_vote_add(&added[i]->busiest, row->busiest.port, row->busiest.lead);
	}
	for (const struct key_use *use = from->uses; use < from->uses + CLIENT_KEY_USES; use++)
		if (use->requests > 0 && added[use->row] != NULL)
			client_table_use(sum, added[use->row], slice_of(use->key, use->len),
			    use->busiest.port, per_second(use->requests, milliseconds));
}
