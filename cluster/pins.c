/* cluster/pins.c: see pins.h. */
#include "cluster/pins.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/ring.h"
#include "cluster/slot.h"

#define LABEL_MARKS ".:_-{}/"
#define CUT         "..."

/* ---------------------------------------------------------------- text */

static bool
take_hex(struct slice *text, unsigned digits, uint64_t *number)
{
	static const char hex[] = "0123456789abcdef";

	*number = 0;
	if (text->len < digits)
		return false;
	for (unsigned i = 0; i < digits; i++) {
		const char *digit = memchr(hex, text->ptr[i], sizeof(hex) - 1);

		if (digit == NULL)
			return false;
		*number = *number << 4 | (uint64_t)(digit - hex);
	}
	slice_advance(text, digits);
	return true;
}

static bool
is_plain(char c)
{
	return isascii(c) && (isalnum(c) || memchr(LABEL_MARKS, c, sizeof(LABEL_MARKS) - 1));
}

bool
pin_take(struct slice *pins, struct pin *pin)
{
	struct slice rest = *pins;
	uint64_t first, last;
	size_t len = 0;

	if (!slice_take_prefix(&rest, "|") || !take_hex(&rest, 8, &first) ||
	    !slice_take_prefix(&rest, "-") || !take_hex(&rest, 8, &last) || first > last)
		return false;
	*pin = (struct pin){.first = (uint32_t)first, .last = (uint32_t)last};
	if (slice_take_prefix(&rest, "="))
		pin->state = PIN_SETTLED;
	else if (slice_take_prefix(&rest, ">"))
		pin->state = PIN_ARRIVING;
	else if (slice_take_prefix(&rest, "<"))
		pin->state = PIN_LEAVING;
	else
		return false;
	if (!take_hex(&rest, 16, &pin->node))
		return false;
	while (
	    len < MIN(rest.len, PIN_LABEL_MAX) && (is_plain(rest.ptr[len]) || rest.ptr[len] == '%'))
		len++;
	pin->label = slice_of(rest.ptr, len);
	slice_advance(&rest, len);
	*pins = rest;
	return true;
}

void
pin_append(struct buffer *pins, const struct pin *pin)
{
	char head[48];
	const int len = snprintf(head, sizeof(head), "|%08" PRIx32 "-%08" PRIx32 "%c%016" PRIx64,
	    pin->first, pin->last, (char)pin->state, pin->node);

	buffer_append(pins, slice_of(head, (size_t)len));
	buffer_append(pins, pin->label);
}

struct slice
pin_label(char label[PIN_LABEL_MAX], struct slice text)
{
	const size_t room = PIN_LABEL_MAX - (sizeof(CUT) - 1);
	size_t len = 0;

	for (size_t i = 0; i < text.len; i++) {
		char code[4] = {text.ptr[i]};

		if (!is_plain(text.ptr[i]))
			(void)snprintf(code, sizeof(code), "%%%02X", (unsigned char)text.ptr[i]);
		if (len + strlen(code) > room) {
			memcpy(label + len, CUT, sizeof(CUT) - 1);
			return slice_of(label, len + sizeof(CUT) - 1);
		}
		memcpy(label + len, code, strlen(code));
		len += strlen(code);
	}
	return slice_of(label, len);
}

/* ---------------------------------------------------------------- queries */

bool
pins_are_valid(struct slice pins, bool by_slot)
{
	uint64_t free_from = 0;
	unsigned count = 0;
	struct pin pin;

	while (pin_take(&pins, &pin)) {
		if (pin.first < free_from || ++count > PIN_PIECES_MAX)
			return false;
		if (by_slot &&
		    ((pin.first & SLOT_LOW_BITS) != 0 || (~pin.last & SLOT_LOW_BITS) != 0))
			return false;
		free_from = pin.last + UINT64_C(1);
	}
	return pins.len == 0;
}

