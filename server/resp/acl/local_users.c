/* server/resp/acl/local_users.c: see local_users.h. All texts here are those of users_write_text, so
 * equal users have equal lines. */
#include "server/resp/acl/local_users.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/setuser.h"
#include "base/lock.h"
#include "server/core/logins.h"
#include "server/resp/acl/acl.h"

/* The users of a server without a login. */
#define OPEN_USERS USER_DEFAULT " " PASSWORD_ANY " " USER_RULES " ~* &* +@all\n"

#define NO_ACL_FILE                                                                                \
	"This instance is not configured to use an ACL file. Change users with ACL SETUSER, and "  \
	"save them in the configuration file with CONFIG REWRITE"

struct local_users {
	struct logins *logins;
	bool began_open;

	/* Held throughout a change, also while it waits for a disk. */
	struct lock change_lock;
	struct buffer files GUARDED_BY(change_lock);   /* their users; failed: these have no text */
	uint64_t file_version GUARDED_BY(change_lock); /* counts the commands that use the files */

	/* Writers hold both locks, and readers either one. */
	struct lock lock;
	struct acl_sources sources;
	char *password; /* the running value of requirepass; NULL: empty */
};

/* One change. */
struct job {
	struct local_users *lu;
	const struct user_list *list; /* the running users; NULL before the first login */
	struct buffer text;           /* the same; edits replace it */
	bool *is_in_text;             /* for each user of LIST; NULL: TEXT has all */
	struct users_edit_result *result;
	bool is_installed;
};

static __attribute__((format(printf, 2, 3))) bool
refuse(struct job *j, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(j->result->problem, sizeof(j->result->problem), format, arguments);
	va_end(arguments);
	return false;
}

static const char *
or_empty(const char *text)
{
	return text != NULL ? text : "";
}

/* USERS is NULL or empty if there is no login. */
static struct buffer
text_of(const struct users *users)
{
	struct buffer text = {0};

	if (users == NULL || users->count == 0)
		buffer_printf(&text, OPEN_USERS);
	else if (!users_write_text(users, &text))
		text.failed = true;
	return text;
}

static void
move_text(struct buffer *to, struct buffer *from)
{
	buffer_fini(to);
	*to = *from;
	*from = (struct buffer){0};
}

/* *TO is one of the two passwords of LU. Takes over COPY, which is from malloc, or NULL. */
static void
put_password(struct local_users *lu, char **to, char *copy)
{
	struct acl_sources old = {.password = *to};

	lock_take(&lu->lock);
	*to = copy;
	lock_release(&lu->lock);
	acl_sources_fini(&old);
}

/* Sets *COPY to NULL for an empty PASSWORD. False if memory is out. */
static bool
copy_password(char **copy, struct slice password)
{
	*copy = password.len > 0 ? strndup(password.ptr, password.len) : NULL;
	return *copy != NULL || password.len == 0;
}

static bool
has_unsaved_password(const struct local_users *lu)
{
	return strcmp(or_empty(lu->password), or_empty(lu->sources.password)) != 0;
}

/* If NAMES has words, j->text needs only those users, and the two that are linked. */
static void
job_init(
    struct job *j, struct local_users *lu, struct slice names, struct users_edit_result *result)
{
	struct slice linked = SLICE_LITERAL(USER_DEFAULT " " USER_ANYBODY);
	const struct users *all;

	lock_assert_held(&lu->change_lock);
	*result = (struct users_edit_result){.problem = "out of memory"};
	*j = (struct job){.lu = lu, .list = logins_take_latest(lu->logins), .result = result};
	all = j->list != NULL ? &j->list->users : NULL;
	if (names.len > 0 && all != NULL && all->copy.len > 0)
		j->is_in_text = calloc(all->count, sizeof(bool));
	if (j->is_in_text == NULL)
		j->text = text_of(all);
	while (j->is_in_text != NULL && names.len > 0) {
		const struct slice name = user_rules_take_word(linked.len > 0 ? &linked : &names);
		const struct user *user = users_find(all, name);
		struct users one = *all;

		if (user == NULL || j->is_in_text[user - all->list])
			continue;
		j->is_in_text[user - all->list] = true;
		one.list += user - all->list;
		one.count = 1;
		j->text.failed |= !users_write_text(&one, &j->text);
	}
}

static void
job_fini(struct job *j)
{
	logins_release(j->lu->logins, &j->list);
	buffer_fini(&j->text);
	free(j->is_in_text);
}

