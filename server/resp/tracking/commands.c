/* server/resp/tracking/commands.c: CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. */
#include <stdlib.h>

#include "auth/selector.h"
#include "base/key_name.h"
#include "base/log.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"
#include "server/resp/tracking/impl.h"
#include "server/settings/settings.h"

#define OPT_MODES (TRACKING_OPTIN | TRACKING_OPTOUT)

#define NO_RECIPIENT "ERR The client ID you want redirect to does not exist"

#define BEFORE_DISABLING                                                                           \
	" before disabling tracking for this client, and then re-enabling it with a different mode."

/* In a cluster, CLIENT TRACKING may wait twice: to find its recipient, and until all nodes have its
 * prefixes. */
struct request {
	struct conn_report report; /* the first member */
	enum { REQUEST_SEARCHES, REQUEST_IS_READY, REQUEST_IS_APPLIED } stage;
	struct call_round roll;
	uint8_t flags;
	bool turns_off, redirects;
	struct recipient recipient;
	struct buffer prefixes;
};

static size_t
length_of(struct slice list)
{
	struct slice one;
	size_t n = 0;

	while (slice_take_counted(&list, &one))
		n++;
	return n;
}

static struct slice
prefixes_of(const struct conn *c)
{
	return c->session->tracker != NULL ? buffer_bytes(&c->session->tracker->prefixes)
					   : SLICE_LITERAL("");
}

/* A sentinel accepts the options, but tracks nothing. So it needs no permission and no other node. */
static bool
is_sentinel(const struct conn *c)
{
	return c->session->port == PORT_SENTINEL;
}

static bool
refuse(struct conn *c, const char *error)
{
	resp_error(c, "%s", error);
	return false;
}

/* ---------------------------------------------------------------- checks; false after an error */

static bool
parse_redirect(const struct resp_call *call, uint32_t i, struct request *r)
{
	int64_t id;

	if (r->redirects)
		return refuse(
		    call->conn, "ERR A client can only redirect to a single other client");
	if (!resp_integer_arg(call, i, &id))
		return false;
	r->redirects = true;
	r->recipient.id = (uint64_t)id;
	return true;
}

static bool
parse_options(const struct resp_call *call, struct request *r)
{
	for (uint32_t i = 3; i < call->argc; i++) {
		const struct slice word = call->argv[i];

		if (resp_word_is(word, "bcast"))
			r->flags |= TRACKING_BCAST;
		else if (resp_word_is(word, "optin"))
			r->flags |= TRACKING_OPTIN;
		else if (resp_word_is(word, "optout"))
			r->flags |= TRACKING_OPTOUT;
		else if (resp_word_is(word, "noloop"))
			r->flags |= TRACKING_NOLOOP;
		else if (resp_word_is(word, "prefix") && i + 1 < call->argc)
			buffer_append_counted(&r->prefixes, call->argv[++i]);
		else if (!resp_word_is(word, "redirect") || i + 1 == call->argc)
			return refuse(call->conn, RESP_SYNTAX_ERROR);
		else if (!parse_redirect(call, ++i, r))
			return false;
	}
	r->turns_off = resp_word_is(call->argv[2], "off");
	return r->turns_off || resp_word_is(call->argv[2], "on") ||
	    refuse(call->conn, RESP_SYNTAX_ERROR);
}

static bool
check_modes(struct conn *c, const struct request *r)
{
	const unsigned present = c->session->tracking, wanted = r->flags;

	if (!(wanted & TRACKING_BCAST) && r->prefixes.len > 0)
		return refuse(c, "ERR PREFIX option requires BCAST mode to be enabled");
	if (present != 0 && ((present ^ wanted) & TRACKING_BCAST))
		return refuse(c, "ERR You can't switch BCAST mode on/off" BEFORE_DISABLING);
	if ((wanted & TRACKING_BCAST) && (wanted & OPT_MODES))
		return refuse(c, "ERR OPTIN and OPTOUT are not compatible with BCAST");
	if ((wanted & OPT_MODES) == OPT_MODES)
		return refuse(c, "ERR You can't specify both OPTIN mode and OPTOUT mode");
	if (((wanted | present) & OPT_MODES) == OPT_MODES)
		return refuse(c, "ERR You can't switch OPTIN/OPTOUT mode" BEFORE_DISABLING);
	return true;
}

