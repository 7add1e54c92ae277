/* net/local.h: whether an address is one of this machine's. Any thread. */
#ifndef NET_LOCAL_H
#define NET_LOCAL_H

#include <stdbool.h>
#include <sys/socket.h>

/* Whether ADDRESS reaches only this machine itself: 127.0.0.0/8 or ::1. */
bool local_is_loopback(const struct sockaddr *address);

/* Whether ADDRESS, an IPv4 or IPv6 address with any port, is one of this machine's. No packet is sent. That a socket
 * can be bound to it does not say so: with net.ipv4.ip_nonlocal_bind, as keepalived has it, all addresses can. */
bool local_is_own(const struct sockaddr *address, socklen_t len);

#endif
