/* bench/cores/record.c: the functions that -fsanitize=thread calls. See model.h. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/lock.h"
#include "bench/cores/model.h"

#define LINE       64u
#define PLACE_BITS 23u
#define EVENTS_MAX (1u << 25)

/* Within so many steps, a repeated access to a line is no event. */
#define SHARED_STEPS  32u
#define PRIVATE_STEPS 20000u

#define CALLER __builtin_return_address(0)

struct recording recording;
_Thread_local struct trace *record_trace;

static uint32_t *place_table;
static uint64_t steps;
static uintptr_t last_word;

void
record_init(void)
{
	place_table = calloc((size_t)2 << PLACE_BITS, sizeof(*place_table));
	recording.places = calloc((size_t)1 << PLACE_BITS, sizeof(struct place));
	ASSERT(place_table != NULL && recording.places != NULL);
}

/* The address of a lock is made odd, so that it differs from that of its line. */
static uint32_t
place_of(uintptr_t address)
{
	uint64_t slot = address * UINT64_C(0x9e3779b97f4a7c15) >> (63 - PLACE_BITS);

	while (place_table[slot] != 0 && recording.places[place_table[slot]].address != address)
		slot = (slot + 1) % (2u << PLACE_BITS);
	if (place_table[slot] == 0) {
		ASSERT(recording.place_count + 1 < 1u << PLACE_BITS);
		place_table[slot] = ++recording.place_count;
		recording.places[place_table[slot]].address = address;
	}
	return place_table[slot];
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-*,bugprone-macro-parentheses,readability-*) */
extern const char __executable_start[];

static void
add_event(uint32_t place, enum access access, const char *site)
{
	struct trace *t = record_trace;

	if (t->events == NULL)
		t->events = calloc(EVENTS_MAX, sizeof(struct event));
	ASSERT(t->events != NULL && t->count < EVENTS_MAX);
	t->events[t->count++] = (struct event){
	    place, (uint32_t)(site - __executable_start - 1), t->steps & 0xfffffff, access & 7, 0};
	t->steps = 0;
}

static void
note_line(uintptr_t address, enum access access, const char *site)
{
	const uint32_t id = place_of(address / LINE * LINE);
	struct place *p = &recording.places[id];

	if (p->last == record_trace && access < ATOMIC &&
	    (access < PREFETCH_WRITE || p->is_written) &&
	    steps - p->stamp < (p->is_shared ? SHARED_STEPS : PRIVATE_STEPS))
		return;
	p->is_shared |= p->last != NULL && p->last != record_trace;
	p->is_written = access >= PREFETCH_WRITE;
	p->last = record_trace;
	p->stamp = access == PREFETCH || access == PREFETCH_WRITE ? steps - PRIVATE_STEPS : steps;
	add_event(id, access, site);
}

static inline void
note(const volatile void *at, size_t size, enum access access, const char *site)
{
	const uintptr_t address = (uintptr_t)at;

	if (record_trace == NULL || size == 0)
		return;
	/* A word that is read by bytes is one step. */
	if (access == READ && size < 8 && address / 8 == last_word)
		return;
	last_word = access == READ ? address / 8 : 0;
	for (uintptr_t line = address / LINE; line <= (address + size - 1) / LINE; line++) {
		steps++;
		record_trace->steps++;
		note_line(line * LINE, access, site);
	}
}

static void
note_lock(const volatile void *word, enum access access, const char *site)
{
	const uint32_t id = place_of((uintptr_t)word + 1);

	recording.places[id].line = place_of((uintptr_t)word / LINE * LINE);
	recording.places[id].rank = ((const volatile struct lock *)word)->rank;
	steps += SHARED_STEPS;
	add_event(id, access, site);
}

/* A lock is taken and released inline (base/lock.h), so it is known by its atomic operations. */
static void
note_change(
    const volatile void *at, size_t size, uint64_t from, uint64_t to, int order, const char *site)
{
	const bool may_be_lock = record_trace != NULL && size == sizeof(uint32_t);

	if (may_be_lock && from == LOCK_FREE && to == LOCK_HELD && order == __ATOMIC_ACQUIRE)
		note_lock(at, TAKE, site);
	else if (may_be_lock && from == LOCK_HELD && to == LOCK_FREE && order == __ATOMIC_RELEASE)
		note_lock(at, RELEASE, site);
	else
		note(at, size, ATOMIC, site);
}

/* ---------------------------------------------------------------- what the compiler calls */

#define DEFINE(head)                                                                               \
	head;                                                                                      \
	head

