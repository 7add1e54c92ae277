/* ringctl/follow/link.c: the thread that is a replica of a shard's primary.
 *
 * It never waits for the target, except to slow down a snapshot that is larger than the backlog. It
 * announces no port, and never acknowledges the whole stream of a running primary, so neither Sentinel
 * nor FAILOVER can choose it.
 */
#include <errno.h>
#include <inttypes.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "ringctl/follow/shard.h"
#include "ringctl/progress.h"
#include "ringctl/resp_session.h"
#include "ringctl/upstream/redis_client.h"

#define POLL_MS        20
#define ACK_MS         250u
#define RETRY_MIN_MS   50u
#define RETRY_MAX_MS   1000u
#define UNANSWERED_MAX 3u /* PSYNCs before the first snapshot */
#define ATTEMPTS_MAX   5u

struct link {
	struct shard *shard;
	struct url_server server;
	struct upstream upstream;
	struct replid replid; /* empty until a snapshot has arrived completely */
	uint64_t offset;      /* of the last byte in the backlog */
	uint64_t generation;
	uint64_t acked; /* the last offset that was acknowledged */
	uint64_t heard_ms, acked_ms;
	uint64_t attached_ms; /* when the link last worked */
	unsigned unanswered;
	bool is_streaming, has_overflowed, has_complained;
};

/* Needs the crew's lock. A primary that shuts down waits until every replica has its offset. For WAIT,
 * one byte less is enough, because the primary's request for an acknowledgement follows the write. */
static uint64_t
offset_to_acknowledge(const struct link *l)
{
	const struct shard *s = l->shard;
	const struct applied *a = &s->applied;

	if (!s->crew->acknowledges)
		return s->primary.is_shutting_down ? l->offset : 0;
	if (s->crew->status != STATUS_OK || a->generation != l->generation || !a->is_whole ||
	    a->left_out_ms > s->crew->settled_ms || a->offset == 0)
		return 0;
	return s->primary.is_shutting_down ? a->offset : a->offset - 1;
}

static bool
acknowledge(struct link *l, uint64_t number)
{
	char offset[24];
	struct session *session = &l->upstream.session;
	struct slice request;

	l->acked = number;
	l->acked_ms = monotonic_ms();
	(void)snprintf(offset, sizeof(offset), "%" PRIu64, number);
	REDIS_QUEUE(
	    &l->upstream, SLICE_LITERAL("REPLCONF"), SLICE_LITERAL("ACK"), slice_of_string(offset));
	request = buffer_bytes(&session->output);
	session->output.len = 0;
	return session_send(session, request);
}

/* Does what is due between two reads. Returns false if the connection is to end. */
static bool
tend(struct link *l)
{
	struct shard *s = l->shard;
	const uint64_t now = monotonic_ms();
	const int timeout = s->crew->source->timeout;
	bool is_obsolete;
	uint64_t offset;

	crew_lock(s->crew);
	is_obsolete = s->is_stopping || strcmp(s->primary.server.name, l->server.name) != 0 ||
	    (s->wants_snapshot && s->is_attached);
	offset = offset_to_acknowledge(l);
	if (l->is_streaming && s->primary.offset <= l->offset &&
	    replid_equal(&s->primary.replid, &l->replid))
		l->heard_ms = now;
	crew_unlock(s->crew);
	if (is_obsolete)
		return false;
	if (now - l->heard_ms > (uint64_t)timeout)
		return upstream_fail(&l->upstream, STATUS_NO_SERVER, "no data for %d ms", timeout);
	if (!l->is_streaming || (offset <= l->acked && now - l->acked_ms < ACK_MS))
		return true;
	return acknowledge(l, offset);
}

static bool
await_input(struct link *l)
{
	const struct session *session = &l->upstream.session;
	struct pollfd fds[] = {{.fd = session->channel.fd, .events = POLLIN},
	    {.fd = l->shard->confirmed_fd, .events = POLLIN}};
	eventfd_t count;

	while (tend(l)) {
		if (session->at < session->input.len ||
		    (session->channel.ssl != NULL && SSL_has_pending(session->channel.ssl)) ||
		    (poll(fds, 2, POLL_MS) > 0 && fds[0].revents != 0)) {
			l->heard_ms = monotonic_ms();
			return true;
		}
		if (fds[1].revents != 0)
			(void)eventfd_read(fds[1].fd, &count);
	}
	return false;
}

