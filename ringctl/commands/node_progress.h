/* ringctl/commands/node_progress.h: how far the load or the resync of a node has come. */
#ifndef RINGCTL_COMMANDS_NODE_PROGRESS_H
#define RINGCTL_COMMANDS_NODE_PROGRESS_H

#include <jansson.h>
#include <stddef.h>

/* Adds "progress" to TROUBLE, if STATS, a reply to `stats cluster`, show any for its node: "work"
 * ("load", "resync", or "pass" for one walk of a resync), "percent" and, if that is known, "seconds_left". */
void node_progress_add(json_t *trouble, json_t *stats);

/* Appends the progress of TROUBLE for people to TEXT, a string in SIZE bytes. */
void node_progress_append(json_t *trouble, char *text, size_t size);

#endif
