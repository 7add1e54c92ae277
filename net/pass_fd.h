/* net/pass_fd.h: hands descriptors to another process over a Unix socket (SCM_RIGHTS, unix(7)). The
 * socket has the type SOCK_SEQPACKET, so any thread may call these. */
#ifndef NET_PASS_FD_H
#define NET_PASS_FD_H

#include <stdbool.h>

/* The caller keeps FD. False, with errno, if that fails. */
bool pass_fd_send(int carrier, int fd);

/* Waits for the next descriptor, and returns it as close-on-exec. -1 if the other process has closed
 * its socket or sent something else, or if this process has too many open files. */
int pass_fd_receive(int carrier);

#endif
