/* server/main/redis_data/importer.c: see importer.h. */
#include "server/main/redis_data/importer.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/number.h"
#include "cluster/eviction_report.h"
#include "net/pass_fd.h"
#include "server/core/listen.h"
#include "server/core/load_gate.h"
#include "server/core/worker.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/store.h"

#define BYTES_PER_COUNT 256u /* of the store, for each byte of the table of spared keys */

static const struct listener origin = {.fd = -1,
    .protocol = BINDING_AUTO,
    .speaks = PROTOCOL_UNKNOWN,
    .local = true,
    .trusted = true,
    .imports = true,
    .name = "import"};

/* An observer's context must outlive the store, and a process loads only once. */
static struct reports {
	int fd;
	bool has_failed; /* atomic; ringctl's replies order it before importer_finish */
	struct spared_keys spared;
} reports = {.fd = -1};

static void
close_if_open(int *fd)
{
	if (*fd >= 0)
		(void)close(*fd);
	*fd = -1;
}

static bool
open_program(struct importer *i, const char *directory, const char *name)
{
	struct stat info;

	if (snprintf(i->program, PATH_MAX, "%s/%s", directory, name) < PATH_MAX &&
	    stat(i->program, &info) == 0 && S_ISREG(info.st_mode))
		i->program_fd = open(i->program, O_PATH | O_CLOEXEC);
	return i->program_fd >= 0;
}

/* A build directory has ringctl in a subdirectory. */
void
importer_init(struct importer *i)
{
	char self[PATH_MAX] = "";

	*i = (struct importer){.program_fd = -1, .connections = -1, .output = -1};
	if (readlink("/proc/self/exe", self, sizeof(self) - 1) > 0) {
		const char *directory = dirname(self);

		if (open_program(i, directory, "ringctl") ||
		    open_program(i, directory, "ringctl/ringctl"))
			return;
	}
	(void)snprintf(i->program, PATH_MAX, "ringctl");
}

void
importer_fini(struct importer *i)
{
	ASSERT(i->pid == 0);
	close_if_open(&i->program_fd);
	close_if_open(&i->connections);
	close_if_open(&i->output);
}

/* ---------------------------------------------------------------- starting */

/* An append to a file in memory does not block. It precedes the reply to any command that has missed
 * the key. */
static void
report_eviction(void *context, const struct store_mutation *m)
{
	struct reports *r = context;
	uint64_t word;

	if (m->event != STORE_EVENT_EVICT)
		return;
	word = eviction_report(slice_of(m->key->data, m->key->len));
	if (write(r->fd, &word, sizeof(word)) != (ssize_t)sizeof(word))
		store_relaxed(&r->has_failed, true);
}

/* The descriptor stays open, because a removed observer may still be called. */
static int
report_evictions(struct importer *i, struct store *store, posix_spawn_file_actions_t *actions)
{
	ASSERT(reports.fd < 0);
	if ((reports.fd = memfd_create("evictions", MFD_CLOEXEC)) < 0 ||
	    fcntl(reports.fd, F_SETFL, O_APPEND) != 0)
		return errno;
	store_observe(i->store = store, report_eviction, &reports);
	return posix_spawn_file_actions_adddup2(actions, reports.fd, EVICTION_REPORT_FD);
}

static bool
is_spared(struct slice name)
{
	return *spared_keys_count(&reports.spared, key_name_parse(name).head) > 0;
}

/* The table stays mapped, for the same reason. */
static int
spare_keys(struct store *store, posix_spawn_file_actions_t *actions)
{
	const size_t size = store_limit(store) / BYTES_PER_COUNT;
	const int fd = memfd_create("spared keys", MFD_CLOEXEC);
	void *counts = MAP_FAILED;

	if (fd >= 0 && ftruncate(fd, (off_t)size) == 0)
		counts = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (counts == MAP_FAILED)
		return errno;
	reports.spared = (struct spared_keys){counts, size};
	store_spare_keys(store, is_spared);
	return posix_spawn_file_actions_adddup2(actions, fd, SPARED_KEYS_FD);
}

/* See ringctl/import/at_start.c. */
static const char *
eviction_of(const struct import_request *r)
{
	if (!store_keeps_items(r->store))
		return "any";
	return r->is_volatile ? "expiring" : "none";
}

/* Returns the environment with the three variables in place of the user's own, from malloc; or NULL. */
static char **
environment_with(char *tmpdir, char *renamed, char *memory)
{
	size_t count = 0, n = 0;
	char **all;

	while (environ[count] != NULL)
		count++;
	if ((all = calloc(count + 4, sizeof(*all))) == NULL)
		return NULL;
	all[n++] = tmpdir;
	all[n++] = renamed;
	all[n++] = memory;
	for (size_t i = 0; i < count; i++)
		if (!slice_has_prefix(slice_of_string(environ[i]), "TMPDIR=") &&
		    !slice_has_prefix(slice_of_string(environ[i]), "RINGCTL_"))
			all[n++] = environ[i];
	return all;
}

static const char *
scratch_of(const struct import_request *r)
{
	const char *own = getenv("TMPDIR");

	if (access(r->scratch, W_OK) == 0)
		return r->scratch;
	return own != NULL ? own : P_tmpdir;
}

