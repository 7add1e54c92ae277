/* server/link/sidecar.c: see sidecar.h.
 *
 * A proof is the HMAC of the link's frame key under the user's password hash, so it is of no use on
 * another link. The node keeps the proofs, and checks one again when that user's hash has changed.
 *
 * From FRAME_VERSION_0_5 on, a command with a new name is proved like a user. Its name is
 * COMMAND_MARK and the original name, and its secret is the new name.
 * A user with rules has a further proof, whose secret is the rules. A user with several passwords has
 * one for each, and one is enough: in a rotation, the node and the sidecar change at different times.
 */
#include "server/link/sidecar.h"

#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/acl.h"
#include "auth/password.h"
#include "auth/selector.h"
#include "auth/users_edit.h"
#include "base/buffer.h"
#include "base/log.h"
#include "server/core/logins.h"
#include "server/link/impl.h"
#include "server/settings/settings.h"

#define COMMAND_MARK " " /* which no user's name has */
#define RENAMES_MAX  512u
#define PROOFS_MAX   ((PASSWORD_LIST_MAX + 2) * SIDECAR_USERS_MAX + RENAMES_MAX)

struct user_name {
	uint8_t len;
	char bytes[USER_TEXT_MAX];
};

struct user_proof {
	struct user_name name;
	unsigned char mac[HANDSHAKE_MAC];
	char hash[PASSWORD_HASH_MAX]; /* with which MAC was last compared */
	bool holds;
	bool has_held; /* on this link, also before the last SIDECAR_USERS; see link_shares_user */
};

struct link_users {
	struct user_name actor;
	unsigned count;
	struct user_proof proofs[];
};

static struct slice
name_of(const struct user_name *name)
{
	return slice_of(name->bytes, name->len);
}

static bool
set_name(struct user_name *name, struct slice bytes)
{
	if (bytes.len > USER_TEXT_MAX)
		return false;
	name->len = (uint8_t)bytes.len;
	bytes_copy(name->bytes, bytes.ptr, bytes.len);
	return true;
}

/* A user without a password has no proof. */
static bool
make_proof(struct slice secret, uint64_t link_key, unsigned char mac[HANDSHAKE_MAC])
{
	const uint64_t key = htole64(link_key);

	return secret.len > 0 &&
	    HMAC(EVP_sha256(), secret.ptr, (int)secret.len, (const unsigned char *)&key,
		sizeof(key), mac, NULL) != NULL;
}

static bool
set_actor(struct link *l, struct slice name)
{
	if (l->users == NULL)
		l->users = calloc(1, sizeof(*l->users));
	return l->users != NULL && set_name(&l->users->actor, name);
}

struct attachment *
link_attachment(struct link *l)
{
	return &l->attachment;
}

void
link_end_feed(struct link *l, uint64_t feed)
{
	if (link_up(l) && !link_write(l, FRAME_SIDECAR, SIDECAR_FEED_END, feed, SLICE_LITERAL("")))
		link_break(l, "no buffer space to end a subscription");
}

struct slice
link_actor(const struct link *l)
{
	return l->users != NULL ? name_of(&l->users->actor) : SLICE_LITERAL("");
}

/* ---------------------------------------------------------------- at a node */

static bool
has_proof(const struct link *l, struct slice name, struct slice secret)
{
	unsigned char mac[HANDSHAKE_MAC];

	if (l->users == NULL || !make_proof(secret, l->in.key, mac))
		return false;
	for (unsigned i = 0; i < l->users->count; i++) {
		const struct user_proof *proof = &l->users->proofs[i];

		if (slice_equal(name_of(&proof->name), name) &&
		    CRYPTO_memcmp(mac, proof->mac, sizeof(mac)) == 0)
			return true;
	}
	return false;
}

