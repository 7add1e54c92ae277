/* server/region/remote.h: the remotes of --remote, with the contents of their files.
 *
 * The files are read at startup, before the server changes its user, and again when one of them or
 * the remote's settings change. The threads that connect never read a file. */
#ifndef SERVER_REGION_REMOTE_H
#define SERVER_REGION_REMOTE_H

#include <openssl/types.h>

#include "server/settings/remote_option.h"

#define REMOTE_LOGIN_SIZE 1024u

struct remotes;

/* All that a connection to one region needs. It does not change while a reference is held. */
struct remote_access {
	struct remote remote;

	/* Never 0. It changes only if the settings or a file do. */
	uint64_t version;

	/* Both are empty without user=. Neither has a control character, and USER has no space. */
	char user[REMOTE_LOGIN_SIZE], password[REMOTE_LOGIN_SIZE];

	SSL_CTX *tls; /* for tls_client_begin; NULL with tls=no */
};

/* ---------------------------------------------------------------- for any thread
 *
 * These take a lock of the rank REGION, so the caller must not hold the lock of struct region. */

/* Returns the present remote NAME, for remote_release, or NULL if there is none. */
const struct remote_access *remotes_acquire(struct remotes *all, const char *name);

/* *ACCESS may be NULL, and is afterwards. */
void remote_release(const struct remote_access **access);

/* The version of the present remote NAME, or 0 if there is none. */
uint64_t remotes_version(struct remotes *all, const char *name);

/* Writes the present value of --remote, or as much of it as fits into SIZE bytes. */
void remotes_print(struct remotes *all, char *text, size_t size);

/* ---------------------------------------------------------------- for the owner, without locks */

/* NULL if memory is out. */
struct remotes *remotes_new(void);
void remotes_free(struct remotes **all);

/* Reads the files of the remotes in LIST, a value of --remote or NULL. Nothing changes for other
 * threads until remotes_commit. ERROR begins with "remote NAME:". The main thread. */
bool remotes_prepare(struct remotes *all, const char *list, char error[REMOTE_ERROR_SIZE]);
void remotes_commit(struct remotes *all);

/* Reads the files that have changed. If that fails, logs it and keeps their earlier contents. Without
 * AT_ONCE, call it every second: it waits until a file has stopped changing. */
void remotes_follow_files(struct remotes *all, bool at_once);

#endif
