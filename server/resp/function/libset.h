/* server/resp/function/libset.h: all libraries, as one immutable value with a version. Any thread.
 *
 * Its *record* is what nodes send and save. <x> is [size 4][x]; doc/dev/formats.md has the details.
 *
 *	record     [number 8][hash 8] <library>*
 *	library    <name><code> <[SHA-1 40][reach 1][order 1]> <function>*
 *	function   <name>[flags 1][description]
 *
 * A library has all that its first run has shown, so a node that receives it needs no Lua.
 * A libset that only adds libraries to another shares their memory, and neither copies nor reads them,
 * except for the hash.
 */
#ifndef SERVER_RESP_FUNCTION_LIBSET_H
#define SERVER_RESP_FUNCTION_LIBSET_H

#include "proto/resp/library.h"
#include "server/resp/script/cache.h"

#define LIBSET_BYTES_MAX    ((size_t)4 << 20)
#define LIBSET_VERSION_SIZE 16u
#define LIBRARIES_MAX       1000u
#define FUNCTIONS_MAX       10000u

/* The first FUNCTION_FLAGS bits have the names in function_flag_names. */
enum {
	FUNCTION_NO_WRITES = 1,
	FUNCTION_ALLOWS_OOM = 2,
	FUNCTION_FLAGS = 5,
	FUNCTION_IS_DESCRIBED = 0x80,
};

extern const char *const function_flag_names[FUNCTION_FLAGS];

struct libset_version {
	uint64_t number; /* about the microseconds since 1970; 0 = there never was a library */
	uint64_t hash;   /* of the number and the libraries */
};

struct libset {
	uint32_t references; /* atomic */
	struct libset_version version;
	struct slice libraries; /* the end of its record */
	size_t library_count, function_count;
	struct script **functions; /* by name, without regard to case */
	struct library_log *log;   /* owns LIBRARIES and the functions */
};

static inline size_t
libset_record_size(const struct libset *r)
{
	return LIBSET_VERSION_SIZE + r->libraries.len;
}

/* Parts of a record. */
struct library {
	struct slice name, code, traits, functions;
};

struct function {
	struct slice name, description;
	uint8_t flags;
};

/* Take the next element off the front of FROM. False at the end, or if it is malformed. */
bool libset_take_version(struct slice *from, struct libset_version *version);
bool libset_take_library(struct slice *from, struct library *library);
bool libset_take_function(struct slice *from, struct function *function);

void libset_append_version(struct buffer *to, struct libset_version version);
void libset_append_library(struct buffer *to, const struct library *library);
void libset_append_function(struct buffer *to, const struct function *function);

/* Appends the N bytes of the record of R that begin at OFFSET. */
void libset_append_record(struct buffer *to, const struct libset *r, size_t offset, size_t n);

/* Like strcmp. */
int libset_compare(struct libset_version a, struct libset_version b);

/* Returns a reference to the script of a library with CODE, and fills HEAD. NULL, with ERROR, if its
 * first line is invalid or memory is out. */
struct script *library_script_new(
    struct slice code, struct library_head *head, char error[LIBRARY_ERROR_MAX]);

/* Appends the library with NAME, which has the SCRIPT and has registered FUNCTIONS. */
void libset_append_script(
    struct buffer *to, const char *name, const struct script *script, struct slice functions);

/* Compares the libraries BEFORE and AFTER a change, which keeps the order of those that stay and
 * appends the others. Takes those that stay off both, up to the next that is DROPPED. If there is
 * none, returns false, and AFTER has the added ones. */
bool libset_take_dropped(struct slice *before, struct slice *after, struct library *dropped);

/* Returns a reference to a libset with a copy of LIBRARIES. NULL, with ERROR, if they are malformed or
 * exceed a limit, two functions have one name, or memory is out. It shares the functions of the
 * libraries that stay from BASE, which may be NULL, and parses only the others. */
struct libset *libset_new(const struct libset *base, uint64_t number, struct slice libraries,
    char error[LIBRARY_ERROR_MAX]);

/* The same for the libraries of BASE, followed by ADDED. */
struct libset *libset_extend(
    const struct libset *base, uint64_t number, struct slice added, char error[LIBRARY_ERROR_MAX]);

/* The same for a RECORD, whose hash is checked. */
struct libset *libset_of_record(const struct libset *base, struct slice record);

/* Takes NULL too. */
void libset_release(struct libset **libset);

/* Returns a reference to the function NAME, or NULL. */
struct script *libset_find(const struct libset *r, struct slice name);

/* False if R has no library NAME. */
bool libset_find_library(const struct libset *r, struct slice name, struct library *library);

/* Appends the libraries of R, except those with the counted NAMES. */
void libset_append_others(struct buffer *to, const struct libset *r, struct slice names);

/* Makes the empty PAYLOAD that of FUNCTION DUMP. */
void libset_dump(const struct libset *r, struct buffer *payload);

#endif
