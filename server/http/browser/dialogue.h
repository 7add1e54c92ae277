/* server/http/browser/dialogue.h: an HTTP request that is answered by running Redis commands as its user.
 *
 * A dialogue has its own connection to a worker, and goes in steps. A step reads the replies to the
 * previous step's commands, adds to the JSON object of the response, and ends with dialogue_send,
 * dialogue_finish or dialogue_refuse. These may free the dialogue, and so may a client that leaves
 * between two steps. Only the HTTP thread calls these functions. */
#ifndef SERVER_HTTP_BROWSER_DIALOGUE_H
#define SERVER_HTTP_BROWSER_DIALOGUE_H

#include "base/json.h"
#include "server/http/browser/excerpt.h"
#include "server/http/browser/query.h"
#include "server/http/impl.h"

/* A page ends with the step that reaches one of these: keys or elements, and bytes of replies. */
#define DIALOGUE_PAGE_ROWS  100u
#define DIALOGUE_PAGE_BYTES ((size_t)256 << 10)

struct dialogue;
typedef void dialogue_step(struct dialogue *d);

/* The first member of a route's state. */
struct dialogue {
	struct http_site *site;
	struct query query;
	struct json json;
	struct slice replies; /* for excerpt_take; valid until the step ends */
	struct buffer keys;   /* the route's own */
	unsigned rows;        /* of the page; the route counts them */

	/* dialogue.c's own. */
	struct evhttp_request *request;
	const struct listener *client;
	struct bufferevent *io;
	dialogue_step *first, *next;
	uint32_t db;
	struct buffer parameters; /* QUERY points into it */
	struct buffer commands;   /* that are not sent yet */
	struct buffer tried;      /* a byte for each dialogue_try: whether the command was sent */
	size_t tried_taken;
	const char *hidden; /* a required command that rename-command has taken away */
	struct excerpt excerpt;
	unsigned expected, steps;
	uint64_t received; /* bytes */
	char *body;
	size_t body_len;
};

/* Answers REQUEST, which may have the parameters ACCEPTED (see query_parse). FIRST gets a state of
 * SIZE bytes, zeroed behind the dialogue, once the database is selected. */
void dialogue_begin(struct http_site *site, struct evhttp_request *request, unsigned accepted,
    size_t size, dialogue_step *first);

/* Queues the command NAME, a string literal, with COUNT ARGUMENTS. */
void dialogue_ask(
    struct dialogue *d, const char *name, const struct slice *arguments, unsigned count);

/* Queues the command OP on KEY, if the user may run it. The response can do without its reply,
 * which dialogue_take_tried returns: a null if the command was left out. */
void dialogue_try(struct dialogue *d, unsigned op, struct slice key);
struct excerpt_part dialogue_take_tried(struct dialogue *d);

/* Sends the queued commands, and calls NEXT when all have their replies. */
void dialogue_send(struct dialogue *d, dialogue_step *next);

/* Whether the request has done as much work as it may. */
bool dialogue_page_is_full(const struct dialogue *d);

/* Send the JSON object; an error of the route; the ERROR reply to a command. */
void dialogue_finish(struct dialogue *d);
void dialogue_refuse(struct dialogue *d, int status, const char *why);
void dialogue_pass_error(struct dialogue *d, struct slice error);

#endif
