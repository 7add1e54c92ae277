/* server/main/redis_conf/translate.c: turns the directives of a whole file into options and users.
 * See redis_conf.h. After the first error, the functions here change nothing. */
#include <grp.h>
#include <inttypes.h>
#include <limits.h>
#include <strings.h>

#include "auth/password.h"
#include "base/key_name.h"
#include "cluster/topology.h"
#include "server/main/redis_conf/impl.h"
#include "server/main/redis_data/choose.h"
#include "server/resp/acl/acl.h"
#include "server/settings/redis_ports.h"
#include "server/settings/settings_error.h"

struct translation {
	struct reading *reading;
	const struct value *values;
	const struct settings *above;
	struct redis_conf *conf;
	char *error;
	bool is_cluster; /* "port" or "tls-port" is the cluster port */
	bool has_failed;
};

/* ---------------------------------------------------------------- one option */

static const char *
origin_of(const struct translation *t, enum directive d)
{
	return t->values[d].origin != NULL ? t->values[d].origin : t->reading->path;
}

/* Returns NULL if the directive is absent or empty. */
static const char *
text_of(const struct translation *t, enum directive d)
{
	const char *text = t->values[d].text;

	return text != NULL && text[0] != '\0' ? text : NULL;
}

static void
refuse(struct translation *t, enum directive d, const char *problem)
{
	if (!t->has_failed)
		(void)snprintf(t->error, CONFIG_ERROR_MAX, "%.420s: %s: %.512s", origin_of(t, d),
		    directive_name(d), problem);
	t->has_failed = true;
}

static void
mark_given(struct translation *t, enum setting_id id, enum directive d)
{
	ASSERT(t->conf->origin[id] == NULL);
	t->conf->settings.given[id] = true;
	t->conf->is_argument[id] = t->values[d].is_argument;
	if ((t->conf->origin[id] = strdup(origin_of(t, d))) == NULL)
		refuse(t, d, "out of memory");
}

/* Sets the option ID because of the directive D. Without TEXT, the option keeps its default. */
static void
set_text(struct translation *t, enum setting_id id, enum directive d, const char *text)
{
	char problem[SETTINGS_ERROR_MAX];

	if (text == NULL || t->has_failed)
		return;
	if (settings_set(&t->conf->settings, id, text, problem))
		mark_given(t, id, d);
	else
		refuse(t, d, problem);
}

static void
copy_text(struct translation *t, enum setting_id id, enum directive d)
{
	set_text(t, id, d, text_of(t, d));
}

static void
set_flag(struct translation *t, enum setting_id id, enum directive d, bool on)
{
	ASSERT(settings_is_flag(id) && settings_row(id)->size == sizeof(on));
	memcpy((char *)&t->conf->settings + settings_row(id)->offset, &on, sizeof(on));
	mark_given(t, id, d);
}

/* NUMBER is moved into the range of the option. A size is rounded down to whole kilobytes. */
static void
set_number(struct translation *t, enum setting_id id, enum directive d, int64_t number)
{
	const int64_t least = (int64_t)settings_row(id)->min, most = (int64_t)settings_row(id)->max;
	const bool is_size = settings_is_size(id);
	char text[32];

	number = number < least ? least : number;
	number = number > most ? most : number;
	(void)snprintf(text, sizeof(text), "%" PRId64 "%s", is_size ? number / 1024 : number,
	    is_size ? "k" : "");
	set_text(t, id, d, text);
}

static void
copy_number(struct translation *t, enum setting_id id, enum directive d)
{
	if (t->values[d].text != NULL)
		set_number(t, id, d, t->values[d].number);
}

/* For the limits in which 0 means none. */
static void
copy_limit(struct translation *t, enum setting_id id, enum directive d)
{
	if (t->values[d].number > 0)
		copy_number(t, id, d);
}

/* Returns the path of NAME within "dir", from malloc; or NULL after an error. */
static char *
resolve(struct translation *t, const char *name)
{
	char *path = config_file_resolve(t->reading->directory, name);

	if (path == NULL)
		refuse(t, DIRECTIVE_DIR, "out of memory");
	return path;
}

static void
set_path(struct translation *t, enum setting_id id, enum directive d, const char *name)
{
	char *path = name != NULL ? resolve(t, name) : NULL;

	set_text(t, id, d, path);
	free(path);
}

