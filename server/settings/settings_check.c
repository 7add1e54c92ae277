/* server/settings/settings_check.c: rejects settings that conflict, and derives the values that depend
 * on other settings. Runs once, after all options are parsed. See settings.h. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/machine.h"
#include "cluster/agreement/agreement.h"
#include "cluster/node_list.h"
#include "cluster/topology.h"
#include "server/settings/flash_option.h"
#include "server/settings/notify_flags.h"
#include "server/settings/profile.h"
#include "server/settings/redis_ports.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"
#include "server/settings/sharing.h"

static bool
check_sizes(const struct settings *s, char *error)
{
	if (s->item_size_max < 1024)
		return fail(error, "Item max size cannot be less than 1024 bytes.");
	if (s->item_size_max > s->memory_limit / 2)
		return fail(error, "Cannot set item size limit higher than 1/2 of memory max.");
	if (s->item_size_max > STORE_VALUE_MAX)
		return fail(error, "Cannot set item size limit higher than a gigabyte.");
	return true;
}

static bool
check_journal(const struct settings *s, char *error)
{
	if (s->data_dir == NULL && (s->given[SETTING_sync] || s->given[SETTING_journal]))
		return fail(
		    error, "--%s requires --data-dir", s->given[SETTING_sync] ? "sync" : "journal");
	if (s->journal_retain > 0 && s->data_dir == NULL)
		return fail(error, "--journal-retain requires --data-dir");
	if (s->journal_retain > 0 && s->journal == JOURNAL_KEYS)
		return fail(error,
		    "--journal-retain and --journal=keys cannot be used together: the history would lack the values");
	if (s->data_dir != NULL && s->data_dir[0] == '\0')
		return fail(error, "--data-dir is empty; omit it to run without a journal");
	if (s->data_dir != NULL && s->memory_file != NULL)
		return fail(error,
		    "--data-dir and -e cannot be used together; the journal also covers a clean restart");
	if (s->sync == JOURNAL_SYNC_ALWAYS && s->journal == JOURNAL_KEYS)
		return fail(error,
		    "--sync=always and --journal=keys cannot be used together: a crash would lose acknowledged values");
	return true;
}

static bool
check_redis_version(const struct settings *s, char *error)
{
	const char *p = s->redis_version;

	for (unsigned part = 0; p != NULL && part < 3; part++) {
		const size_t digits = strspn(p, "0123456789");

		if (digits == 0 || digits > 3 || p[digits] != (part < 2 ? '.' : '\0'))
			return fail(error, "--redis-version requires three numbers, such as 7.4.0");
		p += digits + 1;
	}
	return true;
}

static bool
check_notifications(const struct settings *s, char *error)
{
	uint32_t flags;

	if (s->notify_keyspace_events == NULL ||
	    notify_flags_parse(slice_of_string(s->notify_keyspace_events), &flags))
		return true;
	return fail(error,
	    "--notify-keyspace-events accepts only the letters A%s; for example, Ex reports expired keys",
	    NOTIFY_LETTERS);
}

static bool
check_cluster_users(const struct settings *s, char *error)
{
	if (!s->cluster_users)
		return s->sidecar_users == NULL ||
		    fail(error, "--sidecar-users requires --cluster-users");
	if (s->sasl || s->auth_file != NULL)
		return fail(error,
		    "--cluster-users cannot be used with -Y or -S; give the first users with --users");
	if (!s->sidecar && s->data_dir == NULL && s->state_dir == NULL)
		return fail(error,
		    "--cluster-users requires --data-dir or --state-dir, or a restart would bring back old passwords");
	return true;
}

/* -S and -Y each belong to one memcached protocol, and exclude the other. Both cover RESP. */
static bool
check_authentication(struct settings *s, char *error)
{
	const bool has_users = s->users != NULL || s->cluster_users;
	bool chosen = s->given[SETTING_protocol];

	if (s->password_file != NULL && (has_users || s->sasl || s->auth_file != NULL))
		return fail(error,
		    "--password-file cannot be used with --users, --cluster-users, -Y or -S, or with Redis' requirepass, user, aclfile or rename-command");
	if (s->sasl && s->auth_file != NULL)
		return fail(error, "-S and -Y cannot be used together");
	if (s->users != NULL && (s->sasl || s->auth_file != NULL))
		return fail(error,
		    "--users cannot be used with -Y or -S; it covers both the text and the binary protocol");
	if (chosen && s->protocol == BINDING_RESP)
		return true;
	if (s->sasl && chosen && s->protocol != BINDING_BINARY)
		return fail(error, "ERROR: You cannot allow the ASCII protocol while using SASL.");
	if (s->auth_file != NULL && chosen && s->protocol != BINDING_ASCII)
		return fail(error,
		    "ERROR: You cannot allow the BINARY protocol while using ascii authentication "
		    "tokens.");
	if (s->sasl)
		s->protocol = BINDING_BINARY;
	else if (s->auth_file != NULL)
		s->protocol = BINDING_ASCII;
	return true;
}

