/* ringctl/commands/users.c: the file of ringcached --users (auth/users.h): adds, changes and removes users, checks passwords. It asks no server; servers read the
 * file again by themselves. No password is printed, or taken from the command line, where others could see it.
 *
 * People write such files by hand, too, so all other lines stay as they are. The new file takes the place of the old one in one step. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "auth/password.h"
#include "auth/users.h"
#include "ringctl/buffer.h"
#include "ringctl/ringctl.h"

#define LINE_MAX_BYTES 65536u

/* The character that Ctrl-C gives while the terminal makes no signal of it. */
#define INTERRUPT '\003'

/* ---------------------------------------------------------------- the file */

/* Reads the file that --users names. With MAY_BE_NEW it may not be there yet; then it is empty. */
static void
read_users(struct users *users, const struct options *o, bool may_be_new)
{
	char error[USERS_ERROR_MAX];

	if (o->users == NULL)
		die(STATUS_USAGE, "specify the users file with --users=FILE");
	*users = (struct users){0};
	if (may_be_new && access(o->users, F_OK) != 0 && errno == ENOENT)
		return;
	if (!users_init(users, o->users, error))
		die(STATUS_USAGE, "%s", error);
}

static const struct user *
find_user(const struct users *users, const struct options *o, const char *name)
{
	const struct user *user = users_find(users, slice_of_string(name));

	if (user == NULL)
		die(STATUS_REFUSED, "%s has no user %s", o->users, name);
	return user;
}

static bool
write_all(int fd, struct slice bytes)
{
	while (bytes.len > 0) {
		ssize_t n = write(fd, bytes.ptr, bytes.len);

		if (n < 0 && errno != EINTR)
			return false;
		slice_advance(&bytes, n < 0 ? 0 : (size_t)n);
	}
	return true;
}

/* Gives FD the owner and the mode of the file that was READ. One that is new is for its owner alone. */
static bool
take_after(int fd, const struct stat *read)
{
	if (read->st_ino == 0)
		return true;
	if ((read->st_uid != geteuid() || read->st_gid != getegid()) &&
	    fchown(fd, read->st_uid, read->st_gid) != 0)
		return false;
	return fchmod(fd, read->st_mode & 07777) == 0;
}

/* The text of a file differs in length from the file only if that has a byte-order mark. UTF-16
 * becomes UTF-8, which an editor on Windows also recognizes by its mark. */
static struct slice
mark_of(const struct text_file *file)
{
	return slice_of_string((size_t)file->stat.st_size != file->text.len ? "\xEF\xBB\xBF" : "");
}

/* Puts the PARTS, one behind the other, in the place of the file, unless they are no file of users. */
static void
replace_file(const struct options *o, const struct text_file *read, const struct slice parts[3])
{
	char *path = realpath(o->users, NULL), *fresh = NULL, error[USERS_ERROR_MAX];
	struct users users;
	bool good;
	int fd;

	if (path == NULL)
		path = strdup(o->users);
	if (path == NULL || asprintf(&fresh, "%s.new", path) < 0)
		die(STATUS_USAGE, "out of memory");
	fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0 && errno == EEXIST)
		die(STATUS_REFUSED,
		    "%s is being edited by another process; if it is not, remove the leftover file %s",
		    path, fresh);
	if (fd < 0)
		die(STATUS_USAGE, "cannot write %s: %s", fresh, strerror(errno));
	good = write_all(fd, mark_of(read)) && write_all(fd, parts[0]) && write_all(fd, parts[1]) &&
	    write_all(fd, parts[2]) && take_after(fd, &read->stat) && fsync(fd) == 0;
	(void)snprintf(error, sizeof(error), "cannot write %s: %s", fresh, strerror(errno));
	(void)close(fd);
	if (good && (good = users_init(&users, fresh, error)))
		users_fini(&users);
	if (good && rename(fresh, path) != 0) {
		good = false;
		(void)snprintf(error, sizeof(error), "cannot write %s: %s", path, strerror(errno));
	}
	if (!good) {
		(void)unlink(fresh);
		die(STATUS_USAGE, "%s", error);
	}
	free(path);
	free(fresh);
}