static void
copy_path(struct translation *t, enum setting_id id, enum directive d)
{
	set_path(t, id, d, text_of(t, d));
}

/* ---------------------------------------------------------------- addresses and TLS */

/* Appends the addresses of "bind" as -l spells them: with PREFIX, and with PORT unless it is 0. */
static void
append_addresses(struct translation *t, struct buffer *list, const char *prefix, int64_t port)
{
	const char *bind = text_of(t, DIRECTIVE_BIND);

	if (bind == NULL)
		bind = getenv(DEFAULT_LISTEN_VARIABLE);
	for (struct slice rest = slice_of_string(bind != NULL ? bind : "* -::*"); rest.len > 0;) {
		struct slice host = slice_take_until(&rest, ' ');
		const bool is_optional = slice_take_prefix(&host, "-");
		bool is_ipv6;

		if (slice_is(host, "*") || slice_is(host, "::*"))
			host = slice_of_string(host.len == 1 ? "0.0.0.0" : "::");
		is_ipv6 = host.len > 0 && memchr(host.ptr, ':', host.len) != NULL;
		buffer_printf(list, "%s%s%s%s%.*s%s", list->len > 0 ? "," : "",
		    is_optional ? "optional:" : "", prefix, is_ipv6 ? "[" : "", (int)host.len,
		    host.ptr, is_ipv6 ? "]" : "");
		if (port != 0)
			buffer_printf(list, ":%" PRId64, port);
	}
}

/* Without a cluster port, the profile would open a client port in its place. */
static void
set_port(struct translation *t, enum directive d, int64_t port)
{
	if (t->is_cluster)
		set_number(t, SETTING_redis_cluster_port, d, port);
	if (!t->is_cluster || port == 0)
		set_number(t, SETTING_port, d, port);
}

/* Returns "port" if there is one, and otherwise "tls-port". */
static enum directive
first_port(const struct translation *t)
{
	return t->values[DIRECTIVE_PORT].number == 0 && t->values[DIRECTIVE_TLS_PORT].number != 0
	    ? DIRECTIVE_TLS_PORT
	    : DIRECTIVE_PORT;
}

static void
translate_addresses(struct translation *t)
{
	const struct value *bind = &t->values[DIRECTIVE_BIND];
	const int64_t port = t->values[DIRECTIVE_PORT].number;
	const int64_t tls_port = t->values[DIRECTIVE_TLS_PORT].number;
	const bool has_both = port != 0 && tls_port != 0;
	const enum directive first = first_port(t);
	struct buffer list = {0};

	if (bind->text != NULL && bind->text[0] == '\0') {
		set_port(t, DIRECTIVE_BIND, 0);
		return;
	}
	if (t->values[first].text != NULL)
		set_port(t, first, t->values[first].number);
	if (has_both && t->is_cluster)
		refuse(t, DIRECTIVE_TLS_PORT,
		    "a node has only one port for cluster clients; add \"port 0\" to accept only TLS, or remove the line");
	if (has_both && port == tls_port)
		refuse(t, DIRECTIVE_TLS_PORT,
		    "it is the same as port; add \"port 0\" to accept only TLS");
	if (bind->text == NULL && !has_both)
		return;
	append_addresses(t, &list, has_both ? "notls:" : "", 0);
	if (has_both)
		append_addresses(t, &list, "", tls_port);
	buffer_append(&list, slice_of("", 1));
	if (list.failed)
		refuse(t, DIRECTIVE_BIND, "out of memory");
	set_text(t, SETTING_listen, DIRECTIVE_BIND, list.data);
	buffer_fini(&list);
}

static void
translate_socket_group(struct translation *t)
{
	const char *name = text_of(t, DIRECTIVE_UNIXSOCKETGROUP);
	const struct group *group;

	if (name == NULL ||
	    (text_of(t, DIRECTIVE_UNIXSOCKET) == NULL && t->above->unix_socket == NULL))
		return;
	if ((group = getgrnam(name)) == NULL) {
		refuse(t, DIRECTIVE_UNIXSOCKETGROUP, "there is no such group");
		return;
	}
	t->conf->socket_group = group->gr_gid;
	t->conf->has_socket_group = true;
}

