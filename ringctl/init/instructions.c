/* ringctl/init/instructions.c: see instructions.h. */
#include "ringctl/init/instructions.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>

#include "ringctl/buffer.h"
#include "ringctl/init/addresses.h"
#include "ringctl/init/files.h"

#define ENABLE_BACKUPS "systemctl enable --now ringcached-backup.timer"

/* ---------------------------------------------------------------- words */

static bool
is_plain(char c)
{
	return isalnum((unsigned char)c) || strchr("/._-", c) != NULL;
}

/* Frees TEXT. */
static struct path
finish_word(struct buffer *text)
{
	struct path word;

	buffer_put(text, "", 1);
	word = path_of("%s", text->data);
	buffer_fini(text);
	return word;
}

/* Returns TEXT as one word for a shell. */
static struct path
quoted(const char *text)
{
	struct buffer escaped = {0};
	bool needs_quotes = false;

	for (const char *c = text; *c != '\0'; c++) {
		needs_quotes |= !is_plain(*c);
		if (*c == '\'')
			buffer_printf(&escaped, "'\\'");
		buffer_put(&escaped, c, 1);
	}
	return path_of(needs_quotes ? "'%s'" : "%s", finish_word(&escaped).text);
}

static struct path
url_encoded(const char *text)
{
	struct buffer encoded = {0};

	for (const char *c = text; *c != '\0'; c++) {
		if (is_plain(*c))
			buffer_put(&encoded, c, 1);
		else
			buffer_printf(&encoded, "%%%02X", (unsigned char)*c);
	}
	return finish_word(&encoded);
}

/* Returns the file NAME of the cluster as a word that scp takes for neither an option nor a host. */
static struct path
file_word(const struct instructions *in, const char *name)
{
	const bool is_ambiguous = in->directory[0] == '-' || strchr(in->directory, ':') != NULL;

	return path_of("%s/%s", quoted(is_ambiguous ? in->absolute : in->directory).text, name);
}

/* The program may be in a build directory. */
static struct path
ringctl_words(const struct instructions *in)
{
	if (in->is_remembered)
		return quoted(program_invocation_name);
	return path_of(
	    "%s -F %s", quoted(program_invocation_name).text, file_word(in, "ringctl.conf").text);
}

/* The caller frees the result. */
static char *
selected_names(const struct cluster_setup *s)
{
	struct buffer names = {0};

	for (unsigned i = 0; i < s->count; i++)
		if (s->nodes[i].is_selected)
			buffer_printf(&names, "%s%s", names.len > 0 ? " " : "", s->nodes[i].name);
	buffer_put(&names, "", 1);
	return names.data;
}

/* ---------------------------------------------------------------- steps and hints */

/* Appends an element to the result's LIST, and returns the array for its commands. */
static json_t *
add_to(const struct instructions *in, const char *list, const char *text)
{
	json_t *commands = allocated(json_array());

	(void)json_array_append_new(json_object_get(in->result, list),
	    allocated(json_pack(
		"{s:o, s:o}", "text", json_of(slice_of_string(text)), "commands", commands)));
	return commands;
}

__attribute__((format(printf, 2, 3))) static void
add_command(json_t *commands, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	if (vasprintf(&text, format, arguments) < 0)
		text = NULL;
	va_end(arguments);
	(void)json_array_append_new(commands, json_of(slice_of_string(allocated(text))));
	free(text);
}

/* Returns the command that runs the script of NODE on its machine. */
static struct path
start_words(const struct instructions *in, const struct setup_node *node)
{
	if (node->is_loopback)
		return path_of("%s/start", file_word(in, node->name).text);
	return path_of("ssh %s %s/start", node->host, node->name);
}

static void
add_starts(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;
	json_t *commands = add_to(in, "steps",
	    s->nodes[0].is_loopback
		? "Start each node. In the source tree, script/server DIRECTORY runs them in the foreground instead:"
		: "Copy each directory to its host, and start the node. As root or with sudo, start installs it as the\n"
		  "packaged service; otherwise the node runs in its directory:");

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		if (!node->is_selected)
			continue;
		if (node->is_loopback)
			add_command(commands, "%s", start_words(in, node).text);
		else
			add_command(commands, "scp -rp %s %s: && %s",
			    file_word(in, node->name).text, quoted(node->url_host).text,
			    start_words(in, node).text);
	}
}

