/* ringctl/writer.c: see writer.h.
 *
 * A lane has a pipe to each node. A pipe fills one batch while the node executes the batch before.
 * A batch stays in memory until each of its commands is answered. Commands that may succeed later
 * move to the lane's batch AGAIN, and are placed anew once the topology has been read again.
 */
#include "ringctl/writer.h"

#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "base/number.h"
#include "cluster/compat_state.h"
#include "proto/values_pool.h"
#include "ringctl/buffer.h"
#include "ringctl/fleet.h"
#include "ringctl/load_batch.h"
#include "ringctl/parsers/decode.h"
#include "ringctl/progress.h"
#include "ringctl/session.h"
#include "ringctl/shared_pools.h"
#include "ringctl/skips.h"

/* Even as errors, the replies to a batch fit the server's output limit. The server therefore reads
 * the whole batch while the lane is still sending. */
#define BATCH_ITEMS     2048u
#define BATCH_BYTES_MIN ((size_t)16 << 10)
#define LANE_BYTES      ((size_t)2 << 20) /* for the filling batches of all pipes */

#define VALUE_MAX     ((size_t)1 << 30) /* the highest -I */
#define WINDOW_PIECES 128u              /* are sent before their replies are read */

#define WAIT_MS       2000   /* for the replicas of a batch */
#define WAIT_PAUSE_MS 10000u /* after a wait has failed, so that a lost replica costs little time */
#define FREEING_MS    5000u  /* within which a node makes some memory of deleted items usable */
#define TROUBLE_MAX   1024u
#define UNCHANGED     "nothing was changed" /* ends the errors of commands that have not run */

struct writer {
	struct fleet fleet;
	struct skips *skips; /* may be NULL */
	bool replaces;
	pthread_mutex_t lock;
	struct writer_counts counts; /* under LOCK */
	uint64_t noted;              /* under LOCK: when a lane last reported a retry */
};

struct pipe {
	struct session session;
	struct load_batch filling, sent;
	uint32_t answered;   /* leads of the first entry of SENT */
	bool lacks_flags;    /* the server rejects the flags c and C, or with REPLACES, r */
	bool has_sent;       /* SENT may have reached the server */
	bool waits;          /* a `wait` follows SENT */
	uint64_t wait_after; /* monotonic_ms before which no `wait` is sent */
};

struct writer_lane {
	struct writer *writer;
	struct fleet fleet;
	struct pipe *pipes; /* one for each node of FLEET */
	unsigned pipe_count;
	unsigned replicas; /* to wait for */
	size_t batch_bytes;
	struct load_batch again;
	uint64_t full_since; /* monotonic_ms of the first refusal for memory after a success */
	bool stays_full;     /* waiting for memory has not helped */
	char trouble[TROUBLE_MAX];   /* why the last command went to AGAIN */
	struct writer_counts counts; /* not yet added to the writer's */
	struct buffer skipped; /* the same: for each key, its enum skip and its counted name */
};

/* ---------------------------------------------------------------- pipes */

static void
note_trouble(struct writer_lane *lane, unsigned node, struct slice why)
{
	const struct slice name = fleet_name(&lane->fleet, node);
	char text[SESSION_QUOTE_MAX];

	(void)snprintf(lane->trouble, sizeof(lane->trouble), "%.*s: %s", (int)name.len, name.ptr,
	    session_quote(text, why));
}

_Noreturn static void
reject(const struct writer_lane *lane, unsigned node, struct slice line)
{
	session_reject(lane->fleet.o, fleet_name(&lane->fleet, node), "restore",
	    "the write permission for each key", line);
}

/* KEY is escaped. */
static struct slice
make_probe(char text[COMMAND_LINE_MAX], struct slice key, const char *flags)
{
	(void)snprintf(
	    text, COMMAND_LINE_MAX, "restore %.*s 0 -1 0%s\r\n\r\n", (int)key.len, key.ptr, flags);
	return slice_of_string(text);
}