/* ringctl inherits the blocked signals, so a Ctrl-C reaches only the server. */
static int
spawn(struct importer *i, const struct import_request *r, const posix_spawn_file_actions_t *actions)
{
	char name[] = "ringctl", command[] = "import", end[] = "--", strict[] = "--strict";
	char aof[] = "--at-start=aof", rdb[] = "--at-start=rdb", path[PATH_MAX],
	     tmpdir[PATH_MAX + 8], memory[64];
	char *argv[7] = {name, command, r->is_aof ? aof : rdb}, **environment, *renamed;
	size_t argc = 3;
	int error;

	if (r->is_aof && r->refuses_truncated)
		argv[argc++] = strict;
	argv[argc++] = end;
	argv[argc] = path;
	(void)snprintf(path, sizeof(path), "%s", r->path);
	(void)snprintf(tmpdir, sizeof(tmpdir), "TMPDIR=%s", scratch_of(r));
	(void)snprintf(memory, sizeof(memory), "RINGCTL_SERVER_MEMORY=%s %llu", eviction_of(r),
	    (unsigned long long)store_limit(r->store));
	/* The new names are secrets, and other users can read arguments. */
	if (asprintf(&renamed, "RINGCTL_SOURCE_RENAMED=%.*s", (int)r->renamed.len,
		r->renamed.len > 0 ? r->renamed.ptr : "") < 0)
		return ENOMEM;
	if ((environment = environment_with(tmpdir, renamed, memory)) == NULL) {
		free(renamed);
		return ENOMEM;
	}
	if (i->program_fd >= 0 && access(i->program, X_OK) != 0)
		(void)snprintf(i->program, PATH_MAX, "/proc/self/fd/%d", i->program_fd);
	/* If SIGCHLD were ignored, the exit status would be lost. */
	(void)signal(SIGCHLD, SIG_DFL);
	if ((error = posix_spawnp(&i->pid, i->program, actions, NULL, argv, environment)) != 0)
		i->pid = 0;
	free(environment);
	free(renamed);
	return error;
}

int
importer_start(struct importer *i, const struct import_request *request)
{
	int connections[2] = {-1, -1}, output[2] = {-1, -1}, error;
	posix_spawn_file_actions_t actions;

	ASSERT(i->pid == 0);
	if ((error = posix_spawn_file_actions_init(&actions)) != 0)
		return error;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, connections) != 0 ||
	    pipe2(output, O_CLOEXEC) != 0)
		error = errno;
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO && error == 0; fd++)
		error = posix_spawn_file_actions_adddup2(
		    &actions, fd == STDIN_FILENO ? connections[1] : output[1], fd);
	if (error == 0 && request->is_aof)
		error = report_evictions(i, request->store, &actions);
	if (error == 0 && request->is_aof && strcmp(eviction_of(request), "expiring") == 0)
		error = spare_keys(request->store, &actions);
	if (error == 0)
		error = spawn(i, request, &actions);
	(void)posix_spawn_file_actions_destroy(&actions);
	close_if_open(&connections[1]);
	close_if_open(&output[1]);
	i->connections = connections[0];
	i->output = output[0];
	return error;
}

/* ---------------------------------------------------------------- running */

/* ringctl notices and reports a connection that fails here. */
static void
take_connection(struct importer *i, struct server *server)
{
	const int fd = pass_fd_receive(i->connections);

	if (fd < 0)
		close_if_open(&i->connections);
	else if (fcntl(fd, F_SETFL, O_NONBLOCK) != 0 || !workers_hand_over(server, fd, &origin))
		(void)close(fd);
}

/* False unless LINE is one of progress_report_to_parent in ringctl/progress.h. */
static bool
take_progress(struct load_gate *gate, const char *line)
{
	struct slice rest = slice_of_string(line);
	uint64_t done, total;

	if (!slice_take_prefix(&rest, "progress ") ||
	    !number_parse_u64(slice_take_until(&rest, ' '), &done) ||
	    !number_parse_u64(rest, &total))
		return false;
	load_gate_advance(gate, done, total);
	return true;
}

bool
importer_serve(struct importer *i, struct server *server, int milliseconds,
    void (*show)(void *context, const char *line), void *context)
{
	struct pollfd fds[] = {
	    {.fd = i->connections, .events = POLLIN}, {.fd = i->output, .events = POLLIN}};
	char bytes[4096];
	ssize_t n;

	ASSERT(i->pid > 0);
	if (poll(fds, 2, milliseconds) <= 0)
		return true;
	if (fds[0].revents != 0)
		take_connection(i, server);
	if (fds[1].revents == 0)
		return true;
	n = read(i->output, bytes, sizeof(bytes));
	for (ssize_t at = 0; at < n; at++) {
		if (bytes[at] != '\n')
			i->line[i->line_len++] = bytes[at];
		if (bytes[at] == '\n' || i->line_len == sizeof(i->line) - 1) {
			i->line[i->line_len] = '\0';
			i->line_len = 0;
			if (!take_progress(server->load_gate, i->line))
				show(context, i->line);
		}
	}
	return n > 0;
}

int
importer_finish(struct importer *i, bool kills)
{
	int status = W_EXITCODE(EXIT_FAILURE, 0);

	ASSERT(i->pid > 0);
	if (kills)
		(void)kill(i->pid, SIGKILL);
	while (waitpid(i->pid, &status, 0) < 0 && errno == EINTR)
		continue;
	i->pid = 0;
	if (i->store != NULL)
		store_unobserve(i->store, report_eviction, &reports);
	if (reports.spared.counts != NULL) {
		store_spare_keys(i->store, NULL);
		(void)madvise(reports.spared.counts, reports.spared.size, MADV_REMOVE);
	}
	return status == 0 && load_relaxed(&reports.has_failed) ? W_EXITCODE(EXIT_FAILURE, 0)
								: status;
}
