/* server/exec/backup.c: the backup command. doc/dev/statistics-and-json.md describes the reply.
 * moment/ has the form with a moment, and this file the one without.
 *
 * The reply is a report: the store is scanned a few buckets at a time, as fast as the client reads.
 * The scan counts no hit and changes no item. Large values are sent from the store without a copy.
 * A visitor cannot open a structure, so it defers the key, which is exported before the next step.
 */
#include "server/exec/backup.h"

#include <stdlib.h>

#include "cluster/logfile.h"
#include "items/scan.h"
#include "server/command/outcome.h"
#include "server/command/routes.h"
#include "server/core/actions.h"
#include "server/core/logins.h"
#include "server/core/objects.h"
#include "server/core/report.h"
#include "server/exec/backup_stubs.h"
#include "server/exec/export.h"
#include "server/exec/impl.h"

#define PIECE_STEPS     64u /* steps of the scan in one piece of the report */
#define HEARTBEAT_STEPS 16384u
#define PIECE_EFFORT    30000u /* for structures */
#define LEAD_BYTES      ((size_t)64 << 10)

struct backup {
	struct conn_report report;
	struct conn *conn;
	struct item_scan scan;
	const struct share_ops *ops; /* NULL on a standalone server */
	struct key_share *share;
	struct backup_clock clock;
	struct backup_stubs stubs;
	bool is_scanned;

	struct object_export object;
	bool is_exporting, has_leads;
	size_t sent;     /* of object.bytes */
	uint64_t effort; /* of this piece */
};

static char *
put_number(char *p, uint64_t number)
{
	*p++ = ' ';
	return number_format_u64(p, number);
}

struct backup_clock
backup_clock_of(const struct worker *w)
{
	return (struct backup_clock){
	    load_relaxed(&w->server->clock->wall_zero), clock_epoch_ms(w->server->clock)};
}

char *
backup_put_head(char *p, const struct backup_clock *clock, const struct item_record *item)
{
	p = put_number(reply_slice(p, SLICE_LITERAL("ITEM")), item->key->len);
	p = put_number(p, item->flags);
	p = put_number(p, item->exptime == 0 ? 0 : (uint64_t)(clock->wall_zero + item->exptime));
	p = put_number(p, item->value.len);
	if (item->marks & STORE_TAGGED)
		p = reply_slice(p, SLICE_LITERAL(" b"));
	/* An earlier ringctl would misread the name, and fails at a word that it does not know. */
	if (key_db_is_high(key_name_db(slice_of(item->key->data, item->key->len))))
		p = reply_slice(p, SLICE_LITERAL(" h"));
	if (item->type != STORE_STRING)
		p = number_format_u64(reply_slice(p, SLICE_LITERAL(" t")), item->type);
	if (item->ms != 0)
		p = number_format_u64(reply_slice(p, SLICE_LITERAL(" p")),
		    (uint64_t)clock->epoch_ms + item_record_expiry(item));
	return reply_slice(reply_line_end(p), slice_of(item->key->data, item->key->len));
}

void
backup_send_item(struct conn *c, const struct backup_clock *clock, const struct item_record *item)
{
	struct worker *w = c->worker;
	const char *value = item_record_value(item);
	const bool is_large = value == NULL && item->value.len > 0;
	const size_t copied = is_large ? 0 : item->value.len;
	char *p;

	if ((p = outq_reserve(
		 &c->out, &w->source, BACKUP_LINE_MAX + item->key->len + copied + 2)) == NULL)
		return;
	p = backup_put_head(p, clock, item);
	if (is_large) {
		outq_commit(&c->out, p);
		outq_pin(&c->out, &w->source, store_view_pin(item->view), item->size);
		exec_reply(c, SLICE_LITERAL("\r\n"));
	} else {
		outq_commit(&c->out, reply_line_end(reply_slice(p, slice_of(value, copied))));
	}
}

static bool
visit(void *context, const struct store_key *key, const struct store_view *view)
{
	struct backup *b = context;
	const struct item_record item = item_record_of(b->conn->worker->store, key, view);

	if (item_record_is_provisional(&item) ||
	    key_name_is_hidden(slice_of(key->data, key->len)) ||
	    (b->ops != NULL && !b->ops->has(b->conn->worker, b->share, key, view)))
		return false;
	if (store_view_is_stub(view))
		(void)backup_stubs_add(&b->stubs, &item);
	else if (item.kind == ITEM_STRING)
		backup_send_item(b->conn, &b->clock, &item);
	return item.kind != ITEM_STRING;
}

/* ---------------------------------------------------------------- structures */

