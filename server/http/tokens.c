/* server/http/tokens.c: see tokens.h. */
#include "server/http/tokens.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/file_watch.h"
#include "base/log.h"
#include "base/text_file.h"

#define TOKENS_MAX 1000u
#define FILE_MAX   ((size_t)1 << 20)

#define DIGEST 32u /* bytes of a SHA-256 */

struct tokens {
	const char *path;
	struct file_watch file;
	unsigned count;

	/* Each token without its quotes, and as written: clients of 0.2.0 send the quotes. */
	unsigned char digests[TOKENS_MAX][2][DIGEST];
};

static bool
digest(struct slice token, unsigned char to[DIGEST])
{
	return EVP_Digest(token.ptr, token.len, to, NULL, EVP_sha256(), NULL) == 1;
}

/* Whether TOKEN can stand behind "Bearer " in a header. */
static bool
is_token(struct slice token)
{
	for (size_t i = 0; i < token.len; i++)
		if (token.ptr[i] <= ' ' || token.ptr[i] > '~')
			return false;
	return token.len > 0;
}

static struct slice
unquoted(struct slice token)
{
	const char quote = token.ptr[0];

	if (token.len < 2 || (quote != '"' && quote != '\'') || token.ptr[token.len - 1] != quote)
		return token;
	return slice_of(token.ptr + 1, token.len - 2);
}

/* Reads the lines of F into T. False, with the reason in the log, where one is wrong or none has a token. */
static bool
parse(struct tokens *t, struct text_file *f)
{
	struct slice line;

	while (text_file_line(f, &line)) {
		struct slice token = text_trimmed(line);

		if (token.ptr[0] == '#')
			continue;
		if (!is_token(unquoted(token))) {
			log_error(
			    "invalid token in line %u of %s: a token must be one word of printable ASCII characters",
			    f->line, t->path);
			return false;
		}
		if (t->count == TOKENS_MAX) {
			log_error("%s has more than %u tokens", t->path, TOKENS_MAX);
			return false;
		}
		if (!digest(unquoted(token), t->digests[t->count][0]) ||
		    !digest(token, t->digests[t->count][1]))
			return false;
		t->count++;
	}
	if (t->count == 0)
		log_error("%s contains no tokens", t->path);
	return t->count > 0;
}

static bool
load(struct tokens *t)
{
	struct text_file f;
	int error = text_file_init(&f, t->path, FILE_MAX);
	bool good = error == 0 && parse(t, &f);

	if (error != 0)
		log_error("cannot read the tokens in %s: %s", t->path, strerror(error));
	text_file_fini(&f);
	return good;
}

/* Reads a file that was changed since. Where it is wrong, the tokens stay as they were. */
static void
follow_file(struct tokens *t)
{
	struct tokens *fresh;

	if (!file_watch_changed(&t->file, t->path) || !t->file.exists ||
	    !tokens_new(&fresh, t->path))
		return;
	*t = *fresh;
	tokens_free(&fresh);
	log_notice("read %u tokens from %s, owned by uid %u", t->count, t->path,
	    (unsigned)t->file.status.st_uid);
}

bool
tokens_has(struct tokens *t, struct slice token)
{
	unsigned char asked[DIGEST];
	int found = 0;

	ASSERT(t->count > 0);
	follow_file(t);
	if (!digest(token, asked))
		return false;
	for (unsigned i = 0; i < 2 * t->count; i++)
		found |= CRYPTO_memcmp(asked, t->digests[i / 2][i % 2], DIGEST) == 0;
	return found != 0;
}

bool
tokens_new(struct tokens **out, const char *path)
{
	struct tokens *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		log_error("out of memory");
		return false;
	}
	t->path = path;
	file_watch_reset(&t->file, path);
	if (load(t)) {
		*out = t;
		return true;
	}
	free(t);
	return false;
}

void
tokens_free(struct tokens **tokens)
{
	free(*tokens);
	*tokens = NULL;
}
