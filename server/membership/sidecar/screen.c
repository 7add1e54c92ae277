/* server/membership/sidecar/screen.c: decides which frames from a sidecar reach their handlers.
 *
 * A type that SCREENS does not list ends the link. Frames that name their user are authorized by their
 * handlers, with link_user. The others are authorized here, for the link's actor.
 */
#include "auth/audit.h"
#include "auth/selector.h"
#include "net/address_book.h"
#include "proto/resp/table.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/core/logins.h"
#include "server/forward/answer.h"
#include "server/forward/keyspace.h"
#include "server/forward/request.h"
#include "server/forward/survey.h"
#include "server/grant/grant.h"
#include "server/link/cluster.h"
#include "server/membership/sidecar/attached.h"
#include "server/membership/upgrade/high_databases.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/admin.h"
#include "server/resp/function/function.h"
#include "server/resp/script/script.h"
#include "server/resp/session.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"

static bool
pass(struct link *l, const struct frame *frame)
{
	link_handler *handler = link_worker(l)->cluster->cluster->hooks->frames[frame->type];

	return handler != NULL && handler(l, frame);
}

static bool
forbid(struct link *l, const struct frame *frame, const char *what)
{
	const struct user *user = link_user(l, link_actor(l));
	char from[ENDPOINT_TEXT_MAX];

	endpoint_text(&link_conn(l)->endpoint, from);
	audit(LOG_LEVEL_WARN, user != NULL ? user->name : SLICE_LITERAL(""), from,
	    "%s through a sidecar refused", what);
	reply_flags(l, frame->id, FORWARD_REFUSES | FORWARD_FORBIDDEN);
	return true;
}

/* Whether the actor is one of this node's users, and has PERMISSIONS. */
static bool
actor_has(const struct link *l, unsigned permissions)
{
	const struct user *user = link_user(l, link_actor(l));

	return user == NULL || (user->groups != 0 && user_has(user, permissions));
}

/* A node without quorum may serve stale reads to its own clients (--minority). A sidecar would mix
 * them with the answers of the majority. */
static bool
screen_command(struct link *l, const struct frame *frame)
{
	if (link_worker(l)->cluster->standing != CLUSTER_READS)
		return pass(l, frame);
	reply_flags(l, frame->id, FRAME_NOT_MINE);
	return true;
}

/* Returns the Redis command that the client has sent, or the one for a read in another protocol. */
static unsigned
read_command_of(const struct keys_body *keys)
{
	if (keys->op < RESP_OP_FIRST)
		return OP_RESP_GET;
	return keys->dialect & RESP_DIALECT_ELEMENT ? OP_RESP_MGET : keys->op;
}

static bool
may_use_key(const struct user *user, const struct keys_body *keys, struct slice name)
{
	const unsigned permissions = keys->unlink ? USER_WRITE : command_rows[keys->op].permission;

	if (permissions == USER_READ && user->rules.len > 0)
		return resp_acl_may_read(user, read_command_of(keys), name);
	return user_has_item(user, permissions, name);
}

static bool
screen_keys(struct link *l, const struct frame *frame)
{
	const struct user *user = link_user(l, link_actor(l));
	struct keys_body keys;

	if (user == NULL || user_is_free(user))
		return screen_command(l, frame);
	if (!keys_body_read(link_worker(l), frame->body, &keys))
		return false;
	if (!keys.unlink && link_lacks_name(l, resp_row(read_command_of(&keys))->name))
		return forbid(l, frame, "get");
	for (unsigned i = 0; i < keys.count; i++)
		if (!may_use_key(user, &keys, keys_body_next(&keys)))
			return forbid(l, frame, command_infos[keys.op].name);
	return screen_command(l, frame);
}

static bool
actor_may_scan(const struct link *l, enum survey_id topic, struct slice question)
{
	const struct user *user = link_user(l, link_actor(l));

	return user == NULL || keyspace_scan_suits(topic, question, user);
}

/* The commands that can have asked QUESTION. */
static const char *
commands_of(uint64_t topic, struct slice question)
{
	switch (topic) {
	case SURVEY_KEY_COUNTS:
		return "dbsize";
	case SURVEY_MEMORY:
		return "info";
	case SURVEY_KEY_SCAN:
	case SURVEY_OWN_KEY_SCAN:
		return "keys randomkey scan";
	case SURVEY_MONITOR:
		return "monitor";
	case SURVEY_PAUSE:
		return "client";
	case SURVEY_SAVE:
		return "bgrewriteaof bgsave save";
	case SURVEY_SCRIPTS:
		return script_question_destroys(question) ? "script" : "";
	case SURVEY_FUNCTIONS:
		return "function";
	default:
		return "";
	}
}

static bool
on_command(struct link *l, struct slice body)
{
	struct attachment *at = link_attachment(l);
	uint64_t dialect;

	if (!slice_take_u64(&body, &dialect) || dialect >= CONN_DIALECTS)
		return false;
	at->db = (uint16_t)resp_dialect_db((unsigned)dialect);
	at->op = (uint16_t)resp_acl_find(body);
	return true;
}

/* Whether this node's rules and names permit the command behind a survey. A sidecar before release
 * 0.5.0 names neither the command nor its database. */
static bool
permits_command(struct link *l, uint64_t topic, struct slice question)
{
	const struct user *user = link_user(l, link_actor(l));
	struct attachment *at = link_attachment(l);
	const struct acl_request request = {
	    .op = at->op, .db = at->db, .has_any_name = true, .has_any_argument = true};
	const bool is_scan = topic == SURVEY_KEY_SCAN || topic == SURVEY_OWN_KEY_SCAN;

	at->op = RESP_OP_NONE;
	if (request.op >= RESP_OP_FIRST)
		return !link_lacks_name(l, resp_row(request.op)->name) &&
		    (user == NULL || resp_acl_may_run_there(user, &request));
	if (is_scan && user_has_database_rules(user))
		return false;
	return !link_lacks_name(l, commands_of(topic, question));
}