static void
translate_sockets(struct translation *t)
{
	const char *mode = text_of(t, DIRECTIVE_UNIXSOCKETPERM);

	translate_addresses(t);
	translate_socket_group(t);
	if (t->values[DIRECTIVE_PROTECTED_MODE].number != VALUE_OF_PROFILE)
		set_flag(t, SETTING_protected_mode, DIRECTIVE_PROTECTED_MODE,
		    t->values[DIRECTIVE_PROTECTED_MODE].number != 0);
	copy_number(t, SETTING_backlog, DIRECTIVE_TCP_BACKLOG);
	copy_number(t, SETTING_conn_limit, DIRECTIVE_MAXCLIENTS);
	copy_number(t, SETTING_idle_timeout, DIRECTIVE_TIMEOUT);
	if (text_of(t, DIRECTIVE_UNIXSOCKET) == NULL)
		return;
	copy_path(t, SETTING_unix_socket, DIRECTIVE_UNIXSOCKET);
	set_flag(t, SETTING_keep_tcp, DIRECTIVE_UNIXSOCKET, true);
	if (mode != NULL && mode[strspn(mode, "0")] != '\0')
		copy_text(t, SETTING_unix_mask, DIRECTIVE_UNIXSOCKETPERM);
}

/* The server has only a minimum version, so the list must reach up to TLS 1.3 without a gap. */
static void
translate_protocols(struct translation *t)
{
	static const char *const names[] = {"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"};
	static const char *const numbers[] = {"0", "1", "2", "3"};
	const char *text = text_of(t, DIRECTIVE_TLS_PROTOCOLS);
	unsigned versions = 0;

	if (text == NULL)
		return;
	for (struct slice rest = slice_of_string(text); rest.len > 0;) {
		const struct slice word = slice_take_until(&rest, ' ');
		unsigned i = 0;

		while (i < 4 &&
		    (word.len != strlen(names[i]) ||
			strncasecmp(word.ptr, names[i], word.len) != 0))
			i++;
		versions |= 1u << i;
	}
	for (unsigned oldest = 0; oldest < 4; oldest++) {
		if (versions == 16 - (1u << oldest)) {
			set_text(
			    t, SETTING_ssl_min_version, DIRECTIVE_TLS_PROTOCOLS, numbers[oldest]);
			return;
		}
	}
	refuse(t, DIRECTIVE_TLS_PROTOCOLS,
	    "only old versions can be turned off; write \"TLSv1.2 TLSv1.3\" or \"TLSv1.3\"");
}

static void
translate_tls(struct translation *t)
{
	const bool for_clients = t->values[DIRECTIVE_TLS_PORT].number != 0;
	const enum directive peers = t->is_cluster && t->values[DIRECTIVE_TLS_CLUSTER].number != 0
	    ? DIRECTIVE_TLS_CLUSTER
	    : DIRECTIVE_TLS_REPLICATION;
	const bool for_peers = t->values[peers].number != 0;
	const int64_t verify_mode = t->values[DIRECTIVE_TLS_AUTH_CLIENTS].number;
	const enum directive cause = for_clients ? DIRECTIVE_TLS_PORT : peers;

	if (!for_clients && !for_peers)
		return;
	if (text_of(t, DIRECTIVE_TLS_CERT) == NULL)
		refuse(t, cause, "it requires tls-cert-file and tls-key-file");
	if (for_clients && verify_mode != 0 && text_of(t, DIRECTIVE_TLS_CA) == NULL)
		refuse(t, cause, "it requires tls-ca-cert-file, or \"tls-auth-clients no\"");
	if (for_clients)
		set_flag(t, SETTING_ssl_enabled, cause, true);
	if (for_peers)
		set_text(t, SETTING_peer_tls, peers, "require");
	set_number(t, SETTING_ssl_verify_mode, DIRECTIVE_TLS_AUTH_CLIENTS, verify_mode);
	copy_path(t, SETTING_ssl_chain_cert, DIRECTIVE_TLS_CERT);
	copy_path(t, SETTING_ssl_key, DIRECTIVE_TLS_KEY);
	copy_path(t, SETTING_ssl_ca_cert, DIRECTIVE_TLS_CA);
	copy_text(t, SETTING_ssl_ciphers, DIRECTIVE_TLS_CIPHERS);
	copy_text(t, SETTING_ssl_ciphersuites, DIRECTIVE_TLS_CIPHERSUITES);
	translate_protocols(t);
}

