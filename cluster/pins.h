/* cluster/pins.h: the ranges of the ring whose primary an operator has chosen with `ringctl move`.
 *
 * A *pin* makes its node the first holder of a range; the replicas are the next nodes on the ring, as
 * for any range. No other range changes. Suppose that a range has the holders A and B, and is pinned
 * to N. A job (agreement/job.h) takes each step when all holders have their items:
 *
 *	A B  -->  A B N     -->  N A      -->  N A B    -->  A B
 *	          ARRIVING       SETTLED       LEAVING       the pin is undone
 *
 * The holder after the regular ones counts as a stand-in, so the range always has all its copies.
 * A topology has its pins as text, sorted and without overlaps. All numbers are hexadecimal:
 *
 *	pins = {"|" first "-" last (">" / "=" / "<") node-id label}
 *
 * The label shows people which key was moved. These functions are pure.
 */
#ifndef CLUSTER_PINS_H
#define CLUSTER_PINS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"

#define PINS_MAX       256u           /* that an operator may ask for */
#define PIN_PIECES_MAX (3 * PINS_MAX) /* a job splits a pin of which only a part changes */
#define PIN_LABEL_MAX  48u

enum pin_state { PIN_ARRIVING = '>', PIN_SETTLED = '=', PIN_LEAVING = '<' };

struct pin {
	uint32_t first, last; /* points */
	enum pin_state state;
	uint64_t node; /* its id */
	struct slice label;
};

/* Takes the first pin off PINS. False at the end, or if the text is malformed. */
bool pin_take(struct slice *pins, struct pin *pin);

void pin_append(struct buffer *pins, const struct pin *pin);

/* Writes a label for TEXT, which may be any bytes, and returns it. A long one ends in "...". */
struct slice pin_label(char label[PIN_LABEL_MAX], struct slice text);

/* Whether PINS is well formed. With BY_SLOT, each range must consist of whole slots. */
bool pins_are_valid(struct slice pins, bool by_slot);

unsigned pins_count(struct slice pins);

/* Whether some pin is not settled, so that its range can have an extra holder. */
bool pins_are_changing(struct slice pins);

/* These append to OUT the pins that follow PINS: after the next step towards GOAL; if the job is
 * cancelled; and if an operator asks for the pins in EDITS, of which those with node 0 undo. */
void pins_step(struct slice pins, struct slice goal, struct buffer *out);
void pins_cancel(struct slice pins, struct buffer *out);
void pins_edit(struct slice pins, struct slice edits, struct buffer *out);

#endif
