/* server/main/load_report.h: shows the progress of the load of a journal or a memory file, in the log
 * and to health probes, the service manager and the peers. Only the main thread calls these functions.
 */
#ifndef SERVER_MAIN_LOAD_REPORT_H
#define SERVER_MAIN_LOAD_REPORT_H

#include "server/core/server.h"

struct process;

struct load_report {
	struct process *process;
	const char *source;
	uint64_t began_at, looked_at, reported_at, logged_at; /* as monotonic_ms */
	uint64_t announced;                                   /* bytes */

	/* Probes get their answers from a server that has only a health state. */
	struct server stand_in;
	struct http *http;
};

/* SOURCE is a name for people. If it does not exist, probes wait for the real server. */
void load_report_init(struct load_report *r, struct process *p, const char *source, bool exists);
void load_report_fini(struct load_report *r);

/* DONE of TOTAL bytes are loaded. It acts, and returns true, only ten times a second. */
bool load_report_advance(struct load_report *r, uint64_t done, uint64_t total);

#endif
