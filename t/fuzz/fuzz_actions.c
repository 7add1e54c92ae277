/* t/fuzz/fuzz_actions.c: any lines of `stats actions`. The events stay in order, and within their room. */
#include <stdlib.h>

#include "server/http/history/event_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice text = slice_of((const char *)data, size);
	struct event_list *list = calloc(1, sizeof(*list));
	struct action_record action;

	for (unsigned i = 0; list != NULL && text.len > 0; i++) {
		struct slice line = slice_take_until(&text, '\n');
		const struct slice kind = slice_take_until(&line, ' ');
		const int64_t now = HISTORY_SPAN_MS + i * HISTORY_STEP_MS;

		if (action_parse(kind, line, &action))
			event_list_report(list, now, i % 2 == 0 ? "a" : "b", i % 2, &action);
		else
			event_list_note(list, now, HISTORY_FLUSH, "", "", 0);
		ASSERT(list->count <= HISTORY_EVENTS);
		for (unsigned k = 1; k < list->count; k++)
			ASSERT(list->order[k - 1]->time <= list->order[k]->time);
	}
	free(list);
	return 0;
}
