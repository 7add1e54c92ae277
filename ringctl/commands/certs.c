/* ringctl/commands/certs.c: makes certificates for TLS in a folder:
 *
 *	ca.pem       ca.key       the authority that signs all others
 *	client.pem   client.key   for clients
 *	NAME.pem     NAME.key     for the node, or the client, NAME
 *
 * No file is written twice: whoever wants another certificate moves the old one away. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/host_port.h"
#include "ringctl/init/certificate.h"
#include "ringctl/init/files.h"
#include "ringctl/ringctl.h"

static const char client_word[] = "client:";

/* Reads WORD: NAME, NAME=HOST,... or client:NAME. */
static struct subject
subject_of(const char *word)
{
	const bool client = strncmp(word, client_word, sizeof(client_word) - 1) == 0;
	const char *name = client ? word + sizeof(client_word) - 1 : word;
	const size_t len = client ? strlen(name) : strcspn(name, "=");
	struct subject s = {0};

	if (len > SUBJECT_NAME_MAX)
		die(STATUS_USAGE, "%s: the name is longer than %u bytes", word, SUBJECT_NAME_MAX);
	memcpy(s.name, name, len);
	if (!subject_is_name(s.name) && !host_is_address(slice_of_string(s.name)))
		die(STATUS_USAGE,
		    "invalid argument %s: expected NAME, NAME=HOST or client:NAME, where NAME consists of letters and digits, with . _ - allowed inside",
		    word);
	if (client)
		return s;
	subject_set_hosts(&s, name[len] == '=' ? name + len + 1 : NULL);
	return s;
}

/* ---------------------------------------------------------------- files */

static bool
exists(const char *directory, const char *name, const char *end)
{
	return path_exists(path_of("%s/%s%s", directory, name, end).text);
}

static void
check_absent(const char *directory, const char *name)
{
	if (exists(directory, name, ".pem") || exists(directory, name, ".key"))
		die(STATUS_REFUSED,
		    "%s/%s.pem or .key already exists; move both files away to issue a new certificate",
		    directory, name);
}

static json_t *
make_certificate(const char *directory, const struct subject *s, const struct identity *authority)
{
	struct identity i = identity_issue(s, authority);
	json_t *made;

	identity_save(&i, directory, s->name);
	made = certificate_describe(s->name, s->hosts, i.certificate);
	identity_fini(&i);
	return made;
}

/* ---------------------------------------------------------------- the command */

/* Has all words read, and all files absent, before the first is written. */
static void
check_words(const char *directory, const struct arguments *a, bool fresh)
{
	for (int i = 1; i < a->count; i++) {
		const struct subject s = subject_of(a->words[i]);

		if (strcmp(s.name, "ca") == 0 || (fresh && strcmp(s.name, "client") == 0))
			die(STATUS_USAGE,
			    "the name %s is reserved: ca is the CA, and client is the default client certificate",
			    s.name);
		for (int j = 1; j < i; j++)
			if (strcmp(subject_of(a->words[j]).name, s.name) == 0)
				die(STATUS_USAGE, "%s is listed twice", s.name);
		check_absent(directory, s.name);
	}
	if (fresh)
		check_absent(directory, "client");
	else if (a->count == 1)
		die(STATUS_USAGE,
		    "%s already contains a CA; list the nodes that need a certificate as NAME=HOST",
		    directory);
}

json_t *
run_certs(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *directory = a->words[0];
	const bool fresh = !exists(directory, "ca", ".pem") && !exists(directory, "ca", ".key");
	const struct subject client = {.name = "client"};
	json_t *made = json_array();
	struct identity authority;

	(void)o;
	(void)status;
	check_words(directory, a, fresh);
	if (mkdir(directory, 0755) != 0 && errno != EEXIST)
		die(STATUS_REFUSED, "cannot create the directory %s: %s", directory,
		    strerror(errno));
	authority = fresh ? identity_create_ca(directory) : identity_load_ca(directory);
	if (fresh) {
		(void)json_array_append_new(
		    made, certificate_describe("ca", "", authority.certificate));
		(void)json_array_append_new(made, make_certificate(directory, &client, &authority));
	}
	for (int i = 1; i < a->count; i++) {
		const struct subject s = subject_of(a->words[i]);

		(void)json_array_append_new(made, make_certificate(directory, &s, &authority));
	}
	identity_fini(&authority);
	return json_pack("{s:s, s:o}", "directory", directory, "made", made);
}

#define KEEP_CA_KEY "ca.key signs new certificates. Do not store it on nodes or clients.\n"

/* The commands for a standalone server with the certificate of NODE. */
static void
print_for_server(const char *directory, const char *node)
{
	(void)printf(
	    "\n"
	    "On node %s, make the key readable by the ringcached user and run:\n"
	    "  ringcached -Z -o ssl_chain_cert=%s/%s.pem,ssl_key=%s/%s.key\n"
	    "Clients need only ca.pem:\n"
	    "  ringctl --ca=%s/ca.pem status\n"
	    "With -o ssl_ca_cert=%s/ca.pem,ssl_verify_mode=2, clients also need a certificate:\n"
	    "  ringctl --ca=%s/ca.pem --cert=%s/client.pem --key=%s/client.key status\n"
	    "These commands secure one server. For a cluster, see doc/security.md.\n" KEEP_CA_KEY,
	    node, directory, node, directory, node, directory, directory, directory, directory,
	    directory);
}

static void
print_certificate(const char *directory, json_t *one)
{
	json_t *hosts = json_object_get(one, "hosts"), *host;
	size_t i;

	(void)printf("%s/%s.pem and .key, valid until %s", directory, string_in(one, "name"),
	    string_in(one, "ends"));
	json_array_foreach(hosts, i, host)(void)
	    printf("%s%s", i == 0 ? ", for " : " ", json_string_value(host));
	(void)putchar('\n');
}

void
print_certs(json_t *result)
{
	const char *directory = string_in(result, "directory"), *node = NULL;
	unsigned nodes = 0;
	bool has_new_ca = false;
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(result, "made"), i, one)
	{
		print_certificate(directory, one);
		has_new_ca |= strcmp(string_in(one, "name"), "ca") == 0;
		if (json_array_size(json_object_get(one, "hosts")) > 0 && nodes++ == 0)
			node = string_in(one, "name");
	}
	if (nodes == 1 && has_new_ca)
		print_for_server(directory, node);
	else if (nodes > 0)
		(void)fputs(
		    "\n"
		    "Each node needs its own .pem and .key, and ca.pem. Clients need ca.pem.\n"
		    "For the settings, see \"Set up TLS and users without init\" in doc/security.md.\n" KEEP_CA_KEY,
		    stdout);
	else
		(void)printf(
		    "\n"
		    "To issue more certificates, run ringctl certs %s with NAME=HOST for a node or client:NAME for a client.\n",
		    directory);
}