/* Connects with a probe: the first key of the batch, with an empty item that has already expired.
 * A server that does not know `restore` would execute the lines of a real value as commands.
 * A second probe has the newer flags; beside c, r replaces nothing. */
static void
pipe_open(struct writer_lane *lane, unsigned node)
{
	struct pipe *p = &lane->pipes[node];
	const struct address address = fleet_address(&lane->fleet, node);
	const struct slice name = fleet_name(&lane->fleet, node);
	struct slice first = buffer_bytes(&p->sent.commands), line;
	char probe[COMMAND_LINE_MAX];
	struct slice key;

	(void)slice_take_until(&first, ' ');
	key = slice_take_until(&first, ' ');
	if (!session_open(
		&p->session, lane->fleet.o, &address, make_probe(probe, key, ""), &line)) {
		if (session_was_refused(&p->session))
			die(STATUS_REFUSED, "%.*s: %s", (int)name.len, name.ptr, p->session.why);
	} else if (slice_has_prefix(line, "ERROR ")) {
		(void)session_fail(&p->session, "too many open connections");
	} else if (!slice_is(line, "HD") && !slice_is(line, "NS") &&
	    !slice_has_prefix(line, "SERVER_ERROR ")) {
		reject(lane, node, line);
	}
	p->lacks_flags = session_send(&p->session,
			     make_probe(probe, key, lane->writer->replaces ? " c r" : " c")) &&
	    session_line(&p->session, &line) && slice_has_prefix(line, "CLIENT_ERROR ");
}

/* Adds 1 to *COUNT, and notes the key of COMMAND. */
static void
count_skip(struct writer_lane *lane, uint64_t *count, enum skip why, struct slice command)
{
	++*count;
	if (lane->writer->skips == NULL)
		return;
	(void)slice_take_until(&command, ' ');
	buffer_append_u64(&lane->skipped, why);
	buffer_append_counted(&lane->skipped, slice_take_until(&command, ' '));
}

/* Whether an item that was refused for memory is sent again. */
static bool
awaits_memory(struct writer_lane *lane)
{
	const uint64_t now = monotonic_ms();

	if (lane->full_since == 0)
		lane->full_since = now;
	lane->stays_full |= now > lane->full_since + FREEING_MS;
	return lane->writer->replaces && !lane->stays_full;
}

/* Counts the reply LINE of NODE. Returns false if the command must be sent again. */
static bool
count_reply(struct writer_lane *lane, unsigned node, struct slice command, struct slice line)
{
	struct writer_counts *counts = &lane->counts;

	if (slice_is(line, "HD r")) {
		count_skip(lane, &counts->stored, SKIP_OVERWRITTEN, command);
	} else if (slice_has_prefix(line, "HD")) {
		counts->stored++;
		lane->full_since = 0;
	} else if (slice_is(line, "NS")) {
		count_skip(lane, &counts->existing, SKIP_EXISTS, command);
	} else if (slice_has_prefix(line, "SERVER_ERROR object too large")) {
		count_skip(lane, &counts->too_large, SKIP_TOO_LARGE, command);
	} else if (slice_has_prefix(line, "SERVER_ERROR out of memory") && !awaits_memory(lane)) {
		count_skip(lane, &counts->no_memory, SKIP_NO_MEMORY, command);
	} else if (slice_is(line, "CLIENT_ERROR bad structure")) {
		count_skip(lane, &counts->invalid, SKIP_TYPE, command);
	} else if (slice_has_prefix(line, "SERVER_ERROR stored here")) {
		counts->stored++;
		counts->unconfirmed++;
	} else if (slice_is(line, "SERVER_ERROR " COMPAT_ROLLBACK_ERROR)) {
		die(STATUS_REFUSED,
		    "the target refuses Redis items since ringctl downgrade, so the load is incomplete. "
		    "Run ringctl upgrade, then repeat the command");
	} else if (slice_take_prefix(&line, REPLY_VALUES_POOL)) {
		shared_pools_end_load(line);
	} else if (slice_has_prefix(line, "SERVER_ERROR ")) {
		slice_advance(&line, strlen("SERVER_ERROR "));
		note_trouble(lane, node, line);
		return false;
	} else {
		reject(lane, node, line);
	}
	return true;
}