/* ---------------------------------------------------------------- Redis Cluster and Sentinel */

static void
note_unused(struct translation *t, enum directive d)
{
	if (t->values[d].text != NULL)
		buffer_printf(&t->reading->ignored, ", %s", directive_name(d));
}

static void
translate_profile(struct translation *t)
{
	const bool is_enabled = t->values[DIRECTIVE_CLUSTER].number != 0;

	if (is_enabled)
		set_text(t, SETTING_profile, DIRECTIVE_CLUSTER, "redis-cluster");
	t->is_cluster = !t->above->sidecar &&
	    (t->above->given[SETTING_profile] ? t->above->profile == PROFILE_REDIS_CLUSTER
					      : is_enabled);
}

/* Returns PREFERRED if it has a value other than "" and 0, and otherwise OTHER. */
static enum directive
either(const struct translation *t, enum directive preferred, enum directive other)
{
	const char *text = text_of(t, preferred);

	return text != NULL && strcmp(text, "0") != 0 ? preferred : other;
}

/* Clients are told the host of the directive HOST, and the port of PORT in place of OWN_PORT. */
static void
set_announce(struct translation *t, enum directive host, enum directive port, int64_t own_port)
{
	const char *name = text_of(t, host) != NULL ? text_of(t, host) : "";
	const bool is_ipv6 = strchr(name, ':') != NULL;
	const int64_t told = t->values[port].number;
	char text[ANNOUNCE_HOST_MAX + 32];

	if (name[0] != '\0' && !redis_is_announced_host(slice_of_string(name)))
		refuse(t, host, "it requires a host name or an IP address that clients can reach");
	if (told == 0 || told == own_port) {
		copy_text(t, SETTING_announce, host);
		return;
	}
	(void)snprintf(text, sizeof(text), "%s%s%s:%+" PRId64, is_ipv6 ? "[" : "", name,
	    is_ipv6 ? "]" : "", told - own_port);
	set_text(t, SETTING_announce, port, text);
}

static void
translate_endpoint(struct translation *t, int64_t own_port)
{
	const char *type = text_of(t, DIRECTIVE_ENDPOINT_TYPE);
	enum directive host = either(
	    t, DIRECTIVE_CLIENT_IPV4, either(t, DIRECTIVE_CLIENT_IPV6, DIRECTIVE_ANNOUNCE_IP));
	enum directive port = either(t, DIRECTIVE_CLIENT_PORT, DIRECTIVE_ANNOUNCE_PORT);

	if (type != NULL && strcmp(type, "unknown-endpoint") == 0)
		refuse(t, DIRECTIVE_ENDPOINT_TYPE,
		    "clients are always told a host; write \"hostname\", and specify the shared name with cluster-announce-hostname");
	if (type != NULL && strcmp(type, "hostname") == 0)
		host = either(t, DIRECTIVE_ANNOUNCE_HOSTNAME, host);
	else
		note_unused(t, DIRECTIVE_ANNOUNCE_HOSTNAME);
	if (first_port(t) == DIRECTIVE_TLS_PORT)
		port = either(
		    t, DIRECTIVE_CLIENT_TLS_PORT, either(t, DIRECTIVE_ANNOUNCE_TLS_PORT, port));
	set_announce(t, host, port, own_port);
}

/* All nodes must know a peer port, so it is a part of the node's entry and no option of its own. */
static void
check_bus_port(struct translation *t, int64_t own_port)
{
	const char *entries = t->above->peers != NULL ? t->above->peers : t->above->node;
	const int64_t port = t->values[DIRECTIVE_BUS_PORT].number;
	char suffix[32], problem[SETTINGS_ERROR_MAX];

	(void)snprintf(suffix, sizeof(suffix), "/%" PRId64, port);
	if (port == 0 || port == own_port + TOPOLOGY_PEER_PORT ||
	    (entries != NULL && strstr(entries, suffix) != NULL))
		return;
	(void)fail(problem,
	    "write this peer port into the node's entry in --peers or --node, as in a=10.0.0.1:%" PRId64
	    "%s, or remove the line",
	    own_port, suffix);
	refuse(t, DIRECTIVE_BUS_PORT, problem);
}

