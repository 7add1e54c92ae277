/* server/pools/pools.c: the life cycle, --pool, and the table in the store. See pools.h. */
#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/region_hooks.h"
#include "server/pools/impl.h"
#include "server/settings/settings.h"
#include "slab/quota.h"

uint64_t
pools_wall_clock(void)
{
	return clock_read_ns(CLOCK_REALTIME) / 1000;
}

void
pools_wake(struct pools *p)
{
	store_relaxed(&p->is_used, true);
	if (!p->is_stopping)
		worker_wake(p->server->workers[0]);
}

/* ---------------------------------------------------------------- the store */

static void
warn_if_adjusted(const struct pools *p, const struct quota_table *table)
{
	char error[QUOTA_ERROR_SIZE];

	if (p->state.vote.memory > 0 && !quota_fits(p->store, table, error))
		log_warn("this node adjusts the pools to its memory limit: %s", error);
}

static void
warn_if_not_durable(const struct pools *p, const struct quota_table *table)
{
	if (!p->settings->durable || p->settings->witness)
		return;
	for (unsigned i = 0; i < table->count; i++) {
		const struct quota_pool *pool = &table->pools[i];

		if (pool->has_eviction && pool->eviction != STORE_EVICT_NONE)
			log_warn(
			    "pool %s has eviction=%s: despite --durable, it deletes items when it is full",
			    pool->name, store_eviction_name(pool->eviction));
		if (pool->journal == QUOTA_OFF)
			log_warn(
			    "pool %s has journal=no: despite --durable, a restart can lose its items",
			    pool->name);
	}
}

static void
install(struct pools *p)
{
	char text[QUOTA_TABLE_TEXT_SIZE], error[QUOTA_ERROR_SIZE];
	struct pools_record next = p->state.record;
	struct quota_table installed;

	store_relaxed(
	    &p->needs_0_4, sharing_is_used(&next.table) || sharing_is_used(&next.declared));
	store_relaxed(&p->needs_0_5,
	    flash_setting_is_used(&next.table) || flash_setting_is_used(&next.declared));
	if (p->is_provisional)
		(void)pools_declare(&next, &p->options, error);
	(void)quota_installed(p->store, &installed);
	p->must_install = !pools_tables_equal(&installed, &next.table);
	if (!p->must_install || !quota_install(p->store, &next.table))
		return;
	p->must_install = false;
	if (p->server != NULL && p->server->region != NULL)
		p->server->region_hooks->pools_installed(p->server->region);
	log_notice("pools in effect: %s", quota_table_print(&next.table, text) > 0 ? text : "none");
	warn_if_adjusted(p, &next.table);
	warn_if_not_durable(p, &next.table);
}

void
pools_record_changed(struct pools *p)
{
	install(p);
	pools_file_save(p);
	p->must_send = true;
}

void
pools_settings_changed(struct pools *p)
{
	if (!p->is_stopping)
		p->hooks.apply(p->hooks.context, &p->state.settings);
	p->file.has_settings = true;
	pools_record_changed(p);
}

void
pools_judge(struct pools *p)
{
	const struct pools_proposal *proposal = &p->state.proposal;
	char *objection = p->state.vote.objection;
	struct overrides next = p->state.settings.table;

	if (!overrides_change(&next, slice_of_string(proposal->change),
		p->state.vote.promised.number, proposal->is_from_operator))
		(void)snprintf(objection, POOLS_OBJECTION_SIZE,
		    "the cluster-wide settings would exceed %u bytes; unset some", OVERRIDES_SIZE);
	else if (p->hooks.check(p->hooks.context, proposal, &next, objection))
		objection[0] = '\0';
}

void
pools_note_flash(struct pools *p)
{
	flash_pools_init(&p->state.vote.flash, p->store, load_relaxed(&p->settings->eviction));
}

static void
note_memory(struct pools *p)
{
	const uint64_t memory = p->settings->witness ? 0 : load_relaxed(&p->settings->memory_limit);

	if (memory == p->state.vote.memory)
		return;
	p->state.vote.memory = memory;
	p->state.vote.smallest_max = quota_smallest_max(p->store);
	p->must_send = true;
	warn_if_adjusted(p, &p->state.record.table);
}

void
pools_agreed(struct pools *p, struct quota_table *table)
{
	quota_table_init(table);
	if (p == NULL)
		return;
	lock_take(&p->lock);
	*table = p->state.record.table;
	lock_release(&p->lock);
}

uint64_t
pools_changed_at(const struct pools *p)
{
	return p->state.record.ballot.number;
}

bool
pools_exist(struct pools *p)
{
	struct quota_table table;

	pools_agreed(p, &table);
	return !quota_table_is_empty(&table);
}

bool
pools_need_0_4(const struct pools *p)
{
	return p != NULL && load_relaxed(&p->needs_0_4);
}

bool
pools_need_0_5(const struct pools *p)
{
	return p != NULL && load_relaxed(&p->needs_0_5);
}

bool
pools_have_refused(const struct pools *p)
{
	return p != NULL && load_relaxed(&p->has_refused);
}

/* ---------------------------------------------------------------- --pool */

