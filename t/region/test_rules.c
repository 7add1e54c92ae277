/* t/region/test_rules.c: the search over the rules of replication between regions (search.h).
 *
 * With all rules, no run may find a fault. Without any one rule, a run must find the harm that
 * server/region/tbl/rules.h names. tbl/seeds.h has the seed of such a run for each rule.
 *
 *	test_rules                    both parts
 *	test_rules all FIRST COUNT    only the first, with those seeds
 *	test_rules seeds [RULE...]    prints rows for tbl/seeds.h, after a change to the model
 *	test_rules trace SEED [RULE]  prints the events of one run, without RULE
 */
#include <string.h>

#include "t/lib/rounds.h"
#include "t/region/search.h"

#define MAX_FAILURES 20u
#define MAX_TRIES    1000000u /* for one rule */

enum region_rule region_rule_left_out = REGION_RULES;

static const struct {
	const char *name, *text;
	enum harm harm;
} rules[] = {
#define REGION_RULE(symbol, harm, text) {#symbol, text, HARM_##harm},
#include "server/region/tbl/rules.h"
#undef REGION_RULE
};

static const uint64_t seeds[REGION_RULES] = {
#define SEED(symbol, seed) [RULE_##symbol] = (seed),
#include "t/region/tbl/seeds.h"
#undef SEED
};

static enum region_rule
rule_named(const char *name)
{
	for (unsigned rule = 0; rule < REGION_RULES; rule++)
		if (strcmp(rules[rule].name, name) == 0)
			return rule;
	printf("there is no rule %s\n", name);
	exit(2);
}

static bool
all_rules_hold(uint64_t first, uint64_t count)
{
	unsigned failures = 0;

	region_rule_left_out = REGION_RULES;
	for (uint64_t i = 0; i < count && failures < MAX_FAILURES; i++) {
		if (search_run(first + i, HARM_NONE, false) == HARM_NONE)
			continue;
		(void)search_run(first + i, HARM_NONE, true);
		printf(
		    "FAIL with all rules: `test_rules trace %" PRIu64 "` repeats it\n", first + i);
		failures++;
	}
	return failures == 0;
}

/* Prints the seed with which the search finds the harm of leaving out RULE. It begins with the recorded
 * one, and every other try keeps that one's theme. */
static bool
is_needed(enum region_rule rule, uint64_t tries)
{
	for (uint64_t i = 0; i < tries; i++) {
		const uint64_t seed = i % 2 == 1 ? i / 2 : seeds[rule] + i / 2 * SEED_CLASSES;

		region_rule_left_out = rule;
		if (search_run(seed, rules[rule].harm, false) == HARM_NONE)
			continue;
		printf("SEED(%s, %" PRIu64 ")\n", rules[rule].name, seed);
		return all_rules_hold(seed, 1);
	}
	printf("FAIL: no fault without %s (%s). If the model has changed, run `test_rules seeds`\n",
	    rules[rule].name, rules[rule].text);
	return false;
}

static bool
are_needed(char **names, int count, uint64_t tries)
{
	bool holds = true;

	for (int i = 0; i < (count > 0 ? count : REGION_RULES); i++)
		holds &= is_needed(count > 0 ? rule_named(names[i]) : (enum region_rule)i, tries);
	return holds;
}

int
main(int argc, char **argv)
{
	const uint64_t runs =
	    SIZED(UNLESS_SANITIZED(5000u, 500u), UNLESS_SANITIZED(300000u, 20000u));
	struct random_state random;

	(void)setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc == 4 && strcmp(argv[1], "all") == 0)
		return !all_rules_hold(strtoull(argv[2], NULL, 0), strtoull(argv[3], NULL, 0));
	if (argc >= 2 && strcmp(argv[1], "seeds") == 0)
		return !are_needed(argv + 2, argc - 2, MAX_TRIES);
	if (argc >= 3 && strcmp(argv[1], "trace") == 0) {
		region_rule_left_out = argc > 3 ? rule_named(argv[3]) : REGION_RULES;
		return search_run(strtoull(argv[2], NULL, 0),
			   argc > 3 ? rules[region_rule_left_out].harm : HARM_NONE,
			   true) != HARM_NONE;
	}
	random_init(&random);
	if (!are_needed(NULL, 0, 1) || !all_rules_hold(random_next(&random), runs))
		return 1;
	printf("%d rules are needed, and %" PRIu64 " runs with all of them found no fault\n",
	    REGION_RULES, runs);
	return 0;
}