/* PROOF, the first of USER, remembers the result for all of them. */
static bool
proof_holds(const struct link *l, struct user_proof *proof, const struct user *user)
{
	struct slice hashes = user->hash, hash;
	char from[ENDPOINT_TEXT_MAX];

	if (slice_is(user->hash, proof->hash))
		return proof->holds;
	if (user->hash.len >= sizeof(proof->hash) || user->hash.len == 0)
		return false;
	*(char *)mempcpy(proof->hash, user->hash.ptr, user->hash.len) = '\0';
	proof->holds = has_proof(l, user->name, user->hash);
	while (!proof->holds && password_list_take(&hashes, &hash))
		proof->holds = has_proof(l, user->name, hash);
	if (proof->holds || l->conn == NULL)
		return proof->holds;
	endpoint_text(&l->conn->endpoint, from);
	log_warn("the sidecar at %s has a different password hash for the user %.*s; copy that "
		 "user's line from this node's --users file",
	    from, (int)user->name.len, user->name.ptr);
	return false;
}

/* Returns the first proof for NAME in USERS, or NULL. */
static struct user_proof *
find_proof(struct link_users *users, struct slice name)
{
	for (unsigned i = 0; users != NULL && i < users->count; i++)
		if (slice_equal(name_of(&users->proofs[i].name), name))
			return &users->proofs[i];
	return NULL;
}

/* A disabled user may become an administrator again. */
static bool
is_ordinary(const struct user *user)
{
	return !user->is_disabled && !user_is_administrator(user) &&
	    !user_shares(user, USER_ADMINISTER);
}

static bool
is_for_all_sidecars(const struct settings *s, const struct user *user)
{
	if (s->sidecar_users == NULL)
		return false;
	for (struct slice rest = slice_of_string(s->sidecar_users); rest.len > 0;) {
		struct slice names = slice_take_until(&rest, ',');

		while (names.len > 0) {
			const struct slice name = slice_take_until(&names, ' ');

			if (slice_is(name, "*") ? is_ordinary(user) : slice_equal(name, user->name))
				return true;
		}
	}
	return false;
}

bool
link_shares_user(const struct link *l, const struct user *user)
{
	struct user_proof *proof;

	if (is_for_all_sidecars(l->worker->server->settings, user))
		return true;
	if ((proof = find_proof(l->users, user->name)) == NULL)
		return false;
	if (!proof->has_held)
		proof->has_held = proof_holds(l, proof, user);
	return proof->has_held;
}

/* Whether the sidecar of L has its users from the nodes. */
static bool
follows_users(const struct link *l)
{
	return l->attachment.follows_users && l->worker->users->version > 0;
}

const struct user *
link_user(const struct link *l, struct slice name)
{
	static const struct user nobody = {.name = {"(unproved)", 10}};
	const struct user_list *list = l->worker->users;
	const struct user *user;
	struct user_proof *proof;

	if (l->role != HANDSHAKE_SIDECAR || !l->worker->server->auth_required)
		return NULL;
	if (list == NULL)
		return &nobody;
	if (name.len == 0 || slice_is(name, USER_ANYBODY))
		return (user = users_anybody(&list->users)) != NULL ? user : &nobody;
	if ((user = users_find(&list->users, name)) == NULL)
		return &nobody;
	if (follows_users(l))
		return link_shares_user(l, user) ? user : &nobody;
	proof = find_proof(l->users, name);
	return proof != NULL && proof_holds(l, proof, user) ? user : &nobody;
}

bool
link_copy_user(const struct link *l, struct slice name, struct user **user)
{
	const struct user *own = link_user(l, name);

	*user = own != NULL ? user_copy(own) : NULL;
	return own == NULL || *user != NULL;
}

/* A copy answers both GET and MGET. If the user may lack one, the sidecar has to refuse it. */
bool
link_permits_copy(const struct link *l, struct slice name, struct slice key)
{
	const struct user *user = link_user(l, name);

	if (user == NULL)
		return true;
	if (!user_has_item(user, USER_READ, key) || link_lacks_name(l, "get mget"))
		return false;
	if (user_shares(user, USER_READ) && !user_has_selectors(user))
		return true;
	return link_version(l) < FRAME_VERSION_0_5 || follows_users(l) ||
	    has_proof(l, user->name, user->rules);
}

