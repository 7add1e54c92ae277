/* server/resp/dump/sync.c: REPLCONF, SYNC and PSYNC, as far as `redis-cli --rdb` needs them.
 *
 * The dump is finished in a file before its first byte is sent. So a slow reader holds disk space,
 * but neither memory nor a moment. No writes follow the dump, so the connection then ends.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/log.h"
#include "server/core/report.h"
#include "server/resp/admin/tools.h"
#include "server/resp/dump/dumps.h"
#include "server/resp/dump/file.h"
#include "server/resp/impl.h"
#include "server/settings/settings.h"

#define PIECE_BYTES ((size_t)32 << 10)
#define AHEAD_BYTES (UINT64_C(512) << 10)
#define POLL_MS     2u
#define SILENCE_MS  60000u /* Redis' repl-timeout */

/* resp_session.sync_options. */
enum { IS_REPLICA = 1, ONLY_FUNCTIONS = 2, KNOWS_MARK = 4 };

struct sync_reply {
	struct conn_report report; /* the first member */
	struct alarm alarm;
	struct conn *conn;
	struct dump_transfer *transfer; /* NULL after the timeout */
	char mark[40 +
	    1]; /* ends the dump, or is empty; redis-cli truncates its file only at a mark */
	bool has_head;
	bool waits;           /* for the disk */
	uint64_t sent, asked; /* bytes */
	uint64_t active_at;   /* as worker_clock_ms */
};

/* ---------------------------------------------------------------- the reply to SYNC */

static void
on_alarm(struct alarm *alarm)
{
	struct sync_reply *r = (void *)((char *)alarm - offsetof(struct sync_reply, alarm));
	struct worker *w = r->conn->worker;

	if (worker_clock_ms(w) >= r->active_at + SILENCE_MS) {
		log_warn("giving up the dump for a client that has stopped reading");
		dumps_end_transfer(&r->transfer);
	} else {
		alarm_set(w, alarm, r->active_at + SILENCE_MS);
	}
	conn_wake(r->conn);
}

static enum report_result
poll_again(struct sync_reply *r)
{
	alarm_set(r->conn->worker, &r->alarm, r->active_at + POLL_MS);
	return REPORT_PAUSE;
}

/* The worker does not wait for the disk, unless the file system cannot say so or is late. */
static ssize_t
read_piece(struct sync_reply *r, struct iovec *piece)
{
	const int fd = r->transfer->fd;
	ssize_t n;

	if (r->asked < r->sent + AHEAD_BYTES) {
		if (r->sent > 0)
			(void)posix_fadvise(fd, 0, (off_t)r->sent, POSIX_FADV_DONTNEED);
		(void)posix_fadvise(fd, (off_t)r->asked, (off_t)AHEAD_BYTES, POSIX_FADV_WILLNEED);
		r->asked += AHEAD_BYTES;
	}
	n = preadv2(fd, piece, 1, (off_t)r->sent, RWF_NOWAIT);
	r->waits = n < 0 && errno == EAGAIN && !r->waits;
	if (n > 0 || r->waits)
		return n;
	return pread(fd, piece->iov_base, piece->iov_len, (off_t)r->sent);
}

static enum report_result
send_piece(struct conn *c, struct sync_reply *r)
{
	char bytes[PIECE_BYTES];
	struct iovec piece = {bytes, (size_t)MIN(sizeof(bytes), r->transfer->size - r->sent)};
	const ssize_t n = read_piece(r, &piece);

	if (r->waits)
		return poll_again(r);
	if (n <= 0) {
		log_error("cannot read the dump for a client: %s", strerror(n < 0 ? errno : EIO));
		return REPORT_CLOSE;
	}
	resp_raw(c, slice_of(bytes, (size_t)n));
	r->sent += (uint64_t)n;
	if (r->sent == r->transfer->size)
		resp_raw(c, slice_of_string(r->mark));
	return r->sent < r->transfer->size ? REPORT_MORE : REPORT_CLOSE;
}

