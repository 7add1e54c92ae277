/* ringctl/init/generate.c: see generate.h. */
#include "ringctl/init/generate.h"

#include <openssl/rand.h>
#include <stdio.h>

#include "auth/password.h"
#include "base/assert.h"
#include "base/host_port.h"
#include "ringctl/buffer.h"
#include "ringctl/init/addresses.h"

/* Of hexadecimal strings, which need no escapes in a URL or a shell. */
#define PASSWORD_SIZE 41u
#define SECRET_SIZE   65u

static const char start_script[] = {
#embed "start.sh"
};

/* Writes SIZE - 1 random digits. */
static void
random_hex(char *text, size_t size)
{
	unsigned char bytes[SECRET_SIZE];

	ASSERT(size > 1 && size <= sizeof(bytes));
	if (RAND_priv_bytes(bytes, sizeof(bytes)) != 1)
		die(STATUS_REFUSED, "cannot get random numbers");
	for (size_t i = 0; i < size - 1; i++)
		text[i] = "0123456789abcdef"[bytes[i] % 16];
	text[size - 1] = '\0';
}

static void
write_text(const char *directory, const char *name, mode_t mode, const char *text)
{
	directory_create(directory);
	file_create(path_of("%s/%s", directory, name).text, mode, slice_of_string(text));
}

/* Frees TEXT. */
static void
write_buffer(const char *directory, const char *name, struct buffer *text)
{
	buffer_put(text, "", 1);
	write_text(directory, name, MODE_PUBLIC, text->data);
	buffer_fini(text);
}

/* ---------------------------------------------------------------- certificates */

/* The key is in the certificate's file, so a renewal replaces both at once. Sets "ends" in FACTS. */
static void
issue(const char *directory, const char *name, const struct subject *subject,
    const struct identity *ca, json_t *facts)
{
	struct identity identity = identity_issue(subject, ca);

	directory_create(directory);
	identity_write(&identity, path_of("%s/%s", directory, name).text);
	(void)json_object_update_new(
	    facts, certificate_describe(subject->name, "", identity.certificate));
	identity_fini(&identity);
}

static struct identity
load_ca(const char *directory)
{
	const struct identity ca = identity_load_ca(directory);

	if (identity_expires_soon(&ca)) {
		json_t *facts = certificate_describe("ca", "", ca.certificate);

		(void)fprintf(stderr,
		    "ringctl: warning: the CA %s/ca.pem expires on %s, and so do the new certificates. Before then, all nodes and clients must trust a new CA\n",
		    directory, string_in(facts, "ends"));
		json_decref(facts);
	}
	return ca;
}

json_t *
generate_certificates(
    const struct cluster_setup *s, const char *stage, const char *source, bool all)
{
	struct identity nodes_ca = load_ca(path_of("%s/admin/certs", source).text);
	struct identity clients_ca = load_ca(path_of("%s/admin/clients", source).text);
	const struct subject backup = {.name = "backup"}, app = {.name = "app"};
	const struct subject ringctl = {.name = "ringctl", .hosts = "DNS:ringctl.invalid"};
	json_t *facts = json_object(), *ends;

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		const struct path directory = path_of("%s/%s", stage, node->name);
		struct subject subject = {0};

		if (!node->is_selected)
			continue;
		memcpy(subject.name, node->name, sizeof(subject.name));
		subject_set_hosts(&subject, path_of("%s%s", s->aliases, node->host).text);
		issue(directory.text, "backup.pem", &backup, &clients_ca, facts);
		issue(directory.text, "node.pem", &subject, &nodes_ca, facts);
	}
	/* memcached clients with a server list can log in only with a certificate. */
	if (all && !s->kind->is_durable)
		issue(path_of("%s/app", stage).text, "app.pem", &app, &clients_ca, facts);
	if (all)
		issue(path_of("%s/admin", stage).text, "ringctl.pem", &ringctl, &nodes_ca, facts);
	identity_fini(&clients_ca);
	identity_fini(&nodes_ca);
	ends = json_incref(json_object_get(facts, "ends"));
	json_decref(facts);
	return ends;
}

/* ---------------------------------------------------------------- a node */

static void
configure_addresses(
    struct buffer *text, const struct cluster_setup *s, const struct setup_node *node, bool joins)
{
	char *list = joins ? setup_addresses(s, node) : setup_peers(s);

	if (joins)
		buffer_printf(text, "node %.*s\n", (int)strcspn(node->entry, "!"), node->entry);
	else
		buffer_printf(text, "node %s\n", node->name);
	buffer_printf(text, "%s %s\n", joins ? "join" : "peers", list);
	free(list);
	if (node->is_witness)
		buffer_printf(text, "witness\n");
	buffer_printf(
	    text, "%s %u\n", s->kind->is_redis_cluster ? "redis-cluster-port" : "port", node->port);
	for (unsigned i = 0; i < FURTHER_PORTS; i++)
		if (node->further_ports[i] != 0)
			buffer_printf(
			    text, "%s %u\n", further_ports[i].setting, node->further_ports[i]);
	/* Outside quotes, # can start a comment. */
	if (s->sentinel_names[0] != '\0')
		buffer_printf(text,
		    strchr(s->sentinel_names, '#') != NULL ? "sentinel-names \"%s\"\n"
							   : "sentinel-names %s\n",
		    s->sentinel_names);
	if (node->is_loopback)
		buffer_printf(text, "listen %s\n", node->host);
	buffer_printf(
	    text, "http %s:%u\n", node->is_loopback ? node->url_host : "*", node->http_port);
}

