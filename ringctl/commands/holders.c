/* ringctl/commands/holders.c: see holders.h. */
#include "ringctl/commands/holders.h"

#include <stdio.h>

/* Rows of the table. The JSON output has all holders. */
#define SHOWN 20u

static void
add_number(json_t *to, const char *name, const char *text)
{
	(void)json_object_set_new(
	    to, name, json_integer(number_in(to, name) + figure_number(text)));
}

static void
keep_largest(json_t *to, const char *name, const char *text)
{
	if (figure_number(text) >= number_in(to, name))
		(void)json_object_set_new(to, name, json_integer(figure_number(text)));
}

/* A holder reports the same counters of reads to every primary, so the largest is the latest. */
static void
add_holders(json_t *holders, const struct answers *all, unsigned i)
{
	const char *name;

	for (unsigned rank = 1; (name = answers_figure(all, i, rank, "name")) != NULL; rank++) {
		json_t *one = find_by(holders, "name", slice_of_string(name));

		if (one == NULL) {
			one = json_pack("{s:s, s:s}", "name", name, "kind",
			    answers_figure(all, i, rank, "kind"));
			if (json_array_append_new(holders, one) != 0)
				return;
		}
		add_number(one, "keys", answers_figure(all, i, rank, "keys"));
		keep_largest(one, "hits", answers_figure(all, i, rank, "hits"));
		keep_largest(one, "misses", answers_figure(all, i, rank, "misses"));
	}
}

/* Replaces an answer, which is only borrowed. */
static void
ask_again(void *answers, unsigned i)
{
	struct answers *all = answers;
	struct address a;

	if (all->t == NULL || all->stats[i] == NULL) {
		all->stats[i] = NULL;
		return;
	}
	a = address_of(topology_node(all->t, i));
	all->stats[i] = client_group_at(all->o, &a, "holders", "write_waits", &all->why[i]);
}

json_t *
holders_ask(const struct answers *answers)
{
	static const char *const sums[] = {"write_waits", "write_wait_us", "lease_timeouts"};
	struct answers all = *answers;
	json_t *result = json_object(), *holders = json_array();

	in_parallel(all.count, ask_again, &all);
	for (unsigned i = 0; i < all.count; i++) {
		for (size_t j = 0; j < sizeof(sums) / sizeof(sums[0]); j++)
			add_number(result, sums[j], text_in(all.stats[i], sums[j]));
		add_holders(holders, &all, i);
		json_decref(all.stats[i]);
	}
	(void)json_object_set_new(result, "holders", first_of(holders, SIZE_MAX, "hits"));
	return result;
}

static void
print_holder(json_t *one)
{
	const long long hits = number_in(one, "hits"), reads = hits + number_in(one, "misses");

	(void)printf("%-40s %-8s %10lld %14lld %9.1f%%\n", string_in(one, "name"),
	    string_in(one, "kind"), number_in(one, "keys"), hits,
	    reads > 0 ? 100.0 * (double)hits / (double)reads : 0);
}

void
holders_print(json_t *result)
{
	json_t *holders = json_object_get(result, "holders");
	const size_t count = json_array_size(holders);
	const long long waits = number_in(result, "write_waits");

	if (count > 0)
		(void)printf("\n%-40s %-8s %10s %14s %10s\n", "near cache", "kind", "keys",
		    "local hits", "hit ratio");
	for (size_t i = 0; i < count && i < SHOWN; i++)
		print_holder(json_array_get(holders, i));
	if (count > SHOWN)
		(void)printf("and %zu more; --json lists all\n", count - SHOWN);
	if (waits > 0)
		(void)printf("\nWrites that waited for invalidation: %lld, mean %.2f ms. Lease "
			     "timeouts: %lld.\n",
		    waits, (double)number_in(result, "write_wait_us") / 1e3 / (double)waits,
		    number_in(result, "lease_timeouts"));
}
