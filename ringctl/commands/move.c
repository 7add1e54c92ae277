/* ringctl/commands/move.c: gives a key or some slots a chosen primary, lists these moves, and undoes
 * them. A move is a pin in the topology (cluster/pins.h), and changes like the list of nodes. */
#include <stdio.h>
#include <string.h>

#include "base/number.h"
#include "base/text_file.h"
#include "cluster/key_encode.h"
#include "cluster/pins.h"
#include "ringctl/buffer.h"
#include "ringctl/commands/commands.h"
#include "ringctl/shared_pools.h"

#define REFUSED "nothing was changed: "
#define USAGE                                                                                      \
	"usage: ringctl move [KEY NODE | --slots A-B NODE | --undo KEY | --undo --slots A-B | --undo --all]"

static bool
has_slots(const struct topology *t)
{
	return ring_kind_base(topology_kind(t)) == RING_SLOTS;
}

/* ---------------------------------------------------------------- the range */

static void
set_slots(struct pin *pin, unsigned first, unsigned last)
{
	pin->first = slot_point(first);
	pin->last = slot_point(last) | SLOT_LOW_BITS;
}

static void
parse_slots(struct pin *pin, const char *text)
{
	struct slice rest = slice_of_string(text);
	const struct slice from = text_trimmed(slice_take_until(&rest, '-'));
	const struct slice to = strchr(text, '-') != NULL ? text_trimmed(rest) : from;
	uint32_t first, last;

	if (!number_parse_u32(from, &first) || !number_parse_u32(to, &last) || first > last ||
	    last >= SLOT_COUNT)
		die(STATUS_USAGE,
		    "invalid --slots %s: expected a slot or a rising range from 0 to %u, such as 100-199",
		    text, SLOT_COUNT - 1);
	set_slots(pin, first, last);
}

/* The label names all that has the point of KEY. Cluster clients know only whole slots. */
static void
place_key(struct pin *pin, char label[PIN_LABEL_MAX], const struct topology *t, unsigned db,
    struct slice key)
{
	const struct slice tag = topology_tag(t, db, key);
	char name[KEY_NAME_MAX];
	struct buffer text = {0};

	if (key.len > KEY_BYTES_MAX)
		die(STATUS_USAGE, "a key has at most %u bytes", KEY_BYTES_MAX);
	pin->first = pin->last = topology_point(t, key_encode(name, db, key));
	if (has_slots(t))
		set_slots(pin, pin->first >> SLOT_SHIFT, pin->first >> SLOT_SHIFT);
	if (topology_groups(t, db))
		buffer_printf(&text, "db%u", db);
	else if (tag.len > 0)
		buffer_printf(&text, "{%.*s}", (int)tag.len, tag.ptr);
	else if (db != 0)
		buffer_printf(&text, "db%u/%.*s", db, (int)key.len, key.ptr);
	else
		buffer_append(&text, key);
	pin->label = pin_label(label, buffer_bytes(&text));
	buffer_fini(&text);
}

/* ---------------------------------------------------------------- the change */

static void
check_usage(const struct options *o, const struct arguments *a)
{
	const bool undoes = option_text(o, OPTION_UNDO) != NULL;
	const bool is_all = option_text(o, OPTION_ALL) != NULL;
	const bool has_range = option_text(o, OPTION_SLOTS) != NULL;
	const int words = !undoes + !(is_all || has_range);

	if (a->count != words || (is_all && (has_range || !undoes)))
		die(STATUS_USAGE, USAGE);
	if (o->has_redis_db && (is_all || has_range))
		die(STATUS_USAGE, "move --redis-db requires a KEY");
	need_operator(o, "move");
}

static void
check_ring(const struct options *o, const struct topology *t)
{
	if (topology_is_single(t))
		die(STATUS_REFUSED,
		    REFUSED
		    "with --placement=single, all keys have one primary. Run ringctl placement "
		    "sharded first");
	if (!ring_kind_is_weighted(topology_kind(t)))
		die(STATUS_REFUSED,
		    REFUSED
		    "clients compute the ring %s themselves, and would not follow a move. It "
		    "requires the ring native or slots",
		    ring_kind_name(topology_kind(t)));
	if (option_text(o, OPTION_SLOTS) != NULL && !has_slots(t))
		die(STATUS_REFUSED,
		    REFUSED "the ring %s does not place keys by slot. Move a key instead",
		    ring_kind_name(topology_kind(t)));
}

