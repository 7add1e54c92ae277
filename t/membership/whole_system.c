/* t/membership/whole_system.c: what simulated nodes (whole.h) get instead of the kernel and
 * libevent: clocks, chance, descriptors, timers and the log. */
#include <errno.h>
#include <event2/event.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* The wall clock at the beginning of a simulation. */
#define WALL_BEGIN (1800000000 * SECOND)

/* Simulated descriptors begin here, so that a real system call refuses them. */
#define FIRST_DESCRIPTOR (1 << 29)

/* ---------------------------------------------------------------- time and chance */

uint64_t
whole_clock(struct whole_node *n)
{
	uint64_t now = n->boot + n->all->now + n->all->now / MILLISECOND * n->rate;

	/* Some work goes on until its time is over. */
	n->last_reading = now > n->last_reading ? now : n->last_reading + 1000;
	return n->last_reading;
}

WRAP(int, clock_gettime, (clockid_t clock, struct timespec *ts))
{
	uint64_t now;

	if (world == NULL)
		return __real_clock_gettime(clock, ts);
	now = clock == CLOCK_REALTIME || world->current == NULL ? WALL_BEGIN + world->now
								: whole_clock(world->current);
	*ts = (struct timespec){.tv_sec = (time_t)(now / SECOND), .tv_nsec = (long)(now % SECOND)};
	return 0;
}

WRAP(time_t, time, (time_t * out))
{
	if (world == NULL)
		return __real_time(out);
	ASSERT(out == NULL);
	return (time_t)((WALL_BEGIN + world->now) / SECOND);
}

WRAP(ssize_t, getrandom, (void *bytes, size_t size, unsigned flags))
{
	if (world == NULL)
		return __real_getrandom(bytes, size, flags);
	for (size_t i = 0; i < size; i++)
		((unsigned char *)bytes)[i] = (unsigned char)random_next(&world->r);
	return (ssize_t)size;
}

/* ---------------------------------------------------------------- the log */

WRAP(__attribute__((format(printf, 2, 3))) void, log_write,
    (enum log_level level, const char *format, ...))
{
	char line[LOG_LINE_MAX];
	va_list args;

	if (world == NULL || (level == LOG_LEVEL_DEBUG && world->debug_log == NULL))
		return;
	if (level > LOG_LEVEL_ERROR && level < LOG_LEVEL_DEBUG && !world->traces)
		return;
	va_start(args, format);
	(void)vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	whole_note(world, "    %s logs: %s", world->current ? world->current->name : "?", line);
	if (level == LOG_LEVEL_DEBUG) {
		answer_add(world->debug_log, line, strlen(line));
		answer_add(world->debug_log, "\n", 1);
	}
}

/* ---------------------------------------------------------------- files */

/* No machine loses power between a save and the next start. */
WRAP(int, fsync, (int fd))
{
	(void)fd;
	return 0;
}

WRAP(int, msync, (void *address, size_t size, int flags))
{
	(void)address;
	(void)size;
	(void)flags;
	return 0;
}

/* A sparse file costs only the pages that are used. */
WRAP(int, posix_fallocate, (int fd, off_t offset, off_t size))
{
	struct stat info;

	if (fstat(fd, &info) != 0 || (info.st_size < offset + size && ftruncate(fd, offset + size)))
		return errno;
	return 0;
}

/* Huge pages and prefaulting would zero much memory for a few items. */
WRAP(int, madvise, (void *address, size_t size, int advice))
{
	if (advice == MADV_HUGEPAGE || advice == MADV_POPULATE_WRITE || advice == MADV_DONTDUMP)
		return 0;
	return __real_madvise(address, size, advice);
}

/* ---------------------------------------------------------------- descriptors */

int
whole_descriptor_new(struct whole_node *n)
{
	ASSERT(n->descriptor_count < WHOLE_DESCRIPTORS);
	n->descriptors[n->descriptor_count] = (struct whole_descriptor){0};
	return FIRST_DESCRIPTOR + (int)(n->index * WHOLE_DESCRIPTORS + n->descriptor_count++);
}

static struct whole_node *
owner_of(int fd)
{
	ASSERT(fd >= FIRST_DESCRIPTOR);
	return &world->nodes[(unsigned)(fd - FIRST_DESCRIPTOR) / WHOLE_DESCRIPTORS];
}

struct whole_descriptor *
whole_descriptor(int fd)
{
	return &owner_of(fd)->descriptors[(unsigned)(fd - FIRST_DESCRIPTOR) % WHOLE_DESCRIPTORS];
}

void
whole_mail_free(struct mail **list)
{
	while (*list != NULL) {
		struct mail *m = *list;

		*list = m->next;
		free(m);
	}
}