/* New names do not change while the process runs, so a proof that holds is not checked again. */
static bool
has_proved_name(const struct link *l, const struct acl_rename *r)
{
	unsigned char mac[HANDSHAKE_MAC];

	for (unsigned i = 0; l->users != NULL && i < l->users->count; i++) {
		struct user_proof *proof = &l->users->proofs[i];
		struct slice name = name_of(&proof->name);

		if (!slice_take_prefix(&name, COMMAND_MARK) || !slice_is(name, r->original))
			continue;
		if (!proof->holds && make_proof(slice_of_string(r->name), l->in.key, mac))
			proof->holds = CRYPTO_memcmp(mac, proof->mac, sizeof(mac)) == 0;
		return proof->holds;
	}
	return false;
}

bool
link_lacks_name(const struct link *l, const char *commands)
{
	const struct user_list *list = l->worker->users;
	const struct acl_rename *r;

	if (l->role != HANDSHAKE_SIDECAR || list == NULL)
		return false;
	for (size_t i = 0; (r = acl_rename_at(&list->users.renames, i)) != NULL; i++) {
		if (r->name[0] == '\0')
			continue;
		for (struct slice rest = slice_of_string(commands); rest.len > 0;) {
			struct slice command = slice_take_until(&rest, ' ');

			if (slice_is(slice_take_until(&command, '|'), r->original) &&
			    !has_proved_name(l, r))
				return true;
		}
	}
	return false;
}

static bool
take_proof(struct slice *body, struct user_proof *proof)
{
	struct slice name, mac;

	if (!slice_take_counted(body, &name) || !slice_take_counted(body, &mac) ||
	    mac.len != sizeof(proof->mac))
		return false;
	memcpy(proof->mac, mac.ptr, mac.len);
	return set_name(&proof->name, name);
}

/* Checks the new proofs of L at once, because a password may change before its first use. */
static void
note_held_proofs(const struct link *l, struct link_users *old)
{
	for (unsigned i = 0; i < l->users->count; i++) {
		struct user_proof *proof = &l->users->proofs[i];
		const struct user *user =
		    users_find(&l->worker->users->users, name_of(&proof->name));
		const struct user_proof *before;

		if (user == NULL || is_for_all_sidecars(l->worker->server->settings, user))
			continue;
		before = find_proof(old, user->name);
		proof->has_held |= before != NULL && before->has_held;
		(void)link_shares_user(l, user);
	}
}

bool
link_on_users(struct link *l, const struct frame *frame)
{
	struct slice body = frame->body;
	struct link_users *users, *old = l->users;
	struct user_proof proof;
	unsigned count = 0;

	for (struct slice rest = body; rest.len > 0; count++)
		if (count == PROOFS_MAX || !take_proof(&rest, &proof))
			return false;
	if ((users = calloc(1, sizeof(*users) + count * sizeof(proof))) == NULL)
		return false;
	(void)set_name(&users->actor, link_actor(l));
	while (users->count < count)
		(void)take_proof(&body, &users->proofs[users->count++]);
	l->users = users;
	if (l->worker->server->users != NULL)
		note_held_proofs(l, old);
	free(old);
	return true;
}

bool
link_on_actor(struct link *l, const struct frame *frame)
{
	return set_actor(l, frame->body);
}

void
links_visit_sidecars(struct worker *w, void (*visit)(struct link *l))
{
	struct link *l;

	ASSERT(worker_is_own(w));
	LIST_FOREACH(l, &w->cluster->links->incoming, entry)
		if (l->role == HANDSHAKE_SIDECAR && link_up(l))
			visit(l);
}

bool
links_have_paused(struct worker *w, uint64_t pauses)
{
	struct link *l;

	ASSERT(worker_is_own(w));
	LIST_FOREACH(l, &w->cluster->links->incoming, entry)
		if (l->role == HANDSHAKE_SIDECAR && link_up(l) && link_is_first(l) &&
		    link_version(l) >= FRAME_VERSION_0_6 && l->attachment.pause_confirmed < pauses)
			return false;
	return true;
}