/* The job would wait for such a node, and delay its re-replication meanwhile. A job ends the
 * delay of a failback. */
static void
check_nodes(const struct topology *t, json_t *stats)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);

		if (node_figure(stats, name, "failback_wait_seconds") != NULL)
			continue;
		if (!topology_node(t, i)->eligible && !topology_node(t, i)->witness)
			die(STATUS_REFUSED,
			    REFUSED
			    "node %.*s is down or drained. Bring it back or remove it first",
			    (int)name.len, name.ptr);
	}
}

/* A grouped database lies in one slot, whatever the slots of its keys are. */
static void
tell_databases(const struct options *o, const struct topology *t, const struct pin *pin)
{
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++) {
		char name[KEY_NAME_MAX];
		const uint32_t point = topology_point(t, key_encode(name, db, SLICE_LITERAL("k")));

		if (topology_groups(t, db) && pin->first <= point && point <= pin->last &&
		    option_text(o, OPTION_UNDO) == NULL)
			(void)fprintf(
			    stderr, "ringctl: this moves all of the grouped database %u\n", db);
	}
}

/* Another change, such as ringctl rebalance, can have replaced the goal of the job. */
static void
check_is_done(const struct topology *t, const char *edit)
{
	struct topology *wanted = list_with_pins(t, edit);
	struct buffer settled = {0};

	pins_cancel(topology_options(t)->pins, &settled);
	if (!slice_equal(buffer_bytes(&settled), topology_options(wanted)->pins))
		die(STATUS_REFUSED,
		    "another change has ended the move early; check with ringctl move, and repeat the command");
	buffer_fini(&settled);
	topology_free(&wanted);
}

/* Returns the id of the node NAME, which is to get keys. */
static uint64_t
check_target(const struct options *o, const struct topology *t, json_t *stats, const char *name)
{
	const struct topology_node *node = topology_node(t, find_node(t, name));

	if (node->witness)
		die(STATUS_REFUSED, REFUSED "node %s is a witness, which stores no items", name);
	/* A cluster with pins admits no older node. */
	if (topology_options(t)->pins.len == 0)
		check_all_upgraded(t, stats);
	shared_pools_check_ring(o);
	return node->id;
}

struct topology *
list_with_pins(const struct topology *now, const char *edits)
{
	struct topology_options options = *topology_options(now);
	struct buffer pins = {0};
	struct topology *next;

	pins_edit(options.pins, slice_of_string(edits), &pins);
	(void)allocated(pins.failed ? NULL : &pins);
	options.pins = buffer_bytes(&pins);
	options.epoch++;
	if (pins_count(options.pins) > PINS_MAX)
		die(STATUS_REFUSED,
		    REFUSED "a cluster has at most %u moves; undo some with ringctl move --undo",
		    PINS_MAX);
	if (topology_of_nodes(&next, &options, topology_nodes(now), topology_count(now)) !=
	    TOPOLOGY_OK)
		die(STATUS_REFUSED, REFUSED "a size or epoch limit of the topology was reached");
	buffer_fini(&pins);
	return next;
}

static json_t *
change(const struct options *o, const struct arguments *a, const struct topology *t, json_t *stats,
    enum status *status)
{
	struct pin pin = {.last = UINT32_MAX, .state = PIN_SETTLED, .label = SLICE_LITERAL("")};
	char label[PIN_LABEL_MAX], verb[] = LIST_MOVE, *words[2] = {verb};
	struct buffer edit = {0};
	struct topology *next;
	json_t *result;

	if (option_text(o, OPTION_SLOTS) != NULL)
		parse_slots(&pin, option_text(o, OPTION_SLOTS));
	check_ring(o, t);
	if (option_text(o, OPTION_SLOTS) == NULL && option_text(o, OPTION_ALL) == NULL)
		place_key(&pin, label, t, o->redis_db, slice_of_string(a->words[0]));
	if (option_text(o, OPTION_UNDO) == NULL)
		pin.node = check_target(o, t, stats, a->words[a->count - 1]);
	check_nodes(t, stats);
	tell_databases(o, t, &pin);
	pin_append(&edit, &pin);
	buffer_put(&edit, "", 1);
	words[1] = edit.data;
	result = change_nodes(o, &(struct arguments){2, words}, status);
	if (o->dry_run)
		next = list_with_pins(t, edit.data);
	else
		json_decref(client_cluster_latest(o, &next));
	if (*status == STATUS_OK && !o->no_wait)
		check_is_done(next, edit.data);
	(void)json_object_set_new(result, "moves", moves_describe(next));
	topology_free(&next);
	buffer_fini(&edit);
	return result;
}