static void
configure_size(struct buffer *text, const struct cluster_setup *s, const struct setup_node *node)
{
	const unsigned megabytes = setup_megabytes(s, node);

	if (megabytes != 0)
		buffer_printf(text, "\nmemory-limit %u\n", megabytes);
	else
		buffer_printf(text,
		    "\n# Without this line, the limit follows from the machine's memory.\n#memory-limit 4096\n");
	if (!node->is_witness)
		buffer_printf(text,
		    "# The limit can rise to this size, or to the machine's memory, without a restart.\n"
		    "max-memory-limit 128g\n");
	if (setup_shares_machine(s, node))
		buffer_printf(text, "threads 2\npin no\n");
	else
		buffer_printf(text, "threads 4\n");
	buffer_printf(text, "conn-limit 4096\n");
}

/* start.sh recognizes the paths by their "./". */
static void
write_configuration(
    const char *directory, const struct cluster_setup *s, const struct setup_node *node, bool joins)
{
	struct buffer text = {0};

	buffer_printf(&text,
	    "# Written by \"ringctl init %s\". ringcached(1) describes the options.\n",
	    s->kind->name);
	configure_addresses(&text, s, node, joins);
	configure_size(&text, s, node);
	buffer_printf(&text,
	    "\n%s"
	    "state-dir ./data\n"
	    "\n"
	    "secret ./secret\n"
	    "peer-tls require\n"
	    "peer-ca ./nodes-ca.pem\n"
	    "enable-ssl\n"
	    "ssl_chain_cert ./node.pem\n"
	    "ssl_ca_cert ./clients-ca.pem\n"
	    "ssl_verify_mode 1\n"
	    "\n"
	    "# \"ringctl users\" changes the users on all nodes.\n"
	    "cluster-users\n"
	    "default-user app\n"
	    "# The sidecar secret has the rights of these users; * is all except administrators.\n"
	    "sidecar-users *\n",
	    s->kind->options);
	if (!joins)
		buffer_printf(
		    &text, "# Only the cluster's first start reads this file.\nusers ./users\n");
	write_buffer(directory, "ringcached.conf", &text);
}

/* A node without USERS joins. The first users' passwords may have been replaced by then. */
static void
write_node(const struct cluster_setup *s, const struct setup_node *node, const char *stage,
    const char *source, const char *users)
{
	const struct path path = path_of("%s/%s", stage, node->name);
	const char *directory = path.text;
	struct buffer text = {0};

	write_configuration(directory, s, node, users == NULL);
	if (users != NULL)
		write_text(directory, "users", MODE_PRIVATE, users);
	file_copy(path_of("%s/secret", directory).text, MODE_PRIVATE,
	    path_of("%s/admin/secret", source).text);
	file_copy(path_of("%s/nodes-ca.pem", directory).text, MODE_PUBLIC,
	    path_of("%s/admin/certs/ca.pem", source).text);
	file_copy(path_of("%s/clients-ca.pem", directory).text, MODE_PUBLIC,
	    path_of("%s/admin/clients/ca.pem", source).text);
	file_create(path_of("%s/start", directory).text, MODE_PROGRAM,
	    slice_of(start_script, sizeof(start_script)));
	directory_create(path_of("%s/data", directory).text);

	buffer_printf(&text, "name=%s\ncluster=%s\nmachine=%s\nshares_machine=%s\n", node->name,
	    s->id, node->is_loopback ? "localhost" : node->host,
	    setup_shares_machine(s, node) ? "yes" : "no");
	write_buffer(directory, "node.env", &text);
	buffer_printf(&text,
	    "# A read-only connection for backups: ringctl --config=THIS-FILE backup DIR\n"
	    "server %s\nca nodes-ca.pem\ncert backup.pem\n",
	    node->address);
	write_buffer(directory, "ringctl.conf", &text);
}

void
generate_joiners(const struct cluster_setup *s, const char *stage, const char *source)
{
	for (unsigned i = 0; i < s->count; i++)
		if (s->nodes[i].is_selected)
			write_node(s, &s->nodes[i], stage, source, NULL);
	json_decref(generate_certificates(s, stage, source, false));
}

void
generate_removed(const struct cluster_setup *s, const char *stage)
{
	for (unsigned i = 0; i < s->count; i++)
		if (s->nodes[i].is_selected)
			write_text(path_of("%s/%s", stage, s->nodes[i].name).text, "removed",
			    MODE_PUBLIC, "\"ringctl init remove\" has removed this node.\n");
}

/* ---------------------------------------------------------------- the cluster */

