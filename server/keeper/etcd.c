/* server/keeper/etcd.c: see etcd.h. Members that fail rest for a moment, and another one is taken at once. One that takes long to connect is not
 * given up, but the next one is tried beside it. A request is sent to one member only: when no answer comes, it may have been done. */
#include "server/keeper/etcd.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/core/lease.h"
#include "server/keeper/etcd_json.h"
#include "server/keeper/etcd_member.h"

#define MILLISECOND UINT64_C(1000000)
#define REST_MIN    (50 * MILLISECOND)
#define REST_MAX    (500 * MILLISECOND)
#define REST_LONG   (5000 * MILLISECOND)

/* So long a member may connect alone. */
#define ALONE (200 * MILLISECOND)

/* So many tokens a request may use up. */
#define LOGINS_MAX 3u

/* An endpoint that comes and goes has so many lines of the log at once, and then one in this time. */
#define LINES      4u
#define LINE_EVERY (10000 * MILLISECOND)

/* How often a request that waits for a member looks for one. */
static const struct timeval SEEK = {0, 50000};

struct endpoint {
	struct etcd_member member;
	uint64_t rest, rests_until; /* after a failure; answer_clock */
	char said[400];             /* the trouble that the log has; empty = none */
	uint64_t lines_until;       /* its lines are paid for until then */
};

struct etcd {
	struct event_base *base;
	struct etcd_options options;
	etcd_answered *answered;
	void *context;
	unsigned first; /* the endpoint that answered last */

	/* The request; BODY is NULL where there is none. */
	char *body;
	struct etcd_shape shape;
	struct endpoint *asked; /* where it was sent */
	unsigned logins;        /* so many times a token was refused */
	struct event *deadline, *seek;

	struct etcd_result result;
	struct etcd_access access;
	struct endpoint endpoints[ETCD_URLS_MAX];
};

static void seek(struct etcd *e);

/* ---------------------------------------------------------------- answers */

/* Each prefix of an etcd is a store of its own: nodes that were given different ones do not decide together. */
static uint64_t
store_of(const struct etcd *e, uint64_t cluster)
{
	const char *prefix = e->options.urls.prefix;

	return XXH3_64bits_withSeed(prefix, strlen(prefix), cluster) | 2;
}

/* Ends the request with ANSWER. */
static void
finish(struct etcd *e, const struct registry_answer *answer)
{
	free(e->body);
	e->body = NULL;
	e->asked = NULL;
	(void)event_del(e->deadline);
	(void)event_del(e->seek);
	e->answered(e->context, answer);
}

/* Whether the log takes another line about P. */
static bool
may_log(struct endpoint *p)
{
	uint64_t now = answer_clock();

	if (p->lines_until < now)
		p->lines_until = now;
	if (p->lines_until - now > (LINES - 1) * LINE_EVERY)
		return false;
	p->lines_until += LINE_EVERY;
	return true;
}

/* Notes the trouble of P, which rests. */
static void
note_trouble(struct etcd *e, struct endpoint *p, const char *trouble)
{
	char url[ETCD_URL_TEXT_MAX];

	p->rest = p->rest == 0 ? REST_MIN : p->rest < REST_MAX ? 2 * p->rest : REST_MAX;
	p->rests_until = answer_clock() + p->rest;
	if (p == &e->endpoints[e->first])
		e->first = (e->first + 1) % e->options.urls.count;
	if (strcmp(p->said, trouble) == 0 || !may_log(p))
		return;
	(void)snprintf(p->said, sizeof(p->said), "%s", trouble);
	log_warn("etcd: %s %s", etcd_url_text(p->member.url, url), p->said);
}

/* P has answered: no other is needed. */
static void
note_answer(struct etcd *e, struct endpoint *p)
{
	char url[ETCD_URL_TEXT_MAX];

	ASSERT(p == e->asked && e->body != NULL);
	p->rest = 0;
	e->first = (unsigned)(p - e->endpoints);
	for (unsigned i = 0; i < e->options.urls.count; i++)
		if (&e->endpoints[i] != p)
			etcd_member_close(&e->endpoints[i].member);
	if (p->said[0] == '\0' || !may_log(p))
		return;
	log_warn("etcd: %s is responding again", etcd_url_text(p->member.url, url));
	p->said[0] = '\0';
}

static void
on_replied(struct etcd_member *m, const struct etcd_reply *reply)
{
	struct etcd *e = m->context;
	struct endpoint *p = e->asked;
	enum etcd_error error;
	char trouble[400];

	ASSERT(p != NULL && m == &p->member);
	etcd_result_fini(&e->result);
	if (reply->status == 200 &&
	    etcd_json_answer(&e->result, reply->body, e->options.urls.prefix, &e->shape)) {
		note_answer(e, p);
		e->result.answer.store = store_of(e, e->result.answer.store);
		finish(e, &e->result.answer);
		return;
	}
	error = etcd_json_error(reply->body, trouble, sizeof(trouble));
	if (error == ETCD_ERROR_TOKEN && m->state == MEMBER_READY && e->access.login.file != NULL &&
	    e->logins++ < LOGINS_MAX) {
		e->asked = NULL;
		etcd_member_log_in(m);
		return;
	}
	if (error == ETCD_ERROR_NONE)
		(void)snprintf(trouble, sizeof(trouble),
		    "sent an invalid response (HTTP status %d)", reply->status);
	note_trouble(e, p, trouble);
	finish(e, NULL);
}