/* Whether what is said of an authority outside of the cluster goes together. */
static bool
check_authority(const struct settings *s, char *error)
{
	static const enum setting_id ids[] = {SETTING_authority_ca, SETTING_authority_cert,
	    SETTING_authority_key, SETTING_authority_login};

	for (size_t i = 0; s->authority == NULL && i < sizeof(ids) / sizeof(ids[0]); i++)
		if (s->given[ids[i]])
			return fail(error, "--%s requires --authority", settings_row(ids[i])->name);
	if (s->authority_key != NULL && s->authority_cert == NULL)
		return fail(error, "--authority-key requires --authority-cert");
	if (s->authority != NULL && s->failover == FAILOVER_OFF)
		return fail(error,
		    "--authority and --failover=off cannot be used together: etcd coordinates automatic failover");
	return true;
}

static bool
check_zone(const struct settings *s, char *error)
{
	if (s->zone == NULL || s->zone[0] == '\0')
		return true;
	if (!topology_is_zone_name(slice_of_string(s->zone)))
		return fail(error,
		    "--zone: a zone has at most %u ASCII characters, and no spaces or any of ,=*#~|/:@",
		    TOPOLOGY_ZONE_MAX);
	if (s->failover == FAILOVER_OFF)
		return fail(error,
		    "--zone requires automatic failover; with --failover=off, list the zones in --peers");
	return true;
}

/* With --min-replicas, a standalone server refuses writes, like Redis without replicas. */
static bool
applies_without_cluster(const struct settings *s, enum setting_id id)
{
	if (id == SETTING_min_replicas)
		return settings_replace_redis(s);
	if (id == SETTING_peer_timeout)
		return s->flash != NULL || s->ext_path != NULL;
	return id == SETTING_refill_rate && s->region != NULL;
}

/* Whether what is said of a cluster goes together. */
static bool
check_cluster(const struct settings *s, char *error)
{
	static const enum setting_id ids[] = {SETTING_node, SETTING_secret, SETTING_cluster_id,
	    SETTING_ring, SETTING_ring_points, SETTING_hash_tags, SETTING_replicas,
	    SETTING_read_replicas, SETTING_hot_keys, SETTING_hot_keys_rate, SETTING_hot_keys_memory,
	    SETTING_min_replicas, SETTING_sync_replicas, SETTING_replication_backlog,
	    SETTING_refill_rate, SETTING_peer_timeout, SETTING_failover_wait,
	    SETTING_failover_grace, SETTING_replace_after, SETTING_failover, SETTING_witness,
	    SETTING_minority, SETTING_authority, SETTING_authority_ca, SETTING_authority_cert,
	    SETTING_authority_key, SETTING_authority_login, SETTING_zone, SETTING_watch_secret,
	    SETTING_failback_delay};

	const char *option = s->join != NULL ? "join" : "peers";

	for (size_t i = 0; s->peers == NULL && s->join == NULL && i < sizeof(ids) / sizeof(ids[0]);
	     i++)
		if (s->given[ids[i]] && !applies_without_cluster(s, ids[i]))
			return fail(error,
			    "--%s applies only to a cluster and requires --peers or --join",
			    settings_row(ids[i])->name);
	if (s->peers == NULL && s->join == NULL)
		return true;
	if (s->peer_tls != PEER_TLS_OFF && s->ssl_ca_cert == NULL && s->peer_ca == NULL)
		return fail(error,
		    "--peer-tls requires -o ssl_ca_cert=FILE or --peer-ca=FILE with the CA that signed the nodes' certificates");
	if (s->peer_tls == PEER_TLS_OFF && (s->peer_ca != NULL || s->peer_names != NULL))
		return fail(
		    error, "--peer-%s requires --peer-tls", s->peer_ca != NULL ? "ca" : "names");
	if (s->secret == NULL && s->peer_tls != PEER_TLS_REQUIRE)
		return fail(
		    error, "--%s requires --secret=FILE with the cluster's shared secret", option);
	if (s->sync_replicas > s->replicas)
		return fail(error, "--sync-replicas cannot exceed --replicas (%u)", s->replicas);
	if (s->min_replicas > s->replicas)
		return fail(error, "--min-replicas cannot exceed --replicas (%u)", s->replicas);
	if (s->watch_secret && s->secret == NULL)
		return fail(error, "--watch-secret requires --secret=FILE");
	return check_zone(s, error) && check_authority(s, error);
}

