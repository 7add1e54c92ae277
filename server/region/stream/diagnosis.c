/* server/region/stream/diagnosis.c: see diagnosis.h. Each text follows the address of a node. */
#include "server/region/stream/diagnosis.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <stdio.h>

#include "net/tls_client.h"
#include "proto/reply.h"

#define REPLY_SHOWN 200u

#define REFUSE(t, ...) (diagnosis_set((t), REGION_REFUSED, __VA_ARGS__), false)

void
diagnosis_set(struct diagnosis *t, enum region_state state, const char *format, ...)
{
	va_list arguments;

	t->cause = format;
	t->state = state;
	va_start(arguments, format);
	(void)vsnprintf(t->text, sizeof(t->text), format, arguments);
	va_end(arguments);
}

/* ---------------------------------------------------------------- connections */

static long
verdict_of(const struct tap_socket *s)
{
	return s->ssl != NULL ? SSL_get_verify_result(s->ssl) : X509_V_OK;
}

bool
diagnosis_is_wrong_name(const struct tap_socket *s)
{
	return verdict_of(s) == X509_V_ERR_HOSTNAME_MISMATCH ||
	    verdict_of(s) == X509_V_ERR_IP_ADDRESS_MISMATCH;
}

static void
blame_certificate(struct diagnosis *t, const struct tap_socket *s, const char *name)
{
	const long verdict = verdict_of(s);
	const char *reason = X509_verify_cert_error_string(verdict);

	if (diagnosis_is_wrong_name(s))
		diagnosis_set(t, REGION_REFUSED,
		    "has a certificate that is not valid for the host name %s; put one of its names in servers= or tls-name= of --remote",
		    name);
	else if (verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID)
		diagnosis_set(t, REGION_REFUSED,
		    "has a certificate outside its validity period (%s); renew it, or check the clocks",
		    reason);
	else
		diagnosis_set(t, REGION_REFUSED,
		    "has an untrusted certificate (%s); check ca= of --remote", reason);
}

static void
blame_tls(struct diagnosis *t, unsigned long code)
{
	const char *reason = tls_error_text(code, "unknown error");

	switch (ERR_GET_REASON(code)) {
	case SSL_R_WRONG_VERSION_NUMBER:
	case SSL_R_PACKET_LENGTH_TOO_LONG:
		diagnosis_set(t, REGION_REFUSED,
		    "does not use TLS on this port; start it with -Z, or add tls=no to --remote");
		break;
	case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
		diagnosis_set(
		    t, REGION_REFUSED, "requires a client certificate; add cert= to --remote");
		break;
	case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
	case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
	case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
		diagnosis_set(t, REGION_REFUSED,
		    "rejected the client certificate (%s); check cert= of --remote", reason);
		break;
	default:
		diagnosis_set(t, REGION_DOWN, "failed in TLS (%s); see its log", reason);
	}
}

/* A TLS port just closes a plaintext connection, and so does a proxy without a backend. */
void
diagnosis_of_socket(
    struct diagnosis *t, const struct tap_socket *s, bool has_replied, const char *name)
{
	if (verdict_of(s) != X509_V_OK)
		blame_certificate(t, s, name);
	else if (s->tls_error != 0)
		blame_tls(t, s->tls_error);
	else if (!s->is_connected)
		diagnosis_set(t, REGION_DOWN, "cannot be reached: %s", strerror(s->error));
	else if (!has_replied && s->ssl == NULL)
		diagnosis_set(t, REGION_DOWN,
		    "closed the connection without a reply; if it uses TLS, remove tls=no from --remote");
	else if (!has_replied)
		diagnosis_set(
		    t, REGION_DOWN, "closed the TLS connection without a reply; see its log");
	else
		diagnosis_set(t, REGION_DOWN, "closed the connection");
}

/* ---------------------------------------------------------------- replies */

/* REPLY has a line end, and LINE has none. */
static bool
is_reply(struct slice line, struct slice reply)
{
	return slice_equal(line, slice_of(reply.ptr, reply.len - 2));
}

bool
diagnosis_wants_login(struct slice line)
{
	return is_reply(line, REPLY_UNAUTHENTICATED) || is_reply(line, REPLY_NOT_PERMITTED);
}

static void
blame_stranger(struct diagnosis *t, struct slice line)
{
	char shown[REPLY_SHOWN];

	region_text_copy(shown, sizeof(shown), line);
	if (slice_has_prefix(line, "\x15\x03"))
		diagnosis_set(
		    t, REGION_REFUSED, "uses TLS on this port; remove tls=no from --remote");
	else if (slice_has_prefix(line, "SERVER_ERROR DENIED"))
		diagnosis_set(t, REGION_REFUSED,
		    "runs in protected mode; start it with --users, and add user= to --remote");
	else if (slice_has_prefix(line, "SERVER_ERROR ") ||
	    is_reply(line, REPLY_TOO_MANY_CONNECTIONS))
		diagnosis_set(t, REGION_DOWN, "replied \"%s\"", shown);
	else if (slice_has_prefix(line, "CHANGES "))
		diagnosis_set(t, REGION_REFUSED,
		    "runs a release with another format (\"%s\"); upgrade this region", shown);
	else
		diagnosis_set(t, REGION_REFUSED,
		    "is not a Ringcache client port, or runs a release without regions (it replied \"%s\"); upgrade it, or correct servers= of --remote",
		    shown);
}

