/* server/http/access.c: who may ask for what.
 *
 *	--http-token     everything under /v1 takes a token
 *	--users          a user, by HTTP's Basic authentication or a certificate, may do what it may do on the port of the cache; without
 *	                 either the line for anybody holds. With --http-token, too, one of both is enough
 *	without          clients of the cache need no password: who reaches the port reads and writes as on the port of the cache;
 *	                 with -Y or -S nobody does. The administration's paths answer on this machine only
 *
 * A request without credentials must also pass the checks of origin.h.
 */
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <stdlib.h>
#include <string.h>

#include "auth/audit.h"
#include "auth/audited_keys.h"
#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/core/logins.h"
#include "server/core/protected.h"
#include "server/core/server.h"
#include "server/http/basic.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/inside.h"
#include "server/http/origin.h"
#include "server/http/reply.h"
#include "server/http/tokens.h"
#include "server/settings/settings.h"
#include "server/tls/tls.h"

static const char *
authorization(struct evhttp_request *request)
{
	return evhttp_find_header(evhttp_request_get_input_headers(request), "Authorization");
}

/* Whether REQUEST has a token that is right. */
static bool
has_token(struct http_site *site, struct evhttp_request *request)
{
	static const char bearer[] = "Bearer ";
	const char *given = authorization(request);

	if (given == NULL || strncasecmp(given, bearer, sizeof(bearer) - 1) != 0)
		return false;
	given += sizeof(bearer) - 1;
	return tokens_has(site->tokens, slice_of_string(given + strspn(given, " ")));
}

static bool
refuse(struct evhttp_request *request, const char *why)
{
	reply_error(request, REPLY_FORBIDDEN, "%s", why);
	return false;
}

/* Returns why REQUEST, which has no credentials, is refused; NULL if it is not. */
static const char *
anonymous_refusal(const struct http_site *site, struct evhttp_request *request, enum access access)
{
	if (origin_is_denied(request, site->server))
		return PROTECTED_ERROR;
	if (access == ACCESS_ADMIN && !origin_is_local(request))
		return "without --http-token or a user login, this route accepts only local requests to a local address";
	if (origin_is_rebound(request, site->server->settings->http_hosts))
		return "unknown name in the Host header; use localhost or an IP address, or add the name to --http-hosts";
	return NULL;
}

/* ---------------------------------------------------------------- users */

static bool
has_users(const struct http_site *site)
{
	return settings_have_users(site->server->settings) ||
	    logins_have_list(site->server->logins);
}

/* Returns the user of clients without credentials, or NULL. A command that changes the users must not
 * lift the need for a token. */
static const struct user *
anonymous_user(const struct http_site *site, const struct users *users)
{
	if (site->server->local_users != NULL && site->tokens != NULL &&
	    !logins_began_with_anybody(site->server->logins))
		return NULL;
	return users_anybody(users);
}

/* Returns the user that the client's certificate names, or NULL. */
static const struct user *
certificate_user(const struct users *users, struct evhttp_request *request)
{
	struct bufferevent *io =
	    evhttp_connection_get_bufferevent(evhttp_request_get_connection(request));
	const SSL *ssl = bufferevent_openssl_get_ssl(io);
	char text[2 * USER_TEXT_MAX + 2];
	const struct slice name =
	    ssl != NULL ? tls_client_name(ssl, text, sizeof(text)) : slice_of("", 0);
	const struct user *user = name.len > 0 && !users->is_acl ? users_find(users, name) : NULL;

	return user != NULL && !user->is_disabled ? user : NULL;
}

/* Returns the groups that a user needs for REQUEST. */
static unsigned
groups_of(struct evhttp_request *request, enum access access, const char *rest)
{
	const struct command stats = {.op = OP_STATS, .rest = slice_of_string(rest)};

	switch (access) {
	case ACCESS_ITEM:
		return command_rows[items_command(request)].permission;
	case ACCESS_PREFIX:
		return command_rows[OP_REST_FLUSH_PREFIX].permission;
	case ACCESS_STATS:
		return command_groups(&stats);
	case ACCESS_KEYS:
		return USER_DUMP;
	case ACCESS_ADMIN:
		return USER_ADMINISTER;
	default:
		return 0;
	}
}

/* Whether USER has PERMISSIONS and may use KEY, which is written as in a URI, or NULL. */
static bool
is_permitted(const struct user *user, unsigned permissions, const char *key)
{
	size_t len = 0;
	char *decoded = evhttp_uridecode(key != NULL ? key : "", 0, &len);
	const struct slice name = {decoded, len};
	const struct demand demand = demand_of_key(permissions, key != NULL ? &name : NULL);
	const bool permitted =
	    decoded != NULL && authorize_user(user, demand).kind == AUTH_PERMITTED;

	free(decoded);
	return permitted;
}