static bool
check_sidecar(struct settings *s, char *error)
{
	static const enum setting_id ids[] = {SETTING_peers, SETTING_node, SETTING_zone,
	    SETTING_ring, SETTING_ring_points, SETTING_hash_tags, SETTING_replicas,
	    SETTING_read_replicas, SETTING_min_replicas, SETTING_sync_replicas,
	    SETTING_replication_backlog, SETTING_refill_rate, SETTING_failover, SETTING_witness,
	    SETTING_minority, SETTING_state_dir, SETTING_authority, SETTING_replace_after,
	    SETTING_resync_interval, SETTING_recover_wait, SETTING_failover_grace,
	    SETTING_peer_names, SETTING_data_dir, SETTING_memory_file, SETTING_warm_from,
	    SETTING_notify_keyspace_events, SETTING_large_pages, SETTING_hot_keys,
	    SETTING_hot_keys_rate, SETTING_hot_keys_memory, SETTING_held_keys_max, SETTING_pool,
	    SETTING_compress, SETTING_region, SETTING_remote, SETTING_region_backlog,
	    SETTING_sidecar_users, SETTING_failback_delay};

	if (!s->sidecar)
		return true;
	for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++)
		if (s->given[ids[i]])
			return fail(error,
			    "--%s applies only to a node, and cannot be used with --sidecar",
			    settings_row(ids[i])->name);
	if (s->join == NULL)
		return fail(error, "--sidecar requires --join with some nodes of the cluster");
	if (s->secret == NULL)
		return fail(error,
		    "--sidecar requires --secret=FILE with the output of `ringctl sidecar-secret`");
	if (!s->given[SETTING_threads])
		s->threads = 1;
	s->pin &= s->given[SETTING_pin];
	s->replication_backlog = (uint64_t)s->threads << 16;
	return true;
}

static bool
check_warming(const struct settings *s, char *error)
{
	static const enum setting_id ids[] = {
	    SETTING_warm_hash, SETTING_warm_timeout, SETTING_warm_max_ttl};

	for (size_t i = 0; s->warm_from == NULL && i < sizeof(ids) / sizeof(ids[0]); i++)
		if (s->given[ids[i]])
			return fail(error, "--%s requires --warm-from", settings_row(ids[i])->name);
	if (s->warm_from != NULL && s->read_replicas)
		return fail(error,
		    "--warm-from and --read-replicas cannot be used together: only a key's primary fetches from the old pool");
	return true;
}

/* The default backlog is an eighth of -m, from 4 MiB up to the default in the table. A large node
 * has 1/256 of -m, because its resync takes long. */
uint64_t
settings_backlog(const struct settings *s)
{
	const uint64_t least = UINT64_C(4) << 20, share = s->memory_limit / 8;

	if ((s->peers == NULL && s->join == NULL) || s->given[SETTING_replication_backlog] ||
	    s->sidecar)
		return s->replication_backlog;
	if (share < s->replication_backlog)
		return MAX(share, least);
	return MAX(s->replication_backlog, s->memory_limit / 256 >> 20 << 20);
}

static bool
check_pools(const struct settings *s, char *error)
{
	struct quota_table table;

	settings_pools(s, &table);
	return s->witness || quota_table_fits(&table, s->memory_limit, error);
}

/* With --join, only the cluster knows its size: server/pools checks that. */
static bool
can_fail_over(const struct settings *s)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("any"),
	    .epoch = 1,
	    .kind = RING_NATIVE,
	    .replicas = s->replicas};
	char problem[NODE_LIST_PROBLEM_MAX], *peers;
	struct topology *t = NULL;
	bool can;

	if (s->peers == NULL || s->join != NULL)
		return true;
	peers = node_list_add_ports(slice_of_string(s->peers), REMOTE_DEFAULT_PORT);
	can = peers == NULL ||
	    node_list_parse(&t, &options, slice_of_string(peers), problem) != TOPOLOGY_OK ||
	    agreement_suits(t, s->authority != NULL);
	topology_free(&t);
	free(peers);
	return can;
}