/* ---------------------------------------------------------------- members */

static void
on_opened(struct etcd_member *m)
{
	seek(m->context);
}

static void
on_failed(struct etcd_member *m, const char *trouble, bool patient)
{
	struct etcd *e = m->context;
	struct endpoint *p = &e->endpoints[m->url - e->options.urls.at];

	note_trouble(e, p, trouble);
	if (patient)
		p->rests_until = answer_clock() + REST_LONG;
	if (p == e->asked)
		finish(e, NULL);
	else
		seek(e);
}

/* Returns the endpoint that comes I places behind the one that answered last. */
static struct endpoint *
at(struct etcd *e, unsigned i)
{
	return &e->endpoints[(e->first + i) % e->options.urls.count];
}

static bool
send_to_ready(struct etcd *e, uint64_t now)
{
	ASSERT(e->body != NULL && e->asked == NULL);
	for (unsigned i = 0; i < e->options.urls.count; i++) {
		struct endpoint *p = at(e, i);

		if (p->member.state != MEMBER_READY || now < p->rests_until)
			continue;
		e->asked = p;
		etcd_member_post(&p->member, "/v3/kv/txn", slice_of_string(e->body));
		return true;
	}
	return false;
}

/* Has the request go to a member that is ready, or opens one, unless another has just begun to connect. */
static void
seek(struct etcd *e)
{
	uint64_t now = answer_clock();

	if (e->body == NULL || e->asked != NULL || send_to_ready(e, now))
		return;
	for (unsigned i = 0; i < e->options.urls.count; i++)
		if (at(e, i)->member.state != MEMBER_CLOSED && now - at(e, i)->member.began < ALONE)
			return;
	for (unsigned i = 0; i < e->options.urls.count; i++) {
		struct endpoint *p = at(e, i);

		if (p->member.state == MEMBER_CLOSED && now >= p->rests_until) {
			etcd_member_open(&p->member);
			return;
		}
	}
}

static void
on_seek(evutil_socket_t fd, short what, void *etcd)
{
	(void)fd;
	(void)what;
	seek(etcd);
}

/* ---------------------------------------------------------------- requests */

static void
on_deadline(evutil_socket_t fd, short what, void *etcd)
{
	struct etcd *e = etcd;
	struct endpoint *p = e->asked;

	(void)fd;
	(void)what;
	if (p != NULL) {
		etcd_member_close(&p->member);
		note_trouble(e, p, "timed out");
	}
	finish(e, NULL);
}

void
etcd_ask(struct etcd *e, const struct registry_request *r, uint64_t timeout)
{
	const struct timeval end = {
	    (time_t)(timeout / 1000000000), (suseconds_t)(timeout % 1000000000 / 1000)};

	ASSERT(e->body == NULL);
	e->logins = 0;
	(void)event_add(e->deadline, &end);
	e->body = etcd_json_request(r, e->options.urls.prefix, &e->shape);
	if (e->body == NULL)
		return;
	(void)event_add(e->seek, &SEEK);
	seek(e);
}

/* ---------------------------------------------------------------- life */

static struct tls_client_options
files_of(const struct etcd_options *options)
{
	return (struct tls_client_options){
	    .ca = options->ca, .cert = options->cert, .key = options->key};
}

static bool
endpoint_init(struct etcd *e, unsigned i)
{
	struct etcd_member *m = &e->endpoints[i].member;

	m->url = &e->options.urls.at[i];
	m->access = &e->access;
	m->opened = on_opened;
	m->replied = on_replied;
	m->failed = on_failed;
	m->context = e;
	return etcd_member_init(m, e->base);
}

bool
etcd_check(const struct etcd_options *options, char error[ETCD_ERROR_MAX])
{
	const struct tls_client_options files = files_of(options);
	char *login;

	if (!etcd_tls_check(&files, error))
		return false;
	if (options->login == NULL)
		return true;
	login = etcd_login_request(options->login, error);
	free(login);
	return login != NULL;
}

struct etcd *
etcd_new(struct event_base *base, const struct etcd_options *options, etcd_answered *answered,
    void *context)
{
	struct etcd *e = calloc(1, sizeof(*e));
	bool good;

	ASSERT(options->urls.count > 0 && options->urls.count <= ETCD_URLS_MAX);
	if (e == NULL)
		return NULL;
	e->base = base;
	e->options = *options;
	e->answered = answered;
	e->context = context;
	e->access.tls.files = files_of(options);
	e->access.login.file = options->login;
	e->deadline = event_new(base, -1, 0, on_deadline, e);
	e->seek = event_new(base, -1, EV_PERSIST, on_seek, e);
	good = e->deadline != NULL && e->seek != NULL;
	for (unsigned i = 0; i < options->urls.count && good; i++)
		good = endpoint_init(e, i);
	if (!good)
		etcd_free(&e);
	return e;
}

void
etcd_free(struct etcd **etcd)
{
	struct etcd *e = *etcd;

	*etcd = NULL;
	if (e == NULL)
		return;
	for (unsigned i = 0; i < e->options.urls.count; i++)
		etcd_member_fini(&e->endpoints[i].member);
	if (e->deadline != NULL)
		event_free(e->deadline);
	if (e->seek != NULL)
		event_free(e->seek);
	etcd_result_fini(&e->result);
	etcd_tls_fini(&e->access.tls);
	free(e->body);
	free(e);
}
