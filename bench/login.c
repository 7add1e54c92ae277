/* bench/login.c: see login.h. */
#include "bench/login.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "bench/binary.h"
#include "bench/scan.h"

#define REQUEST_MAX (LOGIN_TEXT_MAX + 64)
#define MECHANISM   "PLAIN"

/* The item expires at once, in case the server has no logins and stores it. */
static size_t
write_text_login(char *request, const struct login_file *login)
{
	return (size_t)snprintf(request, REQUEST_MAX, "set auth 0 -1 %zu\r\n%s %s\r\n",
	    strlen(login->name) + 1 + strlen(login->password), login->name, login->password);
}

/* The value is "\0name\0password" (RFC 4616). */
static size_t
write_binary_login(char *request, const struct login_file *login)
{
	struct binary_head head = {.magic = BINARY_REQUEST,
	    .opcode = BINARY_SASL_AUTH,
	    .key_len = htobe16(sizeof(MECHANISM) - 1)};
	const int len = snprintf(request + sizeof(head), REQUEST_MAX - sizeof(head),
	    MECHANISM "%c%s%c%s", '\0', login->name, '\0', login->password);

	head.body_len = htobe32((uint32_t)len);
	memcpy(request, &head, sizeof(head));
	return sizeof(head) + (size_t)len;
}

static size_t
write_resp_login(char *request, const struct login_file *login)
{
	return (size_t)snprintf(request, REQUEST_MAX,
	    "*3\r\n$4\r\nAUTH\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(login->name), login->name,
	    strlen(login->password), login->password);
}

static const char *
socket_error(ssize_t result)
{
	if (result == 0)
		return "the server closed the connection";
	return errno == EAGAIN ? "timed out" : strerror(errno);
}

/* Returns NULL, or the reason for the failure. */
static const char *
send_all(struct channel *l, struct slice bytes)
{
	while (bytes.len > 0) {
		const ssize_t n = link_send(l, bytes.ptr, bytes.len);

		if (n <= 0)
			return socket_error(n);
		slice_advance(&bytes, (size_t)n);
	}
	return NULL;
}

/* Returns NULL if the server accepts the login, or the reason for the failure. */
static const char *
receive_verdict(struct channel *l, enum wire wire)
{
	char reply[SCAN_LEFT_MAX];
	enum scan_event event = SCAN_MORE;
	struct scan_item item = {0};
	struct scanner scanner;

	scan_init(&scanner, wire, false);
	for (size_t len = 0; event == SCAN_MORE && len < sizeof(reply);) {
		const ssize_t n = link_receive(l, reply + len, sizeof(reply) - len);

		if (n <= 0)
			return socket_error(n);
		len += (size_t)n;
		event = scan_next(&scanner, &(struct slice){reply, len}, &item);
	}
	if (event != SCAN_DONE)
		return "the reply is not in the protocol that --protocol selects";
	if (item.outcome != REPLY_OK)
		return "authentication failed; check the user and password in the --user file";
	return NULL;
}

bool
link_log_in(struct channel *l, enum wire wire, const struct login_file *login)
{
	char request[REQUEST_MAX];
	const size_t len = wire == WIRE_BINARY ? write_binary_login(request, login)
	    : wire == WIRE_RESP                ? write_resp_login(request, login)
					       : write_text_login(request, login);
	const char *why = send_all(l, slice_of(request, len));

	if (why == NULL)
		why = receive_verdict(l, wire);
	if (why != NULL)
		fprintf(stderr, "ringbench: cannot log in as %s: %s\n", login->name, why);
	return why == NULL;
}
