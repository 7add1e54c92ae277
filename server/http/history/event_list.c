/* server/http/history/event_list.c: see event_list.h. */
#include "server/http/history/event_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"

static const struct {
	const char *name;
	bool merges;
} kinds[] = {
#define EVENT(symbol, name, merges) {name, merges},
#include "server/http/history/tbl/events.h"
#undef EVENT
};

static const enum history_event_kind kind_of_action[ACTION_KINDS] = {
#define ACTION(symbol, name, rule) HISTORY_##symbol,
#include "server/core/tbl/actions.h"
#undef ACTION
};

/* ---------------------------------------------------------------- the order, and room */

void
event_list_note_gap(struct event_list *list, int64_t time)
{
	list->dropped_time = MAX(list->dropped_time, time);
}

/* Takes the event at PLACE out of the order. The caller passes its slot to insert. */
static struct history_event *
take_out(struct event_list *list, unsigned place)
{
	struct history_event *slot = list->order[place];

	ASSERT(place < list->count);
	for (list->count--; place < list->count; place++)
		list->order[place] = list->order[place + 1];
	return slot;
}

static unsigned
choose_victim(const struct event_list *list, int64_t now)
{
	unsigned counts[sizeof(kinds) / sizeof(kinds[0])] = {0}, victim = 0;

	if (now - list->order[0]->time > HISTORY_SPAN_MS)
		return 0;
	for (unsigned i = 0; i < list->count; i++)
		counts[list->order[i]->kind]++;
	for (unsigned i = 0; i < list->count; i++)
		if (counts[list->order[i]->kind] > counts[list->order[victim]->kind])
			victim = i;
	return victim;
}

static struct history_event *
free_slot(struct event_list *list, int64_t now)
{
	struct history_event *slot;

	if (list->count < HISTORY_EVENTS)
		return &list->slots[list->count];
	slot = take_out(list, choose_victim(list, now));
	event_list_note_gap(list, slot->time);
	return slot;
}

static void
insert(struct event_list *list, struct history_event *slot, const struct history_event *event)
{
	unsigned place = list->count++;

	ASSERT(place < HISTORY_EVENTS);
	*slot = *event;
	for (; place > 0 && list->order[place - 1]->time > slot->time; place--)
		list->order[place] = list->order[place - 1];
	list->order[place] = slot;
}

void
event_list_move_back(struct event_list *list, int64_t ms)
{
	for (unsigned i = 0; i < list->count; i++) {
		list->slots[i].time -= ms;
		list->slots[i].last_time -= ms;
	}
	list->dropped_time -= MIN(list->dropped_time, ms);
}

/* ---------------------------------------------------------------- each event once */

static struct history_event
event_of(int64_t time, enum history_event_kind kind, const char *node, const char *detail)
{
	struct history_event e = {.kind = kind, .time = time, .last_time = time, .count = 1};

	ASSERT(strlen(node) <= TOPOLOGY_NAME_MAX);
	(void)snprintf(e.node, sizeof(e.node), "%s", node);
	(void)snprintf(e.detail, sizeof(e.detail), "%s", detail);
	return e;
}

/* Whether E accounts for the DERIVED event. The counters of all nodes show a flush, which is all that
 * is known of it if its node is older or has failed. */
static bool
explains(const struct history_event *e, const struct history_event *derived)
{
	if (!kinds[e->kind].merges || derived->action_id != 0)
		return false;
	if (derived->time - e->last_time >= HISTORY_MERGE_MS ||
	    e->time - derived->time >= HISTORY_STEP_MS)
		return false;
	return strcmp(kinds[e->kind].name, kinds[derived->kind].name) == 0 &&
	    (e->action_id != 0 || strcmp(e->node, derived->node) == 0);
}