/* Puts TEXT in the place of the bytes [FROM, TO) of the file that USERS was read from. */
static void
edit(const struct options *o, const struct users *users, const char *from, const char *to,
    const char *text)
{
	const struct slice all = users->file.text;

	if (all.len == 0) {
		const struct slice parts[3] = {slice_of_string(text), {"", 0}, {"", 0}};

		replace_file(o, &users->file, parts);
	} else {
		const struct slice parts[3] = {slice_of(all.ptr, (size_t)(from - all.ptr)),
		    slice_of_string(text), slice_of(to, (size_t)(all.ptr + all.len - to))};

		replace_file(o, &users->file, parts);
	}
}

/* ---------------------------------------------------------------- passwords */

/* Reads a line of standard input without its end; from a terminal without showing it. */
static void
read_line(const char *prompt, char line[LINE_MAX_BYTES])
{
	struct termios before, silent;
	bool asks = tcgetattr(STDIN_FILENO, &before) == 0, any;

	if (asks) {
		silent = before;
		silent.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
		(void)fputs(prompt, stderr);
	}
	any = fgets(line, LINE_MAX_BYTES, stdin) != NULL;
	if (asks) {
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
		(void)fputc('\n', stderr);
	}
	if (!any || (asks && strchr(line, INTERRUPT) != NULL))
		die(STATUS_USAGE, "no password entered; nothing was changed");
	line[strcspn(line, "\r\n")] = '\0';
}

/* Returns a password, which is asked for: a new one twice. */
static const char *
read_password(bool is_new)
{
	static char password[LINE_MAX_BYTES], again[LINE_MAX_BYTES];

	read_line("Password: ", password);
	if (password[0] == '\0')
		die(STATUS_USAGE,
		    "the password is empty; for a user who authenticates with a certificate, use --no-password");
	if (strlen(password) > USER_TEXT_MAX)
		die(STATUS_USAGE, "the password is longer than %u bytes", USER_TEXT_MAX);
	if (is_new && isatty(STDIN_FILENO)) {
		read_line("Repeat password: ", again);
		if (strcmp(password, again) != 0)
			die(STATUS_USAGE, "the passwords do not match; nothing was changed");
	}
	return password;
}

/* Returns the hash of a new password, with a blank in front; nothing for users that have none. */
static const char *
new_hash(const struct options *o, const char *name)
{
	static char hash[PASSWORD_HASH_MAX + 1] = " ";

	if (o->no_password || strcmp(name, USER_ANYBODY) == 0)
		return "";
	if (!password_hash(slice_of_string(read_password(true)), hash + 1))
		die(STATUS_USAGE, "out of memory");
	return hash;
}

/* ---------------------------------------------------------------- what it does */

/* What the file has of USER, but for the hash. */
static json_t *
json_of_user(const struct user *user)
{
	json_t *groups = json_array(), *prefixes = json_array();

	for (unsigned i = 0; 1u << i <= USER_NO_BCAST; i++)
		if (user->groups & 1u << i)
			(void)json_array_append_new(groups, json_string(user_group_name(1u << i)));
	for (unsigned i = 0; i < user->prefix_count; i++)
		(void)json_array_append_new(prefixes, json_of(user->prefixes[i]));
	return json_pack("{s:o, s:b, s:o, s:o}", "name", json_of(user->name), "password",
	    user->hash.len > 0, "groups", groups, "prefixes", prefixes);
}

static json_t *
list_users(const struct options *o)
{
	json_t *list = json_array();
	struct users users;

	read_users(&users, o, false);
	for (unsigned i = 0; i < users.count; i++)
		(void)json_array_append_new(list, json_of_user(&users.list[i]));
	users_fini(&users);
	return json_pack("{s:o}", "users", list);
}

/* Ends the program where WORD would be several words of a line, or none, or a comment. */
static void
check_word(const char *word, const char *what)
{
	if (word[0] == '\0' || word[0] == '#' || strpbrk(word, " \t\r\n\v\f") != NULL)
		die(STATUS_USAGE, "a %s must not contain spaces or start with '#'", what);
}

static json_t *
say(const char *what, const char *name)
{
	return json_pack("{s:s, s:s}", "done", what, "name", name);
}

