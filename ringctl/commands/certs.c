/* ringctl/commands/certs.c: makes certificates for TLS in a folder:
 *
 *	ca.pem       ca.key       the authority that signs all others
 *	client.pem   client.key   for clients
 *	NAME.pem     NAME.key     for the node, or the client, NAME
 *
 * No file is written twice: whoever wants another certificate moves the old one away. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/host_port.h"
#include "net/pem.h"
#include "ringctl/ringctl.h"

#define DAY            (24L * 60 * 60)
#define AUTHORITY_DAYS 3650
#define DAYS           825

#define NAME_MAX_LEN 64u /* of a common name (RFC 5280, appendix A.1) */
#define PATH_SIZE    4096u
#define HOSTS_SIZE   2048u

static const char client_word[] = "client:";

/* Whom a certificate is for. */
struct subject {
	char name[NAME_MAX_LEN + 1];
	char
	    hosts[HOSTS_SIZE]; /* as OpenSSL wants them: DNS:name, IP:address; empty for a client */
};

/* A certificate with its key. */
struct identity {
	X509 *certificate;
	EVP_PKEY *key;
};

_Noreturn static void
give_up(const char *what)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	die(STATUS_REFUSED, "cannot create %s: %s", what,
	    reason != NULL ? reason : "out of memory");
}

/* ---------------------------------------------------------------- words */

/* Whether TEXT is fit for a file and for a host. */
static bool
is_name(const char *text)
{
	static const char fit[] =
	    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

	return text[0] != '\0' && text[0] != '.' && text[0] != '-' &&
	    text[strspn(text, fit)] == '\0';
}

/* Whether HOST is one of HOSTS. */
static bool
has_host(const char *hosts, const char *host)
{
	while (hosts[0] != '\0') {
		const size_t len = strcspn(hosts, ","), kind = strcspn(hosts, ":") + 1;

		if (strlen(host) == len - kind && memcmp(hosts + kind, host, len - kind) == 0)
			return true;
		hosts += len + (hosts[len] == ',');
	}
	return false;
}

/* Adds HOST, unless it is there. */
static void
add_host(struct subject *s, const char *host)
{
	const size_t len = strlen(s->hosts);
	const bool any = strncmp(host, "*.", 2) == 0;
	int n;

	if (!host_is_address(slice_of_string(host)) && !is_name(any ? host + 2 : host))
		die(STATUS_USAGE,
		    "%s is not a valid host name or IP address (do not include a port)", host);
	if (has_host(s->hosts, host))
		return;
	n = snprintf(s->hosts + len, sizeof(s->hosts) - len, "%s%s:%s", len > 0 ? "," : "",
	    host_is_address(slice_of_string(host)) ? "IP" : "DNS", host);
	if (n < 0 || (size_t)n >= sizeof(s->hosts) - len)
		die(STATUS_USAGE, "%s has too many hosts", s->name);
}

/* The hosts of a node. Those that log in at the node itself call it by its local names. */
static void
take_hosts(struct subject *s, char *list)
{
	char *host;

	add_host(s, s->name);
	while ((host = strsep(&list, ",")) != NULL)
		add_host(s, host);
	add_host(s, "localhost");
	add_host(s, "127.0.0.1");
	add_host(s, "::1");
}

/* Reads WORD: NAME, NAME=HOST,... or client:NAME. */
static struct subject
subject_of(const char *word)
{
	const bool client = strncmp(word, client_word, sizeof(client_word) - 1) == 0;
	const char *name = client ? word + sizeof(client_word) - 1 : word;
	const size_t len = client ? strlen(name) : strcspn(name, "=");
	struct subject s = {0};
	char *list;

	if (len > NAME_MAX_LEN)
		die(STATUS_USAGE, "%s: the name is longer than %u bytes", word, NAME_MAX_LEN);
	memcpy(s.name, name, len);
	if (!is_name(s.name) && !host_is_address(slice_of_string(s.name)))
		die(STATUS_USAGE,
		    "invalid argument %s: expected NAME, NAME=HOST or client:NAME, where NAME consists of letters and digits, with . _ - allowed inside",
		    word);
	if (client)
		return s;
	list = name[len] == '=' ? strdup(name + len + 1) : NULL;
	take_hosts(&s, list);
	free(list);
	return s;
}

/* ---------------------------------------------------------------- files */

static void
path_of(char path[PATH_SIZE], const char *directory, const char *name, const char *end)
{
	int n = snprintf(path, PATH_SIZE, "%s/%s%s", directory, name, end);

	if (n < 0 || (size_t)n >= PATH_SIZE)
		die(STATUS_USAGE, "%s: the path is too long", directory);
}

