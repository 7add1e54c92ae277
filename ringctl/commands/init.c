/* ringctl/commands/init.c: `init`, which writes the files of a secure cluster. See ../init/README.md. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <strings.h>

#include "base/config_file.h"
#include "base/host_port.h"
#include "base/quantity.h"
#include "base/replace_file.h"
#include "base/text_file.h"
#include "ringctl/buffer.h"
#include "ringctl/init/addresses.h"
#include "ringctl/init/generate.h"
#include "ringctl/init/instructions.h"
#include "ringctl/remembered.h"

#define DEFAULT_DIRECTORY "ringcache-cluster"
#define MEGABYTES_MIN     16u
#define MEGABYTES_MAX     (16u << 20)

/* One run of the command. */
struct init {
	const struct options *options;
	struct arguments words; /* after the action */
	struct path directory, absolute;
	const char *stage;
	struct instructions out;
	struct cluster_setup setup;
};

static void
put_text(const struct init *init, const char *name, const char *text)
{
	(void)json_object_set_new(init->out.result, name, json_of(slice_of_string(text)));
}

/* ---------------------------------------------------------------- arguments */

static struct path
directory_of(const struct options *o)
{
	const char *given = option_text(o, OPTION_DIRECTORY), *home = getenv("HOME");
	struct path path;

	if (given == NULL)
		return path_of("%s", path_exists(SETUP_FILE) ? "." : DEFAULT_DIRECTORY);
	if (given[0] == '\0')
		die(STATUS_USAGE, "--dir requires a directory");
	/* A shell does not expand the tilde in --dir=~/cluster. */
	if (strncmp(given, "~/", 2) == 0 && home != NULL)
		path = path_of("%s%s", home, given + 1);
	else
		path = path_of("%s", given);
	for (size_t len = strlen(path.text); len > 1 && path.text[len - 1] == '/'; len--)
		path.text[len - 1] = '\0';
	return path;
}

static unsigned
megabytes_of(const char *text)
{
	uint64_t bytes = 0;

	(void)quantity_parse(text_trimmed(slice_of_string(text)), "megabytes", "bytes", &bytes);
	if (bytes >> 20 < MEGABYTES_MIN || bytes >> 20 > MEGABYTES_MAX)
		die(STATUS_USAGE,
		    "invalid --memory %s: expected %u to %u megabytes, or a size such as 4g", text,
		    MEGABYTES_MIN, MEGABYTES_MAX);
	return (unsigned)(bytes >> 20);
}

static void
take_aliases(struct init *init)
{
	const char *names = option_text(init->options, OPTION_ALIAS);

	if (names != NULL)
		setup_add_aliases(&init->setup, names);
}

/* Only a new cluster has a kind yet. The other actions load the saved names. */
static void
take_sentinel_names(struct init *init)
{
	const char *names = option_text(init->options, OPTION_SENTINEL_NAMES);
	const struct cluster_kind *kind = init->setup.kind;

	if (kind != NULL && kind->has_port[FURTHER_SENTINEL])
		setup_set_sentinel_names(&init->setup, names);
	else if (names != NULL)
		die(STATUS_USAGE,
		    "--sentinel-names applies only to ringctl init redis; nodes that you add get the names in " SETUP_FILE);
}

/* Returns the port in TEXT, which is the argument of OPTION, or 0 if TEXT is NULL. */
static uint16_t
port_of(const char *option, const char *text)
{
	uint16_t port = 0;

	if (text != NULL && !host_port_number(slice_of_string(text), &port))
		die(STATUS_USAGE, "invalid %s %s: expected a port from 1 to 65535", option, text);
	return port;
}

static void
take_new_nodes(struct init *init)
{
	const char *memory = option_text(init->options, OPTION_MEMORY);
	const char *http = option_text(init->options, OPTION_HTTP_PORT);
	const char *sentinel = option_text(init->options, OPTION_SENTINEL_PORT);
	struct first_ports wanted = {0};
	struct buffer list = {0};

	if (memory != NULL)
		init->setup.megabytes = megabytes_of(memory);
	if (sentinel != NULL && !init->setup.kind->has_port[FURTHER_SENTINEL])
		die(STATUS_USAGE, "--sentinel-port applies only to a cluster of the kind redis");
	wanted.http = port_of("--http-port", http);
	wanted.further[FURTHER_SENTINEL] = port_of("--sentinel-port", sentinel);
	for (int i = 0; i < init->words.count; i++)
		buffer_printf(&list, "%s ", init->words.words[i]);
	buffer_put(&list, "", 1);
	setup_add_nodes(&init->setup, list.data, &wanted, init->directory.text);
	buffer_fini(&list);
	setup_check(&init->setup);
}

