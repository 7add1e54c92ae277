/* server/http/exposition.h: figures in the text format of Prometheus, version 0.0.4
 * (https://prometheus.io/docs/instrumenting/exposition_formats/). */
#ifndef SERVER_HTTP_EXPOSITION_H
#define SERVER_HTTP_EXPOSITION_H

#include <stdio.h>

struct figures;

/* Writes the figures of F to OUT: as the common memcached exporter names them (server/http/tbl/memcached.h), and what it has no name for under
 * names of our own:
 *
 *	ringcache_ [group _] name [_seconds | _bytes] [_total]
 *
 * Times are told in seconds. Texts are left out, and so is what never happens in this server. */
void exposition_write(struct figures *f, FILE *out);

/* Writes the text FIGURE of GROUP as a gauge, with a sample for each of STATES, which end with NULL. */
void exposition_write_states(const struct figures *f, const char *group, const char *figure,
    const char *const *states, FILE *out);

/* Makes exposition_write leave out GROUP, which has none of the memcached exporter's metrics. */
void exposition_omit(struct figures *f, const char *group);

#endif
