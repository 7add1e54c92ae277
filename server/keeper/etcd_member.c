/* server/keeper/etcd_member.c: see etcd_member.h. */
#include "server/keeper/etcd_member.h"

#include <event2/event.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/core/lease.h"
#include "server/keeper/etcd_json.h"

#define TROUBLE_MAX 400

/* How long each step may take until an address is ready. */
static const struct timeval PATIENCE = {2, 0};

static const char CLOSES[] = "closes the connection after every response";

static void connect_next(struct etcd_member *m);

/* ---------------------------------------------------------------- troubles */

/* PATIENT: a person has to mend it. */
static void
fail(struct etcd_member *m, const char *trouble, bool patient)
{
	etcd_member_close(m);
	m->failed(m, trouble, patient);
}

/* The address that was tried does not answer: takes the next one. */
static void
next_or_fail(struct etcd_member *m, const char *trouble, bool patient)
{
	etcd_http_free(&m->http);
	if (m->tried < m->addresses.count)
		connect_next(m);
	else
		fail(m, trouble, patient);
}

/* Has the member fail from the event loop, for a reason on this side. */
static void
refuse_soon(struct etcd_member *m, const char *why)
{
	ASSERT(why[0] != '\0' && m->state != MEMBER_CLOSED);
	(void)snprintf(m->refused, sizeof(m->refused), "%s", why);
	event_active(m->patience, 0, 0);
}

static void
on_impatient(evutil_socket_t fd, short what, void *member)
{
	struct etcd_member *m = member;
	char refused[sizeof(m->refused)];

	(void)fd;
	(void)what;
	memcpy(refused, m->refused, sizeof(refused));
	if (refused[0] != '\0')
		fail(m, refused, true);
	else if (m->state == MEMBER_RESOLVING)
		fail(m, "cannot be resolved: no DNS server responded", false);
	else
		next_or_fail(m, "is not responding", false);
}

/* ---------------------------------------------------------------- logging in */

static void
be_ready(struct etcd_member *m)
{
	ASSERT(m->state == MEMBER_GREETING || m->state == MEMBER_LOGIN);
	(void)event_del(m->patience);
	m->state = MEMBER_READY;
	m->opened(m);
}

static void
ask_for_token(struct etcd_member *m)
{
	char error[ETCD_ERROR_MAX], *body = etcd_login_request(m->access->login.file, error);

	ASSERT(m->state == MEMBER_GREETING || m->state == MEMBER_READY);
	m->state = MEMBER_LOGIN;
	(void)event_add(m->patience, &PATIENCE);
	if (body == NULL) {
		refuse_soon(m, error);
		return;
	}
	etcd_http_post(m->http, "/v3/auth/authenticate", "", slice_of_string(body));
	OPENSSL_cleanse(body, strlen(body));
	free(body);
}

static void
take_token(struct etcd_member *m, const struct etcd_reply *reply)
{
	char trouble[TROUBLE_MAX];
	enum etcd_error error;

	ASSERT(m->state == MEMBER_LOGIN);
	if (reply->closed) {
		fail(m, reply->status == 0 ? reply->trouble : CLOSES, false);
		return;
	}
	if (reply->status == 200 && etcd_login_take(&m->access->login, reply->body)) {
		be_ready(m);
		return;
	}
	error = etcd_json_error(reply->body, trouble, sizeof(trouble));
	if (error == ETCD_ERROR_NO_USERS)
		be_ready(m);
	else
		fail(m,
		    error == ETCD_ERROR_NONE ? "returned an invalid authentication token" : trouble,
		    error == ETCD_ERROR_PASSWORD);
}

/* ---------------------------------------------------------------- opening */

/* Tells what an endpoint is that answers like no etcd. */
static void
tell_stranger(const struct etcd_reply *reply, char *text, size_t size)
{
	const char *place = reply->place;

	if (reply->body.len > 0 && memmem(reply->body.ptr, reply->body.len, "HTTPS", 5) != NULL)
		(void)snprintf(text, size, "uses TLS; use an https:// URL");
	else if (reply->status == 404)
		(void)snprintf(text, size,
		    "is not etcd 3.4 or later, or has enable-grpc-gateway turned off (HTTP status 404)");
	else
		(void)snprintf(text, size, "is not etcd 3.4 or later (HTTP status %d%s%s)",
		    reply->status, place != NULL ? ", redirect to " : "",
		    place != NULL ? place : "");
}

