/* bench/simulate.c: replays a trace straight into a store, without server and sockets: what eviction, balance and classes
 * make of it, in seconds. A set follows each get that misses. Prints one line of name=value pairs.
 *
 * The store's clock goes on by a second every so many requests, as in a replay over the wire, or by the trace's
 * times (TTLs then count). Resident memory is what the process has more at the end than before it made the store: pages,
 * index and ghosts as far as they were touched.
 */
#include <err.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/number.h"
#include "bench/content.h"
#include "bench/trace.h"
#include "bench/values.h"
#include "slab/compress/compressor.h"
#include "slab/store.h"

#define REQUESTS_PER_SECOND 150000u
#define TURN                16u   /* requests between two quiescent points */
#define UPKEEP              1500u /* requests between two slices of upkeep */
#define UPKEEP_BUSY         100u  /* where the store asks for more at once */

struct simulation {
	struct store_options options;
	const char *trace;
	uint64_t copies, rate;
	bool trace_clock, warm;
	struct values values; /* if it has any, they replace the sizes of the trace */
	uint64_t slice_gap;   /* requests between two slices of the compressor, at least */

	struct trace_line *lines;
	size_t nlines;
	struct store *store;
	uint64_t requests, misses, bytes, missed_bytes, errors;
	uint64_t reads, lost; /* gets without a refill, and their misses */
	uint64_t upkeep_at, slice_at;
	char value[STORE_VALUE_MAX >> 10];
};

static size_t
resident(void)
{
	unsigned long all, mine = 0;
	FILE *f = fopen("/proc/self/statm", "re");

	if (f == NULL)
		return 0;
	if (fscanf(f, "%lu %lu", &all, &mine) != 2)
		mine = 0;
	(void)fclose(f);
	return mine * (size_t)sysconf(_SC_PAGESIZE);
}

/* ---------------------------------------------------------------- requests */

static bool
get(struct simulation *s, const struct store_key *key)
{
	struct store_view view;

	do {
		if (!store_read_begin(s->store, key, STORE_READ_COUNT | STORE_READ_VALUE, &view))
			return false;
	} while (!store_read_end(s->store, &view));
	if (view.pin != NULL)
		store_unpin(s->store, view.pin);
	return true;
}

static void
set(struct simulation *s, const struct store_key *key, struct slice value, uint32_t ttl)
{
	struct store_head head = {.size = value.len, .exptime = ttl};
	struct store_put put = {.mode = STORE_SET};
	struct store_pending pending;
	uint64_t version;

	if (store_offer(s->store, &pending, key, &head, value.ptr) != STORE_OK ||
	    store_put(s->store, key, &pending, &put, &version) != STORE_OK)
		s->errors++;
}

static void
request(struct simulation *s, const struct trace_line *line, uint64_t number)
{
	char text[STORE_KEY_MAX];
	size_t digits = content_key_digits(number);
	size_t size = line->key_size > digits ? line->key_size : digits;
	uint32_t ttl = s->trace_clock && line->ttl != 0 ? store_clock(s->store) + line->ttl : 0;
	struct slice value = slice_of(s->value, line->value_size);
	struct store_key key;

	if (s->values.count > 0)
		value = s->values.all[number % s->values.count];
	(void)content_key(text, number, size);
	key = store_key(s->store, text, size);
	if (line->kind == OP_SET) {
		set(s, &key, value, ttl);
		return;
	}
	if (line->kind == OP_DELETE) {
		(void)store_delete(s->store, &key);
		return;
	}
	s->requests++;
	s->reads += line->no_refill;
	s->bytes += value.len;
	if (get(s, &key))
		return;
	s->misses++;
	store_missed(s->store, &key);
	s->missed_bytes += value.len;
	if (line->no_refill)
		s->lost++;
	else
		set(s, &key, value, ttl);
}

/* Forgets the misses so far, in which a cache fills. */
static void
count_anew(struct simulation *s)
{
	s->requests = s->misses = s->bytes = s->missed_bytes = s->reads = s->lost = 0;
	store_stats_reset(s->store);
}

static void
wake_compressor(void *context, bool is_late UNUSED)
{
	((struct simulation *)context)->slice_at = 0;
}

