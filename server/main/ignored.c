/* server/main/ignored.c: see ignored.h. */
#include "server/main/ignored.h"

#include <stdio.h>
#include <stdlib.h>

/* Most of memcached's tuning options do not matter here, so only -v lists them. */
static void
list_compatible(const struct settings *s)
{
	for (unsigned id = 0; id < SETTING_COUNT && s->verbosity > 0; id++) {
		const struct setting_row *row = settings_row(id);

		if (s->given[id] && (row->effect == EFFECT_COMPAT || row->effect == EFFECT_UNNAMED))
			(void)fprintf(
			    stderr, "%s is ignored; accepted for compatibility\n", row->name);
	}
}

/* These ask for a login only together with another option, as in memcached. */
static void
warn_of_logins(const struct settings *s)
{
	if (getenv("MEMCACHED_SASL_PWDB") != NULL && !settings_asks_password(s))
		(void)fprintf(stderr,
		    "WARNING: without -S, MEMCACHED_SASL_PWDB is ignored, and clients need no password\n");
	if (s->ssl_verify_mode >= 2 && !s->ssl_enabled && s->peer_tls == PEER_TLS_OFF)
		(void)fprintf(stderr,
		    "WARNING: without -Z, ssl_verify_mode is ignored, and clients need no certificate\n");
}

void
ignored_warn(const struct settings *s)
{
	if (s->threads > 64)
		(void)fprintf(stderr,
		    "WARNING: Setting a high number of worker threads is not recommended.\n"
		    " Set this value to the number of cores in your machine or less.\n");
	if (s->unix_socket != NULL && !s->keep_tcp &&
	    ((s->given[SETTING_port] && s->port > 0) || s->given[SETTING_listen]))
		(void)fprintf(stderr,
		    "WARNING: with -s, the server opens no TCP port for clients, and ignores -p and -l. "
		    "Add --keep-tcp to listen on both\n");
	warn_of_logins(s);
	list_compatible(s);
}
