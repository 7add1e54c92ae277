/* server/http/framing.h: checks where requests begin and end (RFC 9112) before evhttp parses them.
 *
 * On a persistent connection, a proxy and this server must agree on the end of each request, or a
 * body can pass for another client's request. evhttp 2.1 accepts ambiguous lengths, rejects chunk
 * extensions, and merges trailers into the headers. The scanner therefore sees each byte first. It
 * stops at the first framing error, and edits three things in place:
 *
 *	Name:<tab>value     Name: value         evhttp skips only spaces
 *	5;name=value        5 name=value        evhttp ignores what follows a space
 *	Trailer: value      _railer: value      no header of ours starts with an underscore
 *
 * It does no I/O and allocates nothing. A zeroed struct framing is ready for a new connection.
 */
#ifndef SERVER_HTTP_FRAMING_H
#define SERVER_HTTP_FRAMING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum framing_part {
	FRAMING_REQUEST_LINE,
	FRAMING_HEADER,
	FRAMING_BODY,
	FRAMING_CHUNK_SIZE,
	FRAMING_CHUNK_DATA,
	FRAMING_CHUNK_END,
	FRAMING_TRAILER,
};

enum framing_error {
	FRAMING_OK,
	FRAMING_BAD_HEADER,
	FRAMING_BAD_HOST,
	FRAMING_BAD_LENGTH,
	FRAMING_BAD_CODING,
	FRAMING_BAD_CHUNK,
};

struct framing {
	uint64_t requests;        /* complete requests so far */
	enum framing_error error; /* of the request after those */
	enum framing_part part;
	size_t line_len; /* bytes of the current line that were scanned */

	/* Private. */
	char line[64];   /* the start of the current line */
	bool after_cr;   /* the line's last byte was a CR */
	bool after_name; /* the header name or chunk size has ended */
	bool has_host, has_length, is_chunked;
	uint64_t length; /* bytes left in the body or chunk */
};

/* Scans the next LEN bytes of a connection. Returns LEN, or on an error the number of bytes that
 * were accepted; the faulty line then starts F->line_len bytes before that point. */
size_t framing_scan(struct framing *f, char *bytes, size_t len);

/* Returns the message for a client whose request has ERROR. */
const char *framing_message(enum framing_error error);

#endif
