/* server/exec/loading.h: closes and opens the load gate (server/core/load_gate.h), and halts the
 * workers, so that the main thread can replace what they share.
 *
 * The main thread calls all functions but loading_wake, for a server that has a load_gate.
 */
#ifndef SERVER_EXEC_LOADING_H
#define SERVER_EXEC_LOADING_H

struct server;
struct worker;

/* Closes the gate, unless it is closed. No client may have connected while it was open. */
void loading_close_gate(struct server *server);

/* Opens the gate. The clients that have waited go on. */
void loading_open_gate(struct server *server);

/* The first returns when all workers stand still between two commands. Their connections stay open.
 * The gate must be closed. */
void loading_halt_workers(struct server *server);
void loading_resume_workers(struct server *server);

/* The store and the clock of SERVER, whose workers are halted, have been replaced. */
void exec_change_store(struct server *server);

/* W was woken. It returns from this call only when the workers are not halted. */
void loading_wake(struct worker *w);

#endif
