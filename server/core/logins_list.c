/* server/core/logins_list.c: which list of users is in effect. See logins.h. */
#include <stdlib.h>
#include <xxhash.h>

#include "base/monotonic.h"
#include "server/core/logins_impl.h"
#include "server/core/user_changes.h"
#include "server/core/worker.h"

/* ---------------------------------------------------------------- the lease */

uint64_t
logins_clock(void)
{
	return clock_read_ns(CLOCK_BOOTTIME) / 1000000;
}

/* The acquire pairs with logins_set_lease: who sees a new lease also sees the list that it is for,
 * and the lapse before it. */
uint64_t
logins_proven_lease(const struct logins *l)
{
	return load_acquire(&l->current_until);
}

uint64_t
logins_lease(const struct logins *l)
{
	const uint64_t proven = logins_proven_lease(l);
	const uint64_t stretched = load_relaxed(&l->stretched_until);

	return proven > stretched ? proven : stretched;
}

void
logins_stretch_lease(struct logins *l, uint64_t until)
{
	store_relaxed(&l->stretched_until, until);
}

bool
logins_are_in_doubt(const struct logins *l)
{
	const uint64_t proven = logins_proven_lease(l);

	return proven < logins_lease(l) && proven <= logins_clock() && logins_are_current(l);
}

void
logins_set_lease(struct logins *l, uint64_t until)
{
	if (!logins_are_current(l))
		(void)add_relaxed(&l->lapses, 1u);
	store_release(&l->current_until, until);
}

bool
logins_are_current(const struct logins *l)
{
	const uint64_t until = l != NULL ? logins_lease(l) : UINT64_MAX;

	return until == UINT64_MAX || logins_clock() < until;
}

/* ---------------------------------------------------------------- references */

static const struct user_list *
refer_to(struct logins *l, const struct user_list *list)
{
	lock_assert_held(&l->lock);
	if (list != NULL)
		((struct user_list *)(uintptr_t)list)->references++;
	return list;
}

const struct user_list *
logins_take(struct logins *l)
{
	const struct user_list *list;

	lock_take(&l->lock);
	list = refer_to(l, logins_are_current(l) ? l->list : &l->nobody);
	lock_release(&l->lock);
	return list;
}

const struct user_list *
logins_take_nobody(struct logins *l)
{
	const struct user_list *list;

	lock_take(&l->lock);
	list = refer_to(l, &l->nobody);
	lock_release(&l->lock);
	return list;
}

const struct user_list *
logins_take_latest(struct logins *l)
{
	const struct user_list *list;

	lock_take(&l->lock);
	list = refer_to(l, l->list);
	lock_release(&l->lock);
	return list;
}

const struct user_list *
logins_take_own(struct logins *l)
{
	const struct user_list *list;

	lock_take(&l->lock);
	list = refer_to(l, l->own);
	lock_release(&l->lock);
	return list;
}

void
logins_release(struct logins *l, const struct user_list **out)
{
	struct user_list *list = (struct user_list *)(uintptr_t)*out;
	bool last;

	*out = NULL;
	if (list == NULL)
		return;
	lock_take(&l->lock);
	ASSERT(list->references > 0);
	last = --list->references == 0;
	lock_release(&l->lock);
	if (!last)
		return;
	users_fini(&list->users);
	free(list);
}

/* ---------------------------------------------------------------- new lists */

static uint64_t
digest_of(const struct users *users)
{
	struct buffer text = {0};
	uint64_t digest = 0;

	if (users_write_text(users, &text) && text.len > 0)
		digest = XXH3_64bits(text.data, text.len);
	buffer_fini(&text);
	return digest;
}

/* Puts LIST into effect, unless it comes from a file that the cluster's users have replaced. PATH is
 * for the log. */
static void
put_into_effect(struct logins *l, struct user_list *list, const char *path)
{
	const struct user_list *old;

	lock_take(&l->lock);
	old = l->list;
	if (old != NULL && old->version > 0 && list->version == 0) {
		lock_release(&l->lock);
		return;
	}
	if (old == NULL && l->server != NULL)
		store_relaxed(&l->server->limits.sasl, true);
	list->number = old != NULL ? old->number + 1 : 0;
	for (unsigned i = 0; old != NULL && i < list->users.count; i++) {
		const struct user *before = users_find(&old->users, list->users.list[i].name);

		list->users.list[i].since = before != NULL ? before->since : list->number;
	}
	store_release(&l->list, refer_to(l, list));
	for (uint32_t i = 0; l->server != NULL && i < l->server->worker_count; i++)
		worker_wake(l->server->workers[i]);
	lock_release(&l->lock);
	if (old != NULL && (old->version > 0) == (list->version > 0))
		user_changes_log(&old->users, &list->users, path, list->version);
	user_changes_log_absent(old != NULL ? &old->users : NULL, &list->users);
	logins_release(l, &old);
}