static void
take_known_nodes(struct init *init)
{
	if (option_text(init->options, OPTION_MEMORY) != NULL ||
	    option_text(init->options, OPTION_HTTP_PORT) != NULL ||
	    option_text(init->options, OPTION_SENTINEL_PORT) != NULL)
		die(STATUS_USAGE,
		    "--memory, --http-port and --sentinel-port apply only to new nodes");
	for (int i = 0; i < init->words.count; i++)
		setup_select(&init->setup, init->words.words[i]);
}

/* ---------------------------------------------------------------- the remembered connection */

static struct path
include_line(const struct init *init)
{
	return path_of("include \"%s/ringctl.conf\"\n", init->absolute.text);
}

static bool
is_remembered(const struct init *init)
{
	char *path = remembered_path(NULL);
	struct text_file file;
	bool found;

	if (path == NULL)
		return false;
	found = text_file_init(&file, path, CONFIG_BYTES_MAX) == 0 &&
	    slice_is(file.text, include_line(init).text);
	text_file_fini(&file);
	free(path);
	return found;
}

/* Returns NULL, or why PATH was not created. */
static const char *
create_remembered(const struct init *init, const char *path)
{
	struct path parent;
	int error;

	if (path == NULL)
		return "HOME is not set";
	if (strpbrk(init->absolute.text, "\"\\\r\n") != NULL)
		return "the directory's path has special characters";
	parent = path_of("%s", path);
	error = directory_try_create(dirname(parent.text));
	if (error == 0)
		error = write_small_file(path, O_WRONLY | O_CREAT | O_EXCL,
		    slice_of_string(include_line(init).text), true);
	if (error == EEXIST)
		return "it already exists";
	return error != 0 ? strerror(error) : NULL;
}

/* Another cluster's connection stays, because scripts may rely on it. */
static void
remember(struct init *init)
{
	char *path = remembered_path(NULL);
	const char *problem = init->out.is_remembered ? NULL : create_remembered(init, path);

	init->out.is_remembered = problem == NULL;
	if (problem == NULL)
		put_text(init, "remembered_in", path);
	else
		put_text(init, "not_remembered",
		    path_of("%s was not written: %s", path != NULL ? path : "ringctl.conf", problem)
			.text);
	free(path);
}

/* ---------------------------------------------------------------- actions */

static bool
has_cluster(const struct init *init)
{
	return path_exists(path_of("%s/" SETUP_FILE, init->directory.text).text);
}

static void
open_directory(struct init *init)
{
	if (realpath(init->directory.text, init->absolute.text) == NULL)
		die(STATUS_REFUSED, "cannot open %s: %s", init->directory.text, strerror(errno));
	init->out.is_remembered = is_remembered(init);
	init->stage = stage_begin(init->directory.text);
}

static void
open_cluster(struct init *init)
{
	if (!has_cluster(init))
		die(STATUS_USAGE,
		    "cannot find %s/" SETUP_FILE
		    "; pass the directory that ringctl init has written with --dir",
		    init->directory.text);
	open_directory(init);
	setup_load(&init->setup, init->directory.text);
}

static void
publish_change(struct init *init)
{
	struct path archive, path;
	unsigned number = 0;

	do {
		archive = path_of("admin/previous/%u", ++number);
		path = path_of("%s/%s", init->directory.text, archive.text);
	} while (path_exists(path.text));
	generate_members(&init->setup, init->stage);
	stage_publish(archive.text);
	put_text(init, "previous", path.text);
}

static void
create_cluster(struct init *init)
{
	struct path url;

	if (has_cluster(init))
		die(STATUS_REFUSED,
		    "%s already has a cluster, and nothing was changed. Use ringctl init add for another node, or --dir for another cluster",
		    init->directory.text);
	take_aliases(init);
	take_new_nodes(init);
	directory_create(init->directory.text);
	open_directory(init);
	url = generate_cluster(&init->setup, init->stage);
	stage_publish(NULL);
	remember(init);
	put_text(init, "url", url.text);
	put_text(init, "ca", path_of("%s/app/ca.pem", init->absolute.text).text);
	instruct_start(&init->out, url.text);
}

static void
refuse_aliases(const struct init *init)
{
	if (option_text(init->options, OPTION_ALIAS) != NULL)
		die(STATUS_USAGE,
		    "all nodes need the same aliases; add one with ringctl init renew --alias");
}

static void
add_nodes(struct init *init)
{
	refuse_aliases(init);
	open_cluster(init);
	take_new_nodes(init);
	generate_joiners(&init->setup, init->stage, init->directory.text);
	publish_change(init);
	instruct_add(&init->out);
}

