/* server/settings/redis_ports.c: see redis_ports.h. */
#include "server/settings/redis_ports.h"

#include <ctype.h>
#include <string.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "base/number.h"
#include "base/text_file.h"
#include "server/settings/sentinel_names.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

static int64_t
port_of(const struct settings *s, enum port_role role)
{
	const int64_t ports[PORT_ROLES] = {s->port, s->redis_cluster_port, s->redis_replica_port,
	    s->sentinel_port, s->sentinel_replica_port};

	return ports[role];
}

uint16_t
redis_port(const struct settings *s, enum port_role role)
{
	ASSERT(role > PORT_CLIENT && role < PORT_ROLES);
	return (uint16_t)port_of(s, role);
}

const char *
redis_port_option(enum port_role role)
{
	static const char *const options[PORT_ROLES] = {"--port", "--redis-cluster-port",
	    "--redis-replica-port", "--sentinel-port", "--sentinel-replica-port"};

	return options[role];
}

bool
redis_lacks_client_port(const struct settings *s)
{
	return s->profile == PROFILE_REDIS_CLUSTER && !s->given[SETTING_port] &&
	    s->redis_cluster_port != 0;
}

enum port_role
redis_role_of_port(const struct settings *s, int32_t port)
{
	for (enum port_role role = PORT_CLUSTER; port > 0 && role < PORT_ROLES; role++)
		if (port_of(s, role) == port &&
		    !(role == PORT_CLUSTER && redis_lacks_client_port(s)))
			return role;
	return PORT_CLIENT;
}

bool
redis_port_clashes(const struct settings *s, enum port_role role, const char *other, char *error)
{
	const char *advice = "";

	if (role == PORT_REPLICA && !s->given[SETTING_redis_replica_port])
		advice =
		    ". The replica port is the cluster port + 1, unless you set --redis-replica-port";
	else if (role == PORT_CLUSTER && s->profile == PROFILE_REDIS_CLUSTER &&
	    s->port == port_of(s, role))
		advice =
		    ". Without -p, --profile=redis-cluster serves all clients on the cluster port";
	return fail(error, "%s and %s are both %d, but must be different ports%s", other,
	    redis_port_option(role), (int)port_of(s, role), advice);
}

/* ---------------------------------------------------------------- --announce */

bool
redis_is_announced_host(struct slice host)
{
	if (host_is_address(host))
		return !slice_is(host, "0.0.0.0") && !slice_is(host, "::");
	for (size_t i = 0; i < host.len; i++)
		if (!isalnum((unsigned char)host.ptr[i]) && memchr("-._", host.ptr[i], 3) == NULL)
			return false;
	return host.len > 0 && host.len <= ANNOUNCE_HOST_MAX;
}

static bool
parse_announce(const char *text, struct announce_option *out)
{
	const struct slice whole = text_trimmed(slice_of_string(text != NULL ? text : ""));
	struct host_port parts = host_port_split(whole);
	bool is_negative;
	uint64_t offset;

	*out = (struct announce_option){.host = host_is_ipv6(whole) ? whole : parts.host};
	if (out->host.len > 0 && !redis_is_announced_host(out->host))
		return false;
	if (host_is_ipv6(whole) || !parts.has_port)
		return true;
	is_negative = slice_take_prefix(&parts.port, "-");
	out->has_sign = is_negative || slice_take_prefix(&parts.port, "+");
	if (parts.form == HOST_AMBIGUOUS || !number_parse_u64(parts.port, &offset) ||
	    offset > UINT16_MAX)
		return false;
	out->offset = is_negative ? -(int32_t)offset : (int32_t)offset;
	return true;
}

struct announce_option
redis_announce_option(const struct settings *s)
{
	struct announce_option option;

	ASSERT(parse_announce(s->announce, &option));
	return option;
}