static void
run_compressor(struct simulation *s, uint64_t n)
{
	if (n % s->slice_gap != 0 || n < s->slice_at || !compressor_exists(s->store))
		return;
	compressor_waker_set(s->store, wake_compressor, s);
	s->slice_at = n + compressor_slice(s->store) * s->rate / 1000;
}

static void
replay(struct simulation *s)
{
	uint64_t n = 0;

	for (size_t i = 0; i < s->nlines; i++) {
		const struct trace_line *line = &s->lines[i];

		if (s->warm && i == s->nlines / 2)
			count_anew(s);
		store_clock_set(s->store,
		    1 + (s->trace_clock ? (uint32_t)line->time : (uint32_t)(n / s->rate)));
		for (uint64_t copy = 0; copy < s->copies; copy++, n++) {
			request(s, line, line->key * s->copies + copy);
			if (n % TURN == 0)
				store_thread_quiescent();
			if (n >= s->upkeep_at)
				s->upkeep_at =
				    n + (store_maintenance(s->store) == 0 ? UPKEEP_BUSY : UPKEEP);
			if (s->options.compress)
				run_compressor(s, n);
		}
	}
}

/* ---------------------------------------------------------------- main */

/* The whole trace, so that reading it takes no memory while the store's is measured. */
static bool
trace_load(struct simulation *s)
{
	const char *why;
	struct trace *trace = trace_new(s->trace, &why);
	size_t room = 0;
	uint64_t number = 0;

	for (struct trace_line line; trace != NULL && trace_next(trace, &line);) {
		if (s->nlines == room) {
			room = room == 0 ? 1 << 20 : room * 2;
			s->lines = realloc(s->lines, room * sizeof(*s->lines));
			ASSERT(s->lines != NULL);
		}
		if (line.value_size > sizeof(s->value))
			line.value_size = sizeof(s->value);
		s->lines[s->nlines++] = line;
	}
	if (trace != NULL)
		why = trace_error(trace, &number);
	if (why != NULL)
		(void)fprintf(stderr, "%s:%lu: %s\n", s->trace, number, why);
	if (trace != NULL)
		trace_free(&trace);
	return why == NULL;
}

static void
usage(void)
{
	(void)fputs("usage: simulate [options] TRACE\n"
		    "  -m MIB      memory limit (64), may have a fraction\n"
		    "  -r COPIES   relabelled copies, interleaved (1)\n"
		    "  -e POLICY   eviction (s3fifo)\n"
		    "  -p HITS     promote_hits\n"
		    "  -b POWER    balance: 0 hits, 1 balanced, 2 bytes\n"
		    "  -f FACTOR   growth factor of the classes\n"
		    "  -S COUNT    subclasses of a large class (1)\n"
		    "  -q RATE     requests per second (150000)\n"
		    "  -s SEED     hash seed; vary it to measure noise\n"
		    "  -v FILE     use the values of bench/corpus.py\n"
		    "  -c GAP      compress, with at most one slice per GAP requests\n"
		    "  -t          the trace's times and TTLs\n"
		    "  -w          count in the second half of the trace only, with a full cache\n",
	    stderr);
	exit(2);
}

static enum store_eviction
eviction_of(const char *name)
{
	for (unsigned e = 0; e <= STORE_EVICT_NONE; e++)
		if (strcmp(name, store_eviction_name((enum store_eviction)e)) == 0)
			return (enum store_eviction)e;
	usage();
	return STORE_EVICT_NONE;
}

