/* ringctl/commands/users.c: `ringctl users`. Each change is one edit (auth/users_edit.h), for a file or
 * for the cluster. No password is printed, sent in an edit, or taken from the command line, where
 * others could see it. */
#include "ringctl/commands/users.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "auth/login_file.h"
#include "auth/password.h"
#include "auth/users_edit.h"
#include "ringctl/buffer.h"

#define LINE_MAX_BYTES 65536u

/* The character that Ctrl-C gives while the terminal makes no signal of it. */
#define INTERRUPT '\003'

/* ---------------------------------------------------------------- a file or the cluster */

static void
read_users(struct user_book *book, bool may_be_new)
{
	if (book->o->users != NULL)
		users_file_read(book, may_be_new);
	else
		users_cluster_read(book);
}

/* Reads the users, and returns the user NAME. */
static const struct user *
read_user(struct user_book *book, const char *name)
{
	const struct user *user;

	read_users(book, false);
	user = users_find(&book->users, slice_of_string(name));
	if (user == NULL || user->is_implied)
		die(STATUS_REFUSED, "%s has no user %s", book->name, name);
	return user;
}

/* Applies the edit VERB to the user in the first of the arguments A. PASSWORD may be NULL. */
static void
edit(struct user_book *book, const char *verb, const struct arguments *a, const char *password)
{
	struct buffer *line = &book->edit;
	char hash[PASSWORD_HASH_MAX];

	buffer_printf(line, "%s %s", verb, a->words[0]);
	if (password != NULL) {
		if (!password_hash(slice_of_string(password), hash))
			die(STATUS_USAGE, "out of memory");
		buffer_printf(line, " %s", hash);
	}
	for (int i = 1; i < a->count; i++)
		buffer_printf(line, " %s", a->words[i]);
	(void)allocated(line->failed ? NULL : line);
	if (book->o->users != NULL)
		users_file_edit(book, buffer_bytes(line));
	else
		users_cluster_edit(book, buffer_bytes(line));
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
	if (is_new && login_ends_in_space(slice_of_string(password)))
		(void)fputs("ringctl: warning: " LOGIN_ENDS_IN_SPACE "\n", stderr);
	if (is_new && isatty(STDIN_FILENO)) {
		read_line("Repeat password: ", again);
		if (strcmp(password, again) != 0)
			die(STATUS_USAGE, "the passwords do not match; nothing was changed");
	}
	return password;
}

/* Returns NULL for a user who gets no password. */
static const char *
new_password(const struct options *o, const char *name)
{
	return o->no_password || strcmp(name, USER_ANYBODY) == 0 ? NULL : read_password(true);
}

/* ---------------------------------------------------------------- what it does */

/* All of USER but the hashes. */
static json_t *
json_of_user(const struct user *user)
{
	json_t *groups = json_array(), *prefixes = json_array(), *one;

	for (unsigned i = 0; 1u << i <= USER_NO_BCAST; i++)
		if (!user->has_rule_line && (user->permissions & 1u << i))
			(void)json_array_append_new(groups, json_string(user_group_name(1u << i)));
	for (unsigned i = 0; i < user->prefix_count && !user->has_rule_line; i++)
		(void)json_array_append_new(prefixes, json_of(user->prefixes[i]));
	one = json_pack("{s:o, s:b, s:o, s:o}", "name", json_of(user->name), "password",
	    user->hash.len > 0, "groups", groups, "prefixes", prefixes);
	if (slice_is(user->hash, PASSWORD_ANY))
		(void)json_object_set_new(one, "any_password", json_true());
	if (password_count(user->hash) > 1)
		put_count(one, "passwords", password_count(user->hash));
	if (user->is_disabled)
		(void)json_object_set_new(one, "disabled", json_true());
	if (user->has_rule_line)
		(void)json_object_set_new(one, "rules", json_of(user->rights));
	return one;
}

static json_t *
list_users(struct user_book *book, const struct arguments *a UNUSED)
{
	json_t *list = json_array();

	read_users(book, false);
	for (unsigned i = 0; i < book->users.count; i++)
		if (!book->users.list[i].is_implied)
			(void)json_array_append_new(list, json_of_user(&book->users.list[i]));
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
	return json_pack("{s:s, s:o}", "done", what, "name", json_of(slice_of_string(name)));
}

/* Ends the program if the COUNT WORDS, which have no hash among them, make no valid line. An
 * existing user may have a name that only ACL SETUSER accepts. */
static void
check_line(const char *command, char **words, int count)
{
	char *line = NULL;
	size_t size = 0;
	FILE *out = allocated(open_memstream(&line, &size));
	const char *wrong;

	(void)fputs(strcmp(command, "add") == 0 ? words[0] : "name", out);
	for (int i = 1; i < count; i++)
		(void)fprintf(out, " %s", words[i]);
	(void)fclose(out);
	if ((wrong = user_line_check(slice_of(allocated(line), size))) != NULL)
		die(STATUS_USAGE, "invalid arguments for users %s: %s", command, wrong);
	free(line);
}

