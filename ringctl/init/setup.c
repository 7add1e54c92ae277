/* ringctl/init/setup.c: see setup.h. */
#include "ringctl/init/setup.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <strings.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "cluster/node_list.h"
#include "ringctl/buffer.h"

#define HTTP_PORT        9150
#define CACHE_MEGABYTES  1024u
#define SHARED_MEGABYTES 256u
#define SEPARATORS       ", \t\r\n"

#define DURABLE_OPTIONS(profile)                                                                   \
	"profile " profile "\n"                                                                    \
	"data-dir ./data\n"                                                                        \
	"durable\n"                                                                                \
	"journal-retain 24h\n"
#define QUEUE_OPTIONS DURABLE_OPTIONS("redis") "disable-flush-all\n"

#define REDIS_PERMISSIONS "read,write,script,dump,watch,flush"

const struct further_port further_ports[FURTHER_PORTS] = {
    [FURTHER_SENTINEL] = {"sentinel_port", "sentinel-port", "Sentinel", 26379},
    [FURTHER_REPLICA] = {"replica_port", "redis-replica-port", "replica", 0},
    [FURTHER_SENTINEL_REPLICA] = {"sentinel_replica_port", "sentinel-replica-port",
	"Sentinel replica", 0},
};

/* Django clears a cache with FLUSHDB, and Rails with SCAN. Spring Session subscribes to keyspace
 * notifications. Locks and job queues run Lua scripts. */
static const struct cluster_kind kinds[] = {
    {.name = "cache", .port = 11211, .permissions = "read,write,script,dump,flush", .options = ""},
    {.name = "sessions",
	.port = 6379,
	.is_durable = true,
	.permissions = "read,write,script,dump,watch",
	.options =
	    QUEUE_OPTIONS "# Every key that is written without a TTL expires after this time.\n"
			  "pool default ttl=24h\n"},
    {.name = "queue",
	.port = 6379,
	.is_durable = true,
	.permissions = "read,write,script,dump",
	.options = QUEUE_OPTIONS},
    {.name = "redis",
	.port = 6379,
	.has_port = {[FURTHER_SENTINEL] = true, [FURTHER_SENTINEL_REPLICA] = true},
	.is_durable = true,
	.permissions = REDIS_PERMISSIONS,
	.options = DURABLE_OPTIONS("redis"),
	.address_file = "sentinel.json"},
    {.name = "redis-cluster",
	.port = 6379,
	.has_port = {[FURTHER_REPLICA] = true},
	.is_durable = true,
	.is_redis_cluster = true,
	.permissions = REDIS_PERMISSIONS,
	.options = DURABLE_OPTIONS("redis-cluster"),
	.address_file = "cluster.json"},
};

/* A certificate logs in the user of its name, and a node's directory is beside the other files. */
static const char *const reserved_names[] = {
    "admin", "app", "backup", "default", "ops", "ringctl.conf"};

static const struct topology_options any_cluster = {
    .cluster = {"any", 3}, .epoch = 1, .kind = RING_NATIVE, .points = 1};

const struct cluster_kind *
cluster_kind_find(const char *name)
{
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strcasecmp(name, kinds[i].name) == 0)
			return &kinds[i];
	return NULL;
}

/* ---------------------------------------------------------------- one node */

static bool
is_host(const char *host)
{
	const bool is_numeric = host[strspn(host, "0123456789.")] == '\0';

	return host_is_address(slice_of_string(host)) || (subject_is_name(host) && !is_numeric);
}

