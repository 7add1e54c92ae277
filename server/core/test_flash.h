/* server/core/test_flash.h: the hook of the tests' mode `flash`.
 *
 * The release build of script/test copies each object that reads no macro of the builds for tests.
 * So DEBUG_COMMANDS must not appear in worker.h, which half of all sources include. */
#ifndef SERVER_CORE_TEST_FLASH_H
#define SERVER_CORE_TEST_FLASH_H

#include "server/core/worker.h"

/* A command has ended. A build for tests can then move all strings to flash. */
static inline void
worker_test_flash(struct worker *w)
{
#ifdef DEBUG_COMMANDS
	if (w->flash != NULL)
		w->server->flash_hooks->move_eagerly(w);
#else
	(void)w;
#endif
}

#endif
