/* server/http/history/event_list.h: the events of a history, in the order of their times.
 *
 * If the list is full, the kind with the most events loses its oldest one. Times are Unix times in
 * milliseconds. */
#ifndef SERVER_HTTP_HISTORY_EVENT_LIST_H
#define SERVER_HTTP_HISTORY_EVENT_LIST_H

#include "server/http/history/history.h"

struct history_event {
	enum history_event_kind kind;
	int64_t time, last_time; /* LAST_TIME: when a node last reported it; otherwise TIME */
	uint64_t amount, count;
	char node[TOPOLOGY_NAME_MAX + 1], detail[HISTORY_TEXT_MAX];

	/* Of an action. ACTION_ID is 0 in an event that was derived from statistics. */
	uint64_t action_id;
	uint8_t reporters[TOPOLOGY_NODES_MAX / 8]; /* a bit for each node's index */
	char user[ACTION_TEXT_MAX], prefix[ACTION_TEXT_MAX];
};

/* All zero is the empty list. It must not move. */
struct event_list {
	int64_t dropped_time; /* of the latest event that is missing; 0 = none */
	unsigned count;
	struct history_event *order[HISTORY_EVENTS], slots[HISTORY_EVENTS];
};

/* Adds an event that was derived from statistics; see history_note. */
void event_list_note(struct event_list *list, int64_t time, enum history_event_kind kind,
    const char *node, const char *detail, uint64_t amount);

/* Adds ACTION, which NODE with INDEX in the topology reports at NOW, or updates its event. */
void event_list_report(struct event_list *list, int64_t now, const char *node, unsigned index,
    const struct action_record *action);

/* Records that an event at about TIME is missing. */
void event_list_note_gap(struct event_list *list, int64_t time);

void event_list_move_back(struct event_list *list, int64_t ms);

/* Writes the events from SINCE on, as members of an open object. */
void event_list_write(
    const struct event_list *list, int64_t since, bool shows_prefixes, struct json *j);

#endif