/* Returns a redis-cli that logs in at PORT of NODE. */
static struct path
cli_words(const struct instructions *in, const struct setup_node *node, uint16_t port)
{
	return path_of("REDISCLI_AUTH=$(cat %s) redis-cli --tls --cacert %s -h %s -p %u --user app",
	    file_word(in, "app/password").text, file_word(in, "app/ca.pem").text, node->host, port);
}

/* Returns the file with the nodes' addresses for the application. */
static struct path
address_word(const struct instructions *in)
{
	const char *file = in->setup->kind->address_file;

	return file_word(in, path_of("app/%s", file != NULL ? file : "url").text);
}

static const char *
ports_for_clients(const struct cluster_setup *s)
{
	if (s->kind->is_redis_cluster)
		return "client and replica";
	if (s->nodes[0].further_ports[FURTHER_SENTINEL_REPLICA] == 0)
		return "client and Sentinel";
	return "client, Sentinel and Sentinel replica";
}

void
instruct_addresses(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;
	const struct setup_node *node = setup_first_holder(s);
	const bool is_cluster = s->kind->is_redis_cluster;
	const struct path question =
	    path_of("SENTINEL GET-MASTER-ADDR-BY-NAME %s", quoted(setup_master_name(s).text).text);
	struct buffer text = {0};
	char *list;

	if (s->kind->address_file == NULL)
		return;
	list = addresses_text(s);
	if (is_cluster)
		buffer_printf(&text, "Give Redis Cluster clients these seed nodes:");
	else
		buffer_printf(&text, "Give Sentinel clients %s %s and these sentinels:",
		    strchr(s->sentinel_names, ',') != NULL ? "one of the master names"
							   : "the master name",
		    s->sentinel_names);
	buffer_printf(&text,
	    "\n\n  %s\n\n"
	    "%s has the same list. Open the %s ports of all nodes to\n"
	    "the clients. They log in on each port with TLS, as app with the password in %s. Try it:",
	    list, address_word(in).text, ports_for_clients(s), file_word(in, "app/password").text);
	buffer_put(&text, "", 1);
	add_command(add_to(in, "hints", text.data), "%s %s",
	    cli_words(in, node, addresses_port(s, node)).text,
	    is_cluster ? "CLUSTER INFO" : question.text);
	buffer_fini(&text);
	free(list);
}

static void
hint_at_failover(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;

	if (s->count == 1 || s->aliases[0] != '\0' || s->nodes[0].is_loopback)
		return;
	(void)add_to(in, "hints",
	    s->kind->address_file != NULL
		? "This URL has only one node, so a client that must survive any failure needs the list above."
		: "Any node serves any key, but this URL has only one. To fail over, clients need a load balancer;\n"
		  "--alias=NAME puts its name into the certificates, also with ringctl init renew.");
}

/* These lines are for the clients' machines, so they are text, and none of the commands to run here.
 * SSL_CERT_FILE would replace the system's CAs. */
static const char trust_lines[] =
    "  # Python, Ruby, PHP, Go and .NET\n"
    "  mkdir -p \"$app/trust\" && cp \"$app/ca.pem\" \"$app/trust\" && openssl rehash \"$app/trust\"\n"
    "  export SSL_CERT_DIR=\"$app/trust:/etc/ssl/certs\"\n"
    "  # Node.js\n"
    "  export NODE_EXTRA_CA_CERTS=\"$app/ca.pem\"\n"
    "  # Java\n"
    "  cat \"$(dirname \"$(realpath \"$(command -v keytool)\")\")/../lib/security/cacerts\" > \"$app/cacerts\"\n"
    "  keytool -importcert -noprompt -keystore \"$app/cacerts\" -storepass changeit -alias ringcache -file \"$app/ca.pem\"\n"
    "  export JAVA_TOOL_OPTIONS=\"-Djavax.net.ssl.trustStore='$app/cacerts' -Djavax.net.ssl.trustStorePassword=changeit\"\n";

