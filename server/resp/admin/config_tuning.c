/* server/resp/admin/config_tuning.c: see config_tuning.h. CONFIG REWRITE is here too: it saves the
 * values that differ from the saved ones. */
#include "server/resp/admin/config_tuning.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/lock.h"
#include "base/number.h"
#include "server/pools/pools.h"
#include "server/push/shared.h"
#include "server/resp/acl/local_change.h"
#include "server/resp/admin/admin.h"
#include "server/resp/script/cache.h"
#include "server/resp/types/stream/common.h"
#include "server/settings/settings.h"

#define BUSY_THRESHOLD "busy-reply-threshold"
#define STREAM_ENTRIES "stream-node-max-entries"

struct config_tuning {
	struct lock lock; /* guards the rest */
	struct redis_tuning running, saved;
};

struct config_tuning *
config_tuning_new(void)
{
	struct config_tuning *t = calloc(1, sizeof(*t));

	if (t != NULL)
		lock_init(&t->lock, LOCK_TUNING);
	return t;
}

void
config_tuning_free(struct config_tuning **t)
{
	if (*t != NULL)
		lock_fini(&(*t)->lock);
	free(*t);
	*t = NULL;
}

struct redis_tuning_value
config_tuning_get(const struct server *server, unsigned id)
{
	struct config_tuning *t = server->resp->admin->tuning;
	struct redis_tuning_value value;

	ASSERT(id < TUNING_COUNT);
	lock_take(&t->lock);
	value = t->running.values[id];
	lock_release(&t->lock);
	return value;
}

void
config_tuning_set(const struct server *server, unsigned id, const struct redis_tuning_value *value)
{
	struct config_tuning *t = server->resp->admin->tuning;

	ASSERT(id < TUNING_COUNT && value->is_set);
	lock_take(&t->lock);
	t->running.values[id] = *value;
	lock_release(&t->lock);
}

static bool
are_equal(unsigned id, const struct redis_tuning_value *a, const struct redis_tuning_value *b)
{
	const char *initial = redis_tuning_row(id)->initial;

	if (a->is_set == b->is_set)
		return strcmp(a->text, b->text) == 0;
	return initial != NULL && strcmp(a->is_set ? a->text : b->text, initial) == 0;
}

/* The stamp 0 leaves a CONFIG SET of any node in force. */
static void
put_into_effect(struct server *server, const char *name, const char *text)
{
	uint64_t number;

	if (!number_parse_u64(slice_of_string(text), &number))
		return;
	if (strcmp(name, BUSY_THRESHOLD) == 0) {
		store_relaxed(&server->resp->scripts->busy_ms, (uint32_t)MIN(number, UINT32_MAX));
	} else if (strcmp(name, STREAM_ENTRIES) == 0) {
		number = MIN(number, STREAM_BLOCK_BYTES);
		(void)shared_setting_supersede(server, SHARED_STREAM_BLOCK, &number, 0);
	}
}

void
config_tuning_load(struct server *server, const struct redis_tuning *saved)
{
	struct config_tuning *t = server->resp->admin->tuning;

	lock_take(&t->lock);
	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		if (are_equal(id, &saved->values[id], &t->saved.values[id]))
			continue;
		t->running.values[id] = t->saved.values[id] = saved->values[id];
		put_into_effect(server, redis_tuning_row(id)->name, saved->values[id].text);
	}
	lock_release(&t->lock);
}

/* ---------------------------------------------------------------- CONFIG REWRITE */

/* A client of another node may have set it. */
static void
refresh_stream_entries(const struct server *server)
{
	const uint32_t entries = load_relaxed(&server->stream_block);
	struct redis_tuning_value value = {.is_set = true};

	(void)snprintf(value.text, sizeof(value.text), "%" PRIu32, entries);
	if (entries != 0)
		config_tuning_set(server, redis_tuning_find(SLICE_LITERAL(STREAM_ENTRIES)), &value);
}

static void
append_unsaved(struct config_tuning *t, struct buffer *change)
{
	char word[TUNING_VALUE_SIZE];

	lock_take(&t->lock);
	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		if (are_equal(id, &t->running.values[id], &t->saved.values[id]))
			continue;
		redis_tuning_to_word(&t->running.values[id], word);
		buffer_printf(change, "%s%s=%s", change->len > 0 ? " " : "",
		    redis_tuning_row(id)->name, word);
	}
	lock_release(&t->lock);
}

static void
reply_to_rewrite(struct conn *c, const char *why)
{
	if (why != NULL)
		resp_error(c, "ERR Rewriting config file: %s", why);
	else
		resp_ok(c);
}

static void
save_settings(struct conn *c)
{
	const struct server *server = c->worker->server;
	struct buffer change = {0};

	refresh_stream_entries(server);
	append_unsaved(server->resp->admin->tuning, &change);
	pools_save_settings(c, &change, reply_to_rewrite);
	buffer_fini(&change);
}

void
resp_exec_config_rewrite(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const struct server *server = c->worker->server;

	if (server->settings->sidecar || server->settings->local_settings) {
		reply_to_rewrite(c,
		    "a sidecar, or a node with --local-settings, uses only its own options; edit those");
		return;
	}
	if (!pools_have_file(server->pools)) {
		resp_error(c,
		    "ERR The server is running without a config file or a directory for its settings; start it with --state-dir or --data-dir");
		return;
	}
	if (server->local_users != NULL)
		local_change_begin(c, LOCAL_REWRITE, SLICE_LITERAL(""), save_settings);
	else
		save_settings(c);
}