void
access_client(struct evhttp_request *request, char from[ACCESS_CLIENT_MAX])
{
	char *address = NULL;
	ev_uint16_t port = 0;

	evhttp_connection_get_peer(evhttp_request_get_connection(request), &address, &port);
	(void)snprintf(
	    from, ACCESS_CLIENT_MAX, "http:%s:%u", address != NULL ? address : "?", port);
}

/* Logs only the path: the rest of a URI may contain a password or a token. */
static void
note(const struct http_site *site, struct evhttp_request *request, struct slice user, bool refused)
{
	char from[ACCESS_CLIENT_MAX];

	access_client(request, from);
	audit(refused ? LOG_LEVEL_WARN : audit_level(site->server), user, from, "%s%s",
	    evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request)), refused ? " refused" : "");
}

static void
note_flush(struct evhttp_request *request, struct slice user)
{
	char from[ACCESS_CLIENT_MAX];

	access_client(request, from);
	audit_flush(user, from, evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request)), true);
}

static const char *
method_name(struct evhttp_request *request)
{
	switch (evhttp_request_get_command(request)) {
	case EVHTTP_REQ_PUT:
		return "PUT";
	case EVHTTP_REQ_DELETE:
		return "DELETE";
	case EVHTTP_REQ_HEAD:
		return "HEAD";
	default:
		return "GET";
	}
}

/* Logs the access and returns true if --audit-keys selects KEY, which is written as in a URI. */
static bool
note_item(const struct http_site *site, struct evhttp_request *request, struct slice user,
    const char *key, bool refused)
{
	struct audited_keys *audited = site->server->audited;
	char from[ACCESS_CLIENT_MAX];
	size_t len = 0;
	char *decoded = audited != NULL ? evhttp_uridecode(key, 0, &len) : NULL;
	const struct key_access access = {
	    user, from, method_name(request), slice_of(decoded, len), refused};
	const bool selected =
	    decoded != NULL && len <= PROTO_KEY_MAX && audited_keys_match(audited, access.key);

	if (selected) {
		access_client(request, from);
		audited_keys_log(audited, &access);
	}
	free(decoded);
	return selected;
}

/* Audits a REQUEST that is allowed. Returns true. */
static bool
admit(struct http_site *site, struct evhttp_request *request, struct slice user, enum access access,
    const char *rest)
{
	if (access == ACCESS_PREFIX && !site->server->settings->sidecar)
		site->user = inside_user_of(user);
	if (access == ACCESS_PREFIX && load_relaxed(&site->server->settings->flush_enabled))
		note_flush(request, user);
	else if (access == ACCESS_ADMIN || access == ACCESS_PREFIX)
		note(site, request, user, false);
	else if (access == ACCESS_ITEM)
		(void)note_item(site, request, user, rest, false);
	return true;
}

/* The name in the header GIVEN is logged only if it is a user's: it may be a password or a token. */
static void
note_failed_login(const struct http_site *site, struct evhttp_request *request, const char *given)
{
	const struct user_list *list = logins_take(site->server->logins);
	struct basic_login c;
	const struct user *user =
	    basic_parse(&c, slice_of_string(given)) ? users_find(&list->users, c.name) : NULL;
	char from[ACCESS_CLIENT_MAX];

	access_client(request, from);
	audit_failed_login(from, user != NULL ? user->name : SLICE_LITERAL(""));
	logins_release(site->server->logins, &list);
}

/* Says by what a client may log in. A browser would then ask its reader for a name and a password; the page does so itself, and says so by the
 * header X-Requested-With. It gets a scheme that browsers do not know. */
static void
invite(const struct http_site *site, struct evhttp_request *request)
{
	const bool by_page = evhttp_find_header(evhttp_request_get_input_headers(request),
				 "X-Requested-With") != NULL;

	reply_header(request, "WWW-Authenticate",
	    by_page ? "Page-Basic" : "Basic realm=\"ringcache\", charset=\"UTF-8\"");
	if (site->tokens != NULL)
		reply_header(request, "WWW-Authenticate", "Bearer");
}

/* Who has not tried to log in is in no line of audit. */
static void
refuse_login(const struct http_site *site, struct evhttp_request *request)
{
	const char *given = authorization(request);

	if (given != NULL)
		note_failed_login(site, request, given);
	invite(site, request);
	reply_error(
	    request, REPLY_UNAUTHORIZED, "authentication required: send a user name and password");
}

