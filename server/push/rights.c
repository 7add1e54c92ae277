/* server/push/rights.c: see rights.h. */
#include "server/push/rights.h"

#include "auth/selector.h"
#include "base/glob.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* What the names of both kinds of notification begin with. */
#define EVENTS_STEM "__key"

bool
push_may_watch(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return load_relaxed(&c->worker->server->settings->watch_enabled) &&
	    (user != NULL ? user_has(user, USER_WATCH) : c->authenticated);
}

/* What every channel of a subscription to NAME begins with. */
static struct slice
fixed_part(enum push_kind kind, struct slice name)
{
	return kind == PUSH_PATTERN ? slice_of(name.ptr, glob_prefix(name)) : name;
}

static bool
can_continue_to(struct slice start, const char *whole)
{
	return start.len <= strlen(whole) && slice_equal(start, slice_of(whole, start.len));
}

static bool
is_reserved(struct slice channel)
{
	return slice_has_prefix(channel, PUSH_KEYSPACE) || slice_has_prefix(channel, PUSH_KEYEVENT);
}

bool
push_covers_events(enum push_kind kind, struct slice name)
{
	const struct slice start = fixed_part(kind, name);

	return is_reserved(start) ||
	    (start.len < name.len &&
		(can_continue_to(start, PUSH_KEYSPACE) || can_continue_to(start, PUSH_KEYEVENT)));
}

bool
push_may_use(const struct conn *c, enum push_kind kind, struct slice name)
{
	const struct slice start = fixed_part(kind, name);
	const struct user *user = conn_user(c);

	if (user != NULL && user->rules.len > 0 &&
	    !user_has_channel(user, name, kind == PUSH_PATTERN))
		return false;
	if (slice_has_prefix(start, EVENTS_STEM) && push_covers_events(kind, name))
		return push_may_watch(c);
	return user != NULL ? user->rules.len > 0 || user_has_key(user, start) : c->authenticated;
}
