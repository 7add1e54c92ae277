/* server/resp/admin/config_tuning.h: this node's values of Redis' tuning directives
 * (server/settings/redis_tuning.h). Any thread; the lock has the rank TUNING. */
#ifndef SERVER_RESP_ADMIN_CONFIG_TUNING_H
#define SERVER_RESP_ADMIN_CONFIG_TUNING_H

#include "server/settings/redis_tuning.h"

struct config_tuning;
struct server;

/* NULL if memory is out. */
struct config_tuning *config_tuning_new(void);
void config_tuning_free(struct config_tuning **t);

struct redis_tuning_value config_tuning_get(const struct server *server, unsigned id);

/* For CONFIG SET. */
void config_tuning_set(
    const struct server *server, unsigned id, const struct redis_tuning_value *value);

/* SAVED has the values with which the node would start. Those that have changed since the last
 * call replace the running ones. */
void config_tuning_load(struct server *server, const struct redis_tuning *saved);

#endif
