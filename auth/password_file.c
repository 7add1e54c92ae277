/* auth/password_file.c: see password_file.h. */
#include "auth/password_file.h"

#include <assert.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "auth/users.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/text_file.h"

/* Bytes of a file. */
#define FILE_MAX ((size_t)1 << 20)

#define ENTRIES_MAX 1024u

/* Digests all have one length, so they can be compared in constant time. */
struct password_entry {
	unsigned char user[SHA256_DIGEST_LENGTH], password[SHA256_DIGEST_LENGTH];
	char name[USER_TEXT_MAX + 1]; /* only for listing; not compared */
};

static void
entry_set(struct password_entry *e, struct slice user, struct slice password)
{
	ASSERT(SHA256((const void *)user.ptr, user.len, e->user) != NULL);
	ASSERT(SHA256((const void *)password.ptr, password.len, e->password) != NULL);
}

/* What stands in front of the first CH of TEXT, or all of it. */
static struct slice
before(struct slice text, char ch)
{
	const char *at = text.len > 0 ? memchr(text.ptr, ch, text.len) : NULL;

	return at != NULL ? slice_of(text.ptr, (size_t)(at - text.ptr)) : text;
}

/* S without the blanks at its ends, which editors leave and nobody sees. They mean nothing in the file nor in what clients send,
 * unless there is nothing else. */
static struct slice
meant(struct slice s)
{
	struct slice trimmed = text_trimmed(s);

	return trimmed.len > 0 ? trimmed : s;
}

/* memcached adds the host's name to a user who has no realm, so its files have NAME@HOST. */
static struct slice
without_own_realm(const struct password_file *file, struct slice user)
{
	const size_t len = strlen(file->realm);

	if (user.len > len && strncasecmp(user.ptr + user.len - len, file->realm, len) == 0)
		user.len -= len;
	return user;
}

/* Reads one line without its end into FILE's next entry. Returns what is wrong with it, or NULL. */
static const char *
parse_line(struct password_file *file, bool pwdb, struct slice line)
{
	struct password_entry *e = &file->list[file->count];
	struct slice user = before(line, ':'), password;

	if (user.len == line.len)
		return "missing ':' between user and password";
	if (user.len > 0 && memchr(user.ptr, '\0', user.len) != NULL)
		return "the file is not UTF-8 text";
	password = slice_of(user.ptr + user.len + 1, line.len - user.len - 1);
	if (pwdb)
		password = before(password, ':');
	user = meant(user);
	password = meant(password);
	if (user.len > USER_TEXT_MAX || password.len > USER_TEXT_MAX)
		return "the user name or password is longer than 255 bytes";
	entry_set(e, without_own_realm(file, user), password);
	(void)snprintf(e->name, sizeof(e->name), "%.*s", (int)user.len, user.ptr);
	return NULL;
}

static_assert(USER_TEXT_MAX == 255 && ENTRIES_MAX == 1024, "messages say so");

/* Whether TEXT is enclosed in quotes from the offset FROM on. */
static bool
is_quoted(struct slice text, size_t from)
{
	if (from >= text.len)
		return false;
	slice_advance(&text, from);
	text = text_trimmed(text);
	return text.len >= 2 && (text.ptr[0] == '"' || text.ptr[0] == '\'') &&
	    text.ptr[text.len - 1] == text.ptr[0];
}

/* Returns what a good line may mean beside what it is taken for, or NULL. */
static const char *
doubt_about(struct slice line)
{
	const struct slice words = text_trimmed(line);

	if (line.ptr[0] == '#')
		return "this is not a comment: it defines a user whose name starts with '#'";
	if (memchr(line.ptr, '\r', line.len) != NULL)
		return "a carriage return inside the line is treated as part of the entry";
	if (is_quoted(words, before(words, ':').len + 1) || is_quoted(words, 0) ||
	    is_quoted(before(words, ':'), 0))
		return "quotes are treated as part of the user name or password";
	return NULL;
}