/* A right password is now in the cache, so the request begins anew. */
static void
on_login(struct http_site *site, struct evhttp_request *request, bool right)
{
	if (right)
		answer_request(site, request);
	else
		refuse_login(site, request);
}

/* Answers REQUEST, which USER may not make: for want of the groups MISSING, or where those are none, because of the key. */
static void
refuse_user(const struct http_site *site, struct evhttp_request *request, const struct user *user,
    unsigned missing)
{
	/* Who has no name yet may have one. */
	if (slice_is(user->name, USER_ANYBODY)) {
		refuse_login(site, request);
		return;
	}
	invite(site, request);
	if (missing != 0)
		reply_error(request, REPLY_FORBIDDEN,
		    "permission denied: user %.*s lacks the %s permission", (int)user->name.len,
		    user->name.ptr, user_group_name(missing));
	else
		reply_error(request, REPLY_FORBIDDEN,
		    "permission denied: user %.*s may not access this key", (int)user->name.len,
		    user->name.ptr);
}

/* Whether USER, who has sent REQUEST, may do what it asks for; NULL: nobody. */
static bool
user_may(struct http_site *site, struct evhttp_request *request, const struct user *user,
    enum access access, const char *rest)
{
	const char *refusal;
	unsigned needs;

	if (user == NULL) {
		refuse_login(site, request);
		return false;
	}
	needs = groups_of(request, access, rest);
	if ((access != ACCESS_COMMANDS && !user_shares(user, needs != 0 ? needs : USER_INFO)) ||
	    !is_permitted(
		user, needs, access == ACCESS_ITEM || access == ACCESS_PREFIX ? rest : NULL)) {
		if (access != ACCESS_ITEM || !note_item(site, request, user->name, rest, true))
			note(site, request, user->name, true);
		refuse_user(site, request, user,
		    needs & ~(user->rules.len > 0 ? user->shared : user->groups));
		return false;
	}
	refusal =
	    slice_is(user->name, USER_ANYBODY) ? anonymous_refusal(site, request, access) : NULL;
	if (refusal != NULL) {
		invite(site, request);
		return refuse(request, refusal);
	}
	if (site->server->settings->sidecar)
		site->user = inside_user_of(user->name);
	if (access == ACCESS_KEYS)
		site->clients_view = clients_view_of(site->server, user);
	if (access == ACCESS_COMMANDS)
		site->client = inside_browser_of(user->name);
	return admit(site, request, user->name, access, rest);
}

/* Sets *USER to the sender of REQUEST: by its password, else by its certificate, else the user "*"
 * or NULL. With LOGIN_NEW the password is being hashed, and CHECKED is called later. */
static enum login_answer
identify(struct http_site *site, struct evhttp_request *request, const struct user_list *list,
    exchange_checked *checked, const struct user **user)
{
	struct basic_login c;
	enum login_answer answer;

	if (authorization(request) == NULL) {
		if ((*user = certificate_user(&list->users, request)) == NULL)
			*user = anonymous_user(site, &list->users);
		return LOGIN_RIGHT;
	}
	if (!basic_parse(&c, slice_of_string(authorization(request))))
		return LOGIN_WRONG;
	answer = logins_recall(site->server->logins, list, c.name, c.password, user);
	if (answer == LOGIN_NEW)
		exchange_log_in(site, request, c.name, c.password, checked);
	/* Any password is right for this user, so it must not open more than none does. */
	if (answer == LOGIN_RIGHT && site->server->local_users != NULL &&
	    slice_is(c.name, USER_DEFAULT) && users_anybody(&list->users) != NULL)
		*user = anonymous_user(site, &list->users);
	return answer;
}

/* ---------------------------------------------------------------- all of them */

static bool
users_allow(
    struct http_site *site, struct evhttp_request *request, enum access access, const char *rest)
{
	const struct user_list *list = logins_take(site->server->logins);
	const struct user *user = NULL;
	const enum login_answer answer = identify(site, request, list, on_login, &user);
	const bool allowed = answer != LOGIN_NEW &&
	    user_may(site, request, answer == LOGIN_RIGHT ? user : NULL, access, rest);

	logins_release(site->server->logins, &list);
	return allowed;
}

