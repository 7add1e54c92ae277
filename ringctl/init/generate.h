/* ringctl/init/generate.h: writes the files of a cluster. README.md lists them.
 *
 * All new files go to STAGE (files.h). SOURCE is the directory that has the CAs and the secret: the
 * cluster's directory, or STAGE for a new cluster. Every function dies if it fails. */
#ifndef RINGCTL_INIT_GENERATE_H
#define RINGCTL_INIT_GENERATE_H

#include "ringctl/init/files.h"
#include "ringctl/init/setup.h"

/* Gives S its id, and writes all files of a new cluster. Returns the application's URL. */
struct path generate_cluster(struct cluster_setup *s, const char *stage);

/* Writes the directories of the selected nodes, which will join the cluster. */
void generate_joiners(const struct cluster_setup *s, const char *stage, const char *source);

/* Marks the directories of the selected nodes as removed. */
void generate_removed(const struct cluster_setup *s, const char *stage);

/* If the application's URL names a selected node, writes it with another node and the same login. */
void generate_moved_url(const struct cluster_setup *s, const char *stage, const char *source);

/* Writes the certificates of the selected nodes, and if ALL, of ringctl and the application.
 * Returns the day on which they expire, as a JSON string. */
json_t *generate_certificates(
    const struct cluster_setup *s, const char *stage, const char *source, bool all);

/* Writes the files that list the nodes. */
void generate_members(const struct cluster_setup *s, const char *stage);

#endif
