/* server/settings/remote_option.h: the text of --remote, which says how to reach other regions.
 *
 * A remote is its name and its settings, separated by commas or spaces. A word without "=" after
 * `servers` is one more server. Remotes are separated by semicolons:
 *
 *	east,servers=e1,e2:11212,user=east.login,ca=east.pem;south servers=s1 tls=no
 *
 * In a path, %XX is the byte with that hexadecimal value. All functions are pure: any thread. Each
 * ERROR gets a message for the operator, in printable ASCII. */
#ifndef SERVER_SETTINGS_REMOTE_OPTION_H
#define SERVER_SETTINGS_REMOTE_OPTION_H

#include "slab/quota/quota_table.h"

#define REMOTES_MAX         16u
#define REMOTE_SERVERS_MAX  64u
#define REMOTE_DEFAULT_PORT 11211u

/* Buffer sizes, terminator included. */
#define REMOTE_HOST_SIZE  256u
#define REMOTE_PATH_SIZE  1024u
#define REMOTE_ERROR_SIZE 512u

enum remote_file {
	REMOTE_LOGIN, /* user=: one line user:password */
	REMOTE_CA,    /* ca=: without it, the system's CAs are trusted */
	REMOTE_CERT,  /* cert=: the client certificate */
	REMOTE_KEY,   /* key=: without it, the file of the certificate has the key */
	REMOTE_FILES
};

/* A client port of the other region. HOST is a name or an address, without brackets. */
struct remote_server {
	char host[REMOTE_HOST_SIZE];
	uint16_t port;
};

struct remote {
	char name[QUOTA_NAME_MAX + 1];
	bool uses_tls;
	unsigned server_count; /* at least 1 */
	struct remote_server servers[REMOTE_SERVERS_MAX];
	char files[REMOTE_FILES][REMOTE_PATH_SIZE]; /* empty = not given */

	/* tls-name=: certificates must be valid for this name. Empty = for the host that is called. */
	char tls_name[REMOTE_HOST_SIZE];
};

/* Parses one remote. */
bool remote_parse(struct remote *r, struct slice text, char error[REMOTE_ERROR_SIZE]);

/* Takes the next remote off *LIST, which remote_list_join has made. False at its end. */
bool remote_list_next(struct slice *list, struct remote *r);

/* The same, but returns only its name. LIST must not be empty. */
struct slice remote_list_next_name(struct slice *list);

bool remote_equal(const struct remote *a, const struct remote *b);

/* Returns the canonical text of the remotes in LIST, which may be NULL, and in MORE. The caller frees
 * it. If BASE is not NULL, relative paths start at the directory of the file BASE. NULL on an error. */
char *remote_list_join(
    const char *list, const char *more, const char *base, char error[REMOTE_ERROR_SIZE]);

/* Checks the name of a region. WHAT is the option that has it. */
bool remote_name_check(const char *what, struct slice name, char error[REMOTE_ERROR_SIZE]);

/* The name of the setting that gives FILE. */
const char *remote_file_name(enum remote_file file);

#endif
