/* cluster/secret_file.c: see secret_file.h. */
#include "cluster/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/text_file.h"

/* The longest file. Of a longer text than HANDSHAKE_SECRET_MAX the begin is the secret. */
#define FILE_MAX ((size_t)64 << 10)

/* Whether BYTES are a text: they have no control characters but blanks and ends of lines. */
static bool
is_text(struct slice bytes)
{
	for (size_t i = 0; i < bytes.len; i++) {
		unsigned char c = (unsigned char)bytes.ptr[i];

		if ((c < ' ' && (c < '\t' || c > '\r')) || c == 0x7F)
			return false;
	}
	return true;
}

/* Returns BYTES without the ends of lines at their end, as version 0.1.0 takes them. */
static struct slice
former_of(struct slice bytes)
{
	if (bytes.len > HANDSHAKE_SECRET_MAX)
		bytes.len = HANDSHAKE_SECRET_MAX;
	while (
	    bytes.len > 0 && (bytes.ptr[bytes.len - 1] == '\n' || bytes.ptr[bytes.len - 1] == '\r'))
		bytes.len--;
	return bytes;
}

/* Writes TEXT to OUT, which has room for HANDSHAKE_SECRET_MAX bytes, with '\n' for each end of a line and without blanks
 * around the whole. */
static struct slice
write_tidy(struct slice text, char *out)
{
	size_t n = 0;

	text = text_trimmed(text);
	for (size_t i = 0; i < text.len && n < HANDSHAKE_SECRET_MAX; i++) {
		bool pair = text.ptr[i] == '\r' && i + 1 < text.len && text.ptr[i + 1] == '\n';

		if (!pair)
			out[n++] = text.ptr[i] == '\r' ? '\n' : text.ptr[i];
	}
	return former_of(slice_of(out, n));
}

/* Reads the bytes of PATH as they are to OUT, which has room for HANDSHAKE_SECRET_MAX. Nothing where they cannot be read. */
static struct slice
read_plain(const char *path, char *out)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, out, HANDSHAKE_SECRET_MAX);

	if (fd >= 0)
		(void)close(fd);
	return slice_of(out, n < 0 ? 0 : (size_t)n);
}

/* Fills S, which is empty, with the secrets of what F has of PATH. The first may be too short. */
static void
choose(struct secrets *s, const struct text_file *f, const char *path)
{
	char *tidy = s->bytes[0], *plain = s->bytes[1];
	struct slice secret, former = {plain, 0};

	ASSERT(s->count == 0);
	/* What comes from a pipe is there once only. */
	if (S_ISREG(f->stat.st_mode))
		former = former_of(read_plain(path, plain));
	if (is_text(f->text)) {
		secret = write_tidy(f->text, tidy);
	} else {
		secret = slice_of(tidy, former_of(f->text).len);
		memcpy(tidy, f->text.ptr, secret.len);
	}
	if (secret.len < HANDSHAKE_SECRET_MIN && former.len >= HANDSHAKE_SECRET_MIN) {
		memcpy(tidy, plain, former.len);
		secret.len = former.len;
	}
	s->list[0] = secret;
	s->list[1] = former;
	s->count = former.len < HANDSHAKE_SECRET_MIN || slice_equal(secret, former) ? 1 : 2;
	s->present = s->count;
}

static bool
fail(char *error, const char *path, const char *why)
{
	(void)snprintf(
	    error, SECRET_FILE_ERROR_MAX, "cannot read the secret file %s: %s", path, why);
	return false;
}

bool
secret_file_init(struct secret_file *s, const char *path, char *error)
{
	struct text_file f;
	int status = text_file_init(&f, path, FILE_MAX);

	*s = (struct secret_file){
	    .secrets = secrets_new(), .mode = f.stat.st_mode, .owner = f.stat.st_uid};
	if (s->secrets == NULL)
		status = ENOMEM;
	if (status == 0)
		choose(s->secrets, &f, path);
	text_file_fini(&f);
	if (status != 0)
		return fail(error, path, strerror(status));
	if (s->secrets->list[0].len >= HANDSHAKE_SECRET_MIN)
		return true;
	(void)snprintf(error, SECRET_FILE_ERROR_MAX,
	    "the secret in %s is too short: %zu bytes, minimum %u", path, s->secrets->list[0].len,
	    HANDSHAKE_SECRET_MIN);
	return false;
}

void
secret_file_fini(struct secret_file *s)
{
	secrets_release(&s->secrets);
}

bool
secret_file_is_guarded(const struct secret_file *s)
{
	if ((s->mode & (S_IRWXG | S_IRWXO)) == 0)
		return true;
	return (s->mode & (S_IWGRP | S_IWOTH)) == 0 && (s->owner == 0 || s->owner == geteuid());
}