bool
link_is_first(const struct link *l)
{
	return l->their_worker == 0;
}

/* ---------------------------------------------------------------- at a sidecar */

static void
append_proof(struct buffer *body, const struct link *l, struct slice name, struct slice secret)
{
	unsigned char mac[HANDSHAKE_MAC];

	if (!make_proof(secret, l->out.key, mac))
		return;
	buffer_append_counted(body, name);
	buffer_append_counted(body, slice_of((const char *)mac, sizeof(mac)));
}

static void
append_renames(struct buffer *body, const struct link *l, const struct buffer *renames)
{
	const struct acl_rename *r;
	char name[sizeof(COMMAND_MARK) + sizeof(r->original)];

	for (size_t i = 0; i < RENAMES_MAX && (r = acl_rename_at(renames, i)) != NULL; i++) {
		(void)snprintf(name, sizeof(name), COMMAND_MARK "%s", r->original);
		append_proof(body, l, slice_of_string(name), slice_of_string(r->name));
	}
}

/* Earlier releases look only at the first proof of a user. */
static void
append_user(struct buffer *body, const struct link *l, const struct user *user)
{
	struct slice hashes = user->hash, hash;

	append_proof(body, l, user->name, user->hash);
	if (link_version(l) < FRAME_VERSION_0_5)
		return;
	while (password_list_take(&hashes, &hash))
		if (!slice_equal(hash, user->hash))
			append_proof(body, l, user->name, hash);
	append_proof(body, l, user->name, user->rules);
}

/* Of the cluster's users, only those in the sidecar's own file can need a proof. */
static void
append_own_users(struct buffer *body, const struct link *l)
{
	struct logins *logins = l->worker->server->logins;
	const struct user_list *own = logins_take_own(logins), *latest = logins_take_latest(logins);

	for (unsigned i = 0; i < own->users.count && i < SIDECAR_USERS_MAX; i++) {
		const struct user *user = users_find(&latest->users, own->users.list[i].name);

		append_user(body, l, user != NULL ? user : &own->users.list[i]);
	}
	if (link_version(l) >= FRAME_VERSION_0_5)
		append_renames(body, l, &own->users.renames);
	logins_release(logins, &latest);
	logins_release(logins, &own);
}

void
link_prove_users(struct link *l)
{
	struct buffer body = {0};

	ASSERT(l->outgoing && link_up(l));
	if (l->worker->users == NULL)
		return;
	append_own_users(&body, l);
	if (body.failed || !link_write(l, FRAME_SIDECAR, SIDECAR_USERS, 0, buffer_bytes(&body)))
		link_break(l, "no buffer space to send the users");
	buffer_fini(&body);
}

void
link_name_command(struct link *l, const char *command, unsigned dialect)
{
	struct buffer body = {0};

	if (!l->worker->server->settings->sidecar || !link_up(l) ||
	    link_version(l) < FRAME_VERSION_0_5)
		return;
	buffer_append_u64(&body, dialect);
	buffer_append(&body, slice_of_string(command));
	if (body.failed || !link_write(l, FRAME_SIDECAR, SIDECAR_COMMAND, 0, buffer_bytes(&body)))
		link_break(l, "no buffer space to send a command's name");
	buffer_fini(&body);
}

/* If the name cannot be sent, no later frame may leave under the previous name. */
void
link_act_for(struct link *l, const struct conn *c)
{
	struct slice name;

	if (l->worker->users == NULL || !l->worker->server->settings->sidecar || !link_up(l))
		return;
	name = conn_user_name(c);
	if (!slice_equal(name, link_actor(l)) &&
	    !(set_actor(l, name) && link_write(l, FRAME_SIDECAR, SIDECAR_AS, 0, name)))
		link_break(l, "no buffer space to send a user's name");
}