void
logins_publish(struct logins *l, struct user_list *list)
{
	const struct user_list *old;

	list->references = 1;
	list->digest = digest_of(&list->users);
	put_into_effect(l, list, l->path);
	lock_take(&l->lock);
	old = l->own;
	l->own = list;
	lock_release(&l->lock);
	if (old != NULL && logins_status(l).version == 0)
		log_notice("reloaded the users from %s", l->path);
	else if (old != NULL && old->digest != list->digest)
		log_warn(
		    "ignoring the changed users in %s, because the users are cluster state: change "
		    "them with ringctl users, without its option --users",
		    l->path);
	logins_release(l, &old);
}

bool
logins_install(struct logins *l, struct slice text, uint64_t version, char error[USERS_ERROR_MAX])
{
	struct user_list *list = calloc(1, sizeof(*list));
	const struct user_list *reference = list, *own;
	bool good;

	ASSERT(version > 0);
	if (list == NULL) {
		(void)snprintf(error, USERS_ERROR_MAX, "out of memory");
		return false;
	}
	list->references = 1;
	list->version = version;
	own = logins_take_own(l);
	good = users_init_text_renamed(&list->users, text, &own->users.renames, error);
	logins_release(l, &own);
	if (good) {
		list->digest = digest_of(&list->users);
		put_into_effect(l, list, l->path);
	}
	logins_release(l, &reference);
	return good;
}

bool
logins_change(struct logins *l, struct users *users)
{
	struct user_list *list = calloc(1, sizeof(*list));
	const struct user_list *reference = list;

	ASSERT(l->is_local && users->is_acl);
	if (list == NULL)
		return false;
	*list = (struct user_list){.users = *users, .references = 1};
	*users = (struct users){0};
	put_into_effect(l, list, NULL);
	logins_release(l, &reference);
	return true;
}

bool
logins_have_list(const struct logins *l)
{
	return l != NULL && load_relaxed(&l->list) != NULL;
}

bool
logins_began_with_anybody(const struct logins *l)
{
	return l->began_with_anybody;
}

/* ---------------------------------------------------------------- waiting for the workers */

/* Only a list of logins_change can be waited for, so the first list's workers are not counted. */
static bool
is_followed(const struct logins *l)
{
	lock_assert_held(&l->lock);
	return l->server == NULL || l->list->workers >= l->server->worker_count;
}

void
logins_count_worker(struct logins *l, const struct user_list *list)
{
	if (!l->is_local)
		return;
	lock_take(&l->lock);
	((struct user_list *)(uintptr_t)list)->workers++;
	if (is_followed(l))
		(void)sem_post(&l->followed);
	lock_release(&l->lock);
}

void
logins_await_workers(struct logins *l)
{
	lock_take(&l->lock);
	while (!is_followed(l)) {
		lock_release(&l->lock);
		(void)sem_wait(&l->followed);
		lock_take(&l->lock);
	}
	lock_release(&l->lock);
}

/* ---------------------------------------------------------------- statistics */

void
logins_note_sidecars(struct logins *l, unsigned behind)
{
	store_relaxed(&l->sidecars_behind, behind);
}

struct logins_status
logins_status(struct logins *l)
{
	const struct user_list *list = logins_take_latest(l);
	struct logins_status status = {.is_current = logins_are_current(l),
	    .sidecars_behind = load_relaxed(&l->sidecars_behind)};

	if (list == NULL)
		return status;
	status.version = list->version;
	if (l->is_local && load_relaxed(&list->digest) == 0) /* it costs more than logins_change */
		store_relaxed((uint64_t *)(uintptr_t)&list->digest, digest_of(&list->users));
	status.digest = (uint32_t)load_relaxed(&list->digest);
	logins_release(l, &list);
	return status;
}
