/* server/resp/sentinel/events.c: turns the difference between two views into Sentinel's events.
 *
 *	+switch-master            <name> <old host> <old port> <new host> <new port>
 *	+sdown, -sdown            master <name> <host> <port>, or as below
 *	+slave, +sentinel         <role> <its name> <host> <port> @ <name> <master's host> <port>
 */
#include "server/resp/sentinel/impl.h"

const char *const sentinel_channels[SENTINEL_EVENTS] = {[EVENT_SWITCH_MASTER] = "+switch-master",
    [EVENT_DOWN] = "+sdown",
    [EVENT_UP] = "-sdown",
    [EVENT_NEW_REPLICA] = "+slave",
    [EVENT_NEW_SENTINEL] = "+sentinel"};

/* The comparison for one master name. */
struct change {
	struct buffer *log;
	struct slice name;
	const struct view_master *before, *after;
	bool has_switched;
};

static size_t
begin_event(struct buffer *log, enum sentinel_event event)
{
	const size_t begin = buffer_begin_counted(log);
	const char code = (char)event;

	buffer_append(log, slice_of(&code, 1));
	return begin;
}

static void
write_address(struct buffer *log, const struct view_node *n, enum port_role role)
{
	buffer_printf(log, " %s %u", n->told.host, n->told.ports[role]);
}

static bool
has_moved(const struct view_node *before, const struct view_node *after, enum port_role role)
{
	return before->told.ports[role] != after->told.ports[role] ||
	    strcmp(before->told.host, after->told.host) != 0;
}

/* ---------------------------------------------------------------- the master */

static void
compare_master(const struct change *ch)
{
	const bool was_down = ch->before->is_down && !ch->has_switched;
	size_t begin;

	if (ch->has_switched) {
		begin = begin_event(ch->log, EVENT_SWITCH_MASTER);
		buffer_append(ch->log, ch->name);
		write_address(ch->log, ch->before->node, PORT_CLIENT);
		write_address(ch->log, ch->after->node, PORT_CLIENT);
		buffer_end_counted(ch->log, begin);
	}
	if (ch->after->is_down != was_down) {
		begin = begin_event(ch->log, was_down ? EVENT_UP : EVENT_DOWN);
		buffer_printf(ch->log, "master %.*s", (int)ch->name.len, ch->name.ptr);
		write_address(ch->log, ch->after->node, PORT_CLIENT);
		buffer_end_counted(ch->log, begin);
	}
}

/* ---------------------------------------------------------------- replicas and sentinels */

static void
report(const struct change *ch, enum sentinel_event event, const struct view_node *n,
    enum port_role role)
{
	const size_t begin = begin_event(ch->log, event);
	char text[VIEW_ADDRESS_MAX];

	buffer_printf(ch->log, "%s %s", role == PORT_SENTINEL ? "sentinel" : "slave",
	    view_name(n, role, text));
	write_address(ch->log, n, role);
	buffer_printf(ch->log, " @ %.*s", (int)ch->name.len, ch->name.ptr);
	write_address(ch->log, ch->after->node, PORT_CLIENT);
	buffer_end_counted(ch->log, begin);
}

/* BEFORE is NULL if the node has joined. As in Redis, a new master's replicas are all new, and an
 * old master that is down is reported again as a replica. node-redis notices a switch only by that. */
static void
compare_node(const struct change *ch, const struct view_node *before, const struct view_node *after,
    enum port_role role)
{
	const bool is_reset = role == PORT_SENTINEL_REPLICA && ch->has_switched;

	if (!after->is_up) {
		if (before != NULL &&
		    (before->is_up || (is_reset && before->id == ch->before->node->id)))
			report(ch, EVENT_DOWN, after, role);
	} else if (before == NULL || before->is_new || is_reset || has_moved(before, after, role)) {
		report(ch, role == PORT_SENTINEL ? EVENT_NEW_SENTINEL : EVENT_NEW_REPLICA, after,
		    role);
	} else if (!before->is_up) {
		report(ch, EVENT_UP, after, role);
	}
}

static void
compare_roles(
    const struct change *ch, const struct view_node *before, const struct view_node *after)
{
	if (view_is_replica(after, ch->after->node))
		compare_node(ch, before, after, PORT_SENTINEL_REPLICA);
	if (view_is_sentinel(after))
		compare_node(ch, before, after, PORT_SENTINEL);
}

/* ---------------------------------------------------------------- views */

/* Sets SAME[I] to the node of OTHER that is node I of V, or to NULL. */
static void
match(const struct view *v, const struct view *other, const struct view_node **same)
{
	for (unsigned i = 0; i < v->count; i++) {
		same[i] = NULL;
		for (unsigned j = 0; j < other->count && same[i] == NULL; j++)
			if (other->nodes[j].id == v->nodes[i].id)
				same[i] = &other->nodes[j];
	}
}

static void
report_removal(const struct change *ch, const struct view_node *n)
{
	struct view_node removed = *n;

	removed.is_up = false;
	compare_roles(ch, n, &removed);
}

void
sentinel_compare(const struct view *before, struct view *after, struct buffer *log)
{
	const struct view_node *earlier[TOPOLOGY_NODES_MAX], *later[TOPOLOGY_NODES_MAX];
	const unsigned count_before = before->count, count_after = after->count;

	ASSERT(before->names.count == after->names.count);
	match(after, before, earlier);
	match(before, after, later);
	for (unsigned i = 0; i < count_after; i++)
		after->nodes[i].is_new =
		    !after->nodes[i].is_up && (earlier[i] == NULL || earlier[i]->is_new);
	for (unsigned m = 0; m < after->names.count; m++) {
		const struct change ch = {log, after->names.list[m], &before->masters[m],
		    &after->masters[m],
		    has_moved(before->masters[m].node, after->masters[m].node, PORT_CLIENT)};

		compare_master(&ch);
		for (unsigned i = 0; i < count_after; i++)
			compare_roles(&ch, earlier[i], &after->nodes[i]);
		for (unsigned i = 0; i < count_before; i++)
			if (later[i] == NULL)
				report_removal(&ch, &before->nodes[i]);
	}
}
