/* server/membership/status/unsafe.h: settings that a cluster accepts from one node, but with which
 * a rolling update must not go on (strict.h).
 *
 * A setting counts only if a running peer has a better one. So a restart with unchanged settings is
 * never held back, and some node always passes. Any thread may call these functions.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_UNSAFE_H
#define SERVER_MEMBERSHIP_STATUS_UNSAFE_H

#include <stdbool.h>
#include <stddef.h>

struct health_report;
struct peer_view;
struct server;
struct topology;

/* Whether the items of SERVER that may not be evicted exceed its -m, or may do so while PEERS
 * lacks the answer of a primary. */
bool unsafe_is_overfull(const struct server *server, const struct peer_view *peers);

/* Whether a peer has a higher -m. */
bool unsafe_has_less_memory(const struct server *server, const struct peer_view *peers);

/* Fills R with the first unsafe setting and its remedy. False if there is none. */
bool unsafe_find(const struct server *server, const struct topology *t,
    const struct peer_view *peers, struct health_report *r);

/* Writes the lines of `stats cluster` that the peers compare, and returns their length. */
size_t unsafe_write_figures(
    const struct server *server, const struct topology *t, char *text, size_t size);

#endif
