/* ringctl/follow/survey.c: see survey.h. */
#include "ringctl/follow/survey.h"

#include <stdio.h>

#include "base/number.h"
#include "ringctl/progress.h"

#define TIMEOUT_MS 2000 /* a server that hangs must not hide the failover that replaces it */

static void
hang_up(struct primary *p)
{
	if (p->is_open)
		redis_close(&p->upstream);
	p->is_open = p->answers = false;
}

static void
set_count(struct survey *s, unsigned count)
{
	for (unsigned i = 0; i < s->count; i++)
		hang_up(&s->primaries[i]);
	free(s->primaries);
	s->primaries = count > 0 ? allocated(calloc(count, sizeof(*s->primaries))) : NULL;
	s->count = count;
}

/* Returns the index of SERVER, or CANDIDATES_MAX if there is no room for it. */
static unsigned
add_candidate(struct survey *s, const struct url_server *server, bool is_trusted)
{
	unsigned i = 0;

	while (i < s->candidate_count && strcmp(s->candidates[i].server.name, server->name) != 0)
		i++;
	if (i == CANDIDATES_MAX)
		return i;
	if (i == s->candidate_count)
		s->candidates[s->candidate_count++].server = *server;
	s->candidates[i].server.database = 0;
	s->candidates[i].is_trusted |= is_trusted;
	return i;
}

static void
learn_candidates(struct survey *s, const redisReply *info)
{
	struct url_server server;
	uint32_t port;

	if (number_parse_u32(redis_info(info, "master_port"), &port) && port > 0 &&
	    port <= UINT16_MAX &&
	    url_server_init(&server, redis_info(info, "master_host"), (uint16_t)port))
		(void)add_candidate(s, &server, true);
	for (struct slice lines = redis_text(info); lines.len > 0;) {
		struct slice line = slice_take_until(&lines, '\n');

		if (slice_has_prefix(slice_take_until(&line, ':'), "slave") &&
		    replica_parse(line, &server))
			(void)add_candidate(s, &server, false);
	}
}

/* ---------------------------------------------------------------- one server */

static const redisReply *
ask_text(struct upstream *u, const char *command, const char *argument)
{
	const redisReply *reply = REDIS_ASK(u, command, argument);
	char name[32];

	if (reply == NULL || reply->type == REDIS_REPLY_STRING)
		return reply;
	(void)snprintf(name, sizeof(name), "%s %s", command, argument);
	(void)redis_reject(u, name, reply);
	return NULL;
}

static bool
ask_server(struct primary *p)
{
	const redisReply *info = ask_text(&p->upstream, "INFO", "server");
	struct slice version;
	uint32_t major = 0;

	if (info == NULL)
		return false;
	version = redis_info(info, "redis_version");
	(void)number_parse_u32(slice_take_until(&version, '.'), &major);
	p->state.has_expiretime = major >= 7;
	p->state.is_shutting_down = redis_info(info, "shutdown_in_milliseconds").len > 0;
	return true;
}

static bool
ask_offset(struct survey *s, struct primary *p)
{
	struct upstream *u = &p->upstream;
	const redisReply *info = ask_text(u, "INFO", "replication");

	if (info == NULL)
		return false;
	learn_candidates(s, info);
	if (slice_is(redis_info(info, "role"), "slave")) {
		u->is_unavailable = true;
		return upstream_fail(u, STATUS_NO_SERVER, "the server is a replica");
	}
	(void)replid_parse(redis_info(info, "master_replid2"), &p->previous);
	return (replid_parse(redis_info(info, "master_replid"), &p->state.replid) &&
		   number_parse_u64(redis_info(info, "master_repl_offset"), &p->state.offset)) ||
	    upstream_fail(u, STATUS_REFUSED, "INFO reports no replication offset");
}