void
event_list_note(struct event_list *list, int64_t time, enum history_event_kind kind,
    const char *node, const char *detail, uint64_t amount)
{
	struct history_event fresh = event_of(time, kind, node, detail);

	for (unsigned i = list->count; i-- > 0;) {
		if (explains(list->order[i], &fresh)) {
			list->order[i]->amount += amount;
			return;
		}
	}
	fresh.amount = amount;
	insert(list, free_slot(list, time), &fresh);
}

static void
add_reporter(struct history_event *e, unsigned index)
{
	ASSERT(index < TOPOLOGY_NODES_MAX);
	e->reporters[index / 8] |= (uint8_t)(1u << index % 8);
}

/* Whether FRESH, from the node INDEX, is what other nodes have reported as E. Only the node that has
 * the client may know the user. */
static bool
is_echo(const struct history_event *e, const struct history_event *fresh, unsigned index)
{
	const bool has_both_users = e->user[0] != '\0' && fresh->user[0] != '\0';

	if (e->kind != fresh->kind || (e->reporters[index / 8] & 1u << index % 8) != 0)
		return false;
	if (llabs(e->time - fresh->time) >= HISTORY_MERGE_MS || e->amount != fresh->amount)
		return false;
	return strcmp(e->detail, fresh->detail) == 0 &&
	    (!has_both_users || strcmp(e->user, fresh->user) == 0);
}

/* Returns false if no event stands for FRESH yet. */
static bool
update(struct event_list *list, const struct history_event *fresh, unsigned index, bool is_shared)
{
	for (unsigned i = 0; i < list->count; i++) {
		struct history_event *e = list->order[i];

		if (e->action_id == fresh->action_id && strcmp(e->node, fresh->node) == 0) {
			e->count = fresh->count;
			e->last_time = fresh->last_time;
			return true;
		}
		if (is_shared && is_echo(e, fresh, index)) {
			add_reporter(e, index);
			e->node[0] = '\0';
			if (e->user[0] == '\0')
				memcpy(e->user, fresh->user, sizeof(e->user));
			return true;
		}
	}
	return false;
}

void
event_list_report(struct event_list *list, int64_t now, const char *node, unsigned index,
    const struct action_record *action)
{
	struct history_event fresh = event_of(
	    now - (int64_t)action->age_ms, kind_of_action[action->kind], node, action->detail);
	unsigned place = 0;

	fresh.last_time = now;
	fresh.action_id = action->id;
	fresh.amount = action->amount;
	fresh.count = action->count;
	memcpy(fresh.user, action->user, sizeof(fresh.user));
	memcpy(fresh.prefix, action->prefix, sizeof(fresh.prefix));
	add_reporter(&fresh, index);
	if (update(list, &fresh, index, action_is_shared(action->kind)))
		return;
	while (place < list->count && !explains(&fresh, list->order[place]))
		place++;
	insert(list, place < list->count ? take_out(list, place) : free_slot(list, now), &fresh);
}

/* ---------------------------------------------------------------- JSON */

void
event_list_write(const struct event_list *list, int64_t since, bool shows_prefixes, struct json *j)
{
	json_put_flag(j, "events_dropped", list->dropped_time != 0 && list->dropped_time >= since);
	json_open(j, "events", '[');
	for (unsigned i = 0; i < list->count; i++) {
		const struct history_event *e = list->order[i];

		if (e->time < since)
			continue;
		json_open(j, NULL, '{');
		json_put_real(j, "time", (double)e->time / 1000);
		json_put_string(j, "kind", slice_of_string(kinds[e->kind].name));
		json_put_string(j, "node", slice_of_string(e->node));
		json_put_string(j, "detail", slice_of_string(e->detail));
		json_put_number(j, "amount", e->amount);
		if (e->action_id != 0) {
			json_put_string(j, "user", slice_of_string(e->user));
			json_put_number(j, "count", e->count);
		}
		if (shows_prefixes && e->prefix[0] != '\0')
			json_put_string(j, "prefix", slice_of_string(e->prefix));
		json_close(j, '}');
	}
	json_close(j, ']');
}