void
backup_send_lead(struct conn *c, struct slice bytes)
{
	char line[BACKUP_LINE_MAX],
	    *p = put_number(reply_slice(line, SLICE_LITERAL("LEAD")), bytes.len);

	exec_reply(c, slice_of(line, (size_t)(reply_line_end(p) - line)));
	exec_reply(c, bytes);
	exec_reply(c, SLICE_LITERAL("\r\n"));
}

static void
void_leads(struct backup *b)
{
	if (b->has_leads)
		exec_reply(b->conn, SLICE_LITERAL("VOID\r\n"));
	b->has_leads = false;
}

/* The last few bytes of an object are the value of its item. */
static void
send_exported(struct backup *b)
{
	struct object_export *e = &b->object;
	const size_t left = e->bytes.len - b->sent, len = left < LEAD_BYTES ? left : LEAD_BYTES;
	const char *bytes = buffer_bytes(&e->bytes).ptr + b->sent;

	ASSERT(b->is_exporting && b->sent <= e->bytes.len);
	if (e->state == EXPORT_COMPLETE && left <= STRUCTURE_PACKED_BYTES) {
		e->item.value = slice_of(bytes, len);
		backup_send_item(b->conn, &b->clock, &e->item);
		b->is_exporting = b->has_leads = false;
	} else {
		backup_send_lead(b->conn, slice_of(bytes, len));
		b->has_leads = true;
	}
	b->sent += len;
	if (len == left)
		b->sent = e->bytes.len = 0;
}

/* Returns whether the key has another structure by now. */
static bool
visit_again(struct backup *b, const struct store_key *key)
{
	struct store_entry entry;
	bool defers;

	void_leads(b);
	store_enter_from(b->conn->worker->store, key, &entry, STORE_FROM_SELF);
	defers = entry.found && visit(b, key, &entry.view);
	store_leave(&entry);
	b->is_exporting = false;
	return defers;
}

/* Sends the next part of the structure under KEY. True after the last one. */
static bool
step_export(void *context, const struct store_key *key)
{
	struct backup *b = context;
	struct object_export *e = &b->object;

	if (!b->is_exporting) {
		ASSERT(!b->has_leads);
		export_begin(e, b->conn, *key);
		b->is_exporting = true;
		b->sent = 0;
	}
	if (e->state == EXPORT_UNLOCKED && e->bytes.len == 0)
		b->effort += export_step(e, PIECE_EFFORT);
	if (e->state == EXPORT_GONE)
		return !visit_again(b, key);
	if (e->state == EXPORT_LOCKED)
		void_leads(b);
	else if (e->state != EXPORT_NO_MEMORY)
		send_exported(b);
	return !b->is_exporting;
}

static const struct item_scan_ops backup_ops = {
    .visit = visit, .take = step_export, .each_once = true};

/* ---------------------------------------------------------------- the report */

static enum report_result
scan_step(struct backup *b)
{
	const uint64_t steps = b->scan.steps;
	const enum item_scan_result result = item_scan_run(&b->scan, 1);
	const bool waits = b->object.state == EXPORT_LOCKED;

	if (result == ITEM_SCAN_NO_MEMORY || b->object.state == EXPORT_NO_MEMORY) {
		exec_reply(b->conn, REPLY_NO_MEMORY_OTHER);
		return REPORT_DONE;
	}
	b->is_scanned = result == ITEM_SCAN_DONE;
	if (waits || (b->scan.steps != steps && b->scan.steps % HEARTBEAT_STEPS == 0))
		exec_reply(b->conn, SLICE_LITERAL("MORE\r\n"));
	return waits ? REPORT_PAUSE : REPORT_MORE;
}

static enum report_result
step(struct backup *b)
{
	const enum backup_stubs_result stubs =
	    b->is_exporting ? STUBS_FEW : backup_stubs_send(&b->stubs, b->is_scanned);

	switch (stubs) {
	case STUBS_NONE:
	case STUBS_FEW:
		break;
	case STUBS_MORE:
		return REPORT_MORE;
	case STUBS_PAUSE:
		return REPORT_PAUSE;
	case STUBS_FAILED:
		return REPORT_DONE;
	}
	if (!b->is_scanned)
		return scan_step(b);
	backup_stubs_send_end(&b->stubs);
	return REPORT_DONE;
}

static enum report_result
backup_more(struct conn *c, struct conn_report *report)
{
	struct backup *b = (struct backup *)report;
	enum report_result result = REPORT_MORE;

	ASSERT(worker_is_own(c->worker) && c == b->conn);
	/* A client that keeps reading is not idle. */
	store_relaxed(&c->last_active, c->worker->now);
	if (b->ops != NULL && !b->ops->is_intact(c->worker, b->share)) {
		outcome_reply(c, (struct reply_to){.op = OP_BACKUP},
		    (struct outcome){.kind = OUTCOME_KEY_MOVED});
		return REPORT_DONE;
	}
	b->effort = 0;
	for (unsigned i = 0;
	     i < PIECE_STEPS && result == REPORT_MORE && b->effort < PIECE_EFFORT && !conn_full(c);
	     i++)
		result = step(b);
	return result;
}