static void
translate_cluster(struct translation *t)
{
	const struct settings *above = t->above;
	const int64_t port = t->values[first_port(t)].number;
	const int64_t client_port = above->given[SETTING_port] ? above->port : port;
	const int64_t cluster_port =
	    above->given[SETTING_redis_cluster_port] ? above->redis_cluster_port : port;

	if (!t->is_cluster && above->sentinel_port != 0) {
		set_announce(t, DIRECTIVE_REPLICA_IP, DIRECTIVE_REPLICA_PORT, client_port);
	} else {
		note_unused(t, DIRECTIVE_REPLICA_IP);
		note_unused(t, DIRECTIVE_REPLICA_PORT);
	}
	if (!t->is_cluster) {
		for (enum directive d = DIRECTIVE_BUS_PORT; d <= DIRECTIVE_READS_WHEN_DOWN; d++)
			note_unused(t, d);
		return;
	}
	translate_endpoint(t, cluster_port);
	if (above->peers == NULL && above->join == NULL) {
		note_unused(t, DIRECTIVE_BUS_PORT);
		note_unused(t, DIRECTIVE_READS_WHEN_DOWN);
		return;
	}
	check_bus_port(t, above->given[SETTING_port] ? client_port : cluster_port);
	if (t->values[DIRECTIVE_READS_WHEN_DOWN].text != NULL)
		set_text(t, SETTING_minority, DIRECTIVE_READS_WHEN_DOWN,
		    t->values[DIRECTIVE_READS_WHEN_DOWN].number != 0 ? "readonly" : "refuse");
}

/* ---------------------------------------------------------------- users */

static void
collect_users(struct translation *t)
{
	if (text_of(t, DIRECTIVE_ACLFILE) != NULL && t->values[DIRECTIVE_USER].text != NULL)
		refuse(t, DIRECTIVE_USER,
		    "it cannot be combined with aclfile; move the line to that file");
	t->has_failed = t->has_failed || !reading_collect_acl_file(t->reading, t->error) ||
	    !reading_add_image_login(t->reading, t->above, t->error);
}

/* Whether the only user is "default", which needs no password and may do everything. */
static bool
is_open(const struct users *users)
{
	const struct user *anybody = users_anybody(users);

	return users->count == 2 && anybody != NULL && anybody->rules.len == 0;
}

/* As in Redis, a line for the user "default" overrides requirepass. */
static void
note_unused_password(struct translation *t)
{
	const struct user *user = users_find(&t->conf->users, SLICE_LITERAL(USER_DEFAULT));
	const char *password = text_of(t, DIRECTIVE_REQUIREPASS);

	if (password != NULL && user != NULL &&
	    (slice_is(user->hash, PASSWORD_ANY) ||
		!password_list_fits(slice_of_string(password), user->hash)))
		buffer_printf(
		    &t->reading->ignored, ", requirepass (the user default overrides it)");
	if (t->values[DIRECTIVE_REQUIREPASS].text == NULL || settings_asks_password(t->above) ||
	    users_anybody(&t->conf->users) == NULL)
		return;
	(void)fprintf(t->reading->notes, NOTE_WARNING "%s: clients need no password, because %s\n",
	    origin_of(t, DIRECTIVE_REQUIREPASS),
	    password == NULL ? "requirepass is empty"
			     : "the user default has nopass, which overrides requirepass");
}

static void
note_user_sources(struct translation *t)
{
	const struct reading *r = t->reading;
	const char *password = text_of(t, DIRECTIVE_REQUIREPASS);

	r->sources->has_all_channels = r->acl.has_all_channels;
	r->sources->defines_default = acl_defines_default(&r->acl);
	if ((password != NULL && (r->sources->password = strdup(password)) == NULL) ||
	    (r->has_file && (r->sources->conf_file = strdup(r->path)) == NULL))
		refuse(t, DIRECTIVE_USER, "out of memory");
}