static enum report_result
sync_more(struct conn *c, struct conn_report *report)
{
	struct sync_reply *r = (struct sync_reply *)report;
	const struct dump_transfer *t = r->transfer;

	if (t == NULL)
		return REPORT_CLOSE;
	r->active_at = worker_clock_ms(c->worker);
	if (r->has_head) {
		store_relaxed(&c->last_active, c->worker->now);
		return send_piece(c, r);
	}
	if (!load_acquire(&t->is_done)) {
		/* As in Redis, an empty line each second keeps the connection alive. */
		if (load_relaxed(&c->last_active) != c->worker->now)
			resp_raw(c, SLICE_LITERAL("\n"));
		store_relaxed(&c->last_active, c->worker->now);
		return poll_again(r);
	}
	if (t->error != 0) {
		resp_error(c, "ERR cannot write the dump: %s", dump_error_text(t->error));
		return REPORT_DONE;
	}
	if (r->mark[0] != '\0') {
		resp_raw(c, SLICE_LITERAL("$EOF:"));
		resp_raw(c, slice_of_string(r->mark));
		resp_raw(c, SLICE_LITERAL("\r\n"));
	} else {
		resp_bulk_head(c, (size_t)t->size);
	}
	r->has_head = true;
	return REPORT_MORE;
}

static void
sync_free(struct conn_report *report)
{
	struct sync_reply *r = (struct sync_reply *)report;

	alarm_cancel(r->conn->worker, &r->alarm);
	dumps_end_transfer(&r->transfer);
	free(r);
}

static void
begin_reply(struct conn *c, struct dumps *d, bool has_only_functions, bool knows_mark)
{
	struct sync_reply *r = malloc(sizeof(*r));
	struct dump_transfer *t = r != NULL ? dumps_begin_transfer(d, has_only_functions) : NULL;

	if (t == NULL) {
		free(r);
		resp_memory_error(c);
		return;
	}
	*r = (struct sync_reply){.report = {.more = sync_more, .free = sync_free},
	    .alarm.ring = on_alarm,
	    .conn = c,
	    .transfer = t,
	    .active_at = worker_clock_ms(c->worker)};
	if (knows_mark && !resp_random_digits(r->mark, sizeof(r->mark) - 1))
		r->mark[0] = '\0';
	alarm_set(c->worker, &r->alarm, r->active_at + SILENCE_MS);
	report_begin(c, &r->report);
}

/* ---------------------------------------------------------------- the commands */

void
resp_exec_sync(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct dumps *d = dumps_of(c->worker->server);
	unsigned options;

	if (call->cmd->op == OP_RESP_PSYNC)
		call->session->sync_options |= IS_REPLICA;
	options = call->session->sync_options;
	if (d == NULL)
		(void)resp_refuse_unknown(call);
	else if (options & IS_REPLICA)
		resp_error(c,
		    "ERR Ringcache cannot be the primary of a Redis or Valkey replica; to copy its keys, use redis-cli --rdb or ringctl export");
	else if (!load_relaxed(&c->worker->server->settings->dump_enabled))
		resp_error(c, "ERR dumping is disabled on this server (-X)");
	else
		begin_reply(c, d, options & ONLY_FUNCTIONS, options & KNOWS_MARK);
}

/* Other options are accepted, so that a replica goes on to the refusal of PSYNC. */
void
resp_exec_replconf(const struct resp_call *call)
{
	uint8_t options = call->session->sync_options;

	if (dumps_of(call->conn->worker->server) == NULL) {
		(void)resp_refuse_unknown(call);
		return;
	}
	if (call->argc % 2 == 0) {
		resp_syntax_error(call->conn);
		return;
	}
	for (uint32_t i = 1; i < call->argc; i += 2) {
		const struct slice value = call->argv[i + 1];

		if (resp_word_is(call->argv[i], "listening-port")) {
			options |= IS_REPLICA;
		} else if (resp_word_is(call->argv[i], "capa") && resp_word_is(value, "eof")) {
			options |= KNOWS_MARK;
		} else if (resp_word_is(call->argv[i], "rdb-filter-only")) {
			if (!resp_word_is(value, "functions")) {
				resp_error(call->conn,
				    "ERR Unrecognized rdb-filter-only option: %.*s",
				    resp_shown(value), value.ptr);
				return;
			}
			options |= ONLY_FUNCTIONS;
		}
	}
	call->session->sync_options = options;
	resp_ok(call->conn);
}