/* All lines but blank ones, and comments: those that begin with '#' and have no ':'. False, with the reason in the log, where one is
 * malformed. */
static bool
parse(struct password_file *entries, struct text_file *f, const char *path, bool pwdb)
{
	struct slice line;

	while (text_file_line(f, &line)) {
		const char *wrong = "too many users (at most 1024)", *doubt = doubt_about(line);

		if (line.ptr[0] == '#' && memchr(line.ptr, ':', line.len) == NULL)
			continue;
		if (entries->count < ENTRIES_MAX)
			wrong = parse_line(entries, pwdb, line);
		if (wrong != NULL) {
			log_error(
			    "the password file %s has a malformed entry in line %u: %s; expected user:password",
			    path, f->line, wrong);
			return false;
		}
		if (doubt != NULL)
			log_warn("line %u of the password file %s: %s", f->line, path, doubt);
		entries->count++;
	}
	return true;
}

/* An empty file would lock every client out. That of -S may stay, because it is reloaded as soon as
 * it changes. */
static bool
accepts_count(const struct password_file *entries, const char *path, bool pwdb)
{
	if (entries->count > 0)
		return true;
	log_write(pwdb ? LOG_LEVEL_WARN : LOG_LEVEL_ERROR,
	    "the password file %s contains no users; expected user:password in line 1", path);
	return pwdb;
}

/* Such a file was usually written on another host, or for a container with another name. */
static void
note_foreign_realms(const struct password_file *file, const char *path)
{
	for (unsigned i = 0; i < file->count; i++) {
		const struct slice name =
		    without_own_realm(file, slice_of_string(file->list[i].name));

		if (memchr(name.ptr, '@', name.len) == NULL)
			return;
	}
	if (file->count > 0)
		log_notice("no user in the password file %s has this host's realm, %s, so clients "
			   "must send the whole name, such as %s",
		    path, file->realm, file->list[0].name);
}

bool
password_file_init(struct password_file *file, const char *path, bool pwdb)
{
	struct text_file f;
	int error = text_file_init(&f, path, FILE_MAX);
	bool good;

	*file = (struct password_file){
	    .owner = f.stat.st_uid, .list = calloc(ENTRIES_MAX, sizeof(file->list[0]))};
	if (pwdb && gethostname(file->realm + 1, sizeof(file->realm) - 1) == 0)
		file->realm[0] = '@';
	if (file->list == NULL)
		error = ENOMEM;
	if (error != 0)
		log_error("cannot read the password file %s: %s", path, strerror(error));
	good = error == 0 && parse(file, &f, path, pwdb) && accepts_count(file, path, pwdb);
	text_file_fini(&f);
	if (!good)
		password_file_fini(file);
	else if (pwdb)
		note_foreign_realms(file, path);
	return good;
}

void
password_file_fini(struct password_file *file)
{
	if (file->list != NULL)
		explicit_bzero(file->list, file->count * sizeof(file->list[0]));
	free(file->list);
	*file = (struct password_file){0};
}

enum password_match
password_file_check(const struct password_file *file, struct slice user, struct slice password)
{
	struct password_entry asked;
	bool exists = false, right = false;

	entry_set(&asked, without_own_realm(file, meant(user)), meant(password));
	for (unsigned i = 0; i < file->count; i++) {
		exists |= CRYPTO_memcmp(file->list[i].user, asked.user, sizeof(asked.user)) == 0;
		right |= CRYPTO_memcmp(
			     &file->list[i], &asked, offsetof(struct password_entry, name)) == 0;
	}
	explicit_bzero(&asked, sizeof(asked));
	if (right)
		return PASSWORD_RIGHT;
	return exists ? PASSWORD_WRONG : PASSWORD_NO_USER;
}

void
password_file_names(const struct password_file *file, struct buffer *names)
{
	for (unsigned i = 0; i < file->count; i++) {
		unsigned first = 0;

		while (strcmp(file->list[first].name, file->list[i].name) != 0)
			first++;
		if (first == i)
			buffer_append_counted(names, slice_of_string(file->list[i].name));
	}
}