/* Checks the COUNT WORDS of COMMAND: a name, permissions and prefixes. */
static void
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
}

static void
update_saved_logins(
    const struct user_book *book, const struct user *user, const char *password, json_t *result)
{
	own_login_follow(book, user, password, result);
	app_login_follow(book, user, password, result);
}

static json_t *
add_user(struct user_book *book, const struct arguments *a)
{
	const bool replaces = book->o->force && book->o->users == NULL;
	const char *name = a->words[0], *password;
	json_t *result = say("added", name);
	const struct user *old;

	check_grant("add", a->words, a->count);
	read_users(book, true);
	old = users_find(&book->users, slice_of_string(name));
	if (old != NULL && !replaces)
		die(STATUS_REFUSED,
		    "%s already has a user %s. Use ringctl users password to change the password, or ringctl users permissions to change the permissions",
		    book->name, name);
	password = new_password(book->o, name);
	edit(book, replaces ? "put" : "add", a, password);
	if (old != NULL && password != NULL)
		update_saved_logins(book, old, password, result);
	return result;
}

static json_t *
change_password(struct user_book *book, const struct arguments *a)
{
	const struct user *user = read_user(book, a->words[0]);
	const char *password = new_password(book->o, a->words[0]);
	json_t *result = say("changed", a->words[0]);

	if (password == NULL)
		die(STATUS_USAGE, "to remove a user's password, %s",
		    book->o->users != NULL ? "delete its hash from the file"
					   : "use ringctl users add --force --no-password");
	edit(book, "password", a, password);
	if (book->o->users == NULL)
		update_saved_logins(book, user, password, result);
	return result;
}

/* A repetition with the same password adds nothing, so a script can retry. */
static json_t *
rotate_password(struct user_book *book, const struct arguments *a)
{
	const char *name = a->words[0], *password;
	const struct user *user = read_user(book, name);
	json_t *result = say("rotated", name);

	if (password_count(user->hash) == 0)
		die(STATUS_REFUSED, "%s lacks a password to rotate; use ringctl users password",
		    name);
	password = read_password(true);
	if (!user_has_newest_password(user, password)) {
		if (password_count(user->hash) > 1)
			die(STATUS_REFUSED,
			    "%s is already in a rotation. Finish it with ringctl users retire, or set a single password with ringctl users password",
			    name);
		edit(book, "add-password", a, password);
	} else if (password_count(user->hash) == 1) {
		die(STATUS_REFUSED, "%s already has this password; enter a new one", name);
	}
	update_saved_logins(book, user, password, result);
	return result;
}

static json_t *
retire_passwords(struct user_book *book, const struct arguments *a)
{
	const struct user *user = read_user(book, a->words[0]);
	json_t *result = say("retired", a->words[0]);

	if (password_count(user->hash) == 0)
		die(STATUS_REFUSED, "%s lacks a password to retire", a->words[0]);
	own_login_prepare_retiring(book, user, result);
	edit(book, "retire-passwords", a, NULL);
	return result;
}

/* Repeats the edit here: an administrator may just have given up the permission to list users. */
static void
add_edited_user(const struct user_book *book, const char *name, json_t *result)
{
	struct users_edit_result outcome;
	struct buffer text = {0};
	struct users users;

	if (users_edit_file(book->users.file.text, buffer_bytes(&book->edit), &text, &outcome) &&
	    users_init_text(&users, buffer_bytes(&text), outcome.problem)) {
		(void)json_object_set_new(result, "users",
		    json_pack("[o]", json_of_user(users_find(&users, slice_of_string(name)))));
		users_fini(&users);
	}
	buffer_fini(&text);
}

static json_t *
change_permissions(struct user_book *book, const struct arguments *a)
{
	const char *list = a->words[1];
	json_t *result = say("changed", a->words[0]);

	check_grant("permissions", a->words, a->count);
	check_word(list, "list of permissions");
	/* The rest of a list such as "read, write" would count as new prefixes here, and as none in
	 * the file. */
	if (list[strlen(list) - 1] == ',' || (a->count > 2 && a->words[2][0] == ','))
		die(STATUS_USAGE, "write the permissions without spaces, as in read,write");
	(void)read_user(book, a->words[0]);
	edit(book, "permissions", a, NULL);
	add_edited_user(book, a->words[0], result);
	return result;
}

static json_t *
remove_user(struct user_book *book, const struct arguments *a)
{
	(void)read_user(book, a->words[0]);
	edit(book, "remove", a, NULL);
	return say("removed", a->words[0]);
}

/* Tells what the user may do, if the password is right. */
static json_t *
check_user(struct user_book *book, const struct arguments *a)
{
	const struct user *user;
	const char *password;
	json_t *result;

	read_users(book, false);
	password = read_password(false);
	user = users_find(&book->users, slice_of_string(a->words[0]));
	if (user == NULL || user->hash.len == 0 ||
	    !password_fits(slice_of_string(password), user->hash))
		return say("refused", a->words[0]);
	result = json_pack("{s:[o]}", "users", json_of_user(user));
	if (password_count(user->hash) > 1)
		(void)json_object_set_new(result, "old_password",
		    json_boolean(!user_has_newest_password(user, password)));
	return result;
}