static void
skip_replies(struct pipe *p, uint32_t count)
{
	struct slice line;

	while (p->answered < count && session_line(&p->session, &line))
		p->answered++;
}

/* A repeated command finds the item of an earlier attempt, so a refusal leaves the receipt as it is. */
static void
fill_receipt(struct writer_receipt *receipt, enum writer_fate before, struct slice line)
{
	if (slice_take_prefix(&line, "HD")) {
		receipt->number = 0;
		if (line.len == 0 ||
		    (slice_take_prefix(&line, " c") && number_parse_u64(line, &receipt->number)))
			receipt->fate = WRITER_STORED;
	} else if (!slice_take_prefix(&line, "SERVER_ERROR ") ||
	    slice_has_prefix(line, "object too large") || slice_has_prefix(line, "out of memory") ||
	    memmem(line.ptr, line.len, UNCHANGED, strlen(UNCHANGED)) != NULL) {
		receipt->fate = before;
	}
}

/* Reads the replies of NODE to ENTRY. Returns false if the entry must be sent again. */
static bool
read_replies(struct writer_lane *lane, unsigned node, struct load_entry entry, struct slice command)
{
	struct session *session = &lane->pipes[node].session;
	const enum writer_fate before =
	    entry.receipt != NULL ? entry.receipt->fate : WRITER_NOT_STORED;
	struct slice line;

	if (entry.receipt != NULL && lane->pipes[node].has_sent)
		entry.receipt->fate = WRITER_IN_DOUBT;
	skip_replies(&lane->pipes[node], entry.leads);
	lane->pipes[node].answered = 0;
	if (!session_line(session, &line))
		return false;
	if (entry.receipt != NULL)
		fill_receipt(entry.receipt, before, line);
	if (!entry.is_removal)
		return count_reply(lane, node, command, line);
	if (slice_is(line, "HD") || slice_is(line, "NF")) {
		count_skip(lane, &lane->counts.taken_back, SKIP_TAKEN_BACK, command);
		return true;
	}
	if (slice_is(line, "EX")) {
		lane->counts.rewritten++;
		return true;
	}
	if (!slice_take_prefix(&line, "SERVER_ERROR "))
		reject(lane, node, line);
	note_trouble(lane, node, line);
	return false;
}

/* Reads the reply to the `wait` behind a batch. Returns whether the replicas have the batch. */
static bool
is_confirmed(const struct writer_lane *lane, struct pipe *p)
{
	struct slice line;
	uint32_t replicas;

	if (!p->waits)
		return lane->replicas == 0;
	if (!session_line(&p->session, &line))
		return false;
	if (slice_is(slice_take_until(&line, ' '), "WAIT") && number_parse_u32(line, &replicas) &&
	    replicas >= lane->replicas)
		return true;
	p->wait_after = monotonic_ms() + WAIT_PAUSE_MS;
	return false;
}

static void
publish_skips(struct writer_lane *lane)
{
	struct slice rest = buffer_bytes(&lane->skipped), encoded, decoded;
	char name[KEY_MAX];
	uint64_t why;

	while (slice_take_u64(&rest, &why) && slice_take_counted(&rest, &encoded))
		if (decode_percent(encoded, name, sizeof(name), &decoded))
			skips_add_name(lane->writer->skips, (enum skip)why, decoded);
	lane->skipped.len = 0;
}

