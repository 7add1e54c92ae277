/* t/fuzz/fuzz_near.c: any bytes as the body of a NEAR frame, for the parser and for a primary.
 *
 * A message is written as it was read, and all holds end with their session.
 */
#include <stdint.h>

#include "base/log.h"
#include "cluster/near_wire.h"
#include "server/grant/grant.h"
#include "t/grant/leased.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Also stores the keys that BODY fetches. */
static void
check_messages(struct slice body, struct store *st)
{
	static char written[NEAR_HEAD_MAX + NEAR_VALUE_MAX];
	struct near_message m;

	for (const char *at = body.ptr; near_wire_take(&body, &m); at = body.ptr) {
		const size_t size = (size_t)(body.ptr - at);
		struct store_key key;

		ASSERT(near_wire_size(&m) == size && size - m.value.len <= NEAR_HEAD_MAX);
		ASSERT(near_wire_put(written, &m) == written + size);
		ASSERT(memcmp(written, at, size) == 0);
		if (m.kind != NEAR_FETCH || key_name_form(m.key) != 0)
			continue;
		key = store_key(st, m.key.ptr, m.key.len);
		(void)store_set(st, &key, &(struct store_head){.size = m.user.len}, m.user.ptr);
	}
}

/* Nodes take far longer to start than an input takes to run, so each input gets only a new link. */
static void
start(struct nodes *ns)
{
	static const struct answer_lease ended;

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(ns, 2, (struct random_state){1});
	node_give_lease(ns, 0);
	ns->nodes[0].m.settings.held_keys_max = 4;
	node_worker(ns, 0)->lease = &ended; /* or a session would outlive its link */
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	const struct frame frame = {.body = {(const char *)data, size}};
	struct conn *incoming;
	struct worker *w;

	if (ns.count == 0)
		start(&ns);
	w = node_worker(&ns, 0);
	incoming = adopt(&ns, 0, 1, false, 1, 2);
	check_messages(frame.body, w->store);
	for (unsigned i = 0; i < 2 && grant_on_frame(incoming->link, &frame); i++)
		grant_turn_end(w);
	conn_free(&incoming);
	grant_turn_end(w);
	grant_tick(w);
	ASSERT(ns.nodes[0].cluster.grant.holds == 0 && ns.nodes[0].cluster.grant.live == 0);
	return 0;
}
