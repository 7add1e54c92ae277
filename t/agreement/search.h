/* t/agreement/search.h: finds out what can go wrong in a model of a few nodes: in every order of events, nearest first, or
 * in walks by chance where there are too many orders.
 *
 * A model is one function. It gets a state, says what is wrong with it, or calls search_next for each state that may
 * follow. What has been said once stays in the state, and may arrive at any time, again, or never.
 */
#ifndef T_AGREEMENT_SEARCH_H
#define T_AGREEMENT_SEARCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SEARCH_STATE 344u /* most bytes of a state */

/* Returns what is wrong with STATE, or NULL. */
typedef const char *search_model(const void *state);

/* STATE may follow the one that the model looks at. TEXT names the event, and has a # for each of these
 * numbers that it needs; events with one text are of one kind. */
void search_next(const void *state, const char *text, unsigned a, unsigned b, unsigned c);

struct search_case {
	const char *name;
	search_model *model;
	const void *first;
	size_t size;       /* bytes of a state, a multiple of 8 */
	uint64_t amount;   /* states, or walks; make check tries half as many */
	unsigned length;   /* steps of a walk; 0 = all orders */
	const int *needed; /* rules without which something must go wrong; ended by -1 */
};

/* Tries CASE with all rules, where nothing may go wrong, and without each of those that it needs, where something must. */
void search_try(const struct search_case *c);

/* The cases of each model. */
void search_agreement(void);
void search_complete(void);
void search_copies(void);
void search_data(void);
void search_durable(void);
void search_source(void);

/* Tries all cases, FACTOR times their amounts. The arguments are [-v] [FACTOR] [WORD]: -v tells the way to
 * each fault, WORD is a part of the names of the cases that are tried. Returns the exit status: 0 where all ended as
 * expected. With a FACTOR below 1, each case disables only the first rule that it needs; unless
 * EACH_CASE is true, only the first case of a model does. */
int search_rules(int argc, char **argv, double factor, bool each_case);

#endif