static void
publish_counts(struct writer_lane *lane)
{
	struct writer_counts *all = &lane->writer->counts, *own = &lane->counts;

	(void)pthread_mutex_lock(&lane->writer->lock);
	all->stored += own->stored;
	all->existing += own->existing;
	all->expired += own->expired;
	all->too_large += own->too_large;
	all->no_memory += own->no_memory;
	all->invalid += own->invalid;
	all->unconfirmed += own->unconfirmed;
	all->unconfirmed_deletes += own->unconfirmed_deletes;
	all->taken_back += own->taken_back;
	all->rewritten += own->rewritten;
	(void)pthread_mutex_unlock(&lane->writer->lock);
	*own = (struct writer_counts){0};
	publish_skips(lane);
}

/* The node may have died with items that it had stored but not replicated, so all of BATCH is sent
 * again. BEFORE has the lengths that AGAIN had without any command of BATCH. */
static void
repeat_all(
    struct writer_lane *lane, const struct load_batch *batch, const struct load_batch *before)
{
	const char *command = batch->commands.data;

	lane->counts = (struct writer_counts){.expired = lane->counts.expired};
	lane->skipped.len = 0;
	lane->again.commands.len = before->commands.len;
	lane->again.entries.len = before->entries.len;
	for (size_t i = 0; i < load_batch_count(batch); i++) {
		load_batch_add(&lane->again, command, load_batch_entry(batch, i));
		command += load_batch_entry(batch, i).len;
	}
}

/* Reads the replies to the batch that was sent to NODE. */
static void
pipe_collect(struct writer_lane *lane, unsigned node)
{
	const struct load_batch before = lane->again;
	struct pipe *p = &lane->pipes[node];
	const char *command = p->sent.commands.data;

	if (load_batch_count(&p->sent) == 0)
		return;
	for (size_t i = 0; i < load_batch_count(&p->sent); i++) {
		const struct load_entry entry = load_batch_entry(&p->sent, i);

		if (!read_replies(lane, node, entry, slice_of(command, entry.len)))
			load_batch_add(&lane->again, command, entry);
		command += entry.len;
	}
	if (!is_confirmed(lane, p)) {
		lane->counts.unconfirmed = lane->counts.stored;
		lane->counts.unconfirmed_deletes = lane->counts.taken_back;
	}
	if (!p->session.is_open)
		note_trouble(lane, node, slice_of_string(p->session.why));
	if (!p->session.is_open && lane->replicas > 0)
		repeat_all(lane, &p->sent, &before);
	load_batch_clear(&p->sent);
	publish_counts(lane);
}

/* A large structure is alone in its batch. Its replies would not fit the server's output limit. */
static void
send_in_windows(struct pipe *p)
{
	const struct load_entry first = load_batch_entry(&p->sent, 0);
	const size_t window = (size_t)WINDOW_PIECES * first.lead_len;
	struct slice rest = buffer_bytes(&p->sent.commands);

	for (uint32_t sent = 0; first.leads - sent > WINDOW_PIECES; sent += WINDOW_PIECES) {
		if (!session_send(&p->session, slice_of(rest.ptr, window)))
			return;
		slice_advance(&rest, window);
		skip_replies(p, sent);
	}
	(void)session_send(&p->session, rest);
}

/* Sends the batch that was filled for NODE. A failure shows when its replies are collected. */
static void
pipe_send(struct writer_lane *lane, unsigned node)
{
	struct pipe *p = &lane->pipes[node];
	const struct options *o = lane->fleet.o;
	const struct load_batch full = p->filling;
	const int limit = o->has_timeout && o->timeout / 2 < WAIT_MS ? o->timeout / 2 : WAIT_MS;
	char wait[64];

	if (load_batch_count(&full) == 0)
		return;
	pipe_collect(lane, node);
	p->filling = p->sent;
	p->sent = full;
	if (!p->session.is_open)
		pipe_open(lane, node);
	if (p->lacks_flags)
		load_batch_blank_flags(&p->sent);
	p->has_sent = p->session.is_open;
	p->waits = lane->replicas > 0 && monotonic_ms() >= p->wait_after;
	if (p->waits)
		buffer_put(&p->sent.commands, wait,
		    (size_t)snprintf(wait, sizeof(wait), "wait %u %d\r\n", lane->replicas, limit));
	send_in_windows(p);
}

