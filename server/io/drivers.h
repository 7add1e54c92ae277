/* server/io/drivers.h: the I/O drivers, and the choice between them (--io). */
#ifndef SERVER_IO_DRIVERS_H
#define SERVER_IO_DRIVERS_H

#include "server/core/io.h"

extern const struct io_driver io_event;
#ifdef HAVE_LIBURING
extern const struct io_driver io_uring;
#endif

/* Returns the driver for CHOICE (--io), and logs why it is not io_uring where CHOICE lets us choose. NULL, with the reason in *ERROR (static
 * storage), where this system cannot have CHOICE. Called by main before there are workers. */
const struct io_driver *io_choose(enum io_choice choice, const char **error);

/* io_driver.replace of the io_uring driver. */
const struct io_driver *io_replace(enum io_choice choice, int rc, const char **error);

/* Receives and executes more input of C, a link without TLS. No receive of C may be in flight.
 * If the socket is closed or broken, the driver's next receive finds its end. */
void io_read_link(struct conn *c);

/* Receives and executes up to SIZE bytes, if C wants input. The same conditions apply. Returns
 * whether the socket may have more. */
bool io_read_once(struct conn *c, size_t size);

/* Receives the rest of the long arguments that C is sending, without a copy, and executes them. The
 * same conditions apply. All connections of a worker share a limit in each loop iteration, and
 * *TAKEN counts their bytes. False if C has to try again in the next iteration. */
bool io_read_rest(struct conn *c, size_t *taken);

/* Logs which driver serves, unless the functions above have said it. For main, when the workers have started. */
void io_tell(const struct io_driver *driver, enum io_choice choice);

#endif