/* While it prepares a snapshot, a primary sends empty lines. */
static bool
read_line(struct link *l, struct slice *line)
{
	while (await_input(l) && session_line(&l->upstream.session, line))
		if (line->len > 0)
			return true;
	return false;
}

static bool
put(struct link *l, enum chunk_kind kind, struct slice bytes)
{
	const struct chunk chunk = {.kind = kind,
	    .len = (uint32_t)bytes.len,
	    .received_ms = monotonic_ms(),
	    .generation = l->generation,
	    .offset = l->offset};

	return backlog_put(l->shard->backlog, &chunk, bytes.ptr);
}

/* ---------------------------------------------------------------- the snapshot and the stream */

static bool
put_stream(struct link *l, struct slice bytes)
{
	if (bytes.len > 0 && !put(l, CHUNK_STREAM, bytes)) {
		l->has_overflowed = true;
		return upstream_fail(&l->upstream, STATUS_REFUSED,
		    "the stream that waits for the target has filled --spool");
	}
	l->offset += bytes.len;
	return true;
}

static bool
receive_snapshot(struct link *l, const struct replid *replid)
{
	struct transfer transfer;
	struct slice bytes;

	if (!read_line(l, &bytes))
		return false;
	if (!transfer_init(&transfer, bytes))
		return upstream_reject(&l->upstream, "the server sent no snapshot", bytes);
	while (!transfer.is_done) {
		size_t len;

		if (!await_input(l) || !session_some(&l->upstream.session, &bytes))
			return false;
		len = transfer_take(&transfer, bytes);
		while (!put(l, CHUNK_SNAPSHOT, slice_of(bytes.ptr, len))) {
			rest(1);
			l->heard_ms = monotonic_ms();
			if (!tend(l))
				return false;
		}
		slice_advance(&bytes, len);
	}
	l->replid = *replid;
	return put_stream(l, bytes);
}

static void
receive_stream(struct link *l)
{
	struct slice bytes;

	l->is_streaming = true;
	l->acked_ms = 0;
	while (await_input(l) && session_some(&l->upstream.session, &bytes) && put_stream(l, bytes))
		continue;
}

/* ---------------------------------------------------------------- attaching */

static bool
begin_snapshot(struct link *l, const struct replid *replid, uint64_t offset)
{
	struct shard *s = l->shard;
	unsigned attempts;

	crew_lock(s->crew);
	if (!s->wants_snapshot)
		progress_note("%s: copying a new snapshot: the server cannot continue its stream",
		    l->server.name);
	s->crew->totals.snapshots++;
	l->generation = ++s->generation;
	attempts = ++s->attempts;
	s->replid = *replid;
	s->wants_snapshot = false;
	s->is_attached = true;
	crew_unlock(s->crew);
	if (attempts > ATTEMPTS_MAX) {
		crew_fail(s->crew, STATUS_REFUSED,
		    "%s: %u snapshots in a row have not led to a lag of zero. If the stream was lost, "
		    "raise --spool, or the source's client-output-buffer-limit and repl-backlog-size",
		    l->server.name, ATTEMPTS_MAX);
		return false;
	}
	l->replid = (struct replid){0};
	l->offset = offset;
	return put(l, CHUNK_RESTART, SLICE_LITERAL("")) && receive_snapshot(l, replid);
}

static void
resume(struct link *l, const struct replid *replid)
{
	struct shard *s = l->shard;

	crew_lock(s->crew);
	s->crew->totals.resumes++;
	s->replid = l->replid = *replid;
	s->is_attached = true;
	crew_unlock(s->crew);
	progress_note("%s: resumed at offset %" PRIu64, l->server.name, l->offset);
}

/* Only PSYNC decides whether the server accepts a replica, so these replies are ignored. Valkey
 * chooses the format of the snapshot by the version. */
static bool
introduce(struct upstream *u)
{
	return REDIS_ASK(u, "CLIENT", "SETNAME", "ringctl-follow") != NULL &&
	    REDIS_ASK(u, "REPLCONF", "capa", "eof", "capa", "psync2") != NULL &&
	    REDIS_ASK(u, "REPLCONF", "version", "9.0.0") != NULL;
}