static bool
has_text(struct job *j)
{
	return !j->text.failed ||
	    refuse(j,
		"the users cannot be changed or saved while a user's name starts with # or a quote, or a pattern in a selector ends with ')'; edit the file, and reload it");
}

/* ---------------------------------------------------------------- new lists */

/* As in Redis, `off` only bars new logins, so such a user keeps its rights for its connections. A
 * start or a reload gives it none, and then no command brings them back but `on`. RELOADED has the
 * users of a reload, or is NULL. */
static void
grant_to_disabled(const struct job *j, struct users *users, const struct users *reloaded)
{
	for (unsigned i = 0; i < users->count && j->list != NULL; i++) {
		struct user *user = &users->list[i];
		const struct user *old = users_find(&j->list->users, user->name);
		const struct user *read =
		    reloaded != NULL ? users_find(reloaded, user->name) : NULL;

		if (!user->is_disabled || (read != NULL && read->is_disabled))
			continue;
		if (old != NULL && (!old->is_disabled || old->groups != 0))
			resp_acl_grant_user(users, user);
	}
}

/* Gives the logins the list of a server without a login, so that the first change is like others. */
static bool
open_list(struct job *j)
{
	struct users users;

	if (j->list != NULL)
		return true;
	if (!users_init_text(&users, SLICE_LITERAL(OPEN_USERS), j->result->problem))
		return false;
	users.is_acl = true;
	if (logins_change(j->lu->logins, &users))
		j->list = logins_take_latest(j->lu->logins);
	users_fini(&users);
	return j->list != NULL || refuse(j, "out of memory");
}

/* Puts j->text into effect. With is_acl, no certificate names a user. */
static bool
install(struct job *j, const struct users *reloaded)
{
	const struct users *renamer;
	const char *wrong;
	struct users users;
	bool opens;

	if (!open_list(j))
		return false;
	renamer = reloaded != NULL ? reloaded : &j->list->users;
	if (!users_init_text_renamed(
		&users, buffer_bytes(&j->text), &renamer->renames, j->result->problem))
		return false;
	users.is_acl = true;
	grant_to_disabled(j, &users, reloaded);
	wrong = j->is_in_text != NULL ? users_join(&users, &j->list->users, j->is_in_text) : NULL;
	if (wrong != NULL || users.count > USER_ACL_MAX) {
		users_fini(&users);
		return wrong != NULL ? refuse(j, "%s", wrong)
				     : refuse(j, "there can be at most %u users", USER_ACL_MAX);
	}
	opens = users_anybody(&j->list->users) == NULL && users_anybody(&users) != NULL;
	if (reloaded != NULL)
		logins_replace(j->lu->logins, &users);
	else
		(void)logins_change(j->lu->logins, &users);
	j->is_installed = users.count == 0;
	if (j->is_installed && opens)
		log_warn("clients no longer need a password, because the user default has none");
	users_fini(&users);
	return j->is_installed || refuse(j, "out of memory");
}

/* ---------------------------------------------------------------- edits */

static bool
edit_text(struct job *j, struct buffer *text, struct slice edit)
{
	struct buffer out = {0};
	const bool good = users_edit_file(buffer_bytes(text), edit, &out, j->result);

	if (good)
		move_text(text, &out);
	buffer_fini(&out);
	return good;
}

/* Gives the user "default" in TEXT only PASSWORD, or none if that is NULL. */
static bool
edit_password(struct job *j, struct buffer *text, const char *password)
{
	char edit[64 + PASSWORD_SHA256_LEN] = "setuser " USER_DEFAULT " " PASSWORD_ANY;
	char digest[PASSWORD_SHA256_LEN + 1];

	if (password != NULL) {
		password_sha256(slice_of_string(password), digest);
		(void)snprintf(
		    edit, sizeof(edit), "setuser " USER_DEFAULT " resetpass #sha256:%s", digest);
	}
	return edit_text(j, text, slice_of_string(edit));
}

/* Appends EDIT with acl-pubsub-default allchannels: a user has them when it is new or reset. */
static void
add_channels(const struct job *j, struct slice edit, struct buffer *out)
{
	struct slice word = user_rules_take_word(&edit), name = user_rules_take_word(&edit);
	const bool is_new = j->list != NULL ? users_find(&j->list->users, name) == NULL
					    : !slice_is(name, USER_DEFAULT);

	buffer_printf(out, "%.*s %.*s%s", (int)word.len, word.ptr, (int)name.len, name.ptr,
	    is_new ? " &*" : "");
	while ((word = user_rules_take(&edit)).len > 0) {
		if (slice_take_prefix(&word, "("))
			buffer_printf(out, " (&* %.*s", (int)word.len, word.ptr);
		else
			buffer_printf(out, " %.*s%s", (int)word.len, word.ptr,
			    acl_rule_is(word, "reset") ? " &*" : "");
	}
}