static bool
check_regions(const struct settings *s, char *error)
{
	struct sharing_node node;
	struct quota_table table;
	const struct quota_pool *shared;

	settings_pools(s, &table);
	sharing_node_init(&node, s);
	if (!sharing_permits(&node, NULL, &table, error))
		return false;
	return (shared = sharing_grows(NULL, &table)) == NULL || can_fail_over(s) ||
	    fail(error, "pool %s: " SHARING_NEEDS_FAILOVER ", which needs %s", shared->name,
		s->replicas == 0 ? "--replicas=1 or more"
				 : "three nodes in --peers, or two and etcd");
}

static bool
check_durable_conflicts(const struct settings *s, char *error)
{
	const struct {
		bool applies;
		const char *option, *why;
	} conflicts[] = {
	    {s->sidecar, "--sidecar", "a sidecar stores no items. Set --durable only on the nodes"},
	    {s->sync == JOURNAL_SYNC_NEVER, "--sync=never",
		"nothing would limit what a power loss undoes. Use --sync=always or --sync=second"},
	    {s->journal == JOURNAL_KEYS, "--journal=keys",
		"a crash would lose the values. Use --journal=all"},
	    {s->replicas == 0, "--replicas=0",
		"the loss of one disk would lose items. Use --replicas=1 or more"},
	    {s->failover == FAILOVER_OFF, "--failover=off",
		"only voters or etcd know which copies are complete. Use --failover=auto"},
	    {s->minority == MINORITY_SERVE, "--minority=serve",
		"a partition would lose the writes of one side. Omit --minority"},
	    {s->replace_after == 0, "--replace-after=0",
		"a node that is down would get no stand-in, and writes need a replica. Use a time above 0"},
	    {s->given[SETTING_keep_previous] && !s->keep_previous, "--no-keep-previous",
		"a refused write would delete a value. Omit --no-keep-previous"},
	    {s->given[SETTING_finish_scripts] && !s->finish_scripts, "--no-finish-scripts",
		"a timeout would leave a part of a script. Omit --no-finish-scripts"},
	};

	for (size_t i = 0; i < sizeof(conflicts) / sizeof(conflicts[0]); i++)
		if (conflicts[i].applies)
			return fail(error, "--durable and %s cannot be used together: %s",
			    conflicts[i].option, conflicts[i].why);
	return true;
}

bool
settings_allow_durable(const struct settings *s)
{
	char ignored[SETTINGS_ERROR_MAX];

	return check_durable_conflicts(s, ignored);
}

static bool
check_durable(const struct settings *s, char *error)
{
	if (!s->durable)
		return true;
	return check_durable_conflicts(s, error) &&
	    (s->data_dir != NULL ||
		fail(error,
		    "--durable requires --data-dir=DIRECTORY, on a disk that survives a restart"));
}

static void
apply_durable_defaults(struct settings *s)
{
	if (s->durable && !s->given[SETTING_sync])
		s->sync = JOURNAL_SYNC_ALWAYS;
	if (s->durable && !s->given[SETTING_eviction])
		s->eviction = STORE_EVICT_NONE;
}

bool
settings_check(struct settings *s, char *error)
{
	char buffer[SETTINGS_ERROR_MAX];

	apply_durable_defaults(s); /* first, because the profile's durability is the weaker form */
	if (settings_replace_redis(s))
		profile_apply(s, machine_memory(), machine_container_memory() != 0);
	if (!check_durable(s, error) || !check_sidecar(s, error) || !check_sizes(s, error) ||
	    !check_authentication(s, error) || !check_cluster(s, error) || !check_journal(s, error))
		return false;
	if (!check_warming(s, error) || !check_notifications(s, error) ||
	    !check_redis_version(s, error) || !check_pools(s, error) || !check_regions(s, error) ||
	    !redis_ports_check(s, error) || !check_cluster_users(s, error))
		return false;
	if (s->hot_lru_pct + s->warm_lru_pct > 80)
		return fail(error, "hot_lru_pct + warm_lru_pct cannot be more than 80%% combined");
	if (s->temp_lru && !s->lru_maintainer)
		return fail(error, "temporary_ttl requires lru_maintainer to be enabled");
	if (!s->evictions && s->given[SETTING_eviction] && s->eviction != STORE_EVICT_NONE)
		return fail(error, "-M and --eviction=%s cannot be used together",
		    settings_text(s, SETTING_eviction, buffer));
	if (!s->evictions)
		s->eviction = STORE_EVICT_NONE;
	s->evictions = s->eviction != STORE_EVICT_NONE;
	s->first_eviction = s->eviction;
	s->replication_backlog = settings_backlog(s);
	return flash_option_check(s, error);
}

const char *
settings_shard_command(const struct settings *s)
{
	return s->ring == RING_SLOTS ? "ringctl placement sharded --ring=slots"
				     : "ringctl placement sharded";
}