static bool
exists(const char *directory, const char *name, const char *end)
{
	char path[PATH_SIZE];
	struct stat st;

	path_of(path, directory, name, end);
	return lstat(path, &st) == 0;
}

static void
check_absent(const char *directory, const char *name)
{
	if (exists(directory, name, ".pem") || exists(directory, name, ".key"))
		die(STATUS_REFUSED,
		    "%s/%s.pem or .key already exists; move both files away to issue a new certificate",
		    directory, name);
}

/* Opens a new file, for its owner alone where it is SECRET. */
static FILE *
create(const char *path, bool secret)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, secret ? 0600 : 0644);
	FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (file == NULL)
		die(STATUS_REFUSED, "cannot write %s: %s", path, strerror(errno));
	return file;
}

static void
finish(FILE *file, const char *path, bool written)
{
	if (fclose(file) == 0 && written)
		return;
	(void)unlink(path);
	die(STATUS_REFUSED, "cannot write %s: %s", path, strerror(errno));
}

static void
save(const struct identity *i, const char *directory, const char *name)
{
	char path[PATH_SIZE];
	FILE *file;

	path_of(path, directory, name, ".key");
	file = create(path, true);
	finish(file, path, PEM_write_PKCS8PrivateKey(file, i->key, NULL, NULL, 0, NULL, NULL) == 1);
	path_of(path, directory, name, ".pem");
	file = create(path, false);
	finish(file, path, PEM_write_X509(file, i->certificate) == 1);
}

static struct identity
load_authority(const char *directory)
{
	struct identity i;
	struct pem file;
	char path[PATH_SIZE], cause[PEM_ERROR_MAX];

	path_of(path, directory, "ca", ".pem");
	if (!pem_init(&file, path, cause))
		die(STATUS_REFUSED, "cannot read the CA file %s: %s", path, cause);
	i.certificate = sk_X509_shift(file.certificates);
	pem_fini(&file);
	path_of(path, directory, "ca", ".key");
	if ((i.key = pem_read_key(path, PEM_KEY_PROMPT, cause)) == NULL)
		die(STATUS_REFUSED, "cannot read the CA file %s: %s", path, cause);
	if (X509_check_private_key(i.certificate, i.key) != 1)
		die(STATUS_REFUSED, "%s/ca.pem and ca.key are not a CA certificate and its key",
		    directory);
	if (X509_cmp_current_time(X509_get0_notAfter(i.certificate)) < 0)
		die(STATUS_REFUSED,
		    "the CA certificate %s/ca.pem has expired; create a new CA in another directory",
		    directory);
	return i;
}

/* ---------------------------------------------------------------- certificates */

/* Gives CERTIFICATE a number that no other has, and the time from which it is valid: clocks differ. */
static bool
set_basics(X509 *certificate, EVP_PKEY *key, const char *name, long days)
{
	unsigned char number[16];
	X509_NAME *subject = X509_get_subject_name(certificate);
	BIGNUM *serial;
	bool done;

	if (RAND_bytes(number, sizeof(number)) != 1)
		return false;
	number[0] = (number[0] & 0x7f) | 0x40;
	serial = BN_bin2bn(number, sizeof(number), NULL);
	done = serial != NULL &&
	    BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL;
	BN_free(serial);
	return done && X509_set_version(certificate, X509_VERSION_3) == 1 &&
	    X509_set_pubkey(certificate, key) == 1 &&
	    X509_gmtime_adj(X509_getm_notBefore(certificate), -DAY) != NULL &&
	    X509_gmtime_adj(X509_getm_notAfter(certificate), days * DAY) != NULL &&
	    X509_NAME_add_entry_by_txt(
		subject, "O", MBSTRING_ASC, (const unsigned char *)"Ringcache", -1, -1, 0) == 1 &&
	    X509_NAME_add_entry_by_txt(
		subject, "CN", MBSTRING_ASC, (const unsigned char *)name, -1, -1, 0) == 1;
}

static bool
extend(X509 *certificate, X509 *issuer, int nid, const char *value)
{
	X509_EXTENSION *extension;
	X509V3_CTX context;
	bool done;

	X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
	extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
	done = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
	X509_EXTENSION_free(extension);
	return done;
}