/* A kept-alive connection may be older than the CRL that lists its certificate. */
static bool
is_revoked(const struct http_site *site, struct evhttp_request *request)
{
	const SSL *ssl = bufferevent_openssl_get_ssl(
	    evhttp_connection_get_bufferevent(evhttp_request_get_connection(request)));
	uint32_t checked = 0;

	return ssl != NULL && tls_is_revoked(site->server->tls, ssl, &checked);
}

/* Returns false. A request that has tried no credentials is not audited. */
static bool
refuse_token(struct evhttp_request *request)
{
	char from[ACCESS_CLIENT_MAX];

	access_client(request, from);
	if (authorization(request) != NULL)
		audit(LOG_LEVEL_WARN, SLICE_LITERAL(""), from, "token refused");
	reply_header(request, "WWW-Authenticate", "Bearer");
	reply_error(request, REPLY_UNAUTHORIZED,
	    "authentication required: send the header Authorization: Bearer TOKEN");
	return false;
}

bool
access_allows(
    struct http_site *site, struct evhttp_request *request, enum access access, const char *rest)
{
	const char *refusal;

	ASSERT(access <= ACCESS_ADMIN);
	site->user = NULL;
	site->client = NULL;
	site->clients_view = clients_view_of(site->server, NULL);
	if (access == ACCESS_ALL)
		return true;
	if (is_revoked(site, request))
		return refuse(request, "the client certificate is revoked");
	if (origin_is_other_site(request))
		return refuse(request, "cross-origin requests are not allowed");
	if (!logins_are_current(site->server->logins)) {
		reply_error(request, HTTP_SERVUNAVAIL, LOGINS_NOT_CURRENT);
		return false;
	}
	if (site->tokens != NULL && has_token(site, request)) {
		site->client = &inside_browser_with_token;
		return admit(site, request, SLICE_LITERAL("(token)"), access, rest);
	}
	if (has_users(site))
		return users_allow(site, request, access, rest);
	if (site->tokens != NULL)
		return refuse_token(request);
	if (site->server->auth_required)
		return refuse(request,
		    "this server requires passwords (-Y or -S); start it with --http-token to use this route");
	refusal = anonymous_refusal(site, request, access);
	if (refusal != NULL)
		return refuse(request, refusal);
	site->client = &inside_browser_without_login;
	return admit(site, request, SLICE_LITERAL(""), access, rest);
}

/* Whether a local client can use /v1/admin without credentials. */
static bool
trusts_local_clients(const struct http_site *site)
{
	const struct user_list *list;
	const struct user *anybody;
	bool trusts;

	if (!has_users(site))
		return site->tokens == NULL && !site->server->auth_required;
	list = logins_take_latest(site->server->logins);
	anybody = anonymous_user(site, &list->users);
	trusts = anybody != NULL && user_shares(anybody, USER_ADMINISTER);
	logins_release(site->server->logins, &list);
	return trusts;
}

void
access_warn_of_proxies(const struct http_site *site)
{
	if (trusts_local_clients(site))
		log_warn(
		    "--http accepts /v1/admin requests from this machine without credentials. Behind a reverse "
		    "proxy, every visitor may count as local: require --http-token or a login there");
}

/* ---------------------------------------------------------------- routes that need no login */

static void
on_optional_login(struct http_site *site, struct evhttp_request *request, bool right)
{
	if (!right)
		(void)evhttp_remove_header(
		    evhttp_request_get_input_headers(request), "Authorization");
	answer_request(site, request);
}

static enum key_listing
listing_by(struct http_site *site, struct evhttp_request *request, const struct user_list *list)
{
	const struct user *user = NULL;
	const enum login_answer answer = identify(site, request, list, on_optional_login, &user);
	struct basic_login c;

	if (answer == LOGIN_NEW)
		return KEYS_UNDECIDED;
	if (answer == LOGIN_WRONG) {
		if (basic_parse(&c, slice_of_string(authorization(request))))
			note_failed_login(site, request, authorization(request));
		user = users_anybody(&list->users);
	}
	return user != NULL && user_shares(user, USER_DUMP) ? KEYS_SHOWN : KEYS_HIDDEN;
}

enum key_listing
access_key_listing(struct http_site *site, struct evhttp_request *request)
{
	const struct user_list *list;
	enum key_listing listing;

	if (!site->server->auth_required && !has_users(site))
		return KEYS_SHOWN;
	if (site->tokens != NULL && has_token(site, request))
		return KEYS_SHOWN;
	if (!has_users(site) || is_revoked(site, request))
		return KEYS_HIDDEN;
	list = logins_take(site->server->logins);
	listing = listing_by(site, request, list);
	logins_release(site->server->logins, &list);
	return listing;
}