static bool
set_user(struct job *j, struct slice arguments)
{
	struct buffer edit = {0}, wider = {0};
	char reason[USERS_ERROR_MAX];
	bool good = setuser_prepare(
	    arguments, SLICE_LITERAL(""), resp_acl_check_rule, &edit, j->result->problem);

	if (good && j->lu->sources.has_all_channels) {
		add_channels(j, buffer_bytes(&edit), &wider);
		move_text(&edit, &wider);
	}
	good =
	    good && !edit.failed && edit_text(j, &j->text, buffer_bytes(&edit)) && install(j, NULL);
	buffer_fini(&edit);
	if (j->result->password_rule > 0) {
		const struct slice rule =
		    setuser_password_rule(arguments, j->result->password_rule);

		memcpy(reason, j->result->problem, sizeof(reason));
		return refuse(
		    j, SETUSER_REFUSAL, (int)(rule.len < 128 ? rule.len : 128), rule.ptr, reason);
	}
	return good;
}

static bool
delete_users(struct job *j, struct slice edit)
{
	if (edit.len == 0)
		return true;
	return edit_text(j, &j->text, edit) && (j->result->removed == 0 || install(j, NULL));
}

/* As in Redis, the present value changes nothing. So a tool that sets an empty requirepass does not
 * remove the password of a "user default" line. */
static bool
set_password(struct job *j, struct slice value)
{
	struct acl_sources fresh = {0};

	if (slice_is(value, or_empty(j->lu->password)))
		return true;
	if (!copy_password(&fresh.password, value) || !has_text(j) ||
	    !edit_password(j, &j->text, fresh.password) || !install(j, NULL)) {
		acl_sources_fini(&fresh);
		return false;
	}
	put_password(j->lu, &j->lu->password, fresh.password);
	return true;
}

/* ---------------------------------------------------------------- the files */

/* Reads the aclfile as a start would. */
static bool
read_acl_file(struct job *j, struct buffer *text, bool *defines_default)
{
	const struct acl_sources *s = &j->lu->sources;
	struct acl acl = {
	    .check_rule = resp_acl_check_rule, .has_all_channels = s->has_all_channels};
	char error[CONFIG_ERROR_MAX] = "out of memory";
	struct users users = {0};
	struct stat info;
	bool good;

	if (stat(s->acl_file, &info) == 0 && !S_ISREG(info.st_mode))
		return refuse(j, "Error loading ACLs: %.300s is not a regular file", s->acl_file);
	good = acl_file_read(&acl, s->acl_file, error);
	if (good && s->replaces_nopass)
		acl_replace_nopass(&acl, s->password);
	*defines_default = acl_defines_default(&acl);
	good = good && acl_finish(&acl, s->password, &users);
	if (good)
		*text = text_of(&users);
	users_fini(&users);
	acl_fini(&acl);
	return good ||
	    refuse(j,
		"%.400s. WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
		error);
}

/* Unlike in Redis, a file without the user "default" does not take the password away from it. */
static bool
load(struct job *j)
{
	struct local_users *lu = j->lu;
	struct buffer files = {0};
	bool defines_default = false, good;

	if (lu->sources.acl_file == NULL)
		return refuse(j, NO_ACL_FILE);
	good = read_acl_file(j, &files, &defines_default);
	buffer_fini(&j->text);
	j->text = (struct buffer){.failed = files.failed};
	buffer_append(&j->text, buffer_bytes(&files));
	good = good && has_text(j) &&
	    (defines_default || edit_password(j, &j->text, lu->password)) && install(j, NULL);
	if (good) {
		move_text(&lu->files, &files);
		lu->sources.defines_default = defines_default;
	}
	buffer_fini(&files);
	return good;
}

/* The files have the running users now. */
static void
note_saved(struct job *j, const char *path)
{
	move_text(&j->lu->files, &j->text);
	j->lu->sources.defines_default = true;
	log_notice("saved the users in %s", path);
}