static void
translate_users(struct translation *t)
{
	static const enum directive causes[] = {
	    DIRECTIVE_ACLFILE, DIRECTIVE_USER, DIRECTIVE_REQUIREPASS, DIRECTIVE_RENAME_COMMAND};
	struct users *users = &t->conf->users;
	struct acl *acl = &t->reading->acl;
	size_t i = 0;

	collect_users(t);
	acl->has_all_channels = t->values[DIRECTIVE_ACL_PUBSUB].number != 0;
	note_user_sources(t);
	if (!acl_finish(acl, text_of(t, DIRECTIVE_REQUIREPASS), users))
		refuse(t, DIRECTIVE_USER, "out of memory");
	resp_acl_grant(users);
	note_unused_password(t);
	while (i + 1 < sizeof(causes) / sizeof(causes[0]) && text_of(t, causes[i]) == NULL)
		i++;
	if (!is_open(users))
		set_text(t, SETTING_users, causes[i], t->reading->path);
}

/* ---------------------------------------------------------------- data */

static void
translate_limits(struct translation *t)
{
	const char *policy = text_of(t, DIRECTIVE_POLICY);
	const int64_t slow = t->values[DIRECTIVE_SLOWLOG_THRESHOLD].number;

	copy_limit(t, SETTING_memory_limit, DIRECTIVE_MAXMEMORY);
	if (policy != NULL && strstr(policy, "-lrm") != NULL) {
		buffer_printf(&t->reading->ignored, ", the lrm of maxmemory-policy (lru is used)");
		policy = strcmp(policy, "allkeys-lrm") == 0 ? "lru" : "volatile-lru";
	}
	if (policy != NULL && strncmp(policy, "allkeys-", 8) == 0)
		policy += 8;
	set_text(t, SETTING_eviction, DIRECTIVE_POLICY, policy);
	copy_limit(t, SETTING_item_size_max, DIRECTIVE_MAX_BULK_LEN);
	copy_limit(t, SETTING_tracking_keys, DIRECTIVE_TRACKING_KEYS);
	copy_limit(t, SETTING_subscriber_buffer, DIRECTIVE_OUTPUT_LIMIT);
	copy_text(t, SETTING_notify_keyspace_events, DIRECTIVE_NOTIFY);
	copy_number(t, SETTING_slow_length, DIRECTIVE_SLOWLOG_LENGTH);
	copy_number(t, SETTING_latency_threshold, DIRECTIVE_LATENCY_THRESHOLD);
	/* Redis logs everything at 0, and nothing below it. */
	if (t->values[DIRECTIVE_SLOWLOG_THRESHOLD].text != NULL)
		set_number(
		    t, SETTING_slow_threshold, DIRECTIVE_SLOWLOG_THRESHOLD, slow == 0 ? 1 : slow);
	if (t->values[DIRECTIVE_DATABASES].number > KEY_LOW_DATABASES)
		copy_number(t, SETTING_databases, DIRECTIVE_DATABASES);
	if (t->values[DIRECTIVE_DATABASES].number < KEY_LOW_DATABASES)
		buffer_printf(&t->reading->ignored, ", databases");
}

static void
copy_name(struct translation *t, char to[PATH_MAX], enum directive d)
{
	const char *name = d == DIRECTIVE_DIR ? t->reading->directory : text_of(t, d);

	if (name != NULL && snprintf(to, PATH_MAX, "%s", name) >= PATH_MAX)
		refuse(t, d, "the name is too long");
}

static bool
mentions_data_files(const struct translation *t)
{
	for (enum directive d = DIRECTIVE_DIR; d <= DIRECTIVE_LOAD_TRUNCATED; d++)
		if (text_of(t, d) != NULL)
			return true;
	return false;
}

static void
find_data_file(struct translation *t)
{
	const struct value *appendonly = &t->values[DIRECTIVE_APPENDONLY];
	struct redis_files *f = t->conf->data_file = calloc(1, sizeof(*f));

	if (f == NULL) {
		refuse(t, DIRECTIVE_DIR, "out of memory");
		return;
	}
	copy_name(t, f->directory, DIRECTIVE_DIR);
	copy_name(t, f->rdb, DIRECTIVE_DBFILENAME);
	copy_name(t, f->aof, DIRECTIVE_APPENDFILENAME);
	copy_name(t, f->aof_directory, DIRECTIVE_APPENDDIRNAME);
	if (appendonly->text != NULL)
		f->appendonly = appendonly->number != 0 ? APPENDONLY_YES : APPENDONLY_NO;
	f->refuses_truncated = t->values[DIRECTIVE_LOAD_TRUNCATED].number == 0;
}

