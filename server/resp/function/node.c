/* server/resp/function/node.c: a node's libset, and when it may be used. */
#include <stdlib.h>

#include "server/core/compat.h"
#include "server/link/cluster.h"
#include "server/resp/dump/dumps.h"
#include "server/resp/function/impl.h"
#include "server/resp/impl.h"
#include "server/resp/script/vm.h"
#include "server/settings/settings.h"
#include "server/txn/txn.h"

struct functions *
functions_new(void)
{
	char error[LIBRARY_ERROR_MAX];
	struct libset *empty = libset_new(NULL, 0, SLICE_LITERAL(""), error);
	struct functions *f = empty != NULL ? malloc(sizeof(*f)) : NULL;

	if (f == NULL) {
		libset_release(&empty);
		return NULL;
	}
	*f = (struct functions){.libset = empty};
	lock_init(&f->lock, LOCK_FUNCTIONS);
	(void)sem_init(&f->wake, 0, 0);
	return f;
}

void
functions_free(struct functions **functions)
{
	struct functions *f = *functions;

	*functions = NULL;
	if (f == NULL)
		return;
	functions_stop_saving(f);
	lock_take(&f->lock);
	ASSERT(LIST_EMPTY(&f->busy));
	libset_release(&f->libset);
	buffer_fini(&f->arriving);
	lock_release(&f->lock);
	lock_fini(&f->lock);
	(void)sem_destroy(&f->wake);
	free(f->path);
	free(f);
}

struct libset *
functions_libset(struct functions *f)
{
	struct libset *r;

	lock_take(&f->lock);
	r = f->libset;
	(void)add_relaxed(&r->references, 1);
	lock_release(&f->lock);
	return r;
}

struct libset_version
functions_version(struct functions *f)
{
	struct libset_version version;

	lock_take(&f->lock);
	version = f->libset->version;
	lock_release(&f->lock);
	return version;
}

/* Workers drop their cached lookups before any of them can report the new version. */
void
functions_install(const struct worker *w, struct libset *r)
{
	struct functions *f = functions_of(w);
	struct libset *old = NULL;

	lock_take(&f->lock);
	if (libset_compare(r->version, f->libset->version) > 0) {
		functions_note_news(f, r);
		old = f->libset;
		f->libset = r;
		(void)add_relaxed(&r->references, 1);
		scripts_note_change(scripts_of(w));
		functions_save(f);
		dumps_note_change(dumps_of(w->server));
	}
	if (libset_compare(f->arriving_version, r->version) <= 0)
		buffer_fini(&f->arriving);
	lock_release(&f->lock);
	libset_release(&old);
}

struct script *
functions_find(const struct worker *w, struct slice name)
{
	struct functions *f = functions_of(w);
	struct script *s;

	lock_take(&f->lock);
	s = libset_find(f->libset, name);
	lock_release(&f->lock);
	return s;
}

void
functions_dump(const struct worker *w, struct buffer *payload)
{
	struct libset *r = functions_libset(functions_of(w));

	if (r->library_count > 0)
		libset_dump(r, payload);
	libset_release(&r);
}

bool
functions_node_serves(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return cw == NULL ||
	    (cw->standing == CLUSTER_ANSWERS && cluster_has_keys(cw) &&
		(cw->next == NULL || !cw->given) && !worker_lease_has_ended(w));
}

/* Acquire: it pairs with the store in peers.c, which follows the installation. */
bool
functions_are_current(const struct worker *w)
{
	return w->cluster == NULL ||
	    (__atomic_load_n(&functions_of(w)->current_epoch, __ATOMIC_ACQUIRE) ==
		    cluster_epoch_of(w) + 1 &&
		functions_node_serves(w));
}

bool
function_is_inert(const struct resp_call *call)
{
	struct worker *w = call->conn->worker;
	char why[COMPAT_WHY_MAX];

	if (call->cmd->op != OP_RESP_FUNCTION_LIST && call->cmd->op != OP_RESP_FUNCTION_FLUSH)
		return false;
	if (!vm_is_available || !load_relaxed(&w->server->settings->scripts))
		return true;
	return !compat_permits_frames_0_4(w, why) && functions_version(functions_of(w)).number == 0;
}

/* A change locks a key that is not among its arguments. A sidecar has no libraries: it needs some key,
 * if only a guard, to find a host, and that host knows the reach of a function. */
void
function_declare(const struct resp_call *call, struct txn *t, unsigned db)
{
	const unsigned op = call->cmd->op;

	if (function_is_subcommand(call) && op != OP_RESP_FUNCTION_LIST &&
	    op != OP_RESP_FUNCTION_DUMP)
		txn_open(t, TXN_WIDE, 0);
	else if (call->key == NULL && call->conn->worker->server->settings->sidecar)
		txn_open(t, TXN_GROUP, db);
}

bool
function_suits_members(const struct resp_call *call)
{
	const bool changes = function_is_subcommand(call) && (call->row->flags & CMD_WRITE);
	struct worker *w = call->conn->worker;
	char why[COMPAT_WHY_MAX];

	return (changes ? compat_permits_0_4(w, why) : compat_permits_frames_0_4(w, why)) ||
	    resp_refuse(call, "ERR %s", why);
}
