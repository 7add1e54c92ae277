/* ringctl/init/certificate.c: see certificate.h. */
#include "ringctl/init/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "base/host_port.h"
#include "net/pem.h"
#include "ringctl/init/files.h"
#include "ringctl/ringctl.h"

#define DAY            (24L * 60 * 60)
#define AUTHORITY_DAYS 3650
#define DAYS           825

_Noreturn static void
give_up(const char *what)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	die(STATUS_REFUSED, "cannot create %s: %s", what,
	    reason != NULL ? reason : "out of memory");
}

/* ---------------------------------------------------------------- words */

bool
subject_is_name(const char *text)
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

	if (!host_is_address(slice_of_string(host)) && !subject_is_name(any ? host + 2 : host))
		die(STATUS_USAGE,
		    "%s is not a valid host name or IP address (do not include a port)", host);
	if (has_host(s->hosts, host))
		return;
	n = snprintf(s->hosts + len, sizeof(s->hosts) - len, "%s%s:%s", len > 0 ? "," : "",
	    host_is_address(slice_of_string(host)) ? "IP" : "DNS", host);
	if (n < 0 || (size_t)n >= sizeof(s->hosts) - len)
		die(STATUS_USAGE, "%s has too many hosts", s->name);
}

void
subject_set_hosts(struct subject *s, const char *hosts)
{
	char *copy = hosts != NULL ? allocated(strdup(hosts)) : NULL, *list = copy, *host;

	add_host(s, s->name);
	while ((host = strsep(&list, ",")) != NULL)
		add_host(s, host);
	add_host(s, "localhost");
	add_host(s, "127.0.0.1");
	add_host(s, "::1");
	free(copy);
}

/* ---------------------------------------------------------------- files */

void
identity_write(const struct identity *i, const char *path)
{
	BIO *out = allocated(BIO_new(BIO_s_secmem()));
	BUF_MEM *text = NULL;

	if (i->certificate != NULL && PEM_write_bio_X509(out, i->certificate) != 1)
		give_up(path);
	if (i->key != NULL &&
	    PEM_write_bio_PKCS8PrivateKey(out, i->key, NULL, NULL, 0, NULL, NULL) != 1)
		give_up(path);
	if (BIO_get_mem_ptr(out, &text) != 1)
		give_up(path);
	file_create(
	    path, i->key != NULL ? MODE_PRIVATE : MODE_PUBLIC, slice_of(text->data, text->length));
	(void)BIO_free(out);
}

void
identity_save(const struct identity *i, const char *directory, const char *name)
{
	const struct identity key = {.key = i->key}, certificate = {.certificate = i->certificate};

	identity_write(&key, path_of("%s/%s.key", directory, name).text);
	identity_write(&certificate, path_of("%s/%s.pem", directory, name).text);
}

struct identity
identity_load_ca(const char *directory)
{
	struct identity i;
	struct pem file;
	struct path path = path_of("%s/ca.pem", directory);
	char cause[PEM_ERROR_MAX];

	if (!pem_init(&file, path.text, cause))
		die(STATUS_REFUSED, "cannot read the CA file %s: %s", path.text, cause);
	i.certificate = sk_X509_shift(file.certificates);
	pem_fini(&file);
	path = path_of("%s/ca.key", directory);
	if ((i.key = pem_read_key(path.text, PEM_KEY_PROMPT, cause)) == NULL)
		die(STATUS_REFUSED, "cannot read the CA file %s: %s", path.text, cause);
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

void
identity_fini(struct identity *i)
{
	X509_free(i->certificate);
	EVP_PKEY_free(i->key);
}

struct identity
identity_create_ca(const char *directory)
{
	unsigned char number[4];
	char name[SUBJECT_NAME_MAX];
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
	identity_save(&i, directory, "ca");
	return i;
}

bool
identity_expires_soon(const struct identity *authority)
{
	time_t end = time(NULL) + DAYS * DAY;

	return X509_cmp_time(X509_get0_notAfter(authority->certificate), &end) < 0;
}

/* No certificate outlives its authority. */
static bool
limit_end(X509 *certificate, const X509 *authority)
{
	const ASN1_TIME *end = X509_get0_notAfter(authority);

	return ASN1_TIME_compare(X509_get0_notAfter(certificate), end) <= 0 ||
	    X509_set1_notAfter(certificate, end) == 1;
}

struct identity
identity_issue(const struct subject *s, const struct identity *authority)
{
	struct identity i = identity_new(s->name, DAYS);

	if (!limit_end(i.certificate, authority->certificate) ||
	    X509_set_issuer_name(i.certificate, X509_get_subject_name(authority->certificate)) !=
		1 ||
	    !extend_subject(i.certificate, authority->certificate, s->hosts) ||
	    X509_sign(i.certificate, authority->key, EVP_sha256()) == 0)
		give_up("a certificate");
	return i;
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

json_t *
certificate_describe(const char *name, const char *hosts, const X509 *certificate)
{
	struct tm end = {0};
	char day[16] = "";

	if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1)
		(void)strftime(day, sizeof(day), "%Y-%m-%d", &end);
	return json_pack("{s:s, s:s, s:o}", "name", name, "ends", day, "hosts", host_list(hosts));
}
