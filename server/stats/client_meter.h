/* server/stats/client_meter.h: measures which clients cause the load, but only while somebody asks.
 *
 *	client_meter_read   wakes the workers, and adds up their last second
 *	client_meter_wake   a worker replaces worker.handlers by the meter's
 *	  each call of a handler   runs the real handler; one call of many, parses what it consumed
 *	  each second              looks at the worker's connections, and publishes its table
 *	  10 s after the last read restores worker.handlers
 *
 * So requests pay nothing while nobody asks, and take their usual paths while somebody does. They
 * count where their client is connected, whichever node executes them.
 *
 * A worker calls each function, for itself or for a connection that it owns.
 */
#ifndef SERVER_STATS_CLIENT_METER_H
#define SERVER_STATS_CLIENT_METER_H

#include <stdbool.h>

struct client_meter;
struct client_table;
struct conn;
struct worker;

/* NULL if memory is out. Free it after the workers have ended. */
struct client_meter *client_meter_new(void);
void client_meter_free(struct client_meter **meter);

/* Starts or prolongs the measuring. Adds the rates of all workers to SUM, and sets *MISSING to the
 * number of workers that have none. False if the first second is not over yet. */
bool client_meter_read(struct worker *w, struct client_table *sum, unsigned *missing);

/* W was woken. */
void client_meter_wake(struct worker *w);

/* Harmless if W does not measure. */
void client_meter_stop(struct worker *w);

/* C is about to be freed. */
void client_meter_closed(struct conn *c);

#endif
