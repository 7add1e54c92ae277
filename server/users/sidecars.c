/* server/users/sidecars.c: a sidecar does not vote. It fetches its share of the users from any current
 * node, and its lease ends no later than that node's. */
#include <stdio.h>
#include <sys/param.h>

#include "base/log.h"
#include "server/link/sidecar.h"
#include "server/users/impl.h"

#define LATE_LIST_MAX 128u /* bytes; all statistics of a node share one small buffer */

/* ---------------------------------------------------------------- at a node */

/* Only the link of a sidecar's first worker is counted. */
void
users_forget_sidecar(struct cluster_users *u, struct link *l)
{
	struct attachment *at = link_attachment(l);

	if (!at->follows_users || !link_is_first(l))
		return;
	ASSERT(u->sidecars > 0);
	u->sidecars--;
	LIST_REMOVE(at, follower);
	if (at->confirmed_edit != 0 && at->confirmed_edit == u->last_edit)
		u->current_sidecars--;
	at->follows_users = false;
	at->confirmed_edit = 0;
	users_wake(u);
}

void
users_note_sidecar(struct cluster_users *u, struct link *l, uint64_t last_edit)
{
	struct attachment *at = link_attachment(l);

	if (!at->follows_users && link_is_first(l)) {
		u->sidecars++;
		at->address = link_conn(l)->endpoint;
		LIST_INSERT_HEAD(&u->followers, at, follower);
	}
	at->follows_users = true;
	if (!link_is_first(l) || last_edit != u->last_edit || last_edit == at->confirmed_edit)
		return;
	at->confirmed_edit = last_edit;
	u->current_sidecars++;
	users_wake(u);
}

size_t
cluster_users_write_late_sidecars(struct cluster_users *u, char *text, size_t size)
{
	char list[LATE_LIST_MAX] = "", address[ENDPOINT_TEXT_MAX];
	const struct attachment *at;
	size_t len = 0;

	if (u == NULL)
		return 0;
	lock_take(&u->lock);
	LIST_FOREACH(at, &u->followers, follower) {
		if (at->confirmed_edit == u->last_edit)
			continue;
		endpoint_text(&at->address, address);
		if (len + 1 + strlen(address) >= sizeof(list))
			break;
		len += (size_t)snprintf(
		    list + len, sizeof(list) - len, "%s%s", len > 0 ? "," : "", address);
	}
	lock_release(&u->lock);
	return len > 0 ? (size_t)snprintf(text, size, "users_sidecars_behind_at %s\n", list) : 0;
}

void
cluster_users_tell_sidecar(struct link *l)
{
	struct attachment *at = link_attachment(l);
	uint64_t last_edit;

	if (!at->follows_users || !link_is_first(l))
		return;
	last_edit = load_relaxed(&link_worker(l)->server->users->last_edit);
	if (at->told_edit != last_edit &&
	    link_write(l, FRAME_USERS, USERS_NEWS, 0, SLICE_LITERAL("")))
		at->told_edit = last_edit;
}

/* Any client can be these two users, so they are no secret. */
static bool
is_public(const struct users *users, const struct user *user)
{
	const struct user *anybody = users_anybody(users);

	if (anybody == NULL)
		return false;
	return user == anybody || (anybody->is_implied && slice_is(user->name, USER_DEFAULT));
}

void
users_serve_sidecar(struct cluster_users *u, struct link *l, uint64_t last_edit)
{
	const struct user_list *list = logins_take_latest(u->server->logins);
	struct buffer all = {0}, share = {0};

	share.failed = !users_write_text(&list->users, &all);
	for (struct slice rest = buffer_bytes(&all); rest.len > 0;) {
		const struct slice line = slice_take_until(&rest, '\n');
		struct slice words = line;
		const struct user *user = users_find(&list->users, slice_take_until(&words, ' '));

		if (user != NULL && (is_public(&list->users, user) || link_shares_user(l, user)))
			buffer_printf(&share, "%.*s\n", (int)line.len, line.ptr);
	}
	if (!share.failed)
		users_send_text(l, last_edit, buffer_bytes(&share));
	buffer_fini(&all);
	buffer_fini(&share);
	logins_release(u->server->logins, &list);
}

/* ---------------------------------------------------------------- at a sidecar */

/* A sidecar without a lease takes a lower version too, because the cluster may have been set up anew. */
void
users_follow(struct cluster_users *u, struct link *l, const struct users_peer *node)
{
	const struct users_answer *a = &node->answer;
	const uint64_t until = node->asked_at + MIN(a->lease_ms, USERS_LEASE_MS);
	const uint64_t now = logins_clock();

	if (a->version == 0 || until <= now)
		return;
	if (a->last_edit == u->last_edit) {
		logins_set_lease(
		    u->server->logins, MAX(until, logins_proven_lease(u->server->logins)));
		return;
	}
	if (a->version <= u->version && now < users_lease(u))
		return;
	if (users_fetch(u, l, a->last_edit))
		u->fetch.version = a->version;
}

/* The next probes confirm the change to the nodes, and bring the lease. */
void
users_take_fetched(struct cluster_users *u)
{
	if (u->fetch.bytes.len == 0)
		log_warn("the nodes give this sidecar no users, so no client can log in: "
			 "list its users in --sidecar-users on the nodes");
	if (users_install(u, buffer_bytes(&u->fetch.bytes), u->fetch.version, u->fetch.id))
		store_relaxed(&u->next_probe, (uint64_t)0);
	buffer_fini(&u->fetch.bytes);
}
