/* t/fuzz/fuzz_announce.c: a peer that has the secret sends any FRAME_ANNOUNCE.
 *
 * The input is the body after the sender's id. No host that is learned may need quoting in a reply.
 */
#include <stdint.h>

#include "base/log.h"
#include "server/resp/announce.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Nodes take far longer to start than an input takes to run, so all inputs share them. */
static struct conn *
start(struct nodes *ns)
{
	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(ns, 2, (struct random_state){1});
	if (!resp_init(&ns->nodes[0].m.server))
		panic("no memory");
	return adopt(ns, 0, 1, false, 1, 2);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	static struct conn *incoming;
	struct buffer body = {0};
	struct announced told;

	if (incoming == NULL)
		incoming = start(&ns);
	buffer_append_u64(&body, ns.nodes[1].cluster.node_id);
	buffer_append(&body, slice_of((const char *)data, size));
	(void)announce_on_frame(incoming->link, &(struct frame){.body = buffer_bytes(&body)});
	buffer_fini(&body);
	announced_node(incoming, 1, &told);
	ASSERT(told.host[0] != '\0' && strpbrk(told.host, " \r\n,@") == NULL);
	return 0;
}