/* Each host gets one spelling, so that duplicates are found. */
static void
set_host(struct setup_node *node, struct slice host)
{
	const bool is_ipv6 = host_is_ipv6(host);
	char *text = node->host;
	struct in6_addr address;

	if (host.len > 1 && host.ptr[host.len - 1] == '.')
		host.len--;
	if (!host_copy(text, sizeof(node->host), host) || !is_host(text))
		die(STATUS_USAGE, "%.*s is not a valid host name or IP address", (int)host.len,
		    host.ptr);
	for (char *c = text; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	if (inet_pton(AF_INET6, text, &address) == 1)
		(void)inet_ntop(AF_INET6, &address, text, sizeof(node->host));
	if (strcmp(text, "0.0.0.0") == 0 || strcmp(text, "::") == 0)
		die(STATUS_USAGE,
		    "%s is not a machine's address; use the address that clients connect to", text);
	node->is_loopback = strcmp(text, "localhost") == 0 || strcmp(text, "::1") == 0 ||
	    (host_is_address(host) && slice_has_prefix(host, "127."));
	(void)host_copy(node->url_host, sizeof(node->url_host),
	    slice_of_string(path_of(is_ipv6 ? "[%s]" : "%s", text).text));
}

static void
set_name(struct setup_node *node, struct slice name)
{
	if (!host_copy(node->name, sizeof(node->name), name) || !subject_is_name(node->name))
		die(STATUS_USAGE,
		    "invalid node name %.*s: expected up to %u letters and digits, with . _ - allowed inside",
		    (int)name.len, name.ptr, SUBJECT_NAME_MAX);
	for (size_t i = 0; i < sizeof(reserved_names) / sizeof(reserved_names[0]); i++)
		if (strcasecmp(node->name, reserved_names[i]) == 0)
			die(STATUS_USAGE, "the name %s is reserved; give the node another name",
			    node->name);
}

static void
set_entry(struct setup_node *node, const struct topology_node *parsed)
{
	struct buffer text = {0};
	struct slice address;

	buffer_printf(&text, "%s=%s:%u", node->name, node->url_host, node->port);
	if (node->peer_port != node->port + TOPOLOGY_PEER_PORT)
		buffer_printf(&text, "/%u", node->peer_port);
	(void)buffer_reserve(&text, 1);
	address = buffer_bytes(&text);
	slice_advance(&address, strlen(node->name) + 1);
	(void)host_copy(node->address, sizeof(node->address), address);
	if (parsed->zone.len > 0)
		buffer_printf(&text, "@%.*s", (int)parsed->zone.len, parsed->zone.ptr);
	if (parsed->weight != 1)
		buffer_printf(&text, "*%u", parsed->weight);
	if (parsed->witness)
		buffer_put(&text, "!", 1);
	(void)host_copy(node->entry, sizeof(node->entry), buffer_bytes(&text));
	buffer_fini(&text);
}

/* Fills NODE from ENTRY, which has a name. Returns whether ENTRY leaves the port to PORT. */
static bool
parse_entry(struct setup_node *node, const char *entry, uint16_t port)
{
	char *whole = allocated(node_list_add_ports(slice_of_string(entry), port));
	const bool lacks_port = strcmp(whole, entry) != 0;
	const struct topology_node *parsed;
	struct topology *t;
	/* A witness alone would be no topology. */
	const enum topology_status status =
	    topology_parse(&t, &any_cluster, slice_of_string(path_of("%s,-=-:1", whole).text));

	if (status != TOPOLOGY_OK)
		die(STATUS_USAGE, "invalid node %s: %s", entry, topology_status_text(status));
	parsed = topology_node(t, 0);
	set_name(node, parsed->name);
	set_host(node, parsed->host);
	node->port = parsed->port;
	node->peer_port = parsed->peer_port;
	node->is_witness = parsed->witness;
	set_entry(node, parsed);
	topology_free(&t);
	free(whole);
	return lacks_port;
}

/* ---------------------------------------------------------------- ports */

static bool
is_same_machine(const struct setup_node *a, const struct setup_node *b)
{
	return (a->is_loopback && b->is_loopback) || strcmp(a->host, b->host) == 0;
}

/* 127.0.0.1 and 127.0.0.2 are one machine, but each has its own ports. */
static bool
share_ports(const struct setup_node *a, const struct setup_node *b)
{
	if (strcmp(a->host, "localhost") == 0 || strcmp(b->host, "localhost") == 0)
		return is_same_machine(a, b);
	return strcmp(a->host, b->host) == 0;
}

/* Returns the node of S that keeps NODE from using PORT, or NULL. */
static const struct setup_node *
owner_of_port(const struct cluster_setup *s, const struct setup_node *node, uint16_t port)
{
	for (const struct setup_node *other = s->nodes; other < s->nodes + s->count; other++) {
		if (!share_ports(node, other))
			continue;
		if (port == other->port || port == other->peer_port || port == other->http_port)
			return other;
		for (unsigned i = 0; i < FURTHER_PORTS; i++)
			if (s->kind->has_port[i] && port == other->further_ports[i])
				return other;
	}
	return NULL;
}

/* Whether another program, such as Redis, has PORT. That is known only for this machine. */
static bool
is_bound(const struct setup_node *node, uint16_t port)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	const int on = 1;
	struct addrinfo *list;
	bool found = false;
	char service[8];

	(void)snprintf(service, sizeof(service), "%u", port);
	if (!node->is_loopback || getaddrinfo(node->host, service, &hints, &list) != 0)
		return false;
	for (const struct addrinfo *a = list; a != NULL && !found; a = a->ai_next) {
		const int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		if (fd < 0)
			continue;
		(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
		found = bind(fd, a->ai_addr, a->ai_addrlen) != 0 && errno == EADDRINUSE;
		(void)close(fd);
	}
	freeaddrinfo(list);
	return found;
}

static bool
is_free(const struct cluster_setup *s, const struct setup_node *node, uint16_t port)
{
	return owner_of_port(s, node, port) == NULL && !is_bound(node, port);
}

/* Whether NODE can have its ports. With a replica port, NODE also needs the port after
 * PORT, and leaves a gap after the previous node. */
static bool
has_room(const struct cluster_setup *s, const struct setup_node *node, uint16_t port)
{
	const struct setup_node *previous = owner_of_port(s, node, (uint16_t)(port - 1));
	const bool is_adjacent = previous != NULL && previous->port == port - 1;

	if (s->kind->has_port[FURTHER_REPLICA] &&
	    (is_adjacent || !is_free(s, node, (uint16_t)(port + 1))))
		return false;
	return is_free(s, node, port) && is_free(s, node, (uint16_t)(port + TOPOLOGY_PEER_PORT));
}

/* On this machine, a node without a port takes the next free one. */
static void
place_node(const struct cluster_setup *s, struct setup_node *node, const char *entry)
{
	const struct setup_node *other;
	uint16_t port = s->kind->port;

	while (parse_entry(node, entry, port) && node->is_loopback && !has_room(s, node, port))
		port++;
	other = owner_of_port(s, node, node->port);
	if (other == NULL)
		other = owner_of_port(s, node, node->peer_port);
	if (other != NULL)
		die(STATUS_USAGE,
		    "%s needs a port that the node %s already has. For a second node there, write HOST:PORT with another port; for a reinstalled machine, copy that node's directory again",
		    node->address, other->name);
	if (node->port == node->peer_port)
		die(STATUS_USAGE, "%s: the peer port must differ from the client port",
		    node->address);
}

/* Returns the first port from FIRST on that NODE can use, or 0. */
static uint16_t
next_free_port(const struct cluster_setup *s, const struct setup_node *node, unsigned first)
{
	for (unsigned port = first; port <= UINT16_MAX; port++)
		if (is_free(s, node, (uint16_t)port))
			return (uint16_t)port;
	return 0;
}

static void
choose_http_port(const struct cluster_setup *s, struct setup_node *node, uint16_t first)
{
	if ((node->http_port = next_free_port(s, node, first)) == 0)
		die(STATUS_USAGE, "no port is left for the dashboard of %s; lower --http-port",
		    node->name);
}

/* The distance leaves room for the sentinel ports of further nodes on the machine. */
static unsigned
first_sentinel_replica_port(const struct setup_node *node)
{
	const unsigned sentinel = node->further_ports[FURTHER_SENTINEL], distance = 100;

	return sentinel + 2 * distance <= UINT16_MAX ? sentinel + distance : sentinel - distance;
}

/* By default, a later node follows the first one, so that the same firewall rules fit. */
static void
choose_further_port(
    const struct cluster_setup *s, struct setup_node *node, unsigned id, uint16_t wanted)
{
	unsigned first = wanted;

	if (id == FURTHER_REPLICA)
		first = node->port + 1u;
	else if (id == FURTHER_SENTINEL_REPLICA)
		first = first_sentinel_replica_port(node);
	else if (first == 0)
		first = s->nodes[0].is_selected ? further_ports[id].first
						: s->nodes[0].further_ports[id];
	if ((node->further_ports[id] = next_free_port(s, node, first)) == 0)
		die(STATUS_USAGE, "no %s port is left for %s; choose lower ports",
		    further_ports[id].purpose, node->name);
}

/* Later nodes get the ports that the first has, because the firewall may allow no others. */
static bool
gets_port(const struct cluster_setup *s, unsigned first, unsigned id)
{
	return first == 0 ? s->kind->has_port[id] : s->nodes[0].further_ports[id] != 0;
}

/* Runs after all new nodes have their client and peer ports, which the user may have chosen. */
static void
choose_other_ports(struct cluster_setup *s, unsigned first, const struct first_ports *wanted)
{
	uint16_t http_port = wanted->http;

	if (http_port == 0)
		http_port = first > 0 ? s->nodes[0].http_port : HTTP_PORT;
	for (unsigned i = first; i < s->count; i++)
		choose_http_port(s, &s->nodes[i], http_port);
	for (unsigned id = 0; id < FURTHER_PORTS; id++)
		for (unsigned i = first; gets_port(s, first, id) && i < s->count; i++)
			choose_further_port(s, &s->nodes[i], id, wanted->further[id]);
}

/* ---------------------------------------------------------------- the nodes */

static bool
has_name(const struct cluster_setup *s, const char *name)
{
	for (unsigned i = 0; i < s->count; i++)
		if (strcasecmp(s->nodes[i].name, name) == 0)
			return true;
	return false;
}

/* Returns WORD with a name, and with brackets around a bare IPv6 address. A removed node's
 * directory stays, so its name is not used again. */
static struct path
complete_entry(const struct cluster_setup *s, const char *word, const char *directory)
{
	const char *equals = strchr(word, '='), *host = equals != NULL ? equals + 1 : word;
	const size_t len = strcspn(host, "/@*!");
	const char *zone = strchr(host, '@');
	unsigned number = s->count;
	struct path name;

	if (strstr(word, "://") != NULL)
		die(STATUS_USAGE,
		    "invalid node: give a host, not a URL, as in 10.0.0.1 or a=10.0.0.1:6379");
	if (zone != NULL && (strpbrk(zone, ".:") != NULL || strncmp(host, "root@", 5) == 0))
		die(STATUS_USAGE,
		    "invalid node %s: leave out the SSH user; @ starts a zone, as in 10.0.0.1@east",
		    word);
	do {
		name = path_of("%s%u", s->kind->name, ++number);
	} while (
	    has_name(s, name.text) || path_exists(path_of("%s/%s", directory, name.text).text));
	if (equals != NULL)
		name = path_of("%.*s", (int)(equals - word), word);
	if (host_is_ipv6(slice_of(host, len)))
		return path_of("%s=[%.*s]%s", name.text, (int)len, host, host + len);
	return path_of("%s=%s", name.text, host);
}

static struct setup_node *
next_node(struct cluster_setup *s)
{
	if (s->count == TOPOLOGY_NODES_MAX)
		die(STATUS_USAGE, "a cluster has at most %u nodes", TOPOLOGY_NODES_MAX);
	return &s->nodes[s->count];
}

void
setup_add_nodes(struct cluster_setup *s, const char *list, const struct first_ports *wanted,
    const char *directory)
{
	char *copy = allocated(strdup(list)), *rest = copy, *word;
	const unsigned first = s->count;

	while ((word = strtok_r(rest, SEPARATORS, &rest)) != NULL) {
		struct setup_node *node = next_node(s);

		place_node(s, node, complete_entry(s, word, directory).text);
		if (has_name(s, node->name))
			die(STATUS_USAGE, "two nodes have the name %s", node->name);
		if (path_exists(path_of("%s/%s", directory, node->name).text))
			die(STATUS_REFUSED, "%s/%s already exists; give the node another name",
			    directory, node->name);
		node->is_selected = true;
		s->count++;
	}
	free(copy);
	if (s->count == first)
		die(STATUS_USAGE,
		    "list the hosts of the nodes, such as 10.0.0.1 10.0.0.2 10.0.0.3, or localhost");
	choose_other_ports(s, first, wanted);
}

void
setup_add_aliases(struct cluster_setup *s, const char *names)
{
	char *copy = allocated(strdup(names)), *rest = copy, *name;

	while ((name = strtok_r(rest, SEPARATORS, &rest)) != NULL) {
		const size_t len = strlen(s->aliases), room = sizeof(s->aliases) - len;

		if (!is_host(name))
			die(STATUS_USAGE,
			    "invalid --alias %s: expected a host name or IP address, without a port",
			    name);
		if (strstr(path_of(",%s", s->aliases).text, path_of(",%s,", name).text) != NULL)
			continue;
		if ((size_t)snprintf(s->aliases + len, room, "%s,", name) >= room)
			die(STATUS_USAGE, "invalid --alias: the names are too long");
	}
	free(copy);
}

void
setup_set_sentinel_names(struct cluster_setup *s, const char *names)
{
	char error[SENTINEL_NAMES_ERROR_MAX];
	struct sentinel_names parsed;
	size_t len = 0;

	if (!s->kind->has_port[FURTHER_SENTINEL])
		return;
	if (!sentinel_names_parse(&parsed, names, error))
		die(STATUS_USAGE, "%s", error);
	/* start.sh would replace it with a path. */
	if (slice_has_prefix(parsed.list[0], "./"))
		die(STATUS_USAGE, "--sentinel-names cannot begin with ./");
	for (unsigned i = 0; i < parsed.count; i++)
		len += (size_t)snprintf(s->sentinel_names + len, sizeof(s->sentinel_names) - len,
		    "%s%.*s", i > 0 ? "," : "", (int)parsed.list[i].len, parsed.list[i].ptr);
}

struct path
setup_master_name(const struct cluster_setup *s)
{
	return path_of("%.*s", (int)strcspn(s->sentinel_names, ","), s->sentinel_names);
}

void
setup_select(struct cluster_setup *s, const char *word)
{
	struct setup_node *found = NULL;

	for (struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		if (strcasecmp(node->name, word) != 0 && strcasecmp(node->host, word) != 0)
			continue;
		if (found != NULL)
			die(STATUS_USAGE, "%s has several nodes; use a name, such as %s", word,
			    node->name);
		found = node;
	}
	if (found == NULL)
		die(STATUS_USAGE, "there is no node %s; the nodes are %s", word, setup_peers(s));
	found->is_selected = true;
}

void
setup_remove_selected(struct cluster_setup *s)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < s->count; i++)
		if (!s->nodes[i].is_selected)
			s->nodes[kept++] = s->nodes[i];
	s->count = kept;
}

