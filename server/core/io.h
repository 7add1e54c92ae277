/* server/core/io.h: the table of an I/O driver, which moves bytes between sockets and connections.
 *
 * The thread of a worker calls run and stays in it until the worker ends. The driver calls the connection (conn.h) as
 * bytes come and go, and the worker at these points:
 *
 *	worker_turn_begin  after each wait, before anything else
 *	worker_adopt       when w->wake_fd is readable
 *	worker_turn_end    when everything that was ready is served; it says whether the next wait may block
 *	worker_sweep       each second, where idle connections are closed
 *	worker_close_all   before run returns
 *
 * The drivers are in server/io.
 */
#ifndef SERVER_CORE_IO_H
#define SERVER_CORE_IO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "server/settings/settings.h"

struct conn;
struct worker;

/* Start and finish are for the thread that starts and stops the workers; all others for the worker's own. */
struct io_driver {
	const char *name;
	size_t conn_size; /* bytes that the driver needs behind a struct conn, see conn_io */

	/* Makes w->loop, which watches w->wake_fd, an eventfd. Zero, or a negative errno. */
	int (*start)(struct worker *w);

	/* Optional. START has failed with RC: logs why, and returns the driver to use instead. If
	 * CHOICE allows no other, returns NULL with the cause in *ERROR (static storage). */
	const struct io_driver *(*replace)(enum io_choice choice, int rc, const char **error);

	/* Serves the connections of W until w->stopping. */
	void (*run)(struct worker *w);

	/* Frees w->loop. The thread of W has ended. */
	void (*finish)(struct worker *w);

	/* Begins to serve C. False where the system refuses: the caller frees C. */
	bool (*attach)(struct conn *c);

	/* Serves what has arrived, without waiting: with LINKS on connections with other nodes alone, else on all. A
	 * driver that cannot tell them apart serves all. */
	void (*drain)(struct worker *w, bool links);

	/* Sends the output of C and arms what C waits for. The worker calls this when C has changed outside of its own
	 * events. May free C. */
	void (*serve)(struct conn *c);

	/* Tells whether the kernel may have taken output of C that conn_sent does not know of yet. NULL: never. */
	bool (*sending)(const struct conn *c);

	/* Calls worker_adopt after MS milliseconds, fewer than 1,000. An earlier request may be
	 * dropped. False if the system refuses. */
	bool (*alarm)(struct worker *w, uint32_t ms);

	/* Closes C. Frees it at once, or when the kernel is done with it, before run returns. */
	void (*close)(struct conn *c);
};

#endif
