/* t/journal/test_buffer.c: many threads fill the journal's buffer. Each record arrives whole, or the
 * consumer sees an overflow first. It is a plain program, because ThreadSanitizer cannot run Criterion. */
#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "server/journal/buffer.h"

#define SIZE      ((size_t)1 << 20)
#define STEP      ((size_t)16 << 10)
#define RACERS    4u
#define OVERFLOWS 8u
#define CROWD     (BUFFER_THREADS + 40)
#define FILLER    CROWD

struct stamp {
	uint32_t thread, serial;
};

static struct journal_buffer ring;
static pthread_barrier_t barrier;
static uint32_t sent[CROWD + 1], received[CROWD + 1];
static bool may_skip[CROWD + 1]; /* there was an overflow since the thread's last record */
static unsigned accepted;        /* atomic */
static bool stops;               /* atomic */

/* Appends the next record of THREAD, which takes SIZE bytes. */
static bool
put(uint32_t thread, size_t size)
{
	const struct stamp stamp = {thread, sent[thread]};
	char value[1024] = {0};
	const struct logfile_record r = {
	    .kind = LOGFILE_PUT, .value = slice_of(value, size - LOGFILE_RECORD_HEAD)};

	memset(value, (int)(stamp.serial % 255 + 1), r.value.len);
	memcpy(value, &stamp, sizeof(stamp));
	if (!buffer_put(&ring, &r, ring.capacity))
		return false;
	sent[thread]++;
	return true;
}

/* Checks and takes some records. False if there are none. */
static bool
take(void)
{
	unsigned kinds;
	const struct slice records = buffer_peek(&ring, 4096, &kinds);
	uint32_t length;

	for (size_t at = 0; at < records.len; at += logfile_padded(length)) {
		const char *record = records.ptr + at;
		struct stamp s;

		memcpy(&length, record, sizeof(length));
		length = le32toh(length);
		memcpy(&s, record + LOGFILE_RECORD_HEAD, sizeof(s));
		ASSERT(s.thread <= FILLER && s.serial >= received[s.thread]);
		ASSERT(s.serial == received[s.thread] || may_skip[s.thread]);
		for (size_t i = LOGFILE_RECORD_HEAD + sizeof(s); i < length; i++)
			ASSERT((uint8_t)record[i] == s.serial % 255 + 1);
		received[s.thread] = s.serial + 1;
		may_skip[s.thread] = false;
	}
	buffer_take(&ring, records.len);
	return records.len > 0;
}

static void
take_all(void)
{
	while (take())
		continue;
	ASSERT(buffer_used(&ring) == 0);
}

static void
end_overflow(void)
{
	while (!buffer_discard(&ring))
		(void)sched_yield();
	memset(may_skip, true, sizeof(may_skip));
}

static void
start(pthread_t *threads, unsigned count, void *(*run)(void *))
{
	for (unsigned i = 0; i < count; i++)
		ASSERT(pthread_create(&threads[i], NULL, run, &sent[i]) == 0);
}

static void
join(const pthread_t *threads, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		ASSERT(pthread_join(threads[i], NULL) == 0);
}

/* ---------------------------------------------------------------- a race with the consumer */

/* Every eighth record is too large for a blind claim. */
static void *
race(void *counter)
{
	const uint32_t me = (uint32_t)((uint32_t *)counter - sent);

	for (unsigned i = 0; !load_relaxed(&stops); i++) {
		if (!put(me, i % 8 == 0 ? 1000 : ring.blind_max - i % 32)) {
			sent[me]++;
			buffer_overflow(&ring);
			(void)sched_yield();
		} else if (i % 64 == 0) {
			(void)sched_yield();
		}
	}
	return NULL;
}

/* The buffer overflows in turn because it is full, and while it is nearly empty. */
static void
records_arrive_or_overflow(void)
{
	pthread_t threads[RACERS];

	start(threads, RACERS, race);
	for (unsigned round = 0; round < OVERFLOWS; round++) {
		const uint64_t end = ring.tail + 2 * SIZE;

		while (ring.tail < end && !buffer_has_overflowed(&ring))
			if (!take())
				(void)sched_yield();
		if (round % 2 == 0)
			buffer_overflow(&ring);
		while (!buffer_has_overflowed(&ring))
			(void)usleep(100);
		while (take())
			continue;
		end_overflow();
	}
	store_relaxed(&stops, true);
	join(threads, RACERS);
	if (buffer_has_overflowed(&ring))
		end_overflow();
	take_all();
	for (unsigned i = 0; i < RACERS; i++)
		ASSERT(received[i] == sent[i] || may_skip[i]);
}

/* ---------------------------------------------------------------- stale levels */

static void
meet(void)
{
	(void)pthread_barrier_wait(&barrier);
}

/* In each of the crowd's turns, the thread tries to append two records. */
static void *
take_turns(void *counter)
{
	const uint32_t me = (uint32_t)((uint32_t *)counter - sent);

	for (unsigned turn = 0; turn < 5; turn++) {
		meet();
		for (unsigned i = 0; i < 2; i++)
			(void)add_relaxed(&accepted, put(me, ring.blind_max));
		meet();
	}
	return NULL;
}

static unsigned
accepted_in_turn(void)
{
	store_relaxed(&accepted, 0);
	meet();
	meet();
	return load_relaxed(&accepted);
}

/* All threads have last seen a nearly empty buffer, and then find it full, or overflowed. */
static void
stale_levels_do_no_harm(void)
{
	pthread_t threads[CROWD];
	uint64_t loss;

	ASSERT(pthread_barrier_init(&barrier, NULL, CROWD + 1) == 0);
	start(threads, CROWD, take_turns);
	ASSERT(accepted_in_turn() == 2 * CROWD);
	memset(may_skip + RACERS, false, sizeof(may_skip) - RACERS);
	while (put(FILLER, ring.blind_max))
		continue;
	ASSERT(buffer_used(&ring) <= ring.capacity);
	ASSERT(accepted_in_turn() == BUFFER_THREADS - RACERS - 1); /* each numbered thread, once */
	ASSERT(buffer_used(&ring) <= SIZE - STEP);
	take_all();

	ASSERT(accepted_in_turn() == 2 * CROWD);
	loss = ring.head;
	buffer_overflow(&ring);
	ASSERT(accepted_in_turn() == 0);
	while (take())
		continue;
	ASSERT(ring.tail == loss && buffer_has_overflowed(&ring) && ring.abandoned > 0);
	ASSERT(buffer_discard(&ring) && ring.tail > loss);
	ASSERT(buffer_used(&ring) == 0 && ring.abandoned == 0);

	ASSERT(accepted_in_turn() == 2 * CROWD);
	take_all();
	join(threads, CROWD);
	ASSERT(memcmp(sent, received, sizeof(sent)) == 0);
	(void)pthread_barrier_destroy(&barrier);
}

int
main(void)
{
	(void)alarm(300);
	ASSERT(buffer_init(&ring, SIZE, STEP));
	ASSERT(put(FILLER, ring.blind_max));
	records_arrive_or_overflow();
	stale_levels_do_no_harm();
	journal_buffer_fini(&ring);
	return 0;
}