static bool
screen_pause(struct link *l, const struct frame *frame, struct slice question)
{
	const struct user *user = link_user(l, link_actor(l));

	if (!actor_has(l, USER_ADMINISTER))
		return forbid(l, frame, "client pause");
	pause_note_question(question, user != NULL ? user->name : SLICE_LITERAL(""));
	return pass(l, frame);
}

static bool
screen_survey(struct link *l, const struct frame *frame)
{
	const struct settings *s = link_worker(l)->server->settings;
	struct slice question = frame->body;
	uint64_t topic, digest;

	if (!slice_take_u64(&question, &topic) || !slice_take_u64(&question, &digest))
		return false;
	if (!permits_command(l, topic, question))
		return forbid(l, frame, "a forbidden or renamed command");
	switch (topic) {
	case SURVEY_KEY_COUNTS:
		return actor_has(l, 0) ? pass(l, frame) : forbid(l, frame, "dbsize");
	case SURVEY_MEMORY:
		return actor_has(l, 0) ? pass(l, frame) : forbid(l, frame, "info");
	case SURVEY_KEY_SCAN:
	case SURVEY_OWN_KEY_SCAN:
		return actor_may_scan(l, (enum survey_id)topic, question) &&
			load_relaxed(&s->dump_enabled)
		    ? pass(l, frame)
		    : forbid(l, frame, "scan");
	case SURVEY_MONITOR:
		return actor_has(l, NEEDS_ADMINISTER_READ_WATCH) ? pass(l, frame)
								 : forbid(l, frame, "monitor");
	case SURVEY_MONITOR_LINES:
	case SURVEY_SPLIT_WRITE:
		return pass(l, frame);
	case SURVEY_PAUSE:
		return screen_pause(l, frame, question);
	case SURVEY_SAVE:
		return actor_has(l, USER_ADMINISTER) ? pass(l, frame) : forbid(l, frame, "save");
	case SURVEY_SCRIPTS:
		return actor_has(l, script_question_needs(question)) && load_relaxed(&s->scripts)
		    ? pass(l, frame)
		    : forbid(l, frame, "script");
	case SURVEY_FUNCTIONS:
		return function_question_needs(question) != 0 &&
			actor_has(l, function_question_needs(question)) && load_relaxed(&s->scripts)
		    ? pass(l, frame)
		    : forbid(l, frame, "function");
	default:
		return forbid(l, frame, "survey");
	}
}

/* Only what `stats cluster` shows. The other groups have keys and settings. */
static bool
screen_stats(struct link *l, const struct frame *frame)
{
	if (slice_is(frame->body, ADDRESS_BOOK_QUESTION))
		return pass(l, frame);
	if (frame->body.len == 0 && actor_has(l, 0))
		return pass(l, frame);
	reply_flags(l, frame->id, FORWARD_REFUSES | FORWARD_FORBIDDEN);
	return true;
}

/* A sidecar that searches has no epoch, and should not wait for a node without quorum. */
static bool
screen_topology(struct link *l, const struct frame *frame)
{
	if (frame->body.len > 0)
		return false;
	if (attached_has_quorum(link_worker(l)))
		return link_on_topology(l, frame);
	if (frame->epoch == 0)
		link_break(l, "this node has no quorum, and gives a sidecar no topology");
	return true;
}

static bool
screen_message(struct link *l, const struct frame *frame)
{
	if (frame->flags == SIDECAR_USERS) {
		grant_revoke(l); /* the copies were granted to the previous passwords */
		return link_on_users(l, frame);
	}
	if (frame->flags == SIDECAR_HIGH_DATABASE)
		return high_databases_on_use(l, frame);
	if (frame->flags == SIDECAR_COMMAND)
		return on_command(l, frame->body);
	if (frame->flags == SIDECAR_PAUSED) {
		link_attachment(l)->pause_confirmed = frame->id;
		return true;
	}
	if (frame->flags == SIDECAR_AS)
		return link_on_actor(l, frame);
	return frame->flags <= SIDECAR_FEED_END && agent_on_frame(l, frame);
}

static link_handler *const screens[FRAME_TYPES] = {
    [FRAME_PING] = link_on_ping,
    [FRAME_COMMAND] = screen_command,
    [FRAME_KEYS] = screen_keys,
    [FRAME_STREAM_BEGIN] = pass,
    [FRAME_STREAM_DATA] = pass,
    [FRAME_STREAM_END] = pass,
    [FRAME_WAIT] = pass,
    [FRAME_TOPOLOGY] = screen_topology,
    [FRAME_STATS] = screen_stats,
    [FRAME_CREDIT] = pass,
    [FRAME_SURVEY] = screen_survey,
    [FRAME_TXN] = pass,
    [FRAME_WAKE] = pass,
    [FRAME_NEAR] = pass,
    [FRAME_TRACKING] = pass,
    [FRAME_SIDECAR] = screen_message,
    [FRAME_USERS] = pass,
};

bool
screen_frame(struct link *l, const struct frame *frame)
{
	ASSERT(link_role(l) == HANDSHAKE_SIDECAR && !link_outgoing(l));
	if (unlikely(user_list_is_outdated(link_worker(l)->users))) {
		link_break(l, "this node's users are not current");
		return true;
	}
	if (screens[frame->type] != NULL && screens[frame->type](l, frame))
		return true;
	(void)add_relaxed(&link_worker(l)->cluster->cluster->sidecars.violations, 1);
	return false;
}
