/* base/fiber.c: see fiber.h.
 *
 * setcontext sets the signal mask, which takes longer than a short script. So it only enters a new
 * stack, and later switches use _longjmp, as QEMU's coroutines do. The sanitizers cannot follow
 * that, and get setcontext with their annotations.
 */
#include "base/fiber.h"

#include <setjmp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "base/assert.h"

#ifdef __has_feature
#define HAS_FEATURE(name) __has_feature(name)
#else
#define HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || HAS_FEATURE(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define WITH_ASAN(call) call
#define IS_SANITIZED
#else
#define WITH_ASAN(call)
#endif

#if defined(__SANITIZE_THREAD__) || HAS_FEATURE(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define WITH_TSAN(call) call
#define IS_SANITIZED
#else
#define WITH_TSAN(call)
#endif

#define GUARD_SIZE ((size_t)128 << 10) /* more than any stack frame */

/* A place to switch to. */
struct side {
	ucontext_t context;
	jmp_buf jump;
	bool has_left;
	const void *stack;
	size_t size;
	void *sanitizer;
};

struct fiber {
	struct side own, caller;
	char *memory;
	void (*body)(void *argument);
	void *argument;
};

static _Thread_local struct fiber *resumed;

#ifdef IS_SANITIZED
static void
change_sides(struct side *from, struct side *to)
{
	from->has_left = false;
	WITH_TSAN(from->sanitizer = __tsan_get_current_fiber());
	ASSERT(getcontext(&from->context) == 0);
	if (!*(volatile bool *)&from->has_left) {
		from->has_left = true;
		WITH_ASAN(__sanitizer_start_switch_fiber(&from->sanitizer, to->stack, to->size));
		WITH_TSAN(__tsan_switch_to_fiber(to->sanitizer, 0));
		(void)setcontext(&to->context);
	}
	WITH_ASAN(__sanitizer_finish_switch_fiber(from->sanitizer, &to->stack, &to->size));
}
#else
/* With _FORTIFY_SOURCE, the name _longjmp stands for a function that refuses other stacks. */
extern _Noreturn void jump_unchecked(jmp_buf to, int value) __asm__("_longjmp");

static void
change_sides(struct side *from, struct side *to)
{
	from->has_left = true;
	if (_setjmp(from->jump) != 0)
		return;
	if (to->has_left)
		jump_unchecked(to->jump, 1);
	(void)setcontext(&to->context);
}
#endif

static void
enter(void)
{
	struct fiber *f = resumed;

	WITH_ASAN(__sanitizer_finish_switch_fiber(NULL, &f->caller.stack, &f->caller.size));
	f->body(f->argument);
	panic("a fiber has returned");
}

static void
prepare(struct fiber *f)
{
	ASSERT(getcontext(&f->own.context) == 0);
	f->own.context.uc_stack =
	    (stack_t){.ss_sp = f->memory + GUARD_SIZE, .ss_size = f->own.size};
	makecontext(&f->own.context, enter, 0);
}

struct fiber *
fiber_new(size_t size, void (*body)(void *argument), void *argument)
{
	struct fiber *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return NULL;
	f->memory = mmap(NULL, GUARD_SIZE + size, PROT_NONE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
	if (f->memory == MAP_FAILED) {
		free(f);
		return NULL;
	}
	f->body = body;
	f->argument = argument;
	f->own.stack = f->memory + GUARD_SIZE;
	f->own.size = size;
	WITH_TSAN(f->own.sanitizer = __tsan_create_fiber(0));
	(void)madvise(f->memory, GUARD_SIZE + size, MADV_NOHUGEPAGE);
	if (mprotect(f->memory + GUARD_SIZE, size, PROT_READ | PROT_WRITE) == 0)
		prepare(f);
	else
		fiber_free(&f);
	return f;
}

void
fiber_free(struct fiber **fiber)
{
	struct fiber *f = *fiber;

	*fiber = NULL;
	if (f == NULL)
		return;
	WITH_ASAN(__asan_unpoison_memory_region(f->own.stack, f->own.size));
	WITH_TSAN(__tsan_destroy_fiber(f->own.sanitizer));
	(void)munmap(f->memory, GUARD_SIZE + f->own.size);
	free(f);
}

void
fiber_resume(struct fiber *f)
{
	resumed = f;
	change_sides(&f->caller, &f->own);
}

void
fiber_pause(struct fiber *f)
{
	change_sides(&f->own, &f->caller);
}

size_t
fiber_depth(const struct fiber *f)
{
	return (uintptr_t)f->own.stack + f->own.size - (uintptr_t)__builtin_frame_address(0);
}