/* Ends the program if the COUNT WORDS, which have no hash among them, make no valid line. */
static void
check_line(const char *command, char **words, int count)
{
	char *line = NULL;
	size_t size = 0;
	FILE *out = allocated(open_memstream(&line, &size));
	const char *wrong;

	for (int i = 0; i < count; i++)
		(void)fprintf(out, "%s ", words[i]);
	(void)fclose(out);
	if ((wrong = user_line_check(slice_of(allocated(line), size))) != NULL)
		die(STATUS_USAGE, "invalid arguments for users %s: %s", command, wrong);
	free(line);
}

/* Checks the COUNT WORDS of COMMAND: a name, permissions and prefixes. Returns the permissions. */
static unsigned
check_grant(const char *command, char **words, int count)
{
	unsigned groups;

	check_word(words[0], "name");
	if (!user_groups_parse(slice_of_string(words[1]), &groups))
		die(STATUS_USAGE,
		    "invalid permissions %s: expected all, or a comma-separated list of read, write, flush, dump, watch, administer, script and follow",
		    words[1]);
	for (int i = 2; i < count; i++)
		check_word(words[i], "prefix");
	check_line(command, words, count);
	return groups;
}

/* WORDS are the name, the groups, and prefixes. */
static json_t *
add_user(const struct options *o, char **words, int count)
{
	const struct slice *text;
	struct users users;
	char *line = NULL;
	size_t size;
	FILE *out = allocated(open_memstream(&line, &size));

	(void)check_grant("add", words, count);
	read_users(&users, o, true);
	if (users_find(&users, slice_of_string(words[0])) != NULL)
		die(STATUS_REFUSED,
		    "%s already has a user %s. Use ringctl users password to change the password, or ringctl users permissions to change the permissions",
		    o->users, words[0]);
	text = &users.file.text;
	if (text->len > 0 && text->ptr[text->len - 1] != '\n' && text->ptr[text->len - 1] != '\r')
		(void)fputc('\n', out);
	(void)fprintf(out, "%s%s %s", words[0], new_hash(o, words[0]), words[1]);
	for (int i = 2; i < count; i++)
		(void)fprintf(out, " %s", words[i]);
	(void)fputc('\n', out);
	(void)fclose(out);
	edit(o, &users, text->ptr + text->len, text->ptr + text->len, line);
	free(line);
	users_fini(&users);
	return say("added", words[0]);
}

static json_t *
change_password(const struct options *o, const char *name)
{
	const struct user *user;
	struct users users;
	const char *hash, *end;

	read_users(&users, o, false);
	user = find_user(&users, o, name);
	hash = new_hash(o, name);
	if (hash[0] == '\0')
		die(STATUS_USAGE, "to remove a user's password, delete its hash from the file");
	end = user->name.ptr + user->name.len;
	edit(o, &users, end, user->hash.len > 0 ? user->hash.ptr + user->hash.len : end, hash);
	users_fini(&users);
	return say("changed", name);
}

static bool
ends_line(char c)
{
	return c == '\n' || c == '\r';
}

static json_t *
describe_change(const struct options *o, const char *name)
{
	json_t *result = say("changed", name);
	struct users users;

	read_users(&users, o, false);
	(void)json_object_set_new(
	    result, "users", json_pack("[o]", json_of_user(find_user(&users, o, name))));
	users_fini(&users);
	return result;
}

/* WORDS are as for add_user. Prefixes stay unless new ones are given: an omission must not open all
 * keys to the user. */
static json_t *
change_permissions(const struct options *o, char **words, int count)
{
	const unsigned groups = check_grant("permissions", words, count);
	const struct user *user;
	const char *from, *to;
	struct users users;
	struct buffer text = {0};
	struct slice old;
	bool keeps_prefixes;

	check_word(words[1], "list of permissions");
	/* The rest of a list such as "read, write" would count as new prefixes here, and as none in
	 * the file. */
	if (words[1][strlen(words[1]) - 1] == ',' || (count > 2 && words[2][0] == ','))
		die(STATUS_USAGE, "write the permissions without spaces, as in read,write");
	read_users(&users, o, false);
	user = find_user(&users, o, words[0]);
	keeps_prefixes = count == 2 && user->prefix_count > 0;
	if (keeps_prefixes && (groups & (USER_DUMP | USER_WATCH)) != 0)
		die(STATUS_USAGE,
		    "%s has key prefixes, but dump and watch apply to all keys. To remove the prefixes, add the argument '*'",
		    words[0]);
	from =
	    user->hash.len > 0 ? user->hash.ptr + user->hash.len : user->name.ptr + user->name.len;
	to = keeps_prefixes ? user->prefixes[0].ptr : from;
	while (!keeps_prefixes && to < users.file.text.ptr + users.file.text.len && !ends_line(*to))
		to++;
	/* The spaces and tabs around the old words stay. Other white space, such as U+00A0, goes. */
	old = text_trimmed(slice_of(from, (size_t)(to - from)));
	for (int i = 1; i < count; i++)
		buffer_printf(&text, "%s%s", i > 1 || old.ptr == from ? " " : "", words[i]);
	if (keeps_prefixes && old.ptr + old.len == to)
		buffer_put(&text, " ", 1);
	buffer_put(&text, "", 1);
	edit(o, &users, old.ptr, old.ptr + old.len, text.data);
	buffer_fini(&text);
	users_fini(&users);
	return describe_change(o, words[0]);
}