static bool
check_overlap(struct conn *c, struct slice prefix, struct slice others, const char *which)
{
	struct slice other;

	while (slice_take_counted(&others, &other))
		if (slice_begins_with(prefix, other) || slice_begins_with(other, prefix)) {
			resp_error(c,
			    "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single "
			    "client must not overlap.",
			    resp_shown(prefix), prefix.ptr, which, resp_shown(other), other.ptr);
			return false;
		}
	return true;
}

static bool
check_prefix(struct conn *c, struct slice prefix)
{
	const struct user *user = conn_user(c);

	if (!is_sentinel(c) && user != NULL &&
	    !user_reaches_key(user, prefix, true, KEY_ACCESS_READ)) {
		authorize_note_refusal(c, resp_row(OP_RESP_CLIENT_TRACKING)->name, prefix);
		return refuse(c, "NOPERM No permissions to access a key");
	}
	if (prefix.len > KEY_HEAD_MAX) {
		resp_error(c, "ERR prefix is longer than %u bytes", KEY_HEAD_MAX);
		return false;
	}
	return is_sentinel(c) ||
	    load_relaxed(&c->worker->server->client_tracking.prefixes) < PREFIXES_OF_NODE_MAX ||
	    broadcast_has(tracking_worker_of(c->worker), prefix) ||
	    refuse(c, "ERR too many different prefixes are tracked");
}

static bool
check_bcast(struct conn *c)
{
	static bool has_warned;
	const struct settings *s = c->worker->server->settings;

	if (is_sentinel(c))
		return true;
	if (!load_relaxed(&s->tracking_bcast))
		return refuse(c, "ERR BCAST is disabled by --no-bcast");
	if (!broadcast_is_permitted(c)) {
		authorize_note_refusal(
		    c, resp_row(OP_RESP_CLIENT_TRACKING)->name, SLICE_LITERAL(""));
		return refuse(c, "NOPERM this user may not track with BCAST");
	}
	if ((!load_relaxed(&s->dump_enabled) || !load_relaxed(&s->watch_enabled)) &&
	    !__atomic_exchange_n(&has_warned, true, __ATOMIC_RELAXED))
		log_warn(
		    "a client learns the names of written keys with CLIENT TRACKING BCAST, which -X and -W do not prevent. Use --no-bcast to refuse it");
	return true;
}

/* BCAST without PREFIX adds the empty prefix, which may overlap others. */
static bool
add_empty_prefix(struct conn *c, struct request *r)
{
	struct slice present = prefixes_of(c), prefix;

	while (slice_take_counted(&present, &prefix))
		if (prefix.len == 0)
			return true;
	buffer_append_counted(&r->prefixes, SLICE_LITERAL(""));
	return check_prefix(c, SLICE_LITERAL(""));
}

static bool
check_prefixes(struct conn *c, struct request *r)
{
	struct slice rest = buffer_bytes(&r->prefixes), prefix;

	if (rest.len == 0 && !add_empty_prefix(c, r))
		return false;
	if (length_of(prefixes_of(c)) + length_of(buffer_bytes(&r->prefixes)) >
	    PREFIXES_OF_CLIENT_MAX) {
		resp_error(c, "ERR a client can track at most %u prefixes", PREFIXES_OF_CLIENT_MAX);
		return false;
	}
	while (slice_take_counted(&rest, &prefix))
		if (!check_prefix(c, prefix) ||
		    !check_overlap(c, prefix, prefixes_of(c), "an existing") ||
		    !check_overlap(c, prefix, rest, "another provided"))
			return false;
	return true;
}

/* ---------------------------------------------------------------- CLIENT TRACKING */

static bool
apply(struct conn *c, struct request *r)
{
	if (r->turns_off) {
		if (c->session->tracker != NULL)
			tracking_turn_off(c);
		return true;
	}
	if (!check_modes(c, r) ||
	    ((r->flags & TRACKING_BCAST) && (!check_bcast(c) || !check_prefixes(c, r))))
		return false;
	if (!r->prefixes.failed &&
	    (is_sentinel(c) ? tracker_keep_options : tracker_turn_on)(
		c, r->flags, r->recipient, buffer_bytes(&r->prefixes)))
		return true;
	resp_memory_error(c);
	return false;
}

/* An id that two nodes have is refused too. */
static bool
take_recipient(struct conn *c, struct request *r)
{
	const unsigned here = recipient_find(c->worker->server, &r->recipient);
	const unsigned elsewhere = roll_call_result(&r->roll, &r->recipient);

	call_round_fini(&r->roll);
	r->stage = REQUEST_IS_READY;
	return here + elsewhere == 1 || refuse(c, NO_RECIPIENT);
}