static const struct subcommand {
	const char *name;
	int least, most; /* arguments */
	json_t *(*run)(struct user_book *book, const struct arguments *a);
} subcommands[] = {
    {"list", 0, 0, list_users},
    {"add", 2, INT_MAX, add_user},
    {"permissions", 2, INT_MAX, change_permissions},
    {"password", 1, 1, change_password},
    {"rotate", 1, 1, rotate_password},
    {"retire", 1, 1, retire_passwords},
    {"remove", 1, 1, remove_user},
    {"check", 1, 1, check_user},
    {0},
};

json_t *
run_users(const struct options *o, const struct arguments *a, enum status *status)
{
	const struct arguments own = {a->count - 1, a->words + 1};
	const struct subcommand *row = subcommands;
	struct user_book book = {.o = o};
	json_t *result;

	if (strcmp(a->words[0], "trust") == 0 && own.count == 0 && o->users == NULL)
		return users_cluster_trust(o);
	while (row->name != NULL && strcmp(row->name, a->words[0]) != 0)
		row++;
	if (row->name == NULL || own.count < row->least || own.count > row->most)
		die(STATUS_USAGE,
		    "usage: ringctl users list | add NAME PERMS [PREFIX...] | permissions NAME PERMS [PREFIX...] | password NAME | "
		    "check NAME | remove NAME | rotate NAME | retire NAME | trust");
	result = allocated(row->run(&book, &own));
	if (strcmp(string_in(result, "done"), "refused") == 0)
		*status = STATUS_REFUSED;
	if (o->users == NULL && row->run != check_user)
		users_cluster_report(&book, result);
	buffer_fini(&book.edit);
	users_fini(&book.users);
	return result;
}

/* ---------------------------------------------------------------- printing */

/* ACL SETUSER accepts control characters in a pattern. */
static void
print_text(const char *text)
{
	for (; *text != '\0'; text++) {
		if (iscntrl((unsigned char)*text))
			(void)printf("\\x%02x", (unsigned char)*text);
		else
			(void)putchar(*text);
	}
}

static void
print_words(json_t *words, const char *between)
{
	for (size_t i = 0; i < json_array_size(words); i++) {
		(void)fputs(i > 0 ? between : "", stdout);
		print_text(json_string_value(json_array_get(words, i)));
	}
}

static bool
has_flag(json_t *object, const char *name)
{
	return json_is_true(json_object_get(object, name));
}

static void
print_user(json_t *one)
{
	json_t *prefixes = json_object_get(one, "prefixes");
	const char *login = has_flag(one, "password") ? "password" : "certificate";
	char several[32];

	(void)snprintf(several, sizeof(several), "%lld passwords", number_in(one, "passwords"));
	if (has_flag(one, "disabled"))
		login = "off";
	else if (has_flag(one, "any_password") || strcmp(string_in(one, "name"), USER_ANYBODY) == 0)
		login = "none";
	else if (number_in(one, "passwords") > 1)
		login = several;
	(void)printf("%-20s %-12s ", string_in(one, "name"), login);
	if (text_in(one, "rules") != NULL)
		print_text(text_in(one, "rules"));
	print_words(json_object_get(one, "groups"), ",");
	(void)printf("%s", json_array_size(prefixes) > 0 ? "  " : "");
	print_words(prefixes, " ");
	(void)putchar('\n');
}

static void
print_outcome(json_t *result)
{
	const char *done = string_in(result, "done"), *name = string_in(result, "name");
	const bool is_file = json_object_get(result, "version") == NULL;

	if (strcmp(done, "refused") == 0)
		(void)printf("wrong password for %s\n", name);
	else if (strcmp(done, "rotated") == 0)
		(void)printf(
		    "%s has two passwords. %sGive the new password to all clients, then run ringctl users retire %s\n",
		    name, is_file ? "Copy the file to all nodes and sidecars. " : "", name);
	else if (strcmp(done, "retired") == 0)
		(void)printf("%s has only its newest password%s\n", name,
		    is_file ? ". Copy the file to all nodes and sidecars" : "");
	else if (strcmp(done, "trusted") == 0)
		(void)printf("%s accepts the users that it has saved\n", name);
	else
		(void)printf("%s %s\n", done, name);
}

void
print_users(json_t *result)
{
	json_t *users = json_object_get(result, "users");

	if (users == NULL)
		print_outcome(result);
	for (size_t i = 0; i < json_array_size(users); i++)
		print_user(json_array_get(users, i));
	if (has_flag(result, "old_password"))
		(void)puts("this is an old password, which ringctl users retire will remove");
	if (text_in(result, "login_file") != NULL)
		(void)printf("saved ringctl's new login in %s\n", text_in(result, "login_file"));
	if (text_in(result, "url_file") != NULL)
		(void)printf("saved the new URL in %s\n", text_in(result, "url_file"));
	if (text_in(result, "password_file") != NULL)
		(void)printf("saved the new password in %s\n", text_in(result, "password_file"));
	users_cluster_print(result);
}
