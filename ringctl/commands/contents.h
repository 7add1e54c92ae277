/* ringctl/commands/contents.h: the hashes, lists, sets, sorted sets and streams that `get` shows. */
#ifndef RINGCTL_COMMANDS_CONTENTS_H
#define RINGCTL_COMMANDS_CONTENTS_H

#include "ringctl/resp_client.h"

/* Returns the result of `get` with the first elements of KEY, or NULL if KEY is no structure. */
json_t *contents_read(struct resp_client *c, const char *key);

void contents_print(json_t *result);

#endif