void
setup_check(const struct cluster_setup *s)
{
	unsigned holders = 0;

	for (unsigned i = 0; i < s->count; i++) {
		if (s->nodes[i].is_loopback != s->nodes[0].is_loopback)
			die(STATUS_USAGE,
			    "%s and %s cannot reach each other; use loopback addresses for all nodes or for none",
			    s->nodes[0].host, s->nodes[i].host);
		holders += !s->nodes[i].is_witness;
	}
	if (holders == 0)
		die(STATUS_USAGE, "a cluster needs a node that stores items");
	if (holders == 1 && s->count > 1)
		die(STATUS_USAGE, "a witness needs two nodes that store items");
	if (s->kind->is_durable && s->count == 2)
		die(STATUS_USAGE,
		    "a durable cluster cannot have two nodes, because neither has a quorum alone. Add a third host; if you write it as 'HOST!', it is a witness, which stores no items");
}

const struct setup_node *
setup_first_holder(const struct cluster_setup *s)
{
	unsigned i = 0;

	while (i < s->count && s->nodes[i].is_witness)
		i++;
	ASSERT(i < s->count);
	return &s->nodes[i];
}

bool
setup_shares_machine(const struct cluster_setup *s, const struct setup_node *node)
{
	for (const struct setup_node *other = s->nodes; other < s->nodes + s->count; other++)
		if (other != node && is_same_machine(node, other))
			return true;
	return false;
}

