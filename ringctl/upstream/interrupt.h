/* ringctl/upstream/interrupt.h: lets an import finish the batches in flight before it stops. */
#ifndef RINGCTL_UPSTREAM_INTERRUPT_H
#define RINGCTL_UPSTREAM_INTERRUPT_H

#include <stdbool.h>

/* Blocks SIGINT, SIGTERM and SIGHUP, unless they are ignored. Ignores SIGPIPE, because Ctrl-C also
 * ends a program that reads our messages. Call it before starting threads. */
void interrupt_defer(void);

/* Whether one of these signals has arrived. Any thread. */
bool interrupt_pending(void);

#endif