static json_t *
remove_user(const struct options *o, const char *name)
{
	const char *from, *to, *end;
	struct users users;

	read_users(&users, o, false);
	from = to = find_user(&users, o, name)->name.ptr;
	end = users.file.text.ptr + users.file.text.len;
	while (from > users.file.text.ptr && !ends_line(from[-1]))
		from--;
	while (to < end && !ends_line(*to))
		to++;
	if (to < end)
		to += *to == '\r' && to + 1 < end && to[1] == '\n' ? 2 : 1;
	edit(o, &users, from, to, "");
	users_fini(&users);
	return say("removed", name);
}

/* Tells what NAME may do, if the password is right. */
static json_t *
check_user(const struct options *o, const char *name, enum status *status)
{
	const struct user *user;
	struct users users;
	const char *password;
	json_t *result;

	read_users(&users, o, false);
	password = read_password(false);
	user = users_find(&users, slice_of_string(name));
	if (user == NULL || user->hash.len == 0 ||
	    !password_fits(slice_of_string(password), user->hash)) {
		*status = STATUS_REFUSED;
		result = say("refused", name);
	} else {
		result = json_pack("{s:[o]}", "users", json_of_user(user));
	}
	users_fini(&users);
	return result;
}

json_t *
run_users(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *what = a->words[0];

	if (strcmp(what, "list") == 0 && a->count == 1)
		return list_users(o);
	if (strcmp(what, "add") == 0 && a->count >= 3)
		return add_user(o, a->words + 1, a->count - 1);
	if (strcmp(what, "permissions") == 0 && a->count >= 3)
		return change_permissions(o, a->words + 1, a->count - 1);
	if (strcmp(what, "password") == 0 && a->count == 2)
		return change_password(o, a->words[1]);
	if (strcmp(what, "remove") == 0 && a->count == 2)
		return remove_user(o, a->words[1]);
	if (strcmp(what, "check") == 0 && a->count == 2)
		return check_user(o, a->words[1], status);
	die(STATUS_USAGE,
	    "usage: ringctl users list | add NAME PERMS [PREFIX...] | permissions NAME PERMS [PREFIX...] | password NAME | check NAME | remove NAME");
}

/* ---------------------------------------------------------------- printing */

static void
print_words(json_t *words, const char *between)
{
	json_t *word;
	size_t i;

	json_array_foreach(words, i, word)(void)
	    printf("%s%s", i > 0 ? between : "", json_string_value(word));
}

void
print_users(json_t *result)
{
	json_t *users = json_object_get(result, "users"), *one;
	size_t i;

	if (users == NULL) {
		const char *done = string_in(result, "done");

		if (strcmp(done, "refused") == 0)
			(void)printf("wrong password for %s\n", string_in(result, "name"));
		else
			(void)printf("%s %s\n", done, string_in(result, "name"));
		return;
	}
	json_array_foreach(users, i, one)
	{
		json_t *prefixes = json_object_get(one, "prefixes");
		const char *login =
		    json_is_true(json_object_get(one, "password")) ? "password" : "certificate";

		if (strcmp(string_in(one, "name"), USER_ANYBODY) == 0)
			login = "none";
		(void)printf("%-20s %-12s ", string_in(one, "name"), login);
		print_words(json_object_get(one, "groups"), ",");
		(void)printf("%s", json_array_size(prefixes) > 0 ? "  " : "");
		print_words(prefixes, " ");
		(void)putchar('\n');
	}
}