unsigned
setup_megabytes(const struct cluster_setup *s, const struct setup_node *node)
{
	if (s->megabytes != 0)
		return s->megabytes;
	if (node->is_loopback || setup_shares_machine(s, node))
		return SHARED_MEGABYTES;
	return s->kind->is_durable ? 0 : CACHE_MEGABYTES;
}

char *
setup_peers(const struct cluster_setup *s)
{
	struct buffer list = {0};

	for (unsigned i = 0; i < s->count; i++)
		buffer_printf(&list, "%s%s", i > 0 ? "," : "", s->nodes[i].entry);
	buffer_put(&list, "", 1);
	return list.data;
}

char *
setup_addresses(const struct cluster_setup *s, const struct setup_node *except)
{
	struct buffer list = {0};

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++)
		if (node != except)
			buffer_printf(&list, "%s%s", list.len > 0 ? "," : "", node->address);
	buffer_put(&list, "", 1);
	return list.data;
}

/* ---------------------------------------------------------------- the file */

json_t *
setup_put_ports(json_t *object, const struct setup_node *node)
{
	for (unsigned i = 0; i < FURTHER_PORTS; i++)
		if (node->further_ports[i] != 0)
			put_count(object, further_ports[i].key, node->further_ports[i]);
	return object;
}

static uint16_t
load_port(const struct setup_node *node, json_t *saved, const char *key)
{
	const long long port = number_in(saved, key);

	if (port <= 0 || port > UINT16_MAX)
		die(STATUS_REFUSED, "the node %s has no valid %s", node->name, key);
	return (uint16_t)port;
}

