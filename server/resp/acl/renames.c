/* server/resp/acl/renames.c: see renames.h. A list has at most one entry for each command. */
#include "server/resp/acl/renames.h"

#include <assert.h>
#include <stdio.h>

#include "auth/absent.h"
#include "proto/resp/table.h"
#include "server/resp/acl/acl.h"

static_assert(ACL_NEW_NAME_MAX <= RESP_WORD_MAX, "the parser finds every new name");

/* The parser's index points here. It does not change after the start of the process. */
static char installed[RESP_OP_END][ACL_NEW_NAME_MAX + 1];

static struct acl_rename *
find_original(const struct buffer *renames, struct slice word)
{
	struct acl_rename *r;

	for (size_t i = 0; (r = acl_rename_at(renames, i)) != NULL; i++)
		if (resp_word_is(word, r->original))
			break;
	return r;
}

static struct acl_rename *
find_new(const struct buffer *renames, const char *name)
{
	struct acl_rename *r;

	if (name[0] == '\0')
		return NULL;
	for (size_t i = 0; (r = acl_rename_at(renames, i)) != NULL; i++)
		if (strcmp(r->name, name) == 0)
			break;
	return r;
}

static bool
is_absent_command(const char *name)
{
	return strpbrk(name, "@|") == NULL && absent_has(slice_of_string(name));
}

static bool
add_first(struct acl *acl, const char *from, const char *to, char *problem)
{
	const struct acl_rename *earlier = find_original(&acl->renames, slice_of_string(from));
	struct acl_rename r = {0};

	if (earlier != NULL && earlier->name[0] == '\0' && to[0] == '\0')
		return true;
	if (earlier != NULL)
		return acl_refuse(
		    problem, "rename-command: an earlier line has renamed or disabled %s", from);
	if (!resp_acl_is_command(slice_of_string(from)) && !is_absent_command(from))
		return acl_refuse(problem, "rename-command: there is no command \"%.40s\"", from);
	if (strcmp(from, to) == 0)
		return true;
	ASSERT(strlen(from) < sizeof(r.original));
	(void)snprintf(r.original, sizeof(r.original), "%s", from);
	(void)snprintf(r.name, sizeof(r.name), "%s", to);
	buffer_append(&acl->renames, slice_of((const char *)&r, sizeof(r)));
	return true;
}

bool
resp_renames_add(struct acl *acl, const char *from, const char *to, char problem[ACL_PROBLEM_MAX])
{
	struct acl_rename *renamed = find_new(&acl->renames, from);
	const bool is_taken =
	    find_new(&acl->renames, to) != NULL || resp_acl_is_command(slice_of_string(to));

	if (strlen(to) > ACL_NEW_NAME_MAX)
		return acl_refuse(problem, "rename-command: the new name is longer than %u bytes",
		    ACL_NEW_NAME_MAX);
	if (is_taken && strcmp(from, to) != 0)
		return acl_refuse(problem,
		    "rename-command: the new name is or was that of a command; choose another one");
	if (renamed == NULL)
		return add_first(acl, from, to, problem);
	(void)snprintf(renamed->name, sizeof(renamed->name), "%s", to);
	return true;
}

/* Empty if OP has none. */
static const char *
new_name_of(const struct users *users, unsigned op)
{
	const struct acl_rename *r =
	    find_original(&users->renames, slice_of_string(resp_row(op)->name));

	return r != NULL ? r->name : "";
}

void
resp_renames_install(const struct users *users)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const char *name = new_name_of(users, op);

		if (name[0] == '\0')
			continue;
		ASSERT(installed[op][0] == '\0');
		(void)snprintf(installed[op], sizeof(installed[op]), "%s", name);
		resp_add_name(op, installed[op]);
	}
}

bool
resp_renames_accept(const struct users *users, char *error)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (strcmp(new_name_of(users, op), installed[op]) != 0)
			return acl_refuse(error,
			    "rename-command: changing the name of %s needs a restart",
			    resp_row(op)->name);
	return true;
}

bool
resp_renames_hide(const struct users *users, struct slice word)
{
	return find_original(&users->renames, word) != NULL;
}