/* Takes the answer to the question how the member does. An etcd may refuse that to strangers. */
static void
take_status(struct etcd_member *m, const struct etcd_reply *reply)
{
	bool leader = true, known = reply->status == 200 && etcd_json_status(reply->body, &leader);
	char trouble[TROUBLE_MAX];

	if (!known && etcd_json_error(reply->body, trouble, sizeof(trouble)) == ETCD_ERROR_NONE) {
		tell_stranger(reply, trouble, sizeof(trouble));
		fail(m, trouble, true);
	} else if (!leader) {
		fail(m, "has no leader", false);
	} else if (reply->closed) {
		fail(m, CLOSES, true);
	} else if (m->access->login.file != NULL && m->access->login.token[0] == '\0') {
		ask_for_token(m);
	} else {
		be_ready(m);
	}
}

static void
take_answer(struct etcd_member *m, const struct etcd_reply *reply)
{
	ASSERT(m->state == MEMBER_ASKED);
	m->state = MEMBER_READY;
	if (reply->closed)
		etcd_member_close(m);
	m->replied(m, reply);
}

static void
on_reply(void *member, const struct etcd_reply *reply)
{
	struct etcd_member *m = member;

	if (m->state == MEMBER_READY)
		etcd_member_close(m); /* it was idle: the next request opens it again */
	else if (m->state == MEMBER_GREETING && reply->status == 0)
		next_or_fail(m, reply->trouble, reply->patient);
	else if (m->state == MEMBER_GREETING)
		take_status(m, reply);
	else if (reply->status == 0)
		fail(m, reply->trouble, reply->patient);
	else if (m->state == MEMBER_LOGIN)
		take_token(m, reply);
	else
		take_answer(m, reply);
}

/* Connects to the next address; what fails is told by the event loop. */
static void
connect_next(struct etcd_member *m)
{
	char error[ETCD_ERROR_MAX];
	SSL *ssl = NULL;

	ASSERT(m->tried < m->addresses.count && m->http == NULL);
	m->state = MEMBER_GREETING;
	(void)event_add(m->patience, &PATIENCE);
	if (m->url->tls && (ssl = etcd_tls_begin(&m->access->tls, m->url, error)) == NULL) {
		refuse_soon(m, error);
		return;
	}
	m->http = etcd_http_new(m->base, m->url, &m->addresses.at[m->tried++], ssl, on_reply, m);
	if (m->http != NULL)
		etcd_http_post(m->http, "/v3/maintenance/status", "", SLICE_LITERAL("{}"));
}

static void
on_resolved(void *member, const struct address_list *list)
{
	struct etcd_member *m = member;

	ASSERT(m->state == MEMBER_RESOLVING);
	m->lookup = NULL;
	m->addresses = *list;
	if (list->count > 0)
		connect_next(m);
	else
		fail(m, "cannot be resolved: unknown host name", false);
}

void
etcd_member_open(struct etcd_member *m)
{
	ASSERT(m->state == MEMBER_CLOSED);
	m->began = answer_clock();
	m->tried = 0;
	resolve_numeric(m->url->host, m->url->port, &m->addresses);
	if (m->addresses.count > 0) {
		connect_next(m);
		return;
	}
	m->state = MEMBER_RESOLVING;
	(void)event_add(m->patience, &PATIENCE);
	m->lookup = resolve_start(m->base, m->url->host, m->url->port, on_resolved, m);
}

/* ---------------------------------------------------------------- the rest */

void
etcd_member_post(struct etcd_member *m, const char *path, struct slice body)
{
	ASSERT(m->state == MEMBER_READY);
	m->state = MEMBER_ASKED;
	etcd_http_post(m->http, path, m->access->login.token, body);
}

void
etcd_member_log_in(struct etcd_member *m)
{
	ASSERT(m->state == MEMBER_READY && m->access->login.file != NULL);
	m->access->login.token[0] = '\0';
	m->began = answer_clock();
	ask_for_token(m);
}

void
etcd_member_close(struct etcd_member *m)
{
	resolve_cancel(&m->lookup);
	etcd_http_free(&m->http);
	(void)event_del(m->patience);
	m->refused[0] = '\0';
	m->state = MEMBER_CLOSED;
}

bool
etcd_member_init(struct etcd_member *m, struct event_base *base)
{
	m->base = base;
	m->patience = event_new(base, -1, 0, on_impatient, m);
	return m->patience != NULL;
}

void
etcd_member_fini(struct etcd_member *m)
{
	if (m->patience == NULL)
		return;
	etcd_member_close(m);
	event_free(m->patience);
	m->patience = NULL;
}