static void
options_read(struct simulation *s, int argc, char **argv)
{
	const char *why;
	int c;

	while ((c = getopt(argc, argv, "m:r:e:p:b:f:S:q:s:v:c:tw")) != -1) {
		switch (c) {
		case 'm':
			s->options.memory_limit = (size_t)(strtod(optarg, NULL) * (1 << 20));
			break;
		case 'r':
			s->copies = strtoull(optarg, NULL, 10);
			break;
		case 'e':
			s->options.eviction = eviction_of(optarg);
			break;
		case 'p':
			s->options.promote_hits = (unsigned)strtoul(optarg, NULL, 10);
			break;
		case 'b':
			s->options.balance = (enum store_balance)strtoul(optarg, NULL, 10);
			break;
		case 'f':
			s->options.growth_factor = strtod(optarg, NULL);
			break;
		case 'S':
			s->options.subclasses = (unsigned)strtoul(optarg, NULL, 10);
			break;
		case 'q':
			s->rate = strtoull(optarg, NULL, 10);
			break;
		case 's':
			s->options.hash_seed = strtoull(optarg, NULL, 10);
			break;
		case 'v':
			if (!values_init(&s->values, optarg, &why))
				errx(1, "%s: %s", optarg, why);
			break;
		case 'c':
			s->slice_gap = strtoull(optarg, NULL, 10);
			s->options.compress = s->slice_gap > 0;
			break;
		case 't':
			s->trace_clock = true;
			break;
		case 'w':
			s->warm = true;
			break;
		default:
			usage();
		}
	}
	if (optind != argc - 1 || s->copies == 0 || s->rate == 0)
		usage();
	s->trace = argv[optind];
}

/* What the store says of its misses, and what more memory would bring. */
static void
report_misses(const struct simulation *s)
{
	static const unsigned percents[] = {ADVICE_PERCENTS};
	struct store_misses m;

	store_misses(s->store, &m);
	printf("sample=%lu evicted=%lu expired=%lu deleted=%lu flushed=%lu unknown=%lu", m.one_in,
	    m.first[STORE_MISS_EVICTED], m.first[STORE_MISS_EXPIRED], m.first[STORE_MISS_DELETED],
	    m.first[STORE_MISS_FLUSHED], m.first[STORE_MISS_UNKNOWN]);
	for (unsigned i = 0; i < ADVICES; i++)
		printf(" fewer_%u=%.5f", percents[i],
		    m.lately > 0 ? (double)m.saved[i] / (double)m.lately : 0.0);
	(void)putchar('\n');
}

static void
report(struct simulation *s, size_t memory)
{
	struct store_stats st;

	store_stats(s->store, &st);
	printf("miss=%.5f byte_miss=%.5f resident=%.2f pages=%.2f index=%.2f items=%lu moved=%lu "
	       "ghost_hits=%lu promotions=%lu evictions=%lu overflow=%lu errors=%lu lost=%.5f\n",
	    (double)s->misses / (double)s->requests, (double)s->missed_bytes / (double)s->bytes,
	    (double)memory / (1 << 20), (double)(st.memory_used + st.memory_free) / (1 << 20),
	    (double)st.index_bytes / (1 << 20), st.items, st.pages_moved, st.ghost_hits,
	    st.promotions, st.evictions, st.overflow_buckets, s->errors,
	    s->reads > 0 ? (double)s->lost / (double)s->reads : 0.0);
}

static void
report_compression(const struct simulation *s)
{
	const struct compressor_stats c = compressor_stats(s->store);

	printf(
	    "compressed=%lu ratio=%.2f compressions=%lu by_writers=%lu rejections=%lu expansions=%lu "
	    "trainings=%lu dictionaries=%lu\n",
	    c.items, (double)c.plain_bytes / (double)(c.stored_bytes + 1), c.n.compressions,
	    c.n.by_writers, c.n.rejections, c.n.expansions, c.n.trainings, c.dictionaries);
}

int
main(int argc, char **argv)
{
	static struct simulation s = {
	    .options = {.memory_limit = 64 << 20, .threads = 1, .hash_seed = 0x9e3779b97f4a7c15},
	    .copies = 1,
	    .rate = REQUESTS_PER_SECOND,
	};
	const char *why;
	size_t before;

	options_read(&s, argc, argv);
	if (!trace_load(&s))
		return 1;
	memset(s.value, 'v', sizeof(s.value));
	before = resident();
	if (store_new(&s.store, &s.options, &why) != 0) {
		(void)fprintf(stderr, "%s\n", why);
		return 1;
	}
	store_thread_join();
	replay(&s);
	report(&s, resident() - before);
	report_misses(&s);
	if (s.options.compress)
		report_compression(&s);
	store_thread_leave();
	store_free(&s.store);
	values_fini(&s.values);
	free(s.lines);
	return 0;
}