/* Without a "save" line, Redis saves snapshots. A sync in every second is at least as safe as
 * snapshots or "appendfsync no". */
static void
translate_persistence(struct translation *t)
{
	const bool has_aof = t->values[DIRECTIVE_APPENDONLY].number != 0;
	const char *fsync = text_of(t, DIRECTIVE_APPENDFSYNC);

	if (has_aof || t->values[DIRECTIVE_SAVE].number != 0)
		set_path(t, SETTING_data_dir, DIRECTIVE_DIR, REDIS_DATA_DIRECTORY);
	if (has_aof && fsync != NULL && strcmp(fsync, "always") == 0)
		copy_text(t, SETTING_sync, DIRECTIVE_APPENDFSYNC);
	if (t->values[DIRECTIVE_MIN_REPLICAS].number > 0)
		copy_text(t, SETTING_min_replicas, DIRECTIVE_MIN_REPLICAS);
	if (reading_replaces_redis(t->reading) || mentions_data_files(t))
		find_data_file(t);
}

/* -vv would log every command with its values, which no level of Redis does. */
static void
translate_process(struct translation *t)
{
	const char *level = text_of(t, DIRECTIVE_LOGLEVEL),
		   *format = text_of(t, DIRECTIVE_LOG_FORMAT);

	if (t->values[DIRECTIVE_DAEMONIZE].number != 0)
		set_flag(t, SETTING_daemonize, DIRECTIVE_DAEMONIZE, true);
	copy_path(t, SETTING_pid_file, DIRECTIVE_PIDFILE);
	copy_path(t, SETTING_log_file, DIRECTIVE_LOGFILE);
	if (format != NULL && strcmp(format, "json") == 0)
		copy_text(t, SETTING_log_format, DIRECTIVE_LOG_FORMAT);
	if (level != NULL && (strcmp(level, "verbose") == 0 || strcmp(level, "debug") == 0)) {
		t->conf->settings.verbosity = 1;
		mark_given(t, SETTING_verbosity, DIRECTIVE_LOGLEVEL);
	}
}

/* ---------------------------------------------------------------- the file */

bool
redis_conf_init(struct redis_conf *conf, const char *path, const struct redis_arguments *arguments,
    const char *directory, const struct settings *above, FILE *notes, char *error)
{
	struct reading r = {.path = path != NULL ? path : REDIS_ARGUMENTS_PLACE,
	    .has_file = path != NULL,
	    .arguments = arguments,
	    .notes = notes,
	    .tuning = &conf->tuning,
	    .sources = &conf->user_sources,
	    .directory = strdup(directory),
	    .acl.check_rule = resp_acl_check_rule};
	struct translation t = {
	    .reading = &r, .values = r.values, .above = above, .conf = conf, .error = error};

	*conf =
	    (struct redis_conf){.has_directives = path != NULL || redis_arguments_exist(arguments)};
	if (!conf->has_directives)
		r.path = "the environment";
	settings_init(&conf->settings);
	(void)fail(error, "out of memory");
	t.has_failed = r.directory == NULL || !reading_collect(&r, error);
	if (!t.has_failed) {
		reading_choose_defaults(&r, notes);
		translate_profile(&t);
		translate_sockets(&t);
		translate_cluster(&t);
		translate_tls(&t);
		translate_users(&t);
		translate_limits(&t);
		translate_persistence(&t);
		translate_process(&t);
		t.has_failed = t.has_failed || !reading_imply_options(&r, above, conf);
	}
	if (!t.has_failed && r.ignored.len > 0)
		(void)fprintf(notes, "%s: these directives have no effect: %.*s\n", r.path,
		    (int)r.ignored.len - 2, r.ignored.data + 2);
	if (conf->settings.min_replicas > 0 && above->peers == NULL && above->join == NULL)
		(void)fprintf(notes,
		    "%s: with min-replicas-to-write, a standalone server refuses all writes; remove the line, or add --peers\n",
		    origin_of(&t, DIRECTIVE_MIN_REPLICAS));
	reading_fini(&r);
	return !t.has_failed;
}

void
redis_conf_fini(struct redis_conf *conf)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		free(conf->origin[id]);
	settings_fini(&conf->settings);
	users_fini(&conf->users);
	acl_sources_fini(&conf->user_sources);
	free(conf->data_file);
	*conf = (struct redis_conf){0};
}