/* ---------------------------------------------------------------- the list */

static const char *
state_of(const struct pin *pin)
{
	if (pin->state == PIN_SETTLED)
		return "moved";
	return pin->state == PIN_ARRIVING ? "copying" : "undoing";
}

static json_t *
describe(const struct topology *t, const struct pin *pin)
{
	uint16_t primary;
	unsigned index;
	json_t *move;

	ASSERT(topology_find_id(t, pin->node, &index));
	move =
	    json_pack("{s:o, s:s, s:o?, s:I, s:I}", "node", json_of(topology_node_name(t, index)),
		"state", state_of(pin), "key", pin->label.len > 0 ? json_of(pin->label) : NULL,
		"first_point", (json_int_t)pin->first, "last_point", (json_int_t)pin->last);
	if (has_slots(t))
		(void)json_object_update_new(move,
		    json_pack("{s:i, s:i}", "first_slot", (int)(pin->first >> SLOT_SHIFT),
			"last_slot", (int)(pin->last >> SLOT_SHIFT)));
	if (topology_holders(t, pin->first, &primary, 1) > 0)
		(void)json_object_set_new(move, "primary", json_of(topology_node_name(t, primary)));
	return move;
}

json_t *
moves_describe(const struct topology *t)
{
	struct slice pins = topology_options(t)->pins;
	json_t *list = json_array();
	struct pin pin;

	while (pin_take(&pins, &pin))
		(void)json_array_append_new(list, describe(t, &pin));
	return list;
}

void
moves_tell_ended(const struct topology *now, const struct topology *next)
{
	for (unsigned i = 0, index; i < topology_count(now); i++) {
		const struct slice name = topology_node_name(now, i);
		const unsigned count = topology_pins_of(now, topology_node(now, i)->id);

		if (count > 0 && !topology_find_id(next, topology_node(now, i)->id, &index))
			(void)fprintf(stderr,
			    "ringctl: this ends %u move%s to %.*s; the ring places those keys again\n",
			    count, count == 1 ? "" : "s", (int)name.len, name.ptr);
	}
}

/* ---------------------------------------------------------------- the command */

json_t *
run_move(const struct options *o, const struct arguments *a, enum status *status)
{
	const bool lists = a->count == 0 && option_text(o, OPTION_UNDO) == NULL &&
	    option_text(o, OPTION_SLOTS) == NULL && option_text(o, OPTION_ALL) == NULL;
	struct topology *t;
	json_t *stats, *result;

	if (!lists)
		check_usage(o, a);
	stats = client_cluster_only(o, "move", &t);
	if (lists)
		result = json_pack("{s:I, s:o}", "epoch", (json_int_t)topology_epoch(t), "moves",
		    moves_describe(t));
	else
		result = change(o, a, t, stats, status);
	json_decref(stats);
	topology_free(&t);
	return result;
}

static void
print_one(json_t *move)
{
	const long long first = number_in(move, "first_slot"), last = number_in(move, "last_slot");
	const char *key = text_in(move, "key"), *node = string_in(move, "node");

	if (json_object_get(move, "first_slot") == NULL)
		(void)printf("%s", key != NULL ? key : "\"\"");
	else if (first == last)
		(void)printf("slot %lld", first);
	else
		(void)printf("slots %lld-%lld", first, last);
	if (json_object_get(move, "first_slot") != NULL && key != NULL)
		(void)printf(" (%s)", key);
	if (strcmp(string_in(move, "state"), "copying") == 0)
		(void)printf(" -> %s (still copying)\n", node);
	else if (strcmp(string_in(move, "state"), "undoing") == 0)
		(void)printf(" -> %s (being undone)\n", node);
	else if (strcmp(string_in(move, "primary"), node) != 0)
		(void)printf(" -> %s (failed over to %s)\n", node, string_in(move, "primary"));
	else
		(void)printf(" -> %s\n", node);
}

void
print_move(json_t *result)
{
	json_t *moves = json_object_get(result, "moves");

	if (json_is_true(json_object_get(result, "dry_run")))
		(void)puts("dry run: nothing was changed. The moves would be:");
	if (json_array_size(moves) == 0)
		(void)puts("no key or slot is moved");
	for (size_t i = 0; i < json_array_size(moves); i++)
		print_one(json_array_get(moves, i));
}