unsigned
pins_count(struct slice pins)
{
	unsigned count = 0;
	struct pin pin;

	while (pin_take(&pins, &pin))
		count++;
	return count;
}

bool
pins_are_changing(struct slice pins)
{
	struct pin pin;

	while (pin_take(&pins, &pin))
		if (pin.state != PIN_SETTLED)
			return true;
	return false;
}

/* ---------------------------------------------------------------- changes */

/* A pin with node 0 stands for none. */
static const struct pin no_pin = {0};

/* Returns the pin of PINS that has POINT, and lowers *END to the next point at which the answer
 * differs. Drops the pins before POINT from PINS. */
static struct pin
pin_at(struct slice *pins, uint64_t point, uint64_t *end)
{
	struct slice rest = *pins;
	struct pin pin;

	for (; pin_take(&rest, &pin); *pins = rest) {
		if (pin.last < point)
			continue;
		*end = MIN(*end, pin.first > point ? pin.first : pin.last + UINT64_C(1));
		return pin.first > point ? no_pin : pin;
	}
	return no_pin;
}

static bool
continues(const struct pin *pin, const struct pin *before)
{
	return pin->node == before->node && pin->state == before->state &&
	    slice_equal(pin->label, before->label);
}

/* Returns the pin for a range that HAS one pin and WANTS another. *MOVER is the node whose pins have
 * changed in the ranges before, or 0. */
typedef struct pin pin_rule(struct pin has, struct pin wants, uint64_t *mover);

/* Applies RULE to each range in which neither list changes, and joins equal neighbours. */
static void
combine(struct slice pins, struct slice wanted, pin_rule *rule, struct buffer *out)
{
	struct pin open = no_pin;
	uint64_t mover = 0;

	for (uint64_t point = 0, end; point < RING_SPACE; point = end) {
		struct pin has, next;

		end = RING_SPACE;
		has = pin_at(&pins, point, &end);
		next = rule(has, pin_at(&wanted, point, &end), &mover);
		if (!continues(&next, &open)) {
			if (open.node != 0)
				pin_append(out, &open);
			open = next;
			open.first = (uint32_t)point;
		}
		open.last = (uint32_t)(end - 1);
	}
	if (open.node != 0)
		pin_append(out, &open);
}

static struct pin
in_state(struct pin pin, enum pin_state state)
{
	pin.state = state;
	return pin;
}

/* Without its extra holder, the range has the holders from before the last step. */
static struct pin
cancelled(struct pin has)
{
	return has.node == 0 || has.state == PIN_ARRIVING ? no_pin : in_state(has, PIN_SETTLED);
}

static struct pin
stepped(struct pin has, struct pin wants)
{
	if (has.node == 0)
		return wants.node == 0 ? no_pin : in_state(wants, PIN_ARRIVING);
	if (has.node == wants.node)
		return wants;
	return has.state == PIN_SETTLED ? in_state(has, PIN_LEAVING) : no_pin;
}

/* A step changes the pins of one node. No node then both gains and gives up keys, which a cluster
 * without voters needs for its handover (server/membership/epochs/release.h). */
static struct pin
step_rule(struct pin has, struct pin wants, uint64_t *mover)
{
	const struct pin next = stepped(has, cancelled(wants));
	const uint64_t node = has.node != 0 ? has.node : next.node;

	if (*mover == 0 && !continues(&next, &has))
		*mover = node;
	return node == *mover ? next : has;
}

static struct pin
edit_rule(struct pin has, struct pin wants, uint64_t *mover)
{
	(void)mover;
	return cancelled(wants.state == PIN_SETTLED ? wants : has);
}

void
pins_step(struct slice pins, struct slice goal, struct buffer *out)
{
	combine(pins, goal, step_rule, out);
}

void
pins_cancel(struct slice pins, struct buffer *out)
{
	pins_edit(pins, SLICE_LITERAL(""), out);
}

void
pins_edit(struct slice pins, struct slice edits, struct buffer *out)
{
	combine(pins, edits, edit_rule, out);
}