static void
pipes_init(struct writer_lane *lane)
{
	const unsigned count = fleet_count(&lane->fleet);
	const size_t share =
	    LANE_BYTES / count < BATCH_BYTES_MAX ? LANE_BYTES / count : BATCH_BYTES_MAX;

	lane->pipes = allocated(calloc(count, sizeof(*lane->pipes)));
	lane->pipe_count = count;
	lane->batch_bytes = share > BATCH_BYTES_MIN ? share : BATCH_BYTES_MIN;
	lane->replicas = fleet_replicas(&lane->fleet);
}

static void
pipes_fini(struct writer_lane *lane)
{
	for (unsigned i = 0; i < lane->pipe_count; i++) {
		session_close(&lane->pipes[i].session);
		load_batch_fini(&lane->pipes[i].filling);
		load_batch_fini(&lane->pipes[i].sent);
	}
	free(lane->pipes);
}

/* ---------------------------------------------------------------- placing */

/* Returns the batch that takes a command for POINT. Sends it first if it is full. */
static struct load_batch *
batch_for(struct writer_lane *lane, uint32_t point)
{
	struct load_batch *b;
	unsigned node;

	if (!fleet_primary(&lane->fleet, point, &node)) {
		(void)snprintf(lane->trouble, sizeof(lane->trouble), "some keys have no primary");
		return &lane->again;
	}
	b = &lane->pipes[node].filling;
	if (b->commands.len >= lane->batch_bytes || load_batch_count(b) == BATCH_ITEMS)
		pipe_send(lane, node);
	return b;
}

/* Empties all pipes. What was not stored is in AGAIN afterwards. */
static void
drain(struct writer_lane *lane)
{
	for (unsigned i = 0; i < lane->pipe_count; i++)
		pipe_send(lane, i);
	for (unsigned i = 0; i < lane->pipe_count; i++)
		pipe_collect(lane, i);
}

static void
send_again(struct writer_lane *lane)
{
	struct load_batch batch = lane->again;
	const char *command = batch.commands.data;

	lane->again = (struct load_batch){0};
	for (size_t i = 0; i < load_batch_count(&batch); i++) {
		const struct load_entry entry = load_batch_entry(&batch, i);

		load_batch_add(batch_for(lane, entry.point), command, entry);
		command += entry.len;
	}
	load_batch_fini(&batch);
	drain(lane);
}

/* Reports the retries of all lanes at most once in five seconds. */
static void
note_retry(struct writer_lane *lane)
{
	struct writer *w = lane->writer;
	const uint64_t now = monotonic_ms();
	bool is_due;

	(void)pthread_mutex_lock(&w->lock);
	is_due = w->noted == 0 || now >= w->noted + 5000;
	w->noted = is_due ? now : w->noted;
	(void)pthread_mutex_unlock(&w->lock);
	if (is_due)
		progress_note("%s; retrying", lane->trouble);
}

void
writer_flush(struct writer_lane *lane)
{
	const int patience = lane->fleet.o->wait;
	uint64_t deadline;

	drain(lane);
	deadline = monotonic_ms() + 1000 * (uint64_t)patience;
	while (load_batch_count(&lane->again) > 0) {
		if (monotonic_ms() > deadline)
			die(STATUS_NO_SERVER,
			    "%s; gave up after %d s (--wait). Some items were not loaded: check the "
			    "target with ringctl status, and repeat the command",
			    lane->trouble, patience);
		note_retry(lane);
		if (fleet_refresh(&lane->fleet)) {
			pipes_fini(lane);
			pipes_init(lane);
		}
		send_again(lane);
	}
	publish_counts(lane);
}

