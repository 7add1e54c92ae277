/* server/core/user_changes.c: see user_changes.h. */
#include "server/core/user_changes.h"

#include <stdio.h>
#include <sys/param.h>

#include "auth/absent.h"
#include "auth/password.h"
#include "auth/selector.h"
#include "base/log.h"
#include "server/core/actions.h"

/* A longer description of a user's rights is cut. */
#define RIGHTS_MAX 300u

/* The file cannot tell who edited it. Its owner is the closest that the server knows. */
struct origin {
	const char *path;
	unsigned owner;
	uint64_t version;
};

static void
append(char text[RIGHTS_MAX], const char *separator, struct slice word)
{
	const size_t len = strlen(text);

	(void)snprintf(text + len, RIGHTS_MAX - len, "%s%.*s", len > 0 ? separator : "",
	    (int)word.len, word.ptr);
}

static void
append_rules(char text[RIGHTS_MAX], const struct user *user)
{
	struct selector s = selector_root(user);

	do {
		const char *separator = s.number > 0 ? " (" : "";

		for (; s.rules.len > 0; separator = " ")
			append(text, separator, slice_take_until(&s.rules, s.separator));
		if (s.number > 0)
			append(text, "", SLICE_LITERAL(")"));
	} while (selector_next(&s));
	if (s.common.len > 0)
		append(text, "", s.common);
}

/* Writes the permissions and key prefixes of USER, as in "read,write on user: session:". */
static const char *
describe_rights(const struct user *user, char text[RIGHTS_MAX])
{
	text[0] = '\0';
	if (user->is_disabled)
		return "none (off)";
	append_rules(text, user);
	for (unsigned bit = 1; bit <= USER_NO_BCAST && user->rules.len == 0; bit <<= 1)
		if (user_has(user, bit))
			append(text, ",", slice_of_string(user_group_name(bit)));
	if (user_has_key(user, SLICE_LITERAL("")))
		append(text, " ", SLICE_LITERAL("on all keys"));
	else if (user->prefix_count > 0)
		append(text, " ", SLICE_LITERAL("on"));
	for (unsigned i = 0; i < user->prefix_count; i++)
		append(text, " ", user->prefixes[i]);
	return text;
}

static bool
have_same_rights(const struct user *a, const struct user *b)
{
	if (a->groups != b->groups || a->prefix_count != b->prefix_count ||
	    !slice_equal(a->rules, b->rules))
		return false;
	for (unsigned i = 0; i < a->prefix_count; i++)
		if (!slice_equal(a->prefixes[i], b->prefixes[i]))
			return false;
	return true;
}

static void
log_change(const struct user *user, const char *change, const struct origin *origin)
{
	if (origin->version > 0) {
		log_notice("user %.*s %s (version %llu of the cluster's users)",
		    (int)user->name.len, user->name.ptr, change,
		    (unsigned long long)origin->version);
		return;
	}
	if (origin->path == NULL) {
		log_notice(
		    "user %.*s %s (by a command)", (int)user->name.len, user->name.ptr, change);
		return;
	}
	log_notice("user %.*s %s (users file %s, owned by uid %u)", (int)user->name.len,
	    user->name.ptr, change, origin->path, origin->owner);
}

/* For the dashboards, so without rights, which have key prefixes. A change of the cluster's users is
 * noted by the node that has proposed it. */
static void
note_action(const struct user *user, const char *change, const struct origin *origin)
{
	char detail[USER_TEXT_MAX + 64];

	if (origin->version > 0)
		return;
	(void)snprintf(
	    detail, sizeof(detail), "%.*s %s", (int)user->name.len, user->name.ptr, change);
	actions_note(&(struct action){.kind = ACTION_USER, .detail = slice_of_string(detail)});
}

static const char *
describe_passwords(const struct user *before, const struct user *user)
{
	if (user->hash.len == 0)
		return "has no password";
	if (password_count(user->hash) < password_count(before->hash))
		return "has fewer passwords";
	return "has a new password";
}

/* BEFORE is NULL if USER is new. */
static void
log_user(const struct user *before, const struct user *user, const struct origin *origin)
{
	char change[2 * RIGHTS_MAX + 64], old[RIGHTS_MAX], new[RIGHTS_MAX];

	if (before == NULL) {
		(void)snprintf(
		    change, sizeof(change), "was added with %s", describe_rights(user, new));
		note_action(user, "was added", origin);
		log_change(user, change, origin);
		return;
	}
	if (!have_same_rights(before, user)) {
		(void)snprintf(change, sizeof(change), "has new permissions: %s, instead of %s",
		    describe_rights(user, new), describe_rights(before, old));
		note_action(user, "has new permissions", origin);
		log_change(user, change, origin);
	}
	if (!slice_equal(before->hash, user->hash)) {
		note_action(user, describe_passwords(before, user), origin);
		log_change(user, describe_passwords(before, user), origin);
	}
}

void
user_changes_log(
    const struct users *before, const struct users *after, const char *path, uint64_t version)
{
	const struct origin origin = {path, (unsigned)after->file.stat.st_uid, version};
	const struct user *old = before->list, *new = after->list; /* both are sorted */

	for (unsigned b = 0, a = 0; b < before->count; b++) {
		while (a < after->count && user_name_order(new[a].name, old[b].name) < 0)
			a++;
		if (a < after->count && slice_equal(new[a].name, old[b].name))
			continue;
		note_action(&old[b], "was removed", &origin);
		log_change(&old[b], "was removed", &origin);
	}
	for (unsigned b = 0, a = 0; a < after->count; a++) {
		int order = 1;

		while (b < before->count && (order = user_name_order(old[b].name, new[a].name)) < 0)
			b++;
		log_user(order == 0 ? &old[b] : NULL, &new[a], &origin);
	}
}

void
user_changes_log_absent(const struct users *before, const struct users *after)
{
	for (const struct user *u = after->list; u < after->list + after->count; u++) {
		const struct user *old = before != NULL ? users_find(before, u->name) : NULL;
		struct buffer rules = {0};

		if (u->is_implied || (old != NULL && slice_equal(old->rules, u->rules)))
			continue;
		absent_append_rules(after, u, &rules);
		if (rules.len > 0)
			log_notice(
			    "these ACL rules of user %.*s have no effect, because Ringcache lacks their commands:%.*s",
			    (int)u->name.len, u->name.ptr, (int)MIN(rules.len, RIGHTS_MAX),
			    rules.data);
		buffer_fini(&rules);
	}
}