static bool
save(struct job *j)
{
	const char *path = j->lu->sources.acl_file;
	char error[CONFIG_ERROR_MAX];

	if (path == NULL)
		return refuse(j, NO_ACL_FILE);
	if (!acl_file_save(path, buffer_bytes(&j->text), error)) {
		log_error("%s", error);
		return refuse(j, "There was an error trying to save the ACLs: %s", error);
	}
	note_saved(j, path);
	return true;
}

/* With an aclfile, only ACL SAVE saves users. Without one, a password is saved as a user too, because
 * that line wins over an argument or a variable with the old password. */
static bool
rewrite(struct job *j)
{
	struct local_users *lu = j->lu;
	struct acl_sources *s = &lu->sources;
	const bool has_password = has_unsaved_password(lu);
	const bool has_users =
	    s->acl_file == NULL && !slice_equal(buffer_bytes(&j->text), buffer_bytes(&lu->files));
	char error[CONFIG_ERROR_MAX], *copy;

	if (!has_password && !has_users)
		return true;
	if (s->conf_file == NULL)
		return refuse(j,
		    "The server is running without a config file, so it cannot save its changed users");
	if (has_users && s->has_outer_users)
		return refuse(j,
		    "Rewriting config file: an included file or an argument defines a user; move that line to %.300s, and send SIGHUP",
		    s->conf_file);
	if (!acl_file_rewrite_conf(s->conf_file,
		has_users ? buffer_bytes(&j->text) : SLICE_LITERAL(""),
		has_password ? or_empty(lu->password) : NULL, error)) {
		log_error("%s", error);
		return refuse(j, "Rewriting config file: %s", error);
	}
	if (has_users)
		note_saved(j, s->conf_file);
	if (has_password && copy_password(&copy, slice_of_string(or_empty(lu->password)))) {
		put_password(lu, &s->password, copy);
		s->replaces_nopass = false;
	}
	if (!s->defines_default && !lu->files.failed)
		(void)edit_password(j, &lu->files, lu->password);
	return true;
}

static bool
apply(struct job *j, enum local_change change, struct slice argument)
{
	switch (change) {
	case LOCAL_SETUSER:
		return has_text(j) && set_user(j, argument);
	case LOCAL_DELUSER:
		return has_text(j) && delete_users(j, argument);
	case LOCAL_PASSWORD:
		return set_password(j, argument);
	case LOCAL_LOAD:
		return load(j);
	case LOCAL_SAVE:
		return has_text(j) && save(j);
	case LOCAL_REWRITE:
		return j->text.failed ||
		    rewrite(j); /* without a text, no command has changed them */
	}
	panic("no such change of users");
}

bool
local_users_change(struct local_users *lu, enum local_change change, struct slice argument,
    struct users_edit_result *result)
{
	struct slice names = change == LOCAL_DELUSER ? argument : SLICE_LITERAL("");
	struct job j;
	bool good;

	if (change == LOCAL_SETUSER)
		(void)slice_take_counted(&(struct slice){argument.ptr, argument.len}, &names);
	lock_take(&lu->change_lock);
	job_init(&j, lu, names, result);
	good = apply(&j, change, argument);
	if (change == LOCAL_LOAD || change == LOCAL_SAVE || change == LOCAL_REWRITE)
		lu->file_version++;
	job_fini(&j);
	lock_release(&lu->change_lock);
	if (j.is_installed)
		logins_await_workers(lu->logins);
	return good;
}

/* ---------------------------------------------------------------- reloading */

/* Empty if USERS, which come from users_parse, have no line for NAME. */
static struct slice
line_of(const struct users *users, struct slice name)
{
	const struct user *u = users_find(users, name);

	if (u == NULL || u->is_implied)
		return SLICE_LITERAL("");
	return slice_of(u->name.ptr, (size_t)(u->rights.ptr + u->rights.len - u->name.ptr));
}

/* Appends the lines of FROM whose users differ between BEFORE and AFTER, or those of the others. */
static void
copy_lines(struct buffer *out, const struct users *from, const struct users *before,
    const struct users *after, bool of_changed)
{
	for (unsigned i = 0; i < from->count; i++) {
		const struct slice name = from->list[i].name, line = line_of(from, name);

		if (line.len > 0 &&
		    slice_equal(line_of(before, name), line_of(after, name)) != of_changed)
			buffer_printf(out, "%.*s\n", (int)line.len, line.ptr);
	}
}

