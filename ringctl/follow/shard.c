/* ringctl/follow/shard.c: see shard.h. */
#include "ringctl/follow/shard.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "ringctl/progress.h"

void
crew_init(struct crew *c, const struct options *o, const struct upstream_settings *source)
{
	*c = (struct crew){.o = o,
	    .source = source,
	    .acknowledges = option_text(o, OPTION_ACKNOWLEDGE) != NULL,
	    .errors = allocated(json_array()),
	    .doubtful_keys = allocated(json_array())};
	(void)pthread_mutex_init(&c->lock, NULL);
	(void)pthread_cond_init(&c->changed, NULL);
}

void
crew_fini(struct crew *c)
{
	(void)pthread_cond_destroy(&c->changed);
	(void)pthread_mutex_destroy(&c->lock);
	json_decref(c->doubtful_keys);
	json_decref(c->errors);
}

bool
crew_wait(struct crew *c, uint64_t due_ms)
{
	const struct timespec until = {(time_t)(due_ms / 1000), (long)(due_ms % 1000) * 1000000};

	return pthread_cond_clockwait(&c->changed, &c->lock, CLOCK_MONOTONIC, &until) == 0;
}

void
crew_fail(struct crew *c, enum status status, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	text = allocated(vasprintf(&text, format, arguments) < 0 ? NULL : text);
	va_end(arguments);
	crew_lock(c);
	if (c->status == STATUS_OK) {
		c->status = status;
		(void)json_array_append_new(c->errors, json_of(slice_of_string(text)));
		progress_note("%s", text);
	}
	crew_unlock(c);
	free(text);
}

bool
crew_has_failed(struct crew *c)
{
	bool has_failed;

	crew_lock(c);
	has_failed = c->status != STATUS_OK;
	crew_unlock(c);
	return has_failed;
}

struct shard *
shard_new(struct crew *c, const struct primary_state *primary, const struct slots *slots,
    uint64_t backlog_limit)
{
	struct shard *s = allocated(malloc(sizeof(*s)));
	int error;

	*s = (struct shard){.crew = c,
	    .slots = *slots,
	    .has_keys = c->has_old_keys,
	    .backlog = backlog_new(backlog_limit),
	    .primary = *primary,
	    .current_ms = monotonic_ms(),
	    .wants_snapshot = true};
	if ((s->confirmed_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
		die(STATUS_REFUSED, "cannot create an eventfd: %s", strerror(errno));
	if ((error = pthread_create(&s->link, NULL, link_run, s)) != 0 ||
	    (error = pthread_create(&s->applier, NULL, applier_run, s)) != 0)
		die(STATUS_REFUSED, "cannot start a thread: %s", strerror(error));
	return s;
}

void
shard_stop(struct shard *s)
{
	crew_lock(s->crew);
	s->is_stopping = true;
	(void)pthread_cond_broadcast(&s->crew->changed);
	crew_unlock(s->crew);
}

void
shard_free(struct shard **s)
{
	shard_stop(*s);
	(void)pthread_join((*s)->link, NULL);
	(void)pthread_join((*s)->applier, NULL);
	(void)close((*s)->confirmed_fd);
	backlog_free(&(*s)->backlog);
	free(*s);
	*s = NULL;
}

bool
shard_is_stopping(struct shard *s)
{
	bool is_stopping;

	crew_lock(s->crew);
	is_stopping = s->is_stopping;
	crew_unlock(s->crew);
	return is_stopping;
}

struct primary_state
shard_primary(struct shard *s)
{
	struct primary_state primary;

	crew_lock(s->crew);
	primary = s->primary;
	crew_unlock(s->crew);
	return primary;
}

void
shard_start_over(struct shard *s, const char *why)
{
	crew_lock(s->crew);
	if (!s->wants_snapshot)
		progress_note("%s: copying a new snapshot: %s", s->primary.server.name, why);
	s->wants_snapshot = true;
	crew_unlock(s->crew);
}
