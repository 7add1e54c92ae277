/* server/txn/rights.c: which keys a sidecar's transaction may lock or watch. The protocol authorizes
 * each step. */
#include "auth/selector.h"
#include "base/key_name.h"
#include "server/link/sidecar.h"
#include "server/txn/impl.h"

static bool
may_lock(const struct user *user, const struct branch_key *k)
{
	const struct slice key = key_name_parse(slice_of(k->key.data, k->key.len)).head;

	if (k->use & USE_GUARD)
		return user_has(user, USER_SCRIPT) && slice_has_prefix(key, TXN_GUARD_NAME);
	return (user->groups & (USER_READ | USER_WRITE | USER_SCRIPT)) != 0 &&
	    user_has_item(user, 0, slice_of(k->key.data, k->key.len));
}

bool
branch_may_lock(struct branch *b)
{
	struct slice keys = b->wanted;
	struct branch_key k;

	ASSERT(b->state == BRANCH_NEW);
	if (!link_copy_user(b->sidecar, b->origin.user.name, &b->user))
		return false;
	while (b->user != NULL && branch_take_name(&keys, &k))
		if (!may_lock(b->user, &k))
			return false;
	if (b->user != NULL) /* the sidecar's file may grant less */
		b->user->groups &= b->origin.user.groups | USER_NO_BCAST;
	return true;
}
