/* base/fiber.h: a function with a stack of its own, which can pause at any depth of calls.
 *
 * A fiber runs only within fiber_resume, and always on the same thread. A switch makes no system
 * call.
 */
#ifndef BASE_FIBER_H
#define BASE_FIBER_H

#include <stddef.h>

struct fiber;

/* BODY begins with the first fiber_resume, and never returns. The stack has SIZE bytes, a multiple of
 * the page size, and takes memory only as it is used. NULL if memory is out. */
struct fiber *fiber_new(size_t size, void (*body)(void *argument), void *argument);

/* Frees a fiber that is not running. Its stack is not unwound. Takes NULL too. */
void fiber_free(struct fiber **fiber);

/* Runs F until it calls fiber_pause. */
void fiber_resume(struct fiber *f);
void fiber_pause(struct fiber *f);

/* The bytes of stack that F, which is running, uses. */
size_t fiber_depth(const struct fiber *f);

#endif