static bool
extend_authority(X509 *c)
{
	return extend(c, c, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
	    extend(c, c, NID_key_usage, "critical,keyCertSign,cRLSign") &&
	    extend(c, c, NID_subject_key_identifier, "hash");
}

/* Nodes are clients of each other. */
static bool
extend_subject(X509 *c, X509 *issuer, const char *hosts)
{
	return extend(c, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
	    extend(c, issuer, NID_key_usage, "critical,digitalSignature") &&
	    extend(c, issuer, NID_ext_key_usage,
		hosts[0] != '\0' ? "serverAuth,clientAuth" : "clientAuth") &&
	    extend(c, issuer, NID_subject_key_identifier, "hash") &&
	    extend(c, issuer, NID_authority_key_identifier, "keyid:always") &&
	    (hosts[0] == '\0' || extend(c, issuer, NID_subject_alt_name, hosts));
}

static struct identity
identity_new(const char *name, long days)
{
	struct identity i = {X509_new(), EVP_EC_gen("P-256")};

	if (i.certificate == NULL || i.key == NULL || !set_basics(i.certificate, i.key, name, days))
		give_up("a certificate");
	return i;
}

static void
identity_free(struct identity *i)
{
	X509_free(i->certificate);
	EVP_PKEY_free(i->key);
}

static struct identity
make_authority(const char *directory)
{
	unsigned char number[4];
	char name[NAME_MAX_LEN];
	struct identity i;

	/* Those who trust two authorities tell them apart by their names. */
	if (RAND_bytes(number, sizeof(number)) != 1)
		give_up("the CA");
	(void)snprintf(name, sizeof(name), "authority %02x%02x%02x%02x", number[0], number[1],
	    number[2], number[3]);
	i = identity_new(name, AUTHORITY_DAYS);
	if (X509_set_issuer_name(i.certificate, X509_get_subject_name(i.certificate)) != 1 ||
	    !extend_authority(i.certificate) || X509_sign(i.certificate, i.key, EVP_sha256()) == 0)
		give_up("the CA");
	save(&i, directory, "ca");
	return i;
}

/* No certificate outlives its authority. */
static bool
limit_end(X509 *certificate, const X509 *authority)
{
	const ASN1_TIME *end = X509_get0_notAfter(authority);

	return ASN1_TIME_compare(X509_get0_notAfter(certificate), end) <= 0 ||
	    X509_set1_notAfter(certificate, end) == 1;
}

/* Returns HOSTS as a list of plain names and addresses. */
static json_t *
host_list(const char *hosts)
{
	json_t *list = json_array();

	while (hosts[0] != '\0') {
		const size_t len = strcspn(hosts, ","), kind = strcspn(hosts, ":") + 1;

		(void)json_array_append_new(list, json_stringn(hosts + kind, len - kind));
		hosts += len + (hosts[len] == ',');
	}
	return list;
}

/* Returns what is told of a certificate. */
static json_t *
describe(const char *name, const char *hosts, const X509 *certificate)
{
	struct tm end = {0};
	char day[16] = "";

	if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1)
		(void)strftime(day, sizeof(day), "%Y-%m-%d", &end);
	return json_pack("{s:s, s:s, s:o}", "name", name, "ends", day, "hosts", host_list(hosts));
}

static json_t *
make_certificate(const char *directory, const struct subject *s, const struct identity *authority)
{
	struct identity i = identity_new(s->name, DAYS);
	json_t *made;

	if (!limit_end(i.certificate, authority->certificate) ||
	    X509_set_issuer_name(i.certificate, X509_get_subject_name(authority->certificate)) !=
		1 ||
	    !extend_subject(i.certificate, authority->certificate, s->hosts) ||
	    X509_sign(i.certificate, authority->key, EVP_sha256()) == 0)
		give_up("a certificate");
	save(&i, directory, s->name);
	made = describe(s->name, s->hosts, i.certificate);
	identity_free(&i);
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
	authority = fresh ? make_authority(directory) : load_authority(directory);
	if (fresh) {
		(void)json_array_append_new(made, describe("ca", "", authority.certificate));
		(void)json_array_append_new(made, make_certificate(directory, &client, &authority));
	}
	for (int i = 1; i < a->count; i++) {
		const struct subject s = subject_of(a->words[i]);

		(void)json_array_append_new(made, make_certificate(directory, &s, &authority));
	}
	identity_free(&authority);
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
		    "For the settings, see \"Set up a secure cluster\" in doc/security.md.\n" KEEP_CA_KEY,
		    stdout);
	else
		(void)printf(
		    "\n"
		    "To issue more certificates, run ringctl certs %s with NAME=HOST for a node or client:NAME for a client.\n",
		    directory);
}