static void
hint_at_clients(const struct instructions *in, const char *url)
{
	const struct setup_node *node = setup_first_holder(in->setup);
	const struct path ca = file_word(in, "app/ca.pem");
	struct buffer text = {0};
	json_t *commands;

	buffer_printf(&text,
	    "The application's URL is\n\n  %s\n\n"
	    "Clients must trust the CA in %s, so copy that file to their machines.\n"
	    "Set app to its directory there, and run the lines for your language. They keep the system's CAs:\n\n"
	    "  app=%s/app\n%s\n"
	    "Or, for redis-py%s, append this to the URL:\n"
	    "?ssl_cert_reqs=required&ssl_ca_certs=%s/app/ca.pem\n"
	    "Try the URL:",
	    url, ca.text, quoted(in->absolute).text, trust_lines,
	    in->setup->kind->is_redis_cluster ? "" : ", RQ and Celery",
	    url_encoded(in->absolute).text);
	buffer_put(&text, "", 1);
	commands = add_to(in, "hints", text.data);
	buffer_fini(&text);

	/* redis-cli 7.0 cannot parse an IPv6 address in a URL. */
	if (strchr(url, '[') != NULL)
		add_command(commands, "%s PING", cli_words(in, node, node->port).text);
	else
		add_command(commands, "redis-cli --cacert %s -u \"$(cat %s)\" PING", ca.text,
		    file_word(in, "app/url").text);
	if (!in->setup->kind->is_durable)
		(void)add_to(in, "hints",
		    path_of("memcached clients log in with the certificate and key in %s.",
			file_word(in, "app/app.pem").text)
			.text);
	hint_at_failover(in);
}

static void
hint_at_capacity(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;

	if (s->kind->is_redis_cluster && s->count > 1)
		(void)add_to(in, "hints",
		    "The keys are sharded, and each has one replica. With room for a failed node, three nodes hold as much\n"
		    "as one, and each further node adds half of that. A witness adds nothing.");
	else if (s->kind->is_durable && s->count > 3)
		(void)add_to(in, "hints",
		    "All keys have one primary, so more than three nodes add spares but no capacity.");
}

static void
hint_at_limits(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;
	const unsigned megabytes = setup_megabytes(s, setup_first_holder(s));

	if (strcmp(s->kind->name, "sessions") == 0)
		(void)add_to(
		    in, "hints", "Every key that is written without a TTL expires after 24 hours.");
	if (s->count == 1)
		(void)add_to(in, "hints",
		    "One node has no replica. To get replicas, add two nodes with ringctl init add.");
	if (s->count == 2)
		(void)add_to(in, "hints",
		    "Two nodes do not fail over automatically, and a change of users needs both. Add a third if you can.");
	hint_at_capacity(in);
	if (megabytes == 0)
		(void)add_to(in, "hints",
		    "Each node stores items in about half of its machine's memory; ringctl config set memory-limit changes that.");
	else if (s->megabytes == 0)
		(void)add_to(in, "hints",
		    path_of(
			"Each node stores %u MB of items; ringctl config set memory-limit changes that.",
			megabytes)
			.text);
}

/* The user backup is no administrator from the start, because each node has its certificate. */
static void
hint_at_backups(const struct instructions *in)
{
	struct path text = path_of(
	    "For daily backups with the packaged service, run on one node: " ENABLE_BACKUPS);

	if (in->setup->kind->is_redis_cluster)
		text = path_of(
		    "A backup of several primaries is one point in time only with --consistent, which briefly pauses writes.\n"
		    "For daily backups with the packaged service, allow that pause: %s users permissions backup read,dump,administer\n"
		    "Then add OPTIONS=\"--zstd --consistent\" to /etc/default/ringcached-backup on one node, and run there: " ENABLE_BACKUPS,
		    ringctl_words(in).text);
	(void)add_to(in, "hints", text.text);
}

void
instruct_start(const struct instructions *in, const char *url)
{
	const struct setup_node *node = setup_first_holder(in->setup);

	add_starts(in);
	add_command(add_to(in, "steps", "Wait until the cluster serves:"), "%s wait",
	    ringctl_words(in).text);
	instruct_addresses(in);
	hint_at_clients(in, url);
	hint_at_limits(in);
	(void)add_to(in, "hints",
	    path_of("The dashboard is at https://%s:%u/, and its login is in %s.", node->url_host,
		node->http_port, file_word(in, "admin/ops.login").text)
		.text);
	if (in->setup->kind->is_durable && !node->is_loopback)
		hint_at_backups(in);
	(void)add_to(in, "hints",
	    path_of("Keep %s safe, and copy it to no node: it has the keys of the CAs.",
		file_word(in, "admin").text)
		.text);
}