/* A primary that is partitioned from its cluster still claims its slots, but reports a failure. */
static bool
ask_slots(struct primary *p)
{
	struct upstream *u = &p->upstream;
	const redisReply *reply = ask_text(u, "CLUSTER", "NODES");

	if (reply == NULL)
		return false;
	if (!own_slots_parse(redis_text(reply), &p->slots, &p->is_migrating))
		return redis_reject(u, "CLUSTER NODES", reply);
	if ((reply = ask_text(u, "CLUSTER", "INFO")) == NULL)
		return false;
	u->is_unavailable = !slice_is(redis_info(reply, "cluster_state"), "ok");
	return !u->is_unavailable || upstream_fail(u, STATUS_NO_SERVER, "the cluster is down");
}

/* The slots are read after the offset, so a migration that has begun before it is seen. */
static bool
probe(struct survey *s, struct primary *p)
{
	const bool was_open = p->is_open;

	memset(&p->slots, 0xff, sizeof(p->slots));
	p->is_open = true;
	p->answers = (was_open || redis_open(&p->upstream, &s->settings, &p->state.server)) &&
	    ask_server(p) && ask_offset(s, p) && (s->cluster.count == 0 || ask_slots(p));
	if (p->answers)
		return true;
	if (s->status == STATUS_OK || p->upstream.status == STATUS_REFUSED) {
		s->status = p->upstream.is_unavailable ? STATUS_NO_SERVER : p->upstream.status;
		(void)snprintf(
		    s->error, sizeof(s->error), "%s: %s", p->state.server.name, p->upstream.error);
	}
	hang_up(p);
	return false;
}

/* ---------------------------------------------------------------- a single server */

static bool
probe_candidate(struct survey *s, unsigned i)
{
	hang_up(s->primaries);
	s->primaries->state.server = s->candidates[i].server;
	return probe(s, s->primaries);
}

/* Prefers a primary that continues the known history to one that has restarted without it. */
static bool
find_primary(struct survey *s)
{
	const struct primary *p = s->primaries;

	for (unsigned i = 0; i < s->candidate_count; i++)
		if (probe_candidate(s, i) &&
		    (replid_equal(&p->state.replid, &s->replid) ||
			replid_equal(&p->previous, &s->replid)))
			return true;
	for (unsigned i = 0; i < s->candidate_count; i++)
		if (s->candidates[i].is_trusted && probe_candidate(s, i))
			return true;
	hang_up(s->primaries);
	return false;
}

static enum survey_result
survey_server(struct survey *s)
{
	struct primary *p = s->primaries;

	if (!(p->is_open && probe(s, p)) && !find_primary(s))
		return SURVEY_FAILED;
	s->replid = p->state.replid;
	(void)add_candidate(s, &p->state.server, true);
	return SURVEY_SETTLED;
}

/* Independent servers could have the same keys, and a flush of one would delete those of another. */
static void
require_one_primary(struct survey *s)
{
	struct primary_state first = {0};

	for (unsigned i = 0; i < s->candidate_count; i++) {
		if (!probe_candidate(s, i))
			continue;
		if (first.replid.text[0] != '\0' &&
		    !replid_equal(&first.replid, &s->primaries->state.replid))
			die(STATUS_USAGE,
			    "%s and %s are both primaries. With --follow, the URL lists one primary and "
			    "its replicas, or nodes of one Redis Cluster",
			    first.server.name, s->candidates[i].server.name);
		first = s->primaries->state;
	}
	s->replid = first.replid;
	hang_up(s->primaries);
}

/* ---------------------------------------------------------------- a cluster */

static void
list_primaries(struct survey *s)
{
	bool is_same = s->count == s->cluster.primaries;

	for (unsigned i = 0; i < s->count && is_same; i++)
		is_same = strcmp(s->primaries[i].state.server.name, s->cluster.nodes[i].name) == 0;
	if (is_same)
		return;
	set_count(s, s->cluster.primaries);
	for (unsigned i = 0; i < s->count; i++)
		s->primaries[i].state.server = s->cluster.nodes[i];
}

