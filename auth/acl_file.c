/* auth/acl_file.c: see acl_file.h. */
#include "auth/acl_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "auth/password.h"
#include "auth/user_rules.h"
#include "base/redis_words.h"
#include "base/replace_file.h"

void
acl_sources_fini(struct acl_sources *sources)
{
	if (sources->password != NULL)
		explicit_bzero(sources->password, strlen(sources->password));
	free(sources->password);
	free(sources->acl_file);
	free(sources->conf_file);
	*sources = (struct acl_sources){0};
}

/* ---------------------------------------------------------------- reading */

static bool
visit_line(void *acl, char *text, struct config_place place, char **include, char *problem)
{
	struct redis_words words;
	const char *wrong = redis_words_split(&words, text, false);
	bool good = wrong == NULL || acl_refuse(problem, "%s", wrong);

	(void)place;
	(void)include;
	if (good && words.count > 0)
		good = words.count > 1 && strcasecmp(words.list[0], "user") == 0
		    ? acl_add(acl, words.list + 1, words.count - 1, problem)
		    : acl_refuse(problem, "a line of an ACL file must start with \"user NAME\"");
	free(words.list);
	return good;
}

bool
acl_file_read(struct acl *acl, const char *path, char *error)
{
	return config_file_read_text(path, visit_line, acl, error);
}

/* ---------------------------------------------------------------- lines */

static bool
is_plain(char byte)
{
	return byte > ' ' && byte <= '~' && byte != '"' && byte != '\'' && byte != '\\';
}

/* Appends a space and WORD. An aclfile has no quotes. */
static void
append_word(struct buffer *out, struct slice word, bool may_quote)
{
	size_t plain = 0;

	while (plain < word.len && is_plain(word.ptr[plain]))
		plain++;
	buffer_printf(out, " ");
	if (!may_quote || (plain > 0 && plain == word.len)) {
		buffer_append(out, word);
		return;
	}
	buffer_printf(out, "\"");
	for (size_t i = 0; i < word.len; i++)
		buffer_printf(
		    out, is_plain(word.ptr[i]) ? "%c" : "\\x%02x", (unsigned char)word.ptr[i]);
	buffer_printf(out, "\"");
}

static void
append_user(struct buffer *out, const struct user *user, bool may_quote)
{
	struct buffer stored = {0}, printed = {0};
	struct user_rules rules = {0};
	struct slice rest, word;

	buffer_printf(out, "user");
	append_word(out, user->name, may_quote);
	buffer_printf(out, user->is_disabled ? " off" : " on");
	if (slice_is(user->hash, PASSWORD_ANY))
		buffer_printf(out, " " PASSWORD_ANY);
	for (unsigned i = 0; i < password_list_count(user->hash); i++)
		buffer_printf(
		    out, " #%.*s", (int)PASSWORD_SHA256_LEN, password_list_at(user->hash, i).ptr);
	user_rules_of(user, &stored);
	out->failed |= user_rules_read(&rules, buffer_bytes(&stored)) != NULL;
	user_rules_print(&rules, &printed);
	for (rest = buffer_bytes(&printed); (word = user_rules_take_word(&rest)).len > 0;)
		append_word(out, word, may_quote);
	buffer_printf(out, "\n");
	out->failed |= stored.failed || printed.failed;
	user_rules_fini(&rules);
	buffer_fini(&stored);
	buffer_fini(&printed);
}

static void
append_users(struct buffer *out, struct slice text, bool may_quote)
{
	struct users users;

	out->failed |= users_parse(&users, text) != NULL;
	for (unsigned i = 0; i < users.count && !out->failed; i++)
		if (!users.list[i].is_implied)
			append_user(out, &users.list[i], may_quote);
	users_fini(&users);
}

