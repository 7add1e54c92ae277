/* net/local.c: see local.h. */
#include "net/local.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/slice.h"

/* Returns the bytes of ADDRESS without port and scope; none where it is neither IPv4 nor IPv6. */
static struct slice
bytes_of(const struct sockaddr *address)
{
	const void *p = address;

	if (address->sa_family == AF_INET)
		return slice_of((const char *)&((const struct sockaddr_in *)p)->sin_addr, 4);
	if (address->sa_family == AF_INET6)
		return slice_of((const char *)&((const struct sockaddr_in6 *)p)->sin6_addr, 16);
	return slice_of(NULL, 0);
}

bool
local_is_loopback(const struct sockaddr *address)
{
	struct slice bytes = bytes_of(address);

	return bytes.len == 4 ? bytes.ptr[0] == IN_LOOPBACKNET
			      : slice_equal(bytes, slice_of((const char *)&in6addr_loopback, 16));
}

/* Whether a socket can be bound to ADDRESS. */
static bool
can_be_bound(const struct sockaddr *address, socklen_t len)
{
	int fd = socket(address->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool bound = fd >= 0 && bind(fd, address, len) == 0;

	if (fd >= 0)
		(void)close(fd);
	return bound;
}

/* Whether an interface has ADDRESS, or it stands for all addresses. A unit of systemd may forbid to ask for those of the
 * interfaces (RestrictAddressFamilies=). */
static bool
is_of_interface(const struct sockaddr *address, socklen_t len)
{
	struct slice bytes = bytes_of(address);
	bool found = slice_equal(bytes, slice_of((const char *)&in6addr_any, bytes.len));
	struct ifaddrs *all;

	if (found)
		return true;
	if (getifaddrs(&all) != 0)
		return can_be_bound(address, len);
	for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next)
		found = i->ifa_addr != NULL && slice_equal(bytes, bytes_of(i->ifa_addr));
	freeifaddrs(all);
	return found;
}

/* Whether the kernel would send to ADDRESS from the same address. So it is with whole networks that are routed to this
 * machine; but the second address of an interface in one network is not its own source. */
static bool
is_its_own_source(const struct sockaddr *address, socklen_t len)
{
	int fd = socket(address->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct sockaddr_storage source = {0};
	socklen_t source_len = sizeof(source);
	bool same;

	if (fd < 0)
		return false;
	same = connect(fd, address, len) == 0 &&
	    getsockname(fd, (struct sockaddr *)&source, &source_len) == 0 &&
	    slice_equal(bytes_of(address), bytes_of((struct sockaddr *)&source));
	(void)close(fd);
	return same;
}

bool
local_is_own(const struct sockaddr *address, socklen_t len)
{
	return bytes_of(address).len > 0 &&
	    (local_is_loopback(address) || is_its_own_source(address, len) ||
		is_of_interface(address, len));
}
