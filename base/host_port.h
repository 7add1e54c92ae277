/* base/host_port.h: splits "host:port", and recognizes IP addresses.
 *
 * The splitter never fails and checks neither part. Each caller applies its own rules: -l accepts
 * port 0, ringctl has a default host, and a topology requires a port.
 *
 *	text         host   port  form
 *	a:1          a      1     HOST_PLAIN
 *	a            a      none  HOST_PLAIN
 *	[::1]:1      ::1    1     HOST_BRACKETED
 *	[::1]        ::1    none  HOST_BRACKETED
 *	::1:80       ::1    80    HOST_AMBIGUOUS
 *	[a:1         [a     1     HOST_AMBIGUOUS
 *
 * All functions are pure: any thread. Returned slices point into the argument.
 */
#ifndef BASE_HOST_PORT_H
#define BASE_HOST_PORT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

enum host_form {
	HOST_PLAIN,
	HOST_BRACKETED,
	HOST_AMBIGUOUS, /* an unmatched "[", or a colon outside brackets, as in bare IPv6 */
};

struct host_port {
	struct slice host; /* without its brackets; may be empty */
	struct slice port; /* may be empty even if HAS_PORT, as in "a:" */
	bool has_port;
	enum host_form form;
};

/* Splits TEXT at its last colon, unless TEXT ends with "]". */
struct host_port host_port_split(struct slice text);

/* Parses a port from 1 to 65535. On failure, leaves *PORT unchanged. */
bool host_port_number(struct slice text, uint16_t *port);

/* Copies HOST to TEXT, which has SIZE bytes, as a C string. Returns false if it does not fit. */
bool host_copy(char *text, size_t size, struct slice host);

/* Returns HOST without the interface of a link-local address: "fe80::1" for "fe80::1%eth0". */
struct slice host_without_interface(struct slice host);

/* Whether HOST is an IPv6 address, or an address of either family, as inet_pton(3) reads it. */
bool host_is_ipv6(struct slice host);
bool host_is_address(struct slice host);

#endif
