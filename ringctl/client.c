/* ringctl/client.c: asks a node as any client does, in the text protocol. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "ringctl/ringctl.h"

const char client_no_member[] =
    "the server is not part of a cluster (it was started without --peers or --join)";
const char client_refused[] =
    "authentication failed; check the user and password in the --user file";
const char client_denied[] = "permission denied for the user in the --user file";
static const char client_locked[] =
    "authentication required; use --user=FILE with a NAME:PASSWORD line, or --secret=FILE with the cluster secret";
static const char client_silent[] =
    "the server closed the connection without a reply. If it uses TLS, add --tls. If it accepts only the binary protocol (-S), use "
    "--secret=FILE with the cluster secret";

#define ANSWER_MAX ((size_t)1 << 30)

void
rest(unsigned milliseconds)
{
	const struct timespec time = {milliseconds / 1000, (long)(milliseconds % 1000) * 1000000};

	(void)nanosleep(&time, NULL);
}

bool
client_line_end(const char *answer, size_t len)
{
	return answer[len - 1] == '\n';
}

/* Whether the server does this for nobody without a password. */
static bool
is_locked(const char *answer, size_t len)
{
	return slice_has_prefix(slice_of(answer, len), "CLIENT_ERROR unauthenticated\r\n") ||
	    slice_has_prefix(slice_of(answer, len), "CLIENT_ERROR not permitted\r\n");
}

/* Reads an answer; NULL where it does not come whole. errno is 0 then where the server has closed the connection. */
static char *
receive_answer(struct channel *s, client_ends *ends, size_t *len)
{
	size_t capacity = 4096;
	char *answer = malloc(capacity + 1);

	*len = 0;
	while (answer != NULL) {
		ssize_t n = channel_receive(s, answer + *len, capacity - *len);

		errno = n == 0 ? 0 : errno;
		if (n <= 0)
			break;
		*len += (size_t)n;
		answer[*len] = '\0';
		if (ends(answer, *len) || is_locked(answer, *len))
			return answer;
		if (*len == capacity) {
			char *more =
			    capacity < ANSWER_MAX ? realloc(answer, 2 * capacity + 1) : NULL;

			if (more == NULL)
				break;
			answer = more;
			capacity *= 2;
		}
	}
	free(answer);
	return NULL;
}

/* Sends REQUEST over a new connection, behind LOGIN where that is not empty. */
static char *
exchange(const struct options *o, const struct address *a, struct slice login, struct slice request,
    client_ends *ends, size_t *len, const char **why)
{
	struct channel s;
	char *answer = NULL;

	if (!secure_open(&s, o, a, why))
		return NULL;
	*why = "timed out waiting for a complete reply";
	if (login.len > 0 && channel_send(&s, login) &&
	    (answer = receive_answer(&s, client_line_end, len)) != NULL) {
		bool in = strcmp(answer, "STORED\r\n") == 0;

		free(answer);
		answer = NULL;
		*why = in ? *why : client_refused;
		login.len = in ? 0 : login.len;
	}
	if (login.len == 0 && channel_send(&s, request)) {
		answer = receive_answer(&s, ends, len);
		if (answer == NULL && *len == 0 && errno == 0)
			*why = client_silent;
	}
	if (answer == NULL)
		*why = secure_failure(&s, *why);
	channel_close(&s);
	return answer;
}

/* A login is a set. Where the server has none it would be stored: so it expires at once. The key matters where a server does something for
 * clients that have not logged in. */
struct slice
client_login(const struct options *o, char text[CLIENT_LOGIN_MAX])
{
	const char *user = user_of(o);
	int n = snprintf(text, CLIENT_LOGIN_MAX, "set auth 0 -1 %zu\r\n%s\r\n", strlen(user), user);

	return slice_of(text, (size_t)n);
}

static char *
log_in_and_ask(const struct options *o, const struct address *a, struct slice request,
    client_ends *ends, size_t *len, const char **why)
{
	char login[CLIENT_LOGIN_MAX];

	return exchange(o, a, client_login(o, login), request, ends, len, why);
}

/* A server that wants a password takes any set for a login. So it is asked with another command first. */
static bool
is_set(struct slice request)
{
	return slice_has_prefix(request, "set ");
}

char *
client_ask_at(const struct options *o, const struct address *a, struct slice request,
    client_ends *ends, size_t *len, const char **why)
{
	const struct slice none = SLICE_LITERAL("");
	char *answer = is_set(request)
	    ? exchange(o, a, none, SLICE_LITERAL("version\r\n"), client_line_end, len, why)
	    : exchange(o, a, none, request, ends, len, why);
	bool locked = answer != NULL && is_locked(answer, *len);

	if (answer == NULL || (!locked && !is_set(request)))
		return answer;
	free(answer);
	if (!locked)
		return exchange(o, a, none, request, ends, len, why);
	if (o->user == NULL) {
		*why = client_locked;
		return NULL;
	}
	answer = log_in_and_ask(o, a, request, ends, len, why);
	if (answer == NULL || !is_locked(answer, *len))
		return answer;
	free(answer);
	*why = client_denied;
	return NULL;
}

bool
client_needs_secret(const char *why)
{
	return why == client_locked || why == client_silent;
}

bool
client_is_refusal(const char *why)
{
	return why == client_locked || why == client_refused || why == client_denied ||
	    why == client_no_member;
}

void
client_give_up(const struct options *o, const char *why)
{
	die(client_is_refusal(why) ? STATUS_REFUSED : STATUS_NO_SERVER, "%s: %s", o->server, why);
}
