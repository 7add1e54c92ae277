/* ringctl/init/certificate.h: creates CAs and issues certificates, for `certs` and `init`.
 *
 * Every function dies if it fails, and none overwrites a file. */
#ifndef RINGCTL_INIT_CERTIFICATE_H
#define RINGCTL_INIT_CERTIFICATE_H

#include <jansson.h>
#include <openssl/types.h>
#include <stdbool.h>

#define SUBJECT_NAME_MAX 64u /* of a common name (RFC 5280, appendix A.1) */

/* Whom a certificate is for. */
struct subject {
	char name[SUBJECT_NAME_MAX + 1];
	char hosts[2048]; /* in OpenSSL's form, "DNS:name,IP:address"; empty for a client */
};

/* A certificate with its key. */
struct identity {
	X509 *certificate;
	EVP_PKEY *key;
};

/* Whether TEXT can be both a file name and a host name. Such a name needs no quotes in a shell. */
bool subject_is_name(const char *text);

/* Makes S a node. Its certificate is valid for its name, the loopback names, and the
 * comma-separated HOSTS, which may be NULL. */
void subject_set_hosts(struct subject *s, const char *hosts);

/* Create or read ca.pem and ca.key in DIRECTORY. */
struct identity identity_create_ca(const char *directory);
struct identity identity_load_ca(const char *directory);

/* Whether AUTHORITY expires so soon that it shortens the life of new certificates. */
bool identity_expires_soon(const struct identity *authority);

/* Returns a new key with a certificate that AUTHORITY has signed. */
struct identity identity_issue(const struct subject *s, const struct identity *authority);

void identity_fini(struct identity *i);

/* Writes the parts of I that are not NULL to one file. */
void identity_write(const struct identity *i, const char *path);

/* Writes NAME.pem and NAME.key. */
void identity_save(const struct identity *i, const char *directory, const char *name);

/* Returns an object with "name", "hosts", and the day of the expiry as "ends". */
json_t *certificate_describe(const char *name, const char *hosts, const X509 *certificate);

#endif
