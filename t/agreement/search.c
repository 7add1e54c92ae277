/* t/agreement/search.c: see search.h. States are told apart by 64 bits of a hash. */
#include "t/agreement/search.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <xxhash.h>

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "t/lib/random.h"

#define KINDS   64u
#define LONGEST 400u
#define DONE    (1u << 16) /* states after which the memory of those looked at is given back */

/* Without a rule there may be more states, and as many times more walks, until a fault is found. */
#define MORE_STATES 3u
#define MORE_WALKS  30u

/* As many as 4 GB of memory have place for. */
#define STATES_MAX 8e6

/* Instrumented builds look for faults of the code alone. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define INSTRUMENTED true
#else
#define INSTRUMENTED false
#endif

struct event {
	const char *text;
	uint32_t from;
	uint16_t a, b, c;
};

uint64_t rules_left_out;

static struct random_state chance;
static double amounts; /* times those of the cases */
static bool each_case_disables;
static search_model *last_model;
static bool tells;
static const char *wanted = ""; /* part of the names of the cases that are tried */
static unsigned surprises;
static uint64_t rules_needed; /* by a case that was tried */
static size_t size;
static bool walks;
static unsigned char present[SEARCH_STATE]; /* the state that the model looks at */

static const char *const rule_texts[] = {
#define AGREEMENT_RULE(symbol, text) text,
#include "cluster/agreement/tbl/rules.h"
#undef AGREEMENT_RULE
};

static void
tell(const struct event *e)
{
	const unsigned numbers[] = {e->a, e->b, e->c};
	unsigned n = 0;

	printf("        ");
	for (const char *c = e->text; *c != '\0'; c++) {
		if (*c == '#')
			printf("%u", numbers[n++]);
		else
			putchar(*c);
	}
	putchar('\n');
}

/* ---------------------------------------------------------------- all orders */

static struct {
	uint64_t *seen, mask;  /* a set of hashes */
	unsigned char *states; /* in the order in which they were found */
	struct event *events;  /* that led to each */
	uint64_t count, most, now;
} all;

static void
add_state(const void *state, const struct event *event)
{
	uint64_t hash = XXH3_64bits(state, size) | 1, at = hash >> 8 & all.mask;

	while (all.seen[at] != 0 && all.seen[at] != hash)
		at = (at + 1) & all.mask;
	if (all.seen[at] == hash || all.count == all.most)
		return;
	all.seen[at] = hash;
	all.events[all.count] = *event;
	memcpy(all.states + all.count++ * size, state, size);
}

static void *
reserve(size_t bytes)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (memory == MAP_FAILED)
		panic("no memory for %zu bytes", bytes);
	return memory;
}

static void
tell_way(uint64_t to)
{
	struct event way[LONGEST];
	unsigned n = 0;

	for (; to > 0 && n < LONGEST; to = all.events[to].from)
		way[n++] = all.events[to];
	while (n > 0)
		tell(&way[--n]);
}

static const char *
search_all(const struct search_case *c, uint64_t most)
{
	const char *wrong = NULL;
	uint64_t slots = 1024, given = 0;

	while (slots < 2 * most)
		slots *= 2;
	all.mask = slots - 1;
	all.most = most;
	all.count = all.now = 0;
	all.seen = reserve(slots * sizeof(*all.seen));
	all.states = reserve(most * size);
	all.events = reserve(most * sizeof(*all.events));
	add_state(c->first, &(struct event){.text = ""});
	for (; all.now < all.count && wrong == NULL; all.now++) {
		memcpy(present, all.states + all.now * size, size);
		wrong = c->model(present);
		if (all.now - given == DONE) {
			/* The states start a page, and so does each DONE-th one of them. */
			(void)madvise(all.states + given * size, DONE * size, MADV_DONTNEED);
			given = all.now;
		}
	}
	if (wrong != NULL && tells)
		tell_way(all.now - 1);
	(void)munmap(all.seen, slots * sizeof(*all.seen));
	(void)munmap(all.states, most * size);
	(void)munmap(all.events, most * sizeof(*all.events));
	return wrong;
}

/* ---------------------------------------------------------------- walks */

/* The events of one kind that may come next, of which one is kept. */
struct kind {
	const char *text;
	unsigned weight, seen;
	struct event event;
	unsigned char state[SEARCH_STATE];
};

static struct kind kinds[KINDS];
static unsigned kind_count;

static void
add_step(const void *state, const struct event *event)
{
	unsigned k = 0;

	while (k < kind_count && kinds[k].text != event->text)
		k++;
	if (k == kind_count) {
		ASSERT(kind_count < KINDS);
		kinds[kind_count++] = (struct kind){.text = event->text, .weight = 1};
	}
	if (kinds[k].weight == 0 || random_below(&chance, ++kinds[k].seen) != 0)
		return;
	kinds[k].event = *event;
	memcpy(kinds[k].state, state, size);
}