/* Copies the lines of CONF, except the directives that are going to be replaced. */
static void
copy_other_lines(struct buffer *out, struct slice conf, bool drops_users, bool drops_password)
{
	while (conf.len > 0) {
		struct slice line = slice_of(conf.ptr, 0), rest, name;

		while (line.len < conf.len && memchr("\r\n", line.ptr[line.len++], 2) == NULL)
			continue;
		if (line.len < conf.len && memcmp(line.ptr + line.len - 1, "\r\n", 2) == 0)
			line.len++;
		slice_advance(&conf, line.len);
		rest = line;
		name = user_rules_take_word(&rest);
		if (name.len > 2 && (name.ptr[0] == '"' || name.ptr[0] == '\''))
			name = slice_of(name.ptr + 1, name.len - 2);
		if (!(drops_users && acl_rule_is(name, "user")) &&
		    !(drops_password && acl_rule_is(name, "requirepass")))
			buffer_append(out, line);
	}
	if (out->len > 0 && out->data[out->len - 1] != '\n')
		buffer_printf(out, "\n");
}

/* ---------------------------------------------------------------- writing */

static bool
refuse(char *error, const char *path, const char *reason)
{
	(void)snprintf(error, CONFIG_ERROR_MAX, "cannot write %.400s: %s", path, reason);
	return false;
}

/* Refuses a TEXT with which the server would not start again. */
static bool
replace(const char *path, const struct buffer *text, char *error)
{
	char resolved[PATH_MAX], leftover[PATH_MAX + 8];
	const char *target = realpath(path, resolved) != NULL ? resolved : path;
	struct stat old;
	const bool exists = stat(target, &old) == 0;
	int errnum;

	if (text->failed)
		return refuse(error, path, "out of memory");
	if (text->len > CONFIG_BYTES_MAX)
		return refuse(error, path, "it would have more than 1 MiB; remove some users");
	if (exists && !S_ISREG(old.st_mode))
		return refuse(error, path, "it is not a regular file");
	if ((errnum = replace_file(target, buffer_bytes(text))) != 0) {
		(void)snprintf(leftover, sizeof(leftover), "%s.new", target);
		(void)unlink(leftover);
		return refuse(error, path, strerror(errnum));
	}
	/* If the group cannot be kept, the new one must not gain its rights. */
	if (exists && chown(target, old.st_uid, old.st_gid) != 0 &&
	    chown(target, (uid_t)-1, old.st_gid) != 0)
		old.st_mode &= ~(mode_t)S_IRWXG;
	if (exists)
		(void)chmod(target, (old.st_mode & ACCESSPERMS) | S_IRUSR);
	return true;
}

bool
acl_file_save(const char *path, struct slice users, char *error)
{
	struct buffer text = {0};
	bool good;

	if (memmem(users.ptr, users.len, "\xC2\xA0", 2) != NULL)
		return refuse(
		    error, path, "a rule has a no-break space, which an aclfile cannot have");
	append_users(&text, users, false);
	good = replace(path, &text, error);
	buffer_fini(&text);
	return good;
}

bool
acl_file_rewrite_conf(const char *path, struct slice users, const char *password, char *error)
{
	struct buffer text = {0};
	struct text_file old;
	struct stat info;
	int errnum;
	bool good;

	if (stat(path, &info) == 0 && !S_ISREG(info.st_mode))
		return refuse(error, path, "it is not a regular file");
	if ((errnum = text_file_init(&old, path, CONFIG_BYTES_MAX)) == 0)
		copy_other_lines(&text, old.text, users.len > 0, password != NULL);
	text_file_fini(&old);
	if (password != NULL) {
		buffer_printf(&text, "requirepass");
		append_word(&text, slice_of_string(password), true);
		buffer_printf(&text, "\n");
	}
	append_users(&text, users, true);
	good = errnum == 0 ? replace(path, &text, error) : refuse(error, path, strerror(errnum));
	if (text.len > 0)
		explicit_bzero(text.data, text.len);
	buffer_fini(&text);
	return good;
}
