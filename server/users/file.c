/* server/users/file.c: loads and saves the node's state with its texts. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/log.h"
#include "server/journal/manifest.h"
#include "server/users/impl.h"

#define FILE_MAX (2 * USERS_TEXT_MAX + 4096)
#define PLACES   (POOLS_PLACES - 1) /* a memory file does not survive a reboot */

/* ---------------------------------------------------------------- saving */

static void
encode(const struct cluster_users *u, struct buffer *out)
{
	const struct users_state *s = &u->own.state;
	const struct users_file file = {
	    *s, u->members, users_text(u, s->record.digest), users_text(u, s->agreed.digest)};

	users_file_encode(&file, out);
}

static void
note_failure(struct cluster_users *u, int error)
{
	if (!u->has_disk_failed)
		log_error(
		    "cannot save the users to %s: %s; until that works, this node does not count "
		    "toward the majority for a change of users",
		    u->path, strerror(error));
	u->has_disk_failed = u->must_save = true;
}

static void
note_saved(struct cluster_users *u, struct users_vote vote)
{
	if (u->has_disk_failed)
		log_warn("the users are saved to %s again", u->path);
	u->has_disk_failed = false;
	u->own.saved = vote;
	u->must_send = true;
}

static int
save_if_due(void *users, bool *is_last)
{
	struct cluster_users *u = users;
	struct buffer bytes = {0};
	struct users_vote vote;
	bool is_due;
	int error;

	lock_take(&u->lock);
	*is_last = !u->is_running;
	is_due = u->must_save;
	u->must_save = false;
	vote = users_vote_of(&u->own.state);
	if (is_due)
		encode(u, &bytes);
	lock_release(&u->lock);
	if (!is_due)
		return 0;
	error = bytes.failed ? ENOMEM : manifest_replace_file(u->path, buffer_bytes(&bytes));
	buffer_fini(&bytes);
	lock_take(&u->lock);
	if (error != 0)
		note_failure(u, error);
	else
		note_saved(u, vote);
	users_wake(u);
	lock_release(&u->lock);
	return error;
}

void
users_save(struct cluster_users *u)
{
	int error;

	lock_assert_held(&u->lock);
	u->must_save = true;
	if (u->is_running && (error = pools_saver_wake(&u->saver)) != 0)
		note_failure(u, error);
}

/* ---------------------------------------------------------------- loading */

/* Returns 0 or an errno. */
static int
read_file(const char *path, struct buffer *bytes)
{
	char *room = buffer_extend(bytes, FILE_MAX);
	ssize_t size;
	int fd, error;

	if (room == NULL)
		return ENOMEM;
	if ((fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0)
		return errno;
	size = read(fd, room, FILE_MAX);
	error = size < 0 ? errno : 0;
	bytes->len = size < 0 ? 0 : (size_t)size;
	(void)close(fd);
	return error;
}

static bool
copy_text(struct cluster_users *u, struct slice text)
{
	struct buffer copy = {0};

	buffer_append(&copy, text);
	if (copy.failed)
		return false;
	(void)users_add_text(u, &copy);
	return true;
}

/* Returns what is wrong, or NULL. */
static const char *
merge_file(struct cluster_users *u, struct slice bytes, bool is_own)
{
	struct users_file file;

	if (!users_file_decode(&file, bytes))
		return "the file is damaged";
	if (!copy_text(u, file.agreed_text) || !copy_text(u, file.record_text))
		return "out of memory";
	if (!is_own)
		users_state_inherit(&file.state);
	if (users_state_merge(&u->own.state, &file.state) && is_own)
		u->members = (unsigned)file.members;
	u->own.state.is_voter |= file.state.is_voter;
	return NULL;
}

/* Going on without a damaged file could bring back the first users. */
static bool
load(struct cluster_users *u, const char *path, bool is_own)
{
	struct buffer bytes = {0};
	const int error = read_file(path, &bytes);
	const char *wrong =
	    error != 0 ? strerror(error) : merge_file(u, buffer_bytes(&bytes), is_own);

	buffer_fini(&bytes);
	if (wrong == NULL || error == ENOENT)
		return true;
	log_error(
	    "cannot load the saved users in %s: %s. If you delete the file, a node gets the users "
	    "from the other nodes, and a single server begins again with --users",
	    path, wrong);
	return false;
}

/* The node may have had another id: it was a standalone server, or the cluster had another name. */
static bool
inherit(struct cluster_users *u)
{
	char path[PATH_MAX];

	for (unsigned i = 0; i < PLACES; i++) {
		if (!pools_path_in(u->server->settings, i, "users", u->node, path))
			continue;
		pools_choose_last_written(path);
		if (!load(u, path, false))
			return false;
	}
	return true;
}

/* The first place gets the file. All are read, because an option may have been added. A standalone
 * server has no votes to keep, and may have been a node since it wrote its own file. */
bool
users_load(struct cluster_users *u)
{
	char path[PATH_MAX];

	u->saver = (struct pools_saver){.name = "users", .save = save_if_due, .context = u};
	for (unsigned i = 0; i < PLACES; i++) {
		if (!pools_path_in(u->server->settings, i, "users", u->node, path))
			continue;
		if (u->path[0] == '\0')
			(void)snprintf(u->path, sizeof(u->path), "%s", path);
		if (u->server->cluster != NULL && !load(u, path, true))
			return false;
	}
	if (u->path[0] == '\0') {
		log_error("the path of --data-dir or --state-dir is too long");
		return false;
	}
	return u->own.state.is_voter || inherit(u);
}