/* Releases before 0.6.0 wrote no sentinel replica port. */
static bool
predates_port(json_t *saved, unsigned id)
{
	return id == FURTHER_SENTINEL_REPLICA &&
	    json_object_get(saved, further_ports[id].key) == NULL;
}

static void
load_node(struct cluster_setup *s, json_t *saved)
{
	struct setup_node *node = next_node(s);

	(void)parse_entry(node, string_in(saved, "entry"), s->kind->port);
	node->http_port = load_port(node, saved, "http_port");
	for (unsigned i = 0; i < FURTHER_PORTS; i++)
		if (s->kind->has_port[i] && !predates_port(saved, i))
			node->further_ports[i] = load_port(node, saved, further_ports[i].key);
	s->count++;
}

void
setup_load(struct cluster_setup *s, const char *directory)
{
	const struct path path = path_of("%s/" SETUP_FILE, directory);
	const char *kind, *id, *aliases, *names = NULL;
	json_error_t error;
	json_t *saved = json_load_file(path.text, 0, &error), *nodes;
	int megabytes;

	error_style.place = path.text;
	if (saved == NULL ||
	    json_unpack_ex(saved, &error, 0, "{s:s, s:s, s:s, s:i, s:o, s?s}", "kind", &kind, "id",
		&id, "aliases", &aliases, "megabytes", &megabytes, "nodes", &nodes,
		"sentinel_names", &names) != 0)
		die(STATUS_REFUSED, "%s", error.text);
	if ((s->kind = cluster_kind_find(kind)) == NULL)
		die(STATUS_REFUSED, "unknown kind %s", kind);
	if (!subject_is_name(id) || !host_copy(s->id, sizeof(s->id), slice_of_string(id)))
		die(STATUS_REFUSED, "invalid id %s", id);
	s->megabytes = megabytes > 0 ? (unsigned)megabytes : 0;
	setup_add_aliases(s, aliases);
	setup_set_sentinel_names(s, names);
	for (size_t i = 0; i < json_array_size(nodes); i++)
		load_node(s, json_array_get(nodes, i));
	setup_check(s);
	error_style.place = NULL;
	json_decref(saved);
}

void
setup_save(const struct cluster_setup *s, const char *directory)
{
	json_t *nodes = json_array(), *saved;
	char *text;

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		json_t *one = allocated(
		    json_pack("{s:s, s:i}", "entry", node->entry, "http_port", node->http_port));

		(void)json_array_append_new(nodes, setup_put_ports(one, node));
	}
	saved = json_pack("{s:s, s:s, s:s, s:i, s:o}", "kind", s->kind->name, "id", s->id,
	    "aliases", s->aliases, "megabytes", (int)s->megabytes, "nodes", nodes);
	if (s->sentinel_names[0] != '\0')
		(void)json_object_set_new(saved, "sentinel_names", json_string(s->sentinel_names));
	text = allocated(json_dumps(saved, JSON_INDENT(2)));
	file_create(path_of("%s/" SETUP_FILE, directory).text, MODE_PUBLIC, slice_of_string(text));
	free(text);
	json_decref(saved);
}