static enum report_result
request_more(struct conn *c, struct conn_report *report)
{
	struct request *r = (struct request *)report;

	if (r->stage == REQUEST_SEARCHES) {
		if (r->roll.open > 0)
			return REPORT_PAUSE;
		if (!take_recipient(c, r))
			return REPORT_DONE;
	}
	if (r->stage == REQUEST_IS_READY) {
		if (!apply(c, r))
			return REPORT_DONE;
		r->stage = REQUEST_IS_APPLIED;
		if ((c->session->tracking & TRACKING_BCAST) && !roll_call_begin(&r->roll, c, 0))
			return REPORT_CLOSE;
	}
	if (r->roll.open > 0)
		return REPORT_PAUSE;
	resp_ok(c);
	return REPORT_DONE;
}

static void
request_free(struct conn_report *report)
{
	struct request *r = (struct request *)report;

	call_round_fini(&r->roll);
	buffer_fini(&r->prefixes);
	free(r);
}

static void
answer_as_sentinel(struct conn *c, struct request *r)
{
	if (r->redirects && !recipient_is_at_sentinel(c->worker->server, r->recipient.id))
		resp_error(c, NO_RECIPIENT);
	else if (apply(c, r))
		resp_ok(c);
}

void
resp_exec_client_tracking(const struct resp_call *call)
{
	struct request *r = malloc(sizeof(*r));
	struct conn *c = call->conn;

	if (r == NULL) {
		resp_memory_error(c);
		return;
	}
	*r = (struct request){
	    .report = {.more = request_more, .free = request_free}, .flags = TRACKING_ON};
	if (!resp_has_few_arguments(call) || !parse_options(call, r)) {
		request_free(&r->report);
	} else if (is_sentinel(c)) {
		answer_as_sentinel(c, r);
		request_free(&r->report);
	} else if (r->redirects && !roll_call_begin(&r->roll, c, r->recipient.id)) {
		request_free(&r->report);
		resp_memory_error(c);
	} else {
		r->stage = r->redirects ? REQUEST_SEARCHES : REQUEST_IS_READY;
		report_begin(c, &r->report);
	}
}

/* ---------------------------------------------------------------- the others */

/* Within EXEC, tracking_note has applied it. */
void
resp_exec_client_caching(const struct resp_call *call)
{
	const bool yes = resp_word_is(call->argv[2], "yes");
	struct resp_session *s = call->session;

	if (s->tracking == 0) {
		resp_error(call->conn,
		    "ERR CLIENT CACHING can be called only when the client is in tracking mode with "
		    "OPTIN or OPTOUT mode enabled");
	} else if (!yes && !resp_word_is(call->argv[2], "no")) {
		resp_syntax_error(call->conn);
	} else if (!(s->tracking & (yes ? TRACKING_OPTIN : TRACKING_OPTOUT))) {
		resp_error(call->conn,
		    "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
		    yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
	} else {
		s->tracker->caching = !s->is_amid_reply;
		resp_ok(call->conn);
	}
}

void
resp_exec_client_getredir(const struct resp_call *call)
{
	resp_integer(call->conn, resp_redirect_of(call->session));
}

static void
write_flags(struct conn *c)
{
	const unsigned flags = c->session->tracking;
	const char *words[5] = {flags != 0 ? "on" : "off"};
	size_t n = 1;

	if (flags & TRACKING_BCAST)
		words[n++] = "bcast";
	else if (flags & OPT_MODES)
		words[n++] = flags & TRACKING_OPTIN ? "optin" : "optout";
	if ((flags & OPT_MODES) && c->session->tracker->caching)
		words[n++] = flags & TRACKING_OPTIN ? "caching-yes" : "caching-no";
	if (flags & TRACKING_NOLOOP)
		words[n++] = "noloop";
	if (flags & TRACKING_BROKEN)
		words[n++] = "broken_redirect";
	resp_set(c, n);
	for (size_t i = 0; i < n; i++)
		resp_bulk_string(c, words[i]);
}

void
resp_exec_client_trackinginfo(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct slice prefixes = prefixes_of(c), prefix;

	resp_map(c, 3);
	resp_bulk_string(c, "flags");
	write_flags(c);
	resp_bulk_string(c, "redirect");
	resp_integer(c, resp_redirect_of(c->session));
	resp_bulk_string(c, "prefixes");
	resp_array(c, length_of(prefixes));
	while (slice_take_counted(&prefixes, &prefix))
		resp_bulk(c, prefix);
}