static void
write_addresses(const struct cluster_setup *s, const char *stage)
{
	json_t *addresses = addresses_json(s);
	char *json = allocated(json_dumps(addresses, JSON_INDENT(2)));
	struct buffer text = {0};

	buffer_printf(&text, "%s\n", json);
	write_buffer(path_of("%s/app", stage).text, s->kind->address_file, &text);
	free(json);
	json_decref(addresses);
}

void
generate_members(const struct cluster_setup *s, const char *stage)
{
	char *addresses = setup_addresses(s, NULL);
	struct buffer text = {0};

	buffer_printf(&text, "# \"ringctl init\" rewrites this file.\nserver %s\n", addresses);
	write_buffer(path_of("%s/admin", stage).text, "servers.conf", &text);
	free(addresses);
	if (s->kind->address_file != NULL)
		write_addresses(s, stage);
	setup_save(s, stage);
}

static void
create_ca(const char *directory)
{
	struct identity ca;

	directory_create(directory);
	ca = identity_create_ca(directory);
	identity_fini(&ca);
}

/* Appends a line to USERS, and writes the user's new PASSWORD. */
static void
create_user(
    struct buffer *users, const char *name, const char *permissions, char password[PASSWORD_SIZE])
{
	char hash[PASSWORD_HASH_MAX];

	random_hex(password, PASSWORD_SIZE);
	if (!password_hash(slice_of_string(password), hash))
		die(STATUS_USAGE, "out of memory");
	buffer_printf(users, "%s %s %s\n", name, hash, permissions);
}

static void
write_admin(const char *stage, struct buffer *users)
{
	const struct path admin = path_of("%s/admin", stage);
	char password[PASSWORD_SIZE], secret[SECRET_SIZE];

	create_ca(path_of("%s/certs", admin.text).text);
	create_ca(path_of("%s/clients", admin.text).text);
	random_hex(secret, sizeof(secret));
	write_text(admin.text, "secret", MODE_PRIVATE, path_of("%s\n", secret).text);
	create_user(users, "ops", "all", password);
	write_text(admin.text, "ops.login", MODE_PRIVATE, path_of("ops:%s\n", password).text);
	write_text(stage, "ringctl.conf", MODE_PUBLIC,
	    "# The administrator's connection: ringctl --config=THIS-FILE status\n"
	    "include admin/servers.conf\n"
	    "secret admin/secret\n"
	    "user admin/ops.login\n"
	    "ca admin/certs/ca.pem\n"
	    "cert admin/ringctl.pem\n");
}

static struct path
url_of(const struct cluster_setup *s, const char *password)
{
	const struct setup_node *node = setup_first_holder(s);
	const struct slice alias = slice_of(s->aliases, strcspn(s->aliases, ","));
	const struct path host =
	    path_of(host_is_ipv6(alias) ? "[%.*s]" : "%.*s", (int)alias.len, alias.ptr);

	return path_of("rediss://app:%s@%s:%u/0", password,
	    alias.len > 0 ? host.text : node->url_host, node->port);
}

struct path
generate_cluster(struct cluster_setup *s, const char *stage)
{
	const struct path app = path_of("%s/app", stage);
	char password[PASSWORD_SIZE];
	struct buffer users = {0};
	struct path url;

	random_hex(s->id, sizeof(s->id));
	write_admin(stage, &users);
	create_user(&users, "app", s->kind->permissions, password);
	url = url_of(s, password);
	write_text(app.text, "url", MODE_PRIVATE, path_of("%s\n", url.text).text);
	write_text(app.text, "password", MODE_PRIVATE, path_of("%s\n", password).text);
	file_copy(path_of("%s/ca.pem", app.text).text, MODE_PUBLIC,
	    path_of("%s/admin/certs/ca.pem", stage).text);
	buffer_printf(&users, "backup read,dump\n");
	buffer_put(&users, "", 1);
	for (unsigned i = 0; i < s->count; i++)
		write_node(s, &s->nodes[i], stage, stage, users.data);
	buffer_fini(&users);
	json_decref(generate_certificates(s, stage, stage, true));
	generate_members(s, stage);
	return url;
}

void
generate_moved_url(const struct cluster_setup *s, const char *stage, const char *source)
{
	FILE *file = fopen(path_of("%s/app/url", source).text, "re");
	const struct setup_node *heir = s->nodes, *end = s->nodes + s->count;
	char url[2048] = "";

	if (file == NULL)
		return;
	if (fgets(url, sizeof(url), file) == NULL)
		url[0] = '\0';
	(void)fclose(file);
	while (heir < end && (heir->is_selected || heir->is_witness))
		heir++;
	for (const struct setup_node *node = s->nodes; node < end && heir < end; node++) {
		const struct path old = path_of("@%s:%u/", node->url_host, node->port);
		const char *at = strstr(url, old.text);
		struct path moved;

		if (!node->is_selected || at == NULL)
			continue;
		moved = path_of("%.*s@%s:%u/%s", (int)(at - url), url, heir->url_host, heir->port,
		    at + strlen(old.text));
		write_text(path_of("%s/app", stage).text, "url", MODE_PRIVATE, moved.text);
		return;
	}
}
