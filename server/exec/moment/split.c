/* server/exec/moment/split.c: see split.h. */
#include "server/exec/moment/split.h"

#include <stdlib.h>

#include "server/core/barrier.h"
#include "server/core/conn.h"
#include "server/exec/backup_pause.h"

#define RETRY_MS 2u /* below the shortest time between two holds */

struct split_write {
	struct alarm alarm; /* the first member */
	struct conn *conn;
	bool has_begun;
};

static void
on_alarm(struct alarm *alarm)
{
	conn_wake(((struct split_write *)alarm)->conn);
}

struct split_write *
split_write_new(struct conn *c)
{
	struct split_write *s = malloc(sizeof(*s));

	if (s != NULL)
		*s = (struct split_write){.alarm.ring = on_alarm, .conn = c};
	return s;
}

static void
set_begun(struct split_write *s, bool has_begun)
{
	struct worker *w = s->conn->worker;

	alarm_cancel(w, &s->alarm);
	if (has_begun == s->has_begun)
		return;
	s->has_begun = has_begun;
	barrier_count_half_done(w, has_begun);
	(void)add_relaxed(&backup_split_counts(w->server)->begun, has_begun ? 1 : UINT32_MAX);
}

bool
split_write_proceed(struct split_write *s)
{
	struct worker *w = s->conn->worker;

	ASSERT(worker_is_own(w));
	if (s->has_begun || load_relaxed(&backup_split_counts(w->server)->holds) == 0)
		set_begun(s, true);
	else
		alarm_set(w, &s->alarm, worker_clock_ms(w) + RETRY_MS);
	return s->has_begun;
}

void
split_write_free(struct split_write **split)
{
	if (*split != NULL)
		set_begun(*split, false);
	free(*split);
	*split = NULL;
}

void
split_writes_hold(struct server *server, bool begins)
{
	(void)add_relaxed(&backup_split_counts(server)->holds, begins ? 1 : UINT32_MAX);
}

bool
split_writes_are_under_way(struct server *server)
{
	return load_relaxed(&backup_split_counts(server)->begun) > 0;
}