#define PLAIN(name, size, access)                                                                  \
	DEFINE(void name(const void *p))                                                           \
	{                                                                                          \
		note(p, size, access, CALLER);                                                     \
	}

/* The build with the real sanitizer adds 0 in place of a fence (base/atomics.h). */
#define FETCH(bits, op)                                                                            \
	DEFINE(uint##bits##_t __tsan_atomic##bits##_fetch_##op(                                    \
	    uint##bits##_t *p, uint##bits##_t v, int order))                                       \
	{                                                                                          \
		note(p, bits / 8, v == 0 && order != __ATOMIC_RELAXED ? READ : ATOMIC, CALLER);    \
		return __atomic_fetch_##op(p, v, __ATOMIC_RELAXED);                                \
	}

#define COMPARE(bits, kind)                                                                        \
	DEFINE(bool __tsan_atomic##bits##_compare_exchange_##kind(                                 \
	    uint##bits##_t *p, uint##bits##_t *old, uint##bits##_t v, int order))                  \
	{                                                                                          \
		note_change(p, bits / 8, *p == *old ? *p : v, v, order, CALLER);                   \
		return __atomic_compare_exchange_n(                                                \
		    p, old, v, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);                         \
	}

#define SIZED(bits, size)                                                                          \
	PLAIN(__tsan_read##size, size, READ)                                                       \
	PLAIN(__tsan_write##size, size, WRITE)                                                     \
	FETCH(bits, add)                                                                           \
	FETCH(bits, sub)                                                                           \
	FETCH(bits, and)                                                                           \
	FETCH(bits, or)                                                                            \
	FETCH(bits, xor)                                                                           \
	COMPARE(bits, strong)                                                                      \
	COMPARE(bits, weak)                                                                        \
	DEFINE(uint##bits##_t __tsan_atomic##bits##_load(const uint##bits##_t *p))                 \
	{                                                                                          \
		note(p, size, READ, CALLER);                                                       \
		return *p;                                                                         \
	}                                                                                          \
	DEFINE(void __tsan_atomic##bits##_store(uint##bits##_t *p, uint##bits##_t v, int order))   \
	{                                                                                          \
		note(p, size, order == __ATOMIC_SEQ_CST ? ATOMIC : WRITE, CALLER);                 \
		*p = v;                                                                            \
	}                                                                                          \
	DEFINE(uint##bits##_t __tsan_atomic##bits##_exchange(                                      \
	    uint##bits##_t *p, uint##bits##_t v, int order))                                       \
	{                                                                                          \
		note_change(p, size, *p, v, order, CALLER);                                        \
		return __atomic_exchange_n(p, v, __ATOMIC_RELAXED);                                \
	}

#define RANGE(name, access)                                                                        \
	DEFINE(void name(const void *p, size_t n))                                                 \
	{                                                                                          \
		note(p, n, access, CALLER);                                                        \
	}

#define IGNORED(name)                                                                              \
	DEFINE(void *__tsan_##name(void))                                                          \
	{                                                                                          \
		return NULL;                                                                       \
	}

/* The program is linked with --wrap for these. */
#define COPY(name)                                                                                 \
	void *__real_##name(void *to, const void *from, size_t n);                                 \
	DEFINE(void *__wrap_##name(void *to, const void *from, size_t n))                          \
	{                                                                                          \
		note(from, n, READ, CALLER);                                                       \
		note(to, n, WRITE, CALLER);                                                        \
		return __real_##name(to, from, n);                                                 \
	}

SIZED(8, 1)
SIZED(16, 2)
SIZED(32, 4)
SIZED(64, 8)
PLAIN(__tsan_read16, 16, READ)
PLAIN(__tsan_write16, 16, WRITE)
RANGE(__tsan_read_range, READ)
RANGE(__tsan_write_range, WRITE)
COPY(memcpy)
COPY(memmove)
IGNORED(init)
IGNORED(func_entry)
IGNORED(func_exit)
IGNORED(acquire)
IGNORED(release)
IGNORED(atomic_thread_fence)
IGNORED(atomic_signal_fence)
IGNORED(create_fiber)
IGNORED(destroy_fiber)
IGNORED(get_current_fiber)
IGNORED(switch_to_fiber)

DEFINE(void record_prefetch(const void *address, ...))
{
	note(address, 1, PREFETCH, CALLER);
}

DEFINE(void record_prefetch_for_write(const void *address))
{
	note(address, 1, PREFETCH_WRITE, CALLER);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-*,bugprone-macro-parentheses,readability-*) */
