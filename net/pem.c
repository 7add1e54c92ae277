/* net/pem.c: see pem.h. */
#include "net/pem.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text_file.h"

/* The limit for a pipe, and for what a file may grow by while it is read. */
#define UNKNOWN_SIZE ((size_t)1 << 20)

static bool
fail(char error[PEM_ERROR_MAX], const char *cause)
{
	(void)snprintf(error, PEM_ERROR_MAX, "%s", cause);
	ERR_clear_error();
	return false;
}

static const char *
openssl_reason(void)
{
	const char *reason = ERR_reason_error_string(ERR_peek_error());

	return reason != NULL ? reason : "unknown OpenSSL error";
}

/* ---------------------------------------------------------------- text */

/* Ends the line that runs from LINE to END, unless it is empty. Returns the start of the next. */
static char *
end_line(char *line, char *end)
{
	while (end > line && end[-1] == ' ')
		end--;
	if (end == line)
		return line;
	/* An empty line must follow the headers of an encrypted key (RFC 1421, section 4.4). */
	if (slice_has_prefix(slice_of(line, (size_t)(end - line)), "DEK-Info:"))
		*end++ = '\n';
	*end++ = '\n';
	return end;
}

/* Whether the line ends a block. Another block follows directly if files without a final newline
 * were concatenated. */
static bool
is_end_marker(const char *line, const char *end)
{
	return slice_has_prefix(slice_of(line, (size_t)(end - line)), "-----END ") &&
	    memcmp(end - 5, "-----", 5) == 0;
}

unsigned
pem_normalize(struct slice text, char *out, size_t *len)
{
	char *line = out, *end = out;
	unsigned number = 1;
	unsigned char previous = 0;

	for (size_t i = 0; i < text.len; i++) {
		const unsigned char c = (unsigned char)text.ptr[i];

		/* Byte-order marks, no-break spaces, the other half of UTF-16 units, and Ctrl-Z. */
		if (c == 0 || c >= 0x80 || c == 0x1a)
			continue;
		if (c == '\r' || c == '\n') {
			number += c == '\r' || previous != '\r';
			line = end = end_line(line, end);
		} else if (c == ' ' || (c >= '\t' && c <= '\f')) {
			if (end > line)
				*end++ = ' ';
		} else if (c < ' ') {
			return number;
		} else {
			*end++ = (char)c;
			if (is_end_marker(line, end))
				line = end = end_line(line, end);
		}
		previous = c;
	}
	*len = (size_t)(end_line(line, end) - out);
	return 0;
}

/* Reads PATH. FILE needs text_file_fini in either case. */
static bool
read_file(struct text_file *file, const char *path, char error[PEM_ERROR_MAX])
{
	struct stat st;
	const size_t size = stat(path, &st) == 0 ? (size_t)st.st_size : 0;
	int result = EFBIG;

	memset(file, 0, sizeof(*file));
	if (size <= PEM_FILE_MAX)
		result = text_file_init(file, path, size + UNKNOWN_SIZE);
	if (result == EFBIG)
		return fail(error, "the file is too large; the limit is 64 MB, or 1 MB for a pipe");
	if (result != 0)
		return fail(error, strerror(result));
	return file->text.len > 0 || fail(error, "the file is empty");
}

/* A normalized file. It may contain a key, so OPENSSL_clear_free frees it. */
struct text {
	char *bytes;
	size_t len, size;
};

static bool
normalize_file(struct text *text, const struct text_file *file, char error[PEM_ERROR_MAX])
{
	unsigned line;

	text->size = PEM_NORMALIZED_MAX(file->text.len);
	if ((text->bytes = OPENSSL_malloc(text->size)) == NULL)
		return fail(error, "out of memory");
	if ((line = pem_normalize(file->text, text->bytes, &text->len)) == 0)
		return true;
	(void)snprintf(error, PEM_ERROR_MAX,
	    "line %u has binary data; if it is DER or PKCS #12, convert it to PEM with openssl",
	    line);
	return false;
}

static bool
read_text(struct text *text, const char *path, char error[PEM_ERROR_MAX])
{
	struct text_file file;
	const bool good = read_file(&file, path, error) && normalize_file(text, &file, error);

	text_file_fini(&file);
	return good;
}

/* ---------------------------------------------------------------- passphrases */

struct passphrase {
	bool may_prompt;
	bool needed;
};