static bool
request_stream(struct link *l, bool continues, struct slice *line)
{
	const char *replid = continues ? l->replid.text : "?";
	struct buffer request = {0};
	char offset[24];
	bool is_sent;

	(void)snprintf(offset, sizeof(offset), "%" PRId64, continues ? (int64_t)l->offset + 1 : -1);
	buffer_put_strings(&request, (const char *const[]){"PSYNC", replid, offset, NULL});
	l->heard_ms = monotonic_ms();
	is_sent = session_send(&l->upstream.session, buffer_bytes(&request));
	buffer_fini(&request);
	return is_sent && read_line(l, line);
}

static bool
attach(struct link *l, bool continues)
{
	struct upstream *u = &l->upstream;
	struct replid replid = l->replid;
	enum psync_reply reply;
	struct slice line;
	uint64_t offset;

	if (!redis_open(u, l->shard->crew->source, &l->server))
		return false;
	if (!introduce(u) || !request_stream(l, continues, &line)) {
		if (u->status != STATUS_OK && l->generation == 0 &&
		    ++l->unanswered == UNANSWERED_MAX)
			crew_fail(l->shard->crew, STATUS_REFUSED,
			    "%s does not answer PSYNC: %s. " WITHOUT_PSYNC, l->server.name,
			    u->error);
		return false;
	}
	if ((reply = psync_reply_parse(line, &replid, &offset)) == PSYNC_FULL)
		return begin_snapshot(l, &replid, offset);
	if (reply == PSYNC_CONTINUE && continues) {
		resume(l, &replid);
		return true;
	}
	(void)upstream_reject(u, "PSYNC failed", line);
	if (reply != PSYNC_LATER)
		crew_fail(l->shard->crew, STATUS_REFUSED, "%s: %s. %s" WITHOUT_PSYNC,
		    l->server.name, u->error,
		    slice_has_prefix(line, "-NOPERM")
			? "Grant the user +psync +replconf if you can. "
			: "");
	return false;
}

/* Returns whether the primary has accepted the link. */
static bool
connect_once(struct link *l)
{
	struct shard *s = l->shard;
	bool continues, was_attached;

	crew_lock(s->crew);
	l->server = s->primary.server;
	continues = !s->wants_snapshot && l->replid.text[0] != '\0';
	crew_unlock(s->crew);
	l->is_streaming = l->has_overflowed = false;
	if (attach(l, continues))
		receive_stream(l);
	redis_close(&l->upstream);
	crew_lock(s->crew);
	was_attached = s->is_attached;
	s->is_attached = false;
	crew_unlock(s->crew);
	return was_attached;
}

/* Returns false if the run is over. */
static bool
report_break(struct link *l)
{
	struct crew *c = l->shard->crew;
	const struct upstream *u = &l->upstream;
	bool is_over, is_switched;

	crew_lock(c);
	is_switched = c->is_switched;
	crew_unlock(c);
	if (monotonic_ms() - l->attached_ms > (uint64_t)c->o->wait * 1000 &&
	    u->status != STATUS_OK && !is_switched)
		crew_fail(c, u->status, "%s: %s; gave up after %d s, which --wait sets",
		    l->server.name, u->error, c->o->wait);
	is_over = crew_has_failed(c) || shard_is_stopping(l->shard);
	if (!is_over && !l->has_complained && u->status != STATUS_OK) {
		progress_note("%s: %s; reconnecting", l->server.name, u->error);
		l->has_complained = true;
	}
	return !is_over;
}

/* A new primary ends the pause. After an overflow, it lasts until the target has caught up. */
static void
pause_for(struct link *l, unsigned ms)
{
	const uint64_t due = monotonic_ms() + ms;

	for (; l->has_overflowed && !backlog_is_empty(l->shard->backlog) &&
	     !shard_is_stopping(l->shard);
	     l->attached_ms = monotonic_ms())
		rest(POLL_MS);
	while (monotonic_ms() < due && !shard_is_stopping(l->shard)) {
		const struct primary_state primary = shard_primary(l->shard);

		if (strcmp(primary.server.name, l->server.name) != 0)
			return;
		rest(POLL_MS);
	}
}

void *
link_run(void *shard)
{
	struct link l = {.shard = shard, .attached_ms = monotonic_ms()};

	for (unsigned pause = RETRY_MIN_MS;; pause = pause < RETRY_MAX_MS ? 2 * pause : pause) {
		if (connect_once(&l)) {
			l.attached_ms = monotonic_ms();
			l.has_complained = false;
			pause = RETRY_MIN_MS;
		}
		if (!report_break(&l))
			return NULL;
		pause_for(&l, pause);
	}
}