/* Changes those users in j->text for whom the files have changed to FILES. */
static bool
merge(struct job *j, struct slice files)
{
	struct users running = {0}, before = {0}, after = {0};
	struct buffer out = {0};

	out.failed = users_parse(&running, buffer_bytes(&j->text)) != NULL ||
	    users_parse(&before, buffer_bytes(&j->lu->files)) != NULL ||
	    users_parse(&after, files) != NULL;
	if (!out.failed) {
		copy_lines(&out, &running, &before, &after, false);
		copy_lines(&out, &after, &before, &after, true);
	}
	users_fini(&running);
	users_fini(&before);
	users_fini(&after);
	move_text(&j->text, &out);
	return !j->text.failed;
}

static bool
reload(struct job *j, struct users *users, const struct buffer *files)
{
	const struct local_users *lu = j->lu;

	if (users->count == 0 && j->list == NULL)
		return true;
	if (users->count > 0 && slice_equal(buffer_bytes(&j->text), buffer_bytes(&lu->files))) {
		logins_replace(lu->logins, users); /* no command has changed anything */
		return users->count == 0;
	}
	j->text.failed |= files->failed;
	return has_text(j) && merge(j, buffer_bytes(files)) && install(j, users);
}

static void
take_sources(struct local_users *lu, struct acl_sources *sources)
{
	const struct acl_sources old = lu->sources;
	char *copy;

	if (strcmp(or_empty(old.password), or_empty(sources->password)) != 0 &&
	    copy_password(&copy, slice_of_string(or_empty(sources->password))))
		put_password(lu, &lu->password, copy);
	lock_take(&lu->lock);
	lu->sources = *sources;
	lock_release(&lu->lock);
	*sources = old;
}

/* A file that has lost all its logins may be half written, so that needs a restart. */
uint64_t
local_users_file_version(struct local_users *lu)
{
	uint64_t version;

	lock_take(&lu->change_lock);
	version = lu->file_version;
	lock_release(&lu->change_lock);
	return version;
}

bool
local_users_reload(
    struct local_users *lu, struct users *users, struct acl_sources *sources, uint64_t version)
{
	struct users_edit_result result;
	struct buffer files;
	struct job j;

	if (users->count == 0 && !lu->began_open)
		return true;
	lock_take(&lu->change_lock);
	if (lu->file_version != version) {
		lock_release(&lu->change_lock);
		return false;
	}
	files = text_of(users);
	job_init(&j, lu, SLICE_LITERAL(""), &result);
	if (reload(&j, users, &files)) {
		move_text(&lu->files, &files);
		take_sources(lu, sources);
	} else {
		log_error("cannot reload the users, keeping the current ones: %s", result.problem);
	}
	job_fini(&j);
	lock_release(&lu->change_lock);
	buffer_fini(&files);
	return true;
}

/* ---------------------------------------------------------------- their life */

struct local_users *
local_users_new(struct logins *logins, struct acl_sources *sources)
{
	struct local_users *lu = calloc(1, sizeof(*lu));
	const struct user_list *list;

	if (lu == NULL ||
	    !copy_password(&lu->password, slice_of_string(or_empty(sources->password)))) {
		free(lu);
		return NULL;
	}
	list = logins_take_latest(logins);
	lu->logins = logins;
	lu->began_open = list == NULL;
	lu->files = text_of(list != NULL ? &list->users : NULL);
	logins_release(logins, &list);
	lu->sources = *sources;
	*sources = (struct acl_sources){0};
	lock_init(&lu->change_lock, LOCK_AUTH_RELOAD);
	lock_init(&lu->lock, LOCK_AUTH);
	return lu;
}

void
local_users_free(struct local_users **out)
{
	struct local_users *lu = *out;

	*out = NULL;
	if (lu == NULL)
		return;
	put_password(lu, &lu->password, NULL);
	acl_sources_fini(&lu->sources);
	buffer_fini(&lu->files);
	lock_fini(&lu->lock);
	lock_fini(&lu->change_lock);
	free(lu);
}

void
local_users_get_password(struct local_users *lu, struct buffer *text)
{
	lock_take(&lu->lock);
	buffer_append(text, slice_of_string(or_empty(lu->password)));
	lock_release(&lu->lock);
}

void
local_users_get_acl_file(struct local_users *lu, struct buffer *text)
{
	lock_take(&lu->lock);
	buffer_append(text, slice_of_string(or_empty(lu->sources.acl_file)));
	lock_release(&lu->lock);
}