void
writer_put(struct writer_lane *lane, const struct writer_item *item)
{
	uint32_t point;

	ASSERT(item->key.len > 0 && item->key.len <= KEY_MAX);
	ASSERT(item->receipt == NULL || !lane->writer->replaces);
	if (item->receipt != NULL)
		*item->receipt = (struct writer_receipt){.fate = WRITER_NOT_STORED};
	if (item->expires != 0 && item->expires * 1000 + item->ms <= realtime_ms()) {
		lane->counts.expired++;
		if (lane->writer->skips != NULL)
			skips_add_name(lane->writer->skips, SKIP_EXPIRED, item->key);
		return;
	}
	if (item->value.len > VALUE_MAX && !item->is_structure) {
		lane->counts.too_large++;
		if (lane->writer->skips != NULL)
			skips_add_name(lane->writer->skips, SKIP_TOO_LARGE, item->key);
		return;
	}
	if (item->is_structure && item->value.len > WINDOW_PIECES * PIECE_BYTES)
		writer_flush(lane);
	point = fleet_point(&lane->fleet, item->key);
	load_batch_add_item(batch_for(lane, point), item, point, lane->writer->replaces);
	/* Flushing after a large value keeps one of them in memory, and not two for each node. */
	if (load_batch_count(&lane->again) > 0 || item->value.len > 4 * BATCH_BYTES_MAX)
		writer_flush(lane);
}

void
writer_take_back(struct writer_lane *lane, struct slice key, const struct writer_receipt *receipt)
{
	const uint32_t point = fleet_point(&lane->fleet, key);

	ASSERT(receipt->fate == WRITER_STORED);
	load_batch_add_removal(batch_for(lane, point), key, point, receipt->number);
}

void
writer_delete(struct writer_lane *lane, struct slice key)
{
	writer_take_back(lane, key, &(struct writer_receipt){.fate = WRITER_STORED});
	if (load_batch_count(&lane->again) > 0)
		writer_flush(lane);
}

/* ---------------------------------------------------------------- life */

struct writer_lane *
writer_lane_new(struct writer *w)
{
	struct writer_lane *lane = allocated(calloc(1, sizeof(*lane)));

	lane->writer = w;
	fleet_copy(&lane->fleet, &w->fleet);
	pipes_init(lane);
	return lane;
}

void
writer_lane_free(struct writer_lane **lane)
{
	writer_flush(*lane);
	pipes_fini(*lane);
	load_batch_fini(&(*lane)->again);
	buffer_fini(&(*lane)->skipped);
	fleet_fini(&(*lane)->fleet);
	free(*lane);
	*lane = NULL;
}

/* A node with --warm-from deletes every key that it is sent from the old pool, which is the way back
 * if the migration fails. An import from that pool would then delete its copies too. */
static void
refuse_if_warming(void *fleet, unsigned node)
{
	const struct fleet *f = fleet;
	const struct address address = fleet_address(f, node);
	const struct slice name = fleet_name(f, node);
	const char *why;

	if (client_group_at(f->o, &address, "warm", "servers", &why) != NULL)
		die(STATUS_REFUSED,
		    "%.*s runs with --warm-from, and would delete every loaded key from the old "
		    "pool. Nothing was loaded; restart the target without that option first",
		    (int)name.len, name.ptr);
}

struct writer *
writer_new(const struct options *o)
{
	struct writer *w = allocated(calloc(1, sizeof(*w)));

	fleet_init(&w->fleet, o);
	in_parallel(fleet_count(&w->fleet), refuse_if_warming, &w->fleet);
	(void)pthread_mutex_init(&w->lock, NULL);
	return w;
}

void
writer_report_to(struct writer *w, struct skips *skips)
{
	w->skips = skips;
}

void
writer_replace_items(struct writer *w)
{
	w->replaces = true;
}

void
writer_free(struct writer **w)
{
	(void)pthread_mutex_destroy(&(*w)->lock);
	fleet_fini(&(*w)->fleet);
	free(*w);
	*w = NULL;
}

struct writer_counts
writer_counts(struct writer *w)
{
	struct writer_counts counts;

	(void)pthread_mutex_lock(&w->lock);
	counts = w->counts;
	(void)pthread_mutex_unlock(&w->lock);
	return counts;
}