/* Without a callback, OpenSSL would block the calling thread at a prompt. */
static int
get_passphrase(char *buffer, int size, int writing, void *context)
{
	struct passphrase *passphrase = context;

	if (passphrase == NULL)
		return -1;
	passphrase->needed = true;
	return passphrase->may_prompt ? PEM_def_callback(buffer, size, writing, NULL) : -1;
}

/* ---------------------------------------------------------------- certificates and CRLs */

/* Reads the next certificate of IN into P. */
static bool
take_certificate(struct pem *p, BIO *in)
{
	X509 *certificate = PEM_read_bio_X509_AUX(in, NULL, get_passphrase, NULL);

	if (certificate != NULL && sk_X509_push(p->certificates, certificate) > 0) {
		/* OpenSSL caches the extensions on first use. Do that before threads share them. */
		(void)X509_check_purpose(certificate, -1, 0);
		ERR_clear_error();
		return true;
	}
	X509_free(certificate);
	return false;
}

static bool
take_crl(struct pem *p, BIO *in)
{
	X509_CRL *crl = PEM_read_bio_X509_CRL(in, NULL, get_passphrase, NULL);

	if (crl != NULL && sk_X509_CRL_push(p->crls, crl) > 0) {
		/* The first lookup would sort the entries, too. */
		sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(crl));
		return true;
	}
	X509_CRL_free(crl);
	return false;
}

/* Calls TAKE until it fails. That is an error unless it has reached the end of TEXT. */
static bool
take_all(struct pem *p, const struct text *text, bool (*take)(struct pem *, BIO *),
    char error[PEM_ERROR_MAX])
{
	BIO *in = BIO_new_mem_buf(text->bytes, (int)text->len);
	size_t consumed;
	unsigned blocks = 0;

	if (in == NULL)
		return fail(error, "out of memory");
	ERR_clear_error();
	while (take(p, in))
		;
	consumed = text->len - (size_t)BIO_pending(in);
	BIO_free(in);
	if (ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE) {
		ERR_clear_error();
		return true;
	}
	for (size_t i = 0; i < consumed; i++)
		blocks += slice_has_prefix(slice_of(text->bytes + i, consumed - i), "-----BEGIN ");
	(void)snprintf(error, PEM_ERROR_MAX, "PEM block %u is damaged or incomplete (%s)", blocks,
	    openssl_reason());
	ERR_clear_error();
	return false;
}

bool
pem_init(struct pem *p, const char *path, char error[PEM_ERROR_MAX])
{
	struct text text = {0};
	bool good;

	*p = (struct pem){sk_X509_new_null(), sk_X509_CRL_new_null()};
	if (p->certificates == NULL || p->crls == NULL)
		return fail(error, "out of memory");
	good = read_text(&text, path, error) && take_all(p, &text, take_certificate, error) &&
	    take_all(p, &text, take_crl, error);
	OPENSSL_clear_free(text.bytes, text.size);
	if (good && sk_X509_num(p->certificates) == 0)
		return fail(error,
		    "no certificate found; expected -----BEGIN CERTIFICATE----- on a line of its own");
	return good;
}

void
pem_fini(struct pem *p)
{
	sk_X509_pop_free(p->certificates, X509_free);
	sk_X509_CRL_pop_free(p->crls, X509_CRL_free);
	*p = (struct pem){0};
}

/* ---------------------------------------------------------------- keys */

static EVP_PKEY *
read_der_key(const char *path, char error[PEM_ERROR_MAX])
{
	struct text_file file;
	EVP_PKEY *key = NULL;

	if (read_file(&file, path, error)) {
		const unsigned char *bytes = (const unsigned char *)file.text.ptr;

		if ((key = d2i_AutoPrivateKey(NULL, &bytes, (long)file.text.len)) == NULL)
			(void)fail(error, "not a DER private key without a passphrase");
	}
	text_file_fini(&file);
	return key;
}

static EVP_PKEY *
parse_key(const struct text *text, bool may_prompt, char error[PEM_ERROR_MAX])
{
	struct passphrase passphrase = {.may_prompt = may_prompt};
	BIO *in = BIO_new_mem_buf(text->bytes, (int)text->len);
	EVP_PKEY *key =
	    in != NULL ? PEM_read_bio_PrivateKey(in, NULL, get_passphrase, &passphrase) : NULL;

	BIO_free(in);
	ERR_clear_error();
	if (key != NULL)
		return key;
	if (!passphrase.needed)
		(void)fail(error,
		    "no valid private key found; expected -----BEGIN PRIVATE KEY----- on a line of its own");
	else if (may_prompt)
		(void)fail(error, "wrong passphrase");
	else
		(void)fail(error,
		    "the key has a passphrase; remove it with openssl pkey -in FILE -out NEW_FILE");
	return NULL;
}

