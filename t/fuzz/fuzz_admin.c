/* t/fuzz/fuzz_admin.c: a peer or a sidecar asks any questions of server/resp/admin, or about
 * split writes.
 *
 *	question:  [topic 1][length 1][body]
 *
 * No memory may leak, and no answer may exceed its limit.
 */
#include <stdint.h>

#include "base/log.h"
#include "server/resp/admin/admin.h"
#include "server/resp/plan/split_write.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define HEAD 2u

static const struct survey_topic *const topics[] = {&monitor_topic, &monitor_lines_topic,
    &pause_topic, &save_topic, &clients_topic, &split_write_topic};

/* Takes a question off INPUT. False if there is none. */
static bool
feed(struct worker *w, struct slice *input)
{
	const uint8_t *head = (const uint8_t *)input->ptr;
	struct buffer answer = {0};

	if (input->len < HEAD || input->len - HEAD < head[1])
		return false;
	slice_advance(input, HEAD + head[1]);
	(void)topics[head[0] % (sizeof(topics) / sizeof(topics[0]))]->answer(
	    w, slice_of((const char *)head + HEAD, head[1]), &answer);
	ASSERT(answer.len <= SURVEY_ANSWER_MAX);
	buffer_fini(&answer);
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	struct slice input = slice_of((const char *)data, size);

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(&ns, 2, (struct random_state){1});
	ASSERT(resp_init(&ns.nodes[0].m.server));
	while (feed(node_worker(&ns, 0), &input))
		;
	nodes_fini(&ns);
	resp_fini(&ns.nodes[0].m.server);
	return 0;
}