void
diagnosis_of_reply(struct diagnosis *t, struct slice line, const char *user, const char *pool)
{
	if (diagnosis_wants_login(line) && user[0] == '\0')
		diagnosis_set(t, REGION_REFUSED,
		    "requires a login with the permission follow for pool %s; add user= to --remote",
		    pool);
	else if (is_reply(line, REPLY_NOT_PERMITTED))
		diagnosis_set(t, REGION_REFUSED,
		    "does not permit user %s to follow pool %s; give that user the permission follow, for the pool's whole prefix",
		    user, pool);
	else if (is_reply(line, REPLY_AUTH_FAILURE))
		diagnosis_set(t, REGION_REFUSED,
		    "refused the login of user %s: wrong name or password; check the file in user= of --remote",
		    user);
	else if (slice_is(line, CHANGES_FORBIDDEN))
		diagnosis_set(t, REGION_REFUSED,
		    "runs with -X, which forbids followers; start it without -X");
	else if (slice_is(line, CHANGES_NO_REGION))
		diagnosis_set(t, REGION_REFUSED, "has no region name; start it with --region");
	else if (slice_is(line, CHANGES_NOT_SHARED))
		diagnosis_set(t, REGION_REFUSED,
		    "does not share a pool %s; give it that pool, with the same prefix and share",
		    pool);
	else if (slice_is(line, CHANGES_NESTED))
		diagnosis_set(t, REGION_REFUSED,
		    "has another pool within the prefix of pool %s, whose changes would not travel; change one of the prefixes",
		    pool);
	else if (slice_is(line, CHANGES_NO_LEASES))
		diagnosis_set(t, REGION_DOWN,
		    "is in a cluster without automatic failover; check that region with ringctl status");
	else
		blame_stranger(t, line);
}

/* ---------------------------------------------------------------- greetings */

static bool
check_setting(struct diagnosis *t, enum quota_setting setting, const char *name,
    const struct quota_pool *own, const struct quota_pool *theirs)
{
	char here[QUOTA_VALUE_SIZE], there[QUOTA_VALUE_SIZE];

	here[quota_setting_print(own, setting, here)] = '\0';
	there[quota_setting_print(theirs, setting, there)] = '\0';
	return strcmp(here, there) == 0 ||
	    REFUSE(t, "has %s=%s for pool %s, but this region has %s=%s; use the same in both",
		name, there, own->name, name, here);
}

bool
diagnosis_check_greeting(struct diagnosis *t, const struct region_greeting *g, const char *own,
    const char *source, const struct quota_pool *pool)
{
	if (strcmp(g->region, own) == 0)
		return REFUSE(t,
		    "belongs to this region itself (%s); correct servers= of --remote, or its --region",
		    own);
	if (strcmp(g->region, source) != 0)
		return REFUSE(t, "belongs to region %s, not %s; correct --remote, or its --region",
		    g->region, source);
	if (!check_setting(t, QUOTA_SETTING_PREFIX, "prefix", pool, &g->pool) ||
	    !check_setting(t, QUOTA_SETTING_SHARE, "share", pool, &g->pool))
		return false;
	for (unsigned i = 0; i < g->pool.follows; i++) /* RULE(NO_CHAINS) */
		if (strcmp(g->pool.follow[i], own) != 0 &&
		    !quota_pool_follows(pool, g->pool.follow[i]))
			return REFUSE(t,
			    "follows region %s, and changes do not travel along a chain; add %s to follow= of pool %s here, or remove it there",
			    g->pool.follow[i], g->pool.follow[i], pool->name);
	return true;
}

/* Lists the grouped databases of KIND. */
static const char *
databases_of(uint32_t kind, char text[4 * KEY_LOW_DATABASES])
{
	int len = 0;

	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		if (ring_kind_groups(kind, db))
			len += snprintf(text + len, 4, "%s%u", len > 0 ? "," : "", db);
	return len > 0 ? text : "none";
}

bool
diagnosis_check_kind(struct diagnosis *t, uint32_t own, uint32_t theirs)
{
	const uint32_t ring = RING_GROUPED - 1;
	char here[4 * KEY_LOW_DATABASES], there[4 * KEY_LOW_DATABASES];

	if ((own & ring) != (theirs & ring))
		return REFUSE(t,
		    "has the ring %s, but this region has %s; use the same --ring, --hash-tags and --placement in both",
		    ring_kind_name(theirs & ring), ring_kind_name(own & ring));
	return own == theirs ||
	    REFUSE(t,
		"has other grouped databases (%s) than this region (%s); group the same ones in both",
		databases_of(theirs, there), databases_of(own, here));
}

bool
diagnosis_check_clock(struct diagnosis *t, int64_t offset, uint64_t error)
{
	const uint64_t distance = (uint64_t)imaxabs(offset);

	return distance <= REGION_SKEW + error ||
	    REFUSE(t,
		"has a clock that is %" PRIu64 " ms %s this node's, and the limit is %" PRIu64
		" ms; synchronize the clocks with NTP",
		distance / REGION_MS, offset > 0 ? "ahead of" : "behind", REGION_SKEW / REGION_MS);
}