EVP_PKEY *
pem_read_key(const char *path, unsigned flags, char error[PEM_ERROR_MAX])
{
	struct text text = {0};
	EVP_PKEY *key = NULL;

	if (flags & PEM_KEY_DER)
		return read_der_key(path, error);
	if (read_text(&text, path, error))
		key = parse_key(&text, (flags & PEM_KEY_PROMPT) && isatty(STDIN_FILENO), error);
	OPENSSL_clear_free(text.bytes, text.size);
	return key;
}

/* ---------------------------------------------------------------- contexts */

bool
pem_use_chain(SSL_CTX *context, const struct pem *chain, char error[PEM_ERROR_MAX])
{
	bool good;

	ERR_clear_error();
	good = SSL_CTX_use_certificate(context, sk_X509_value(chain->certificates, 0)) == 1;
	for (int i = 1; good && i < sk_X509_num(chain->certificates); i++)
		good = SSL_CTX_add1_chain_cert(context, sk_X509_value(chain->certificates, i)) == 1;
	return good || fail(error, openssl_reason());
}

bool
pem_use_key(SSL_CTX *context, EVP_PKEY *key, char error[PEM_ERROR_MAX])
{
	ERR_clear_error();
	if (X509_check_private_key(SSL_CTX_get0_certificate(context), key) != 1) {
		(void)snprintf(error, PEM_ERROR_MAX, "the key does not match the certificate (%s)",
		    openssl_reason());
		ERR_clear_error();
		return false;
	}
	return SSL_CTX_use_PrivateKey(context, key) == 1 || fail(error, openssl_reason());
}

bool
pem_add_certificates(X509_STORE *store, const struct pem *p)
{
	for (int i = 0; i < sk_X509_num(p->certificates); i++)
		if (X509_STORE_add_cert(store, sk_X509_value(p->certificates, i)) != 1)
			return false;
	return true;
}

bool
pem_add_crls(X509_STORE *store, const struct pem *p)
{
	for (int i = 0; i < sk_X509_CRL_num(p->crls); i++)
		if (X509_STORE_add_crl(store, sk_X509_CRL_value(p->crls, i)) != 1)
			return false;
	return true;
}

bool
pem_load_chain(SSL_CTX *context, const char *path, char error[PEM_ERROR_MAX])
{
	struct pem chain;
	const bool good = pem_init(&chain, path, error) && pem_use_chain(context, &chain, error);

	pem_fini(&chain);
	return good;
}

bool
pem_load_key(SSL_CTX *context, const char *path, unsigned flags, char error[PEM_ERROR_MAX])
{
	EVP_PKEY *key = pem_read_key(path, flags, error);
	const bool good = key != NULL && pem_use_key(context, key, error);

	EVP_PKEY_free(key);
	return good;
}

bool
pem_load_cas(SSL_CTX *context, const char *path, char error[PEM_ERROR_MAX])
{
	X509_STORE *store = SSL_CTX_get_cert_store(context);
	struct pem cas;
	bool good = pem_init(&cas, path, error);

	if (good && !(pem_add_certificates(store, &cas) && pem_add_crls(store, &cas)))
		good = fail(error, "out of memory");
	pem_fini(&cas);
	return good;
}

/* ---------------------------------------------------------------- revocation */

bool
pem_is_revoked(X509_STORE_CTX *verify, X509 *certificate)
{
	STACK_OF(X509_CRL) *crls =
	    X509_STORE_CTX_get1_crls(verify, X509_get_issuer_name(certificate));
	X509_REVOKED *entry;
	bool revoked = false;

	for (int i = 0; i < sk_X509_CRL_num(crls) && !revoked; i++)
		revoked =
		    X509_CRL_get0_by_cert(sk_X509_CRL_value(crls, i), &entry, certificate) == 1;
	sk_X509_CRL_pop_free(crls, X509_CRL_free);
	return revoked;
}

int
pem_reject_revoked(int good, X509_STORE_CTX *verify)
{
	const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verify);

	if (good != 1 || X509_STORE_CTX_get_error_depth(verify) > 0)
		return good;
	for (int i = 0; i < sk_X509_num(chain); i++) {
		if (pem_is_revoked(verify, sk_X509_value(chain, i))) {
			X509_STORE_CTX_set_error(verify, X509_V_ERR_CERT_REVOKED);
			return 0;
		}
	}
	return 1;
}