static void
backup_free(struct conn_report *report)
{
	struct backup *b = (struct backup *)report;

	if (b->ops != NULL)
		b->ops->free(&b->share);
	backup_stubs_fini(&b->stubs);
	export_fini(&b->object);
	item_scan_fini(&b->scan);
	free(b);
}

/* Ends the LINE of an OK, which is written up to P. */
static void
reply_ok(struct conn *c, const char *line, char *p, bool has_moment)
{
	struct worker *w = c->worker;

	if (has_moment)
		p = reply_slice(p, SLICE_LITERAL(" m"));
	if (has_moment && w->cluster != NULL && command_routes(w)->share->has_old_peer(w))
		p = reply_slice(p, SLICE_LITERAL(" o"));
	exec_reply(c, slice_of(line, (size_t)(reply_line_end(p) - line)));
}

static void
reply_first_line(struct conn *c, uint64_t digest, uint64_t node_id, bool has_moment)
{
	char line[BACKUP_LINE_MAX], *p = reply_slice(line, SLICE_LITERAL("OK"));
	struct store_stats stats;

	store_stats(c->worker->store, &stats);
	p = put_number(put_number(p, digest), node_id);
	p = put_number(p, stats.items > stats.copies ? stats.items - stats.copies : 0);
	if (store_uses_high_databases(c->worker->store))
		p = reply_slice(p, SLICE_LITERAL(" h"));
	reply_ok(c, line, p, has_moment);
}

/* Every node has all libraries, and sends them as one item. */
static void
send_functions(struct conn *c)
{
	const struct object_ops *objects = c->worker->server->objects;
	struct buffer payload = {0};
	char line[BACKUP_LINE_MAX], *p = reply_slice(line, SLICE_LITERAL("ITEM 9 0 0"));

	if (objects != NULL)
		objects->dump_functions(c->worker, &payload);
	c->out.broken |= payload.failed;
	if (payload.len > 0) {
		p = reply_slice(put_number(p, payload.len), SLICE_LITERAL(" t"));
		p = reply_line_end(number_format_u64(p, LOGFILE_FUNCTIONS));
		exec_reply(c, slice_of(line, (size_t)(p - line)));
		exec_reply(c, SLICE_LITERAL("functions"));
		exec_reply(c, buffer_bytes(&payload));
		exec_reply(c, SLICE_LITERAL("\r\n"));
	}
	buffer_fini(&payload);
}

void
backup_send_start(struct conn *c, uint64_t digest, uint64_t node_id, bool has_moment)
{
	reply_first_line(c, digest, node_id, has_moment);
	send_functions(c);
}

/* Returns false if memory is out. */
static bool
backup_begin(struct conn *c)
{
	struct worker *w = c->worker;
	struct backup *b = malloc(sizeof(*b));
	uint64_t digest = 0, node_id = 0;

	if (b == NULL)
		return false;
	*b = (struct backup){
	    .report = {.more = backup_more, .free = backup_free},
	    .conn = c,
	    .ops = w->cluster != NULL ? command_routes(w)->share : NULL,
	    .clock = backup_clock_of(w),
	};
	if (b->ops != NULL && (b->share = b->ops->take(w, &digest, &node_id)) == NULL) {
		free(b);
		return false;
	}
	backup_stubs_init(&b->stubs, c, SIZE_MAX, false);
	item_scan_begin(&b->scan, w->store, &backup_ops, b);
	backup_send_start(c, digest, node_id, false);
	report_begin(c, &b->report);
	return true;
}

void
exec_backup(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct server *server = c->worker->server;
	const int64_t form = cmd->admin.numbers[0];
	const bool has_moment = form != BACKUP_FORM_PLAIN && server->journal != NULL;

	if (!load_relaxed(&server->settings->dump_enabled)) {
		exec_reply(c, REPLY_BACKUP_OFF);
	} else if (form == BACKUP_FORM_DONE) {
		store_relaxed(&server->last_backup, (uint64_t)clock_wall(server->clock));
		actions_note(&(struct action){.kind = ACTION_BACKUP, .user = conn_actor(c)});
		exec_reply(c, REPLY_OK);
	} else if (form == BACKUP_FORM_PROBE) {
		char line[BACKUP_LINE_MAX];

		reply_ok(c, line, reply_slice(line, SLICE_LITERAL("OK")), has_moment);
	} else if (has_moment ? !backup_begin_moment(c) : !backup_begin(c)) {
		exec_reply(c, REPLY_NO_MEMORY_OTHER);
	}
}