void
whole_descriptors_free(struct whole_node *n)
{
	while (n->descriptor_count > 0)
		whole_mail_free(&n->descriptors[--n->descriptor_count].messages);
}

WRAP(int, eventfd, (unsigned count, int flags))
{
	ASSERT(count == 0 && (flags & EFD_NONBLOCK));
	return whole_descriptor_new(world->current);
}

WRAP(int, eventfd_write, (int fd, eventfd_t count))
{
	whole_descriptor(fd)->readable |= count > 0;
	owner_of(fd)->thread_due = 0;
	return 0;
}

WRAP(int, eventfd_read, (int fd, eventfd_t *count))
{
	*count = whole_descriptor(fd)->readable;
	whole_descriptor(fd)->readable = false;
	errno = EAGAIN;
	return *count > 0 ? 0 : -1;
}

WRAP(ssize_t, sendmsg, (int fd, const struct msghdr *message, int flags))
{
	struct whole_descriptor *to = whole_descriptor(fd)->peer;

	(void)flags;
	ASSERT(message->msg_iovlen == 1);
	if (whole_descriptor(fd)->ended) {
		errno = EPIPE;
		return -1;
	}
	mail_post(&to->messages, 0, 0, 0, message->msg_iov->iov_base, message->msg_iov->iov_len);
	to->readable = true;
	owner_of(fd)->thread_due = 0;
	return (ssize_t)message->msg_iov->iov_len;
}

WRAP(ssize_t, recvmsg, (int fd, struct msghdr *message, int flags))
{
	struct whole_descriptor *d = whole_descriptor(fd);
	struct mail *m = d->messages;
	size_t size;

	(void)flags;
	if (m == NULL) {
		errno = EAGAIN;
		return d->ended ? 0 : -1;
	}
	size = m->size;
	ASSERT(size <= message->msg_iov->iov_len);
	memcpy(message->msg_iov->iov_base, m->bytes, size);
	message->msg_controllen = 0;
	d->messages = m->next;
	d->readable = d->messages != NULL || d->ended;
	free(m);
	return (ssize_t)size;
}

/* ---------------------------------------------------------------- events */

WRAP(void *, event_base_new, (void))
{
	return world->current;
}

WRAP(void, event_base_free, (struct whole_node * n))
{
	ASSERT(LIST_EMPTY(&n->events));
}

WRAP(struct whole_event *, event_new,
    (struct whole_node * n, int fd, short what, event_callback_fn callback, void *argument))
{
	struct whole_event *e = malloc(sizeof(*e));

	ASSERT(e != NULL);
	*e = (struct whole_event){.node = n,
	    .fd = fd,
	    .persists = what & EV_PERSIST,
	    .callback = callback,
	    .argument = argument};
	return e;
}

WRAP(int, event_add, (struct whole_event * e, const struct timeval *after))
{
	e->due = NEVER;
	if (after != NULL) {
		e->period = (uint64_t)after->tv_sec * SECOND + (uint64_t)after->tv_usec * 1000;
		e->due = world->now + e->period;
	}
	if (e->node == NULL)
		return 0;
	if (!e->added)
		LIST_INSERT_HEAD(&e->node->events, e, entry);
	e->added = true;
	e->node->thread_due = 0;
	return 0;
}

WRAP(int, event_del, (struct whole_event * e))
{
	if (e->added)
		LIST_REMOVE(e, entry);
	e->added = false;
	return 0;
}

WRAP(void, event_free, (struct whole_event * e))
{
	(void)__wrap_event_del(e);
	free(e);
}

WRAP(int, event_pending, (const struct whole_event *e, short what, struct timeval *when))
{
	ASSERT(when == NULL);
	return e->added ? what : 0;
}

/* Returns an event that is due. If there is none, sets the time of the next one. */
static struct whole_event *
due_event(struct whole_node *n)
{
	struct whole_event *e;
	uint64_t next = NEVER;

	LIST_FOREACH(e, &n->events, entry) {
		if (e->due <= world->now || (e->fd >= 0 && whole_descriptor(e->fd)->readable))
			return e;
		next = e->due < next ? e->due : next;
	}
	n->thread_due = next;
	return NULL;
}

void
whole_events_run(struct whole_node *n)
{
	struct whole_event *e;

	for (unsigned count = 0; (e = due_event(n)) != NULL; count++) {
		bool expired = e->due <= world->now;

		ASSERT(count < 10000);
		if (!e->persists)
			(void)__wrap_event_del(e);
		else if (expired)
			e->due = world->now + e->period;
		e->callback(e->fd, expired ? EV_TIMEOUT : EV_READ, e->argument);
	}
}