/* Chooses a kind of which there is an event; NULL = there is none. */
static const struct kind *
choose(void)
{
	const struct kind *chosen = NULL;
	unsigned sum = 0;

	for (unsigned k = 0; k < kind_count; k++) {
		if (kinds[k].seen == 0)
			continue;
		sum += kinds[k].weight;
		if (random_below(&chance, sum) < kinds[k].weight)
			chosen = &kinds[k];
	}
	return chosen;
}

/* Each walk likes some kinds of events more than others, and does without a quarter of them: so walks differ, and get
 * far. */
static const char *
walk(const struct search_case *c)
{
	static struct event way[LONGEST];
	unsigned steps = 0;

	ASSERT(c->length <= LONGEST);
	memcpy(present, c->first, size);
	for (unsigned k = 0; k < kind_count; k++)
		kinds[k].weight = (unsigned)random_below(&chance, 4);
	for (;;) {
		const struct kind *next;
		const char *wrong;

		for (unsigned k = 0; k < kind_count; k++)
			kinds[k].seen = 0;
		wrong = c->model(present);
		for (unsigned i = 0; wrong != NULL && tells && i < steps; i++)
			tell(&way[i]);
		if (wrong != NULL || steps == c->length || (next = choose()) == NULL)
			return wrong;
		way[steps++] = next->event;
		memcpy(present, next->state, size);
	}
}

void
search_next(const void *state, const char *text, unsigned a, unsigned b, unsigned c)
{
	struct event event = {text, (uint32_t)all.now, (uint16_t)a, (uint16_t)b, (uint16_t)c};

	if (memcmp(state, present, size) == 0)
		return;
	if (walks)
		add_step(state, &event);
	else
		add_state(state, &event);
}

/* ---------------------------------------------------------------- cases */

/* Returns how many states or walks a run may take. */
static double
amount_of(const struct search_case *c, int rule)
{
	double most = (double)c->amount * amounts * (INSTRUMENTED ? 0.1 : 1);

	if (rule >= 0)
		return (double)c->amount * (walks ? MORE_WALKS : MORE_STATES);
	return walks || most < STATES_MAX ? most : STATES_MAX;
}

static void
run(const struct search_case *c, int rule)
{
	double most = amount_of(c, rule);
	const char *wrong = NULL;
	clock_t begin = clock();
	uint64_t n = 0;

	rules_left_out = rule < 0 ? 0 : UINT64_C(1) << rule;
	kind_count = 0;
	if (!walks) {
		wrong = search_all(c, (uint64_t)most);
		n = all.now;
	}
	for (; walks && wrong == NULL && (double)n < most; n++)
		wrong = walk(c);
	rules_left_out = 0;
	printf("    %s%s: %s, %llu %s%s, %.1f s%s\n",
	    rule < 0 ? "all rules" : "without: ", rule < 0 ? "" : rule_texts[rule],
	    wrong == NULL ? "nothing goes wrong" : wrong, (unsigned long long)n,
	    walks ? "walks" : "states",
	    walks || wrong != NULL ? "" : (all.count < all.most ? ", all there are" : ", not all"),
	    (double)(clock() - begin) / CLOCKS_PER_SEC,
	    (wrong == NULL) == (rule < 0) ? "" : "  <-- UNEXPECTED");
	(void)fflush(stdout);
	surprises += (wrong == NULL) != (rule < 0);
}

/* A rule without which nothing ever goes wrong is none, or the search is blind for it. */
static void
check_rules(void)
{
	for (unsigned i = 0; i < RULES; i++)
		if (!(rules_needed >> i & 1)) {
			printf("no case needs this rule: %s\n", rule_texts[i]);
			surprises++;
		}
}

void
search_try(const struct search_case *c)
{
	ASSERT(c->size <= SEARCH_STATE && c->size % 8 == 0);
	if (strstr(c->name, wanted) == NULL)
		return;
	printf("%s\n", c->name);
	size = c->size;
	walks = c->length > 0;
	run(c, -1);
	for (const int *rule = c->needed; !INSTRUMENTED && *rule >= 0; rule++) {
		rules_needed |= UINT64_C(1) << *rule;
		if (amounts >= 1 ||
		    (rule == c->needed && (each_case_disables || c->model != last_model)))
			run(c, *rule);
	}
	last_model = c->model;
}

static void
read_arguments(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		char *end;
		double number = strtod(argv[i], &end);

		if (strcmp(argv[i], "-v") == 0)
			tells = true;
		else if (*end == '\0' && number > 0)
			amounts = number;
		else
			wanted = argv[i];
	}
}

int
search_rules(int argc, char **argv, double factor, bool each_case)
{
	each_case_disables = each_case;
	amounts = factor;
	read_arguments(argc, argv);
	random_init(&chance);
	search_agreement();
	search_data();
	search_source();
	search_copies();
	search_complete();
	search_durable();
	if (*wanted == '\0' && !INSTRUMENTED)
		check_rules();
	if (surprises > 0)
		printf("%u findings; -v tells the way to each fault\n", surprises);
	return surprises > 0;
}
