/* ringctl/commands/client_load.h: `ringctl clients`, and the clients of hot keys. */
#ifndef RINGCTL_COMMANDS_CLIENT_LOAD_H
#define RINGCTL_COMMANDS_CLIENT_LOAD_H

#include "ringctl/ringctl.h"

/* Asks all nodes, and gives each of KEYS, which are objects with a "key", its busiest "clients".
 * That takes a second. Returns the nodes whose clients are missing, as answers_forget does. */
json_t *key_clients_ask(const struct options *o, json_t *keys);

/* Prints the clients of KEY, and why those of the nodes in MISSING are not shown. */
void key_clients_print(json_t *key);
void key_clients_print_missing(json_t *missing);

#endif