static void
remove_nodes(struct init *init)
{
	refuse_aliases(init);
	if (init->words.count == 0)
		die(STATUS_USAGE, "usage: ringctl init remove NAME...");
	open_cluster(init);
	take_known_nodes(init);
	generate_removed(&init->setup, init->stage);
	generate_moved_url(&init->setup, init->stage, init->directory.text);
	instruct_remove(&init->out);
	setup_remove_selected(&init->setup);
	setup_check(&init->setup);
	publish_change(init);
	instruct_addresses(&init->out);
}

static void
renew_certificates(struct init *init)
{
	const bool all = init->words.count == 0;

	open_cluster(init);
	take_aliases(init);
	take_known_nodes(init);
	for (unsigned i = 0; all && i < init->setup.count; i++)
		init->setup.nodes[i].is_selected = true;
	(void)json_object_set_new(init->out.result, "valid_until",
	    generate_certificates(&init->setup, init->stage, init->directory.text, all));
	publish_change(init);
	instruct_renew(&init->out, all);
}

/* ---------------------------------------------------------------- the command */

static void
describe_cluster(const struct init *init)
{
	const struct cluster_setup *s = &init->setup;
	json_t *nodes = json_array();

	for (const struct setup_node *node = s->nodes; node < s->nodes + s->count; node++) {
		json_t *one = json_pack("{s:s, s:s, s:i, s:i, s:i, s:b}", "name", node->name,
		    "host", node->host, "port", node->port, "peer_port", node->peer_port,
		    "http_port", node->http_port, "witness", node->is_witness);

		(void)json_array_append_new(nodes, setup_put_ports(allocated(one), node));
	}
	put_text(init, "kind", s->kind->name);
	put_text(init, "directory", init->absolute.text);
	(void)json_object_set_new(init->out.result, "nodes", nodes);
	if (s->kind->address_file == NULL)
		return;
	(void)json_object_set_new(init->out.result, "addresses", addresses_json(s));
	put_text(init, "address_file",
	    path_of("%s/app/%s", init->absolute.text, s->kind->address_file).text);
}

json_t *
run_init(const struct options *o, const struct arguments *a, enum status *status)
{
	struct init *init = allocated(calloc(1, sizeof(*init)));
	json_t *result = allocated(json_pack("{s:[], s:[]}", "steps", "hints"));
	const char *action = a->words[0];

	(void)status;
	init->options = o;
	init->words = (struct arguments){a->count - 1, a->words + 1};
	init->directory = directory_of(o);
	init->out = (struct instructions){.result = result,
	    .setup = &init->setup,
	    .directory = init->directory.text,
	    .absolute = init->absolute.text};
	init->setup.kind = cluster_kind_find(action);
	take_sentinel_names(init);
	if (init->setup.kind != NULL)
		create_cluster(init);
	else if (strcasecmp(action, "add") == 0)
		add_nodes(init);
	else if (strcasecmp(action, "remove") == 0)
		remove_nodes(init);
	else if (strcasecmp(action, "renew") == 0)
		renew_certificates(init);
	else
		die(STATUS_USAGE,
		    "invalid argument %s: expected cache, sessions, queue, redis or redis-cluster for a new cluster, or add, remove or renew",
		    action);
	stage_end();
	describe_cluster(init);
	free(init);
	return result;
}

static void
print_node(json_t *node)
{
	(void)printf("  %s on %s, with the ports %lld (clients), %lld (peers)",
	    string_in(node, "name"), string_in(node, "host"), number_in(node, "port"),
	    number_in(node, "peer_port"));
	for (const struct further_port *p = further_ports; p < further_ports + FURTHER_PORTS; p++)
		if (number_in(node, p->key) != 0)
			(void)printf(", %lld (%s)", number_in(node, p->key), p->purpose);
	(void)printf(" and %lld (HTTPS)\n", number_in(node, "http_port"));
}

void
print_init(json_t *result)
{
	json_t *nodes = json_object_get(result, "nodes");

	(void)printf("%s now has the files for these nodes:\n", string_in(result, "directory"));
	for (size_t i = 0; i < json_array_size(nodes); i++)
		print_node(json_array_get(nodes, i));
	if (text_in(result, "remembered_in") != NULL)
		(void)printf("ringctl remembers the connection in %s.\n",
		    string_in(result, "remembered_in"));
	if (text_in(result, "not_remembered") != NULL)
		(void)printf(
		    "%s.\nTo reach this cluster, pass -F to ringctl as below, or set RINGCTL_CONFIG to that file.\n",
		    string_in(result, "not_remembered"));
	if (text_in(result, "valid_until") != NULL)
		(void)printf(
		    "The new certificates are valid until %s. The previous ones are in %s.\n",
		    string_in(result, "valid_until"), string_in(result, "previous"));
	instructions_print(result);
}