static bool
has_settled(struct survey *s)
{
	struct slots all = {0};

	for (unsigned i = 0; i < s->count; i++) {
		const struct primary *p = &s->primaries[i];
		uint8_t any = 0;

		for (size_t n = 0; n < sizeof(all.bits); n++) {
			if (all.bits[n] & p->slots.bits[n])
				return false;
			all.bits[n] |= p->slots.bits[n];
			any |= p->slots.bits[n];
		}
		if (p->is_migrating || any == 0)
			return false;
	}
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		if (!slots_have(&all, slot) &&
		    (slots_have(&s->covered, slot) || s->cluster.owner[slot] != REDIS_NO_OWNER))
			return false;
	s->covered = all;
	return true;
}

static enum survey_result
survey_cluster(struct survey *s)
{
	bool all_answer = true;

	if (s->must_refresh)
		(void)redis_cluster_refresh(&s->cluster, &s->settings, s->refreshes++);
	list_primaries(s);
	for (unsigned i = 0; i < s->count; i++)
		all_answer &= probe(s, &s->primaries[i]);
	s->must_refresh = !all_answer || !has_settled(s);
	return !all_answer ? SURVEY_FAILED : s->must_refresh ? SURVEY_RESHARDING : SURVEY_SETTLED;
}

/* ---------------------------------------------------------------- the interface */

enum survey_result
survey_run(struct survey *s)
{
	s->asked_ms = monotonic_ms();
	s->status = STATUS_OK;
	return s->cluster.count > 0 ? survey_cluster(s) : survey_server(s);
}

/* Asks the first server of the URL that answers whether it is part of a cluster. */
static void
read_kind(struct survey *s, const struct upstream_settings *source)
{
	for (unsigned i = 0;; i++) {
		struct upstream u;
		const bool answers = redis_open(&u, source, &s->candidates[i].server) &&
		    redis_cluster_read(&s->cluster, &u);

		if (!answers && (u.status == STATUS_REFUSED || i + 1 == s->candidate_count))
			die(u.status, "%s: %s. Nothing was imported%s", u.server->name, u.error,
			    u.closed ? ". " WITHOUT_PSYNC : "");
		redis_close(&u);
		if (answers)
			return;
	}
}

static void
inspect(struct survey *s, struct primary *p)
{
	const redisReply *info = REDIS_ASK(&p->upstream, "INFO");

	if (info == NULL) {
		hang_up(p);
		return;
	}
	redis_add_sizes(info, &s->settings.url, s->bytes);
	if (redis_info(info, "min_slaves_good_slaves").len > 0)
		progress_note(
		    "%s counts ringctl as a replica for min-replicas-to-write; raise that "
		    "setting by one while ringctl follows",
		    p->state.server.name);
}

struct survey *
survey_new(const struct options *o, const struct upstream_settings *source)
{
	struct survey *s = allocated(calloc(1, sizeof(*s)));
	struct url url = source->url;
	struct url_server server;

	s->settings = *source;
	while (url_next_server(&url, &server))
		(void)add_candidate(s, &server, true);
	read_kind(s, source);
	if (s->cluster.count == 0) {
		set_count(s, 1);
		require_one_primary(s);
	}
	if (survey_run(s) == SURVEY_FAILED)
		die(s->status, "%s. Nothing was imported%s", s->error,
		    s->status == STATUS_REFUSED || s->primaries->upstream.closed
			? ". " WITHOUT_PSYNC
			: "");
	s->settings.timeout = o->has_timeout ? source->timeout : TIMEOUT_MS;
	for (unsigned i = 0; i < s->count; i++) {
		inspect(s, &s->primaries[i]);
		if (s->primaries[i].is_open)
			(void)channel_set_timeout(
			    &s->primaries[i].upstream.session.channel, s->settings.timeout);
	}
	return s;
}

void
survey_free(struct survey **s)
{
	set_count(*s, 0);
	redis_cluster_fini(&(*s)->cluster);
	free(*s);
	*s = NULL;
}
