/* base/atomics.h: short names for the few atomic operations that we use.
 *
 * They take plain objects, not _Atomic ones, so that a structure in shared memory keeps its exact layout. Each is
 * relaxed unless its name says otherwise. A caller that needs an order says at the call which access its own pairs
 * with.
 */
#ifndef BASE_ATOMICS_H
#define BASE_ATOMICS_H

#include <stdbool.h>
#include <stdint.h>

#define load_relaxed(p)     __atomic_load_n((p), __ATOMIC_RELAXED)
#define load_acquire(p)     __atomic_load_n((p), __ATOMIC_ACQUIRE)
#define store_relaxed(p, v) __atomic_store_n((p), (v), __ATOMIC_RELAXED)
#define store_release(p, v) __atomic_store_n((p), (v), __ATOMIC_RELEASE)
#define add_relaxed(p, v)   __atomic_fetch_add((p), (v), __ATOMIC_RELAXED)
#define sub_relaxed(p, v)   __atomic_fetch_sub((p), (v), __ATOMIC_RELAXED)

#if defined(__SANITIZE_THREAD__)
#define TSAN_BUILD 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define TSAN_BUILD 1
#endif
#endif

/* Adds V to a counter that only one thread writes: without a locked instruction, and other threads read no torn
 * value. Compilers make three instructions of a relaxed load, an addition and a relaxed store; x86 has one. */
#if defined(__x86_64__) && !defined(TSAN_BUILD)
static inline void
bump_u64(uint64_t *p, uint64_t v)
{
	__asm__("addq %1, %0" : "+m"(*p) : "er"(v) : "cc");
}

static inline void
bump_u32(uint32_t *p, uint32_t v)
{
	__asm__("addl %1, %0" : "+m"(*p) : "ir"(v) : "cc");
}
#define bump_relaxed(p, v) _Generic((p), uint64_t * : bump_u64, uint32_t * : bump_u32)((p), (v))
#else
#define bump_relaxed(p, v) store_relaxed((p), load_relaxed(p) + (v))
#endif

/* Raises *P to V unless it is higher already. Any number of threads may do so at once. */
static inline void
raise_relaxed(uint64_t *p, uint64_t v)
{
	uint64_t old = load_relaxed(p);

	while (old < v &&
	    !__atomic_compare_exchange_n(p, &old, v, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
}

/* Prefetches a line that another core may have, and this thread will write. For a generic x86-64,
 * compilers emit a prefetch for reading, after which the write needs a second transfer. */
#if defined(__x86_64__) && defined(__clang__) && !defined(prefetch_for_write)
#define prefetch_for_write(p) __asm__("prefetchw (%0)" : : "r"(p)) /* Clang 22 rejects "%a0" */
#elif defined(__x86_64__) && !defined(prefetch_for_write)
#define prefetch_for_write(p) __asm__("prefetchw %a0" : : "p"(p))
#elif !defined(prefetch_for_write)
#define prefetch_for_write(p) __builtin_prefetch((p), 1)
#endif

/* Fences, for sequence locks and for threads that watch each other.
 *
 *	load_after_loads    loads *P after all earlier loads: a reader's second look at the sequence
 *	fence_loads_after   later loads come after earlier loads
 *	fence_stores_after  later stores come after earlier stores: behind a writer's change of the sequence
 *	fence_all           later loads come after earlier stores, too: for two threads that each write a word and then
 *	                    read the other's
 *
 * P is a word beside the fence. The thread sanitizer knows no fences, so its build has read-modify-writes of *P. */
#if defined(TSAN_BUILD)
#define load_after_loads(p)   __atomic_fetch_add((p), 0, __ATOMIC_ACQ_REL)
#define fence_loads_after(p)  ((void)__atomic_fetch_add((p), 0, __ATOMIC_ACQ_REL))
#define fence_stores_after(p) ((void)__atomic_fetch_add((p), 0, __ATOMIC_ACQ_REL))
#define fence_all(p)          ((void)__atomic_fetch_add((p), 0, __ATOMIC_SEQ_CST))
#else
#define load_after_loads(p)   (__atomic_thread_fence(__ATOMIC_ACQUIRE), load_relaxed(p))
#define fence_loads_after(p)  __atomic_thread_fence(__ATOMIC_ACQUIRE)
#define fence_stores_after(p) __atomic_thread_fence(__ATOMIC_RELEASE)
#define fence_all(p)          __atomic_thread_fence(__ATOMIC_SEQ_CST)
#endif

#endif