/* A node that lists only itself would serve alone after it has lost its state. */
static void
add_peers_of_first(const struct instructions *in)
{
	const struct setup_node *first = &in->setup->nodes[0];
	json_t *commands = add_to(in, "steps",
	    "List all nodes in the first node's configuration, so that it never starts alone:");
	char *peers = setup_peers(in->setup);

	add_command(
	    commands, "%s/start --peers=%s", file_word(in, first->name).text, quoted(peers).text);
	if (!first->is_loopback)
		add_command(commands, "%s --peers=%s", start_words(in, first).text,
		    quoted(quoted(peers).text).text);
	free(peers);
}

void
instruct_add(const struct instructions *in)
{
	char *names = selected_names(in->setup);

	add_starts(in);
	add_command(add_to(in, "steps", "Wait for the join:"), "%s joined %s",
	    ringctl_words(in).text, names);
	free(names);
	if (in->setup->nodes[1].is_selected)
		add_peers_of_first(in);
	instruct_addresses(in);
	(void)add_to(in, "hints",
	    "New nodes get the cluster's users, but not your edits of ringcached.conf. Repeat those before the start;\n"
	    "ringctl config diff compares the running nodes.");
	(void)add_to(in, "hints",
	    in->setup->kind->address_file != NULL
		? "Add each new node to Prometheus, and to your load balancer if you have one."
		: "Add each new node to your load balancer and to Prometheus.");
	(void)add_to(in, "hints", "To replace a node, continue with ringctl init remove NAME.");
}

void
instruct_remove(const struct instructions *in)
{
	const struct cluster_setup *s = in->setup;
	char *names = selected_names(s);
	json_t *commands = add_to(in, "steps",
	    path_of(
		"Point the clients and the load balancer at the remaining nodes; the %s is in %s.\nThen move the items there:",
		s->kind->address_file != NULL ? "list" : "URL", address_word(in).text)
		.text);

	add_command(commands, "%s nodes remove %s", ringctl_words(in).text, names);
	add_command(commands, "%s wait", ringctl_words(in).text);
	free(names);
	commands = add_to(in, "steps",
	    "If that has succeeded, stop each removed node whose machine is still up:");
	for (unsigned i = 0; i < s->count; i++)
		if (s->nodes[i].is_selected)
			add_command(commands, "%s --stop", start_words(in, &s->nodes[i]).text);
	if (s->kind->is_durable)
		(void)add_to(in, "hints",
		    "Keep the data directory of each removed node: restore --until needs it for times before the removal.");
}

void
instruct_renew(const struct instructions *in, bool all)
{
	const struct cluster_setup *s = in->setup;
	json_t *commands = add_to(in, "steps",
	    "Give each node its certificates. No node restarts, and connections stay open:");

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		const struct path directory = file_word(in, node->name);

		if (!node->is_selected)
			continue;
		if (node->is_loopback)
			add_command(commands, "%s --renew", start_words(in, node).text);
		else
			add_command(commands,
			    "scp -p %s/node.pem %s/backup.pem %s:%s/ && %s --renew", directory.text,
			    directory.text, quoted(node->url_host).text, node->name,
			    start_words(in, node).text);
	}
	(void)add_to(in, "hints",
	    "Nothing is revoked, so the previous certificates stay valid until they expire.");
	if (all && !s->kind->is_durable)
		(void)add_to(in, "hints",
		    path_of("Give the new %s to the clients that log in with it.",
			file_word(in, "app/app.pem").text)
			.text);
}

static void
print_list(json_t *list)
{
	bool needs_gap = true;

	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *element = json_array_get(list, i),
		       *commands = json_object_get(element, "commands");

		(void)printf("%s%s\n", needs_gap ? "\n" : "", string_in(element, "text"));
		for (size_t j = 0; j < json_array_size(commands); j++)
			(void)printf("    %s\n", json_string_value(json_array_get(commands, j)));
		needs_gap = json_array_size(commands) > 0;
	}
}

void
instructions_print(json_t *result)
{
	print_list(json_object_get(result, "steps"));
	print_list(json_object_get(result, "hints"));
}