static void
take_options(struct pools *p, const struct settings *settings)
{
	const bool was_written = p->declaration.is_pending && p->declaration.was_written;

	settings_pools(settings, &p->options);
	p->declaration = (struct pools_change){.action = POOLS_DECLARE,
	    .is_pending = !pools_tables_equal(&p->options, &p->applied),
	    .was_written = was_written};
	if (p->round.change == &p->declaration)
		p->round.change = NULL;
	p->is_provisional &= p->declaration.is_pending;
	install(p);
}

bool
pools_may_reload(struct pools *p, const struct settings *fresh, enum store_eviction eviction,
    char error[QUOTA_ERROR_SIZE])
{
	struct quota_table options;
	struct sharing_node restarted;
	struct pools_state next;
	bool good;

	settings_pools(fresh, &options);
	sharing_node_init(&restarted, fresh);
	lock_take(&p->lock);
	next = p->state;
	if (next.vote.memory > 0)
		next.vote.memory = fresh->memory_limit;
	sharing_node_reload(&next.vote.sharing, fresh);
	good = pools_tables_equal(&options, &p->applied) ||
	    (pools_declare(&next.record, &options, error) &&
		pools_change_fits(&p->state.record.table, &next.record.table, &next.vote, error) &&
		sharing_permits(
		    &next.vote.sharing, &p->state.record.table, &next.record.table, error));
	flash_pools_init(&next.vote.flash, p->store, eviction);
	good = good && flash_pools_permit(&next.vote.flash, &next.record.table, error) &&
	    sharing_may_become(&p->state.vote.sharing, &restarted, &next.record.table, error);
	lock_release(&p->lock);
	return good;
}

void
pools_reload(struct pools *p, const struct settings *fresh)
{
	lock_take(&p->lock);
	take_options(p, fresh);
	sharing_node_reload(&p->state.vote.sharing, fresh);
	p->must_send = true;
	if (p->declaration.is_pending || load_relaxed(&p->is_used))
		pools_wake(p);
	lock_release(&p->lock);
}

static size_t
print_options(struct pools *p, char *text)
{
	size_t len;

	lock_take(&p->lock);
	len = quota_table_print(&p->options, text);
	lock_release(&p->lock);
	return len;
}

/* ---------------------------------------------------------------- life */

/* In a cluster, each tick wakes the workers. A standalone server has no timeouts. */
static void
woken(struct worker *w)
{
	struct pools *p = w->server->pools;

	if (likely(!load_relaxed(&p->is_used)) || (w->id != 0 && load_relaxed(&p->waiting) == 0))
		return;
	lock_take(&p->lock);
	if (w->id == 0) {
		note_memory(p);
		if (!p->is_stopping)
			pools_propose(p, w);
		if (p->must_install)
			install(p);
		if (load_relaxed(&p->needs_0_4))
			pools_review_sharing(p, w);
		if (p->must_send && w->cluster != NULL)
			pools_send(p, w);
	}
	pools_resume_clients(p, w);
	lock_release(&p->lock);
}

/* Promises are not saved. The clock stands in for those of the previous process. */
static void
resume_voting(struct pools *p)
{
	p->state.vote.promised = p->state.vote.saved = p->state.record.ballot;
	if (pools_ballot_compare(p->state.settings.ballot, p->state.vote.promised) > 0)
		p->state.vote.promised = p->state.settings.ballot;
	(void)pools_state_promise(&p->state, p->node, pools_wall_clock());
}

struct pools *
pools_new(struct store *store, const struct settings *settings, uint64_t node)
{
	struct pools *p = calloc(1, sizeof(*p));

	if (p == NULL)
		return NULL;
	p->store = store;
	p->settings = settings;
	p->node = node;
	p->must_send = true;
	lock_init(&p->lock, LOCK_POOLS);
	TAILQ_INIT(&p->requests);
	pools_state_init(&p->state);
	quota_table_init(&p->applied);
	sharing_node_init(&p->state.vote.sharing, settings);
	note_memory(p);
	if (!pools_file_init(p)) {
		pools_free(&p);
		return NULL;
	}
	resume_voting(p);
	p->is_provisional = true;
	take_options(p, settings);
	return p;
}

void
pools_free(struct pools **p)
{
	if (*p == NULL)
		return;
	ASSERT(TAILQ_EMPTY(&(*p)->requests));
	pools_file_fini(*p);
	free(*p);
	*p = NULL;
}

void
pools_attach(struct pools *p, struct server *server, const struct overrides_hooks *owner)
{
	static const struct pools_hooks hooks = {pools_command, woken, print_options};

	p->server = server;
	p->hooks = *owner;
	server->pools_hooks = &hooks;
}

/* If the process began with the file of another node, saving makes this node's file the last one. */
void
pools_start(struct pools *p, const struct pools_settings *peeked)
{
	lock_take(&p->lock);
	if (pools_ballot_compare(peeked->ballot, p->state.settings.ballot) != 0)
		pools_settings_changed(p);
	if (p->declaration.is_pending || p->state.record.ballot.number != 0 || p->file.has_settings)
		pools_wake(p);
	lock_release(&p->lock);
}

/* From here on no thread wakes a worker, which may have ended. */
void
pools_stop(struct pools *p)
{
	struct pools_request *r;

	lock_take(&p->lock);
	TAILQ_FOREACH(r, &p->requests, entry) {
		if (r->change.is_pending)
			pools_finish(p, &r->change, POOLS_FAILED, POOLS_STOPPING);
	}
	p->is_stopping = true;
	lock_release(&p->lock);
	pools_saver_stop(&p->file.saver);
}
