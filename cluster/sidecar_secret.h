/* cluster/sidecar_secret.h: the credential of sidecars, which is derived one-way from the cluster
 * secret:
 *
 *	"sidecar-" + hex(SHA-256("ringcache sidecar:" + secret))
 *
 * The Helm chart computes it too, and has no HMAC function. Any thread.
 */
#ifndef CLUSTER_SIDECAR_SECRET_H
#define CLUSTER_SIDECAR_SECRET_H

#include <stdbool.h>

#include "base/slice.h"

#define SIDECAR_SECRET_LEN 72u

/* Whether SECRET has that form. */
bool sidecar_secret_is(struct slice secret);

/* Writes the sidecar secret of SECRET, or SECRET itself if it is one. False if memory is out. */
bool sidecar_secret_derive(struct slice secret, char derived[SIDECAR_SECRET_LEN]);

#endif