/* Sentinels tell clients the client port too. */
static bool
check_announce(const struct settings *s, char *error)
{
	struct announce_option option;

	if (!parse_announce(s->announce, &option))
		return fail(error,
		    "--announce requires a host name or an IP address, and optionally a number to add to each port, as in cache-1.example.com:10000 or [2001:db8::1]:10000");
	for (enum port_role role = s->sentinel_port != 0 ? PORT_CLIENT : PORT_CLUSTER;
	     role < PORT_ROLES; role++) {
		const int64_t port = port_of(s, role), told = port + option.offset;

		if (port > 0 && port == option.offset && !option.has_sign)
			return fail(error,
			    "--announce: the number after the colon is an offset, not a port, so clients would be told %d for %s=%d. Remove the number, or write :+%d if that is intended",
			    (int)told, redis_port_option(role), (int)port, (int)port);
		if (port > 0 && (told < 1 || told > UINT16_MAX))
			return fail(error,
			    "--announce adds %d to each port, which turns %s=%d into %d. The number after the colon is an offset, not a port",
			    (int)option.offset, redis_port_option(role), (int)port, (int)told);
	}
	return true;
}

/* ---------------------------------------------------------------- the ports */

static bool
check_port(const struct settings *s, enum port_role role, char *error)
{
	const char *option = redis_port_option(role);

	if (port_of(s, role) == 0)
		return true;
	if (s->sidecar)
		return fail(error, "%s cannot be used with --sidecar: set it on the nodes", option);
	if (s->unix_socket != NULL && !s->keep_tcp)
		return fail(error, "%s requires TCP, which -s turns off: add --keep-tcp", option);
	for (enum port_role other = redis_lacks_client_port(s) ? PORT_CLUSTER : PORT_CLIENT;
	     other < role; other++)
		if (port_of(s, other) == port_of(s, role))
			return redis_port_clashes(s, role, redis_port_option(other), error);
	return true;
}

static bool
excludes_redis(const struct settings *s)
{
	return s->given[SETTING_protocol] && s->protocol != BINDING_AUTO &&
	    s->protocol != BINDING_RESP;
}

/* An address of -l may have a protocol of its own. */
static bool
check_sentinel_target(const struct settings *s, char *error)
{
	if (s->port == 0)
		return fail(error,
		    "--sentinel-port sends clients to the client port, which -p 0 turns off: specify a port");
	if (excludes_redis(s) && (s->listen == NULL || strstr(s->listen, "proto[") == NULL))
		return fail(error,
		    "--sentinel-port sends clients to the client port, where -B refuses Redis clients: remove -B");
	return true;
}

static bool
check_without_client_port(const struct settings *s, char *error)
{
	if (s->sentinel_port != 0)
		return fail(error,
		    "--sentinel-port sends clients to the client port, and --profile=redis-cluster opens none by default: add -p with a free port, and use that port in --peers");
	if (excludes_redis(s))
		return fail(error,
		    "-B would keep Redis clients from the cluster port: add -p with a separate port for memcached clients");
	return true;
}

bool
redis_ports_check(struct settings *s, char *error)
{
	if (s->redis_cluster_port == 0 && s->redis_replica_port != 0)
		return fail(error, "--redis-replica-port requires --redis-cluster-port");
	if (s->sentinel_port == 0 && s->sentinel_replica_port != 0)
		return fail(error, "--sentinel-replica-port requires --sentinel-port");
	if (s->redis_cluster_port == UINT16_MAX && s->redis_replica_port == 0)
		return fail(error, "--redis-cluster-port=65535 requires --redis-replica-port");
	if (s->redis_cluster_port != 0 && s->redis_replica_port == 0)
		s->redis_replica_port = s->redis_cluster_port + 1;
	for (enum port_role role = PORT_CLUSTER; role < PORT_ROLES; role++)
		if (!check_port(s, role, error))
			return false;
	if (redis_lacks_client_port(s) && !check_without_client_port(s, error))
		return false;
	if (s->sentinel_port != 0 && !check_sentinel_target(s, error))
		return false;
	return sentinel_names_check(s, error) && check_announce(s, error);
}
