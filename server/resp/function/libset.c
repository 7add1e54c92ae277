/* server/resp/function/libset.c: see libset.h. */
#include "server/resp/function/libset.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <xxhash.h>

#include "base/atomics.h"
#include "proto/resp/dump.h"
#include "server/txn/txn.h"

#define LIBRARY_BYTES_MAX (LIBSET_BYTES_MAX - LIBSET_VERSION_SIZE)
#define NUMBER_MAX        (UINT64_C(1) << 62) /* so that the next one cannot overflow */

enum { AT_REACH = SHA_LEN, AT_ORDER, TRAITS_SIZE };

static_assert(LIBRARY_CODE_MAX <= SOURCE_MAX, "a library is a script");

/* The libraries of a libset, and of all that have extended it in turn. Each reads only its own
 * beginning of BYTES and of the index, which never changes.
 *
 * A libset may write behind its base once it has moved CLAIMED on from the base's end. Only one can
 * succeed in that, and the next needs this libset as its base. So the writers follow each other, and
 * whatever hands a libset to another thread also orders their writes. */
struct library_log {
	uint32_t references; /* atomic */
	size_t claimed;      /* atomic: of BYTES */
	size_t capacity;
	struct script **functions; /* references, in no order; only for the writer */
	size_t function_count;

	/* The index: for each library, the hash of its name and its place in BYTES. */
	uint32_t names[LIBRARIES_MAX], offsets[LIBRARIES_MAX];
	char bytes[];
};

const char *const function_flag_names[FUNCTION_FLAGS] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};

/* ---------------------------------------------------------------- the record */

bool
libset_take_version(struct slice *from, struct libset_version *version)
{
	return slice_take_u64(from, &version->number) && slice_take_u64(from, &version->hash) &&
	    version->number < NUMBER_MAX;
}

bool
libset_take_library(struct slice *from, struct library *library)
{
	struct slice rest = *from, *bytes = &library->functions;

	if (!slice_take_counted(&rest, bytes) || !slice_take_counted(bytes, &library->name) ||
	    !slice_take_counted(bytes, &library->code) ||
	    !slice_take_counted(bytes, &library->traits))
		return false;
	*from = rest;
	return true;
}

bool
libset_take_function(struct slice *from, struct function *function)
{
	struct slice rest = *from, *bytes = &function->description;

	if (!slice_take_counted(&rest, bytes) || !slice_take_counted(bytes, &function->name) ||
	    bytes->len == 0)
		return false;
	function->flags = (uint8_t)bytes->ptr[0];
	slice_advance(bytes, 1);
	*from = rest;
	return true;
}

static bool
take_equal(struct slice *from, struct slice bytes)
{
	const bool is_shared = from->ptr == bytes.ptr && from->len >= bytes.len;

	if (!is_shared && !slice_begins_with(*from, bytes))
		return false;
	slice_advance(from, bytes.len);
	return true;
}

bool
libset_take_dropped(struct slice *before, struct slice *after, struct library *dropped)
{
	struct slice rest = *before, library;

	/* Usually all stay. */
	if (take_equal(after, *before)) {
		slice_advance(before, before->len);
		return false;
	}
	while (slice_take_counted(&rest, &library) &&
	    take_equal(after, slice_of(before->ptr, before->len - rest.len)))
		*before = rest;
	return libset_take_library(before, dropped);
}

void
libset_append_version(struct buffer *to, struct libset_version version)
{
	buffer_append_u64(to, version.number);
	buffer_append_u64(to, version.hash);
}

void
libset_append_library(struct buffer *to, const struct library *library)
{
	const size_t begin = buffer_begin_counted(to);

	buffer_append_counted(to, library->name);
	buffer_append_counted(to, library->code);
	buffer_append_counted(to, library->traits);
	buffer_append(to, library->functions);
	buffer_end_counted(to, begin);
}

void
libset_append_function(struct buffer *to, const struct function *function)
{
	const size_t begin = buffer_begin_counted(to);

	buffer_append_counted(to, function->name);
	buffer_append(to, slice_of((const char *)&function->flags, 1));
	buffer_append(to, function->description);
	buffer_end_counted(to, begin);
}

void
libset_append_script(
    struct buffer *to, const char *name, const struct script *script, struct slice functions)
{
	const bool is_closed = source_library_keeps_to_keys(script_body(script));
	char traits[TRAITS_SIZE];

	memcpy(traits, script->sha, SHA_LEN);
	traits[AT_REACH] = (char)(is_closed ? TXN_CLOSED : TXN_GROUP);
	traits[AT_ORDER] = (char)(is_closed ? source_order(script_body(script)) : SCRIPT_ALONE);
	libset_append_library(to,
	    &(struct library){slice_of_string(name), slice_of(script->text, script->len),
		slice_of(traits, sizeof(traits)), functions});
}

void
libset_append_record(struct buffer *to, const struct libset *r, size_t offset, size_t n)
{
	char version[LIBSET_VERSION_SIZE];
	const size_t begin = MAX(offset, sizeof(version)), end = offset + n; /* of the libraries */

	ASSERT(end <= libset_record_size(r));
	(void)dump_write_little(
	    dump_write_little(version, r->version.number, 8), r->version.hash, 8);
	if (offset < sizeof(version))
		buffer_append(to, slice_of(version + offset, MIN(end, sizeof(version)) - offset));
	if (begin < end)
		buffer_append(
		    to, slice_of(r->libraries.ptr + (begin - sizeof(version)), end - begin));
}

int
libset_compare(struct libset_version a, struct libset_version b)
{
	if (a.number != b.number)
		return a.number < b.number ? -1 : 1;
	return (a.hash > b.hash) - (a.hash < b.hash);
}

void
libset_dump(const struct libset *r, struct buffer *payload)
{
	struct library library;

	for (struct slice rest = r->libraries; libset_take_library(&rest, &library);)
		library_dump(payload, library.code);
	library_dump_end(payload);
}

/* ---------------------------------------------------------------- scripts */

static bool
fail(char error[LIBRARY_ERROR_MAX], const char *why)
{
	(void)snprintf(error, LIBRARY_ERROR_MAX, "%s", why);
	return false;
}

/* The text gets a terminator. */
static struct script *
script_new(struct slice text, char error[LIBRARY_ERROR_MAX])
{
	struct script *s = calloc(1, sizeof(*s) + text.len + 1);

	if (s == NULL) {
		(void)fail(error, "out of memory");
		return NULL;
	}
	s->references = 1;
	s->len = text.len;
	memcpy(s->text, text.ptr, text.len);
	return s;
}

/* Without its SHA-1. */
static struct script *
parse_library(struct slice code, struct library_head *head, char error[LIBRARY_ERROR_MAX])
{
	struct script *s = library_parse_head(code, head, error) ? script_new(code, error) : NULL;

	if (s != NULL)
		s->shebang.len = head->len;
	return s;
}

struct script *
library_script_new(struct slice code, struct library_head *head, char error[LIBRARY_ERROR_MAX])
{
	struct script *s = parse_library(code, head, error);

	if (s != NULL)
		source_sha(code, s->sha);
	return s;
}

/* Appends the functions of LIBRARY to those of R and of its log, which have room for them. */
static bool
add_functions(struct libset *r, const struct library *library, char error[LIBRARY_ERROR_MAX])
{
	struct slice rest = library->functions;
	struct library_head head;
	struct script *code = parse_library(library->code, &head, error), *s;
	struct function function;

	if (code == NULL)
		return false;
	memcpy(code->sha, library->traits.ptr, SHA_LEN);
	for (s = code; s != NULL && libset_take_function(&rest, &function);) {
		if ((s = script_new(function.name, error)) == NULL)
			break;
		s->library = code;
		code->references++;
		s->reach = (uint8_t)library->traits.ptr[AT_REACH];
		s->order = (enum script_order)library->traits.ptr[AT_ORDER];
		s->shebang.no_writes = function.flags & FUNCTION_NO_WRITES;
		s->allows_oom = function.flags & FUNCTION_ALLOWS_OOM;
		memcpy(s->sha, code->sha, SHA_LEN);
		r->functions[r->function_count++] = s;
		r->log->functions[r->log->function_count++] = s;
	}
	script_release(&code);
	return s != NULL;
}

/* ---------------------------------------------------------------- the log */

/* Returns a reference to a log with the libraries FRONT and BACK, and no index yet. */
static struct library_log *
log_new(struct slice front, struct slice back)
{
	const size_t len = front.len + back.len, capacity = MIN(2 * len, LIBRARY_BYTES_MAX);
	struct library_log *log = malloc(sizeof(*log) + capacity);

	if (log == NULL)
		return NULL;
	*log = (struct library_log){.references = 1, .claimed = len, .capacity = capacity};
	memcpy(log->bytes, front.ptr, front.len);
	memcpy(log->bytes + front.len, back.ptr, back.len);
	return log;
}

/* Acquire and release: the last holder frees it after all others have used it. */
static void
log_release(struct library_log *log)
{
	if (__atomic_sub_fetch(&log->references, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	for (size_t i = 0; i < log->function_count; i++)
		script_release(&log->functions[i]);
	free(log->functions);
	free(log);
}

/* Writes ADDED behind the libraries of BASE. False if there is no room, or another libset has it. */
static bool
log_append(const struct libset *base, struct slice added)
{
	struct library_log *log = base->log;
	size_t end = base->libraries.len;

	if (added.len == 0 || added.len > log->capacity - end ||
	    !__atomic_compare_exchange_n(
		&log->claimed, &end, end + added.len, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return false;
	memcpy(log->bytes + end, added.ptr, added.len);
	return true;
}

static uint32_t
hash_of_name(struct slice name)
{
	return (uint32_t)XXH3_64bits(name.ptr, name.len);
}

/* Enters LIBRARIES, which lie in LOG, into its index from the place FIRST on. */
static void
log_index(struct library_log *log, size_t first, struct slice libraries)
{
	const char *at = libraries.ptr;
	struct library library;

	for (size_t i = first; libset_take_library(&libraries, &library); i++) {
		ASSERT(i < LIBRARIES_MAX);
		log->names[i] = hash_of_name(library.name);
		log->offsets[i] = (uint32_t)(at - log->bytes);
		at = libraries.ptr;
	}
}

/* ---------------------------------------------------------------- life */

/* Checks LIBRARIES, and adds them and their functions to the counts. */
static bool
measure(struct slice libraries, size_t *count, size_t *functions, char error[LIBRARY_ERROR_MAX])
{
	struct library l;
	struct function f;

	for (; libraries.len > 0; ++*count) {
		if (!libset_take_library(&libraries, &l) || l.traits.len != TRAITS_SIZE ||
		    (uint8_t)l.traits.ptr[AT_REACH] > TXN_WIDE ||
		    (uint8_t)l.traits.ptr[AT_ORDER] > SCRIPT_ALONE)
			return fail(error, "malformed library");
		for (; l.functions.len > 0; ++*functions)
			if (!libset_take_function(&l.functions, &f) ||
			    !library_name_is_valid(f.name))
				return fail(error, "malformed function");
	}
	return (*count <= LIBRARIES_MAX && *functions <= FUNCTIONS_MAX) ||
	    fail(error, "there can be at most 1000 libraries and 10000 functions");
}

static int
compare_names(struct slice a, const struct script *b)
{
	if (a.len != b->len)
		return a.len < b->len ? -1 : 1;
	return strncasecmp(a.ptr, b->text, a.len);
}

/* Sets *AT to the number of the COUNT sorted FUNCTIONS that precede NAME. Returns whether that place
 * has NAME. */
static bool
locate(struct script *const *functions, size_t count, struct slice name, size_t *at)
{
	size_t low = 0, high = count;

	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (compare_names(name, functions[middle]) > 0)
			low = middle + 1;
		else
			high = middle;
	}
	*at = low;
	return low < count && compare_names(name, functions[low]) == 0;
}

static int
compare_functions(const void *a, const void *b)
{
	const struct script *s = *(struct script *const *)a;

	return compare_names(slice_of(s->text, s->len), *(struct script *const *)b);
}

/* Makes room for COUNT functions in the list *FUNCTIONS. */
static bool
reserve(struct script ***functions, size_t count)
{
	struct script **resized = realloc(*functions, (count + 1) * sizeof(struct script *));

	if (resized != NULL)
		*functions = resized;
	return resized != NULL;
}

/* Gives R the libraries and functions that stay from BASE, and takes them off the front of ADDED. */
static bool
inherit(struct libset *r, const struct libset *base, struct slice *added)
{
	struct library_log *log = r->log;
	struct slice before = base->libraries;
	struct library dropped;
	struct function f;
	size_t at;

	if (!reserve(&r->functions, base->function_count))
		return false;
	memcpy(r->functions, base->functions, base->function_count * sizeof(struct script *));
	for (r->library_count = base->library_count; libset_take_dropped(&before, added, &dropped);
	     r->library_count--)
		while (libset_take_function(&dropped.functions, &f))
			if (locate(base->functions, base->function_count, f.name, &at))
				r->functions[at] = NULL;
	if (log == base->log) {
		r->function_count = base->function_count;
		return true;
	}
	if (!reserve(&log->functions, base->function_count))
		return false;
	for (size_t i = 0; i < base->function_count; i++) {
		if (r->functions[i] == NULL)
			continue;
		(void)add_relaxed(&r->functions[i]->references, 1);
		log->functions[log->function_count++] = r->functions[i];
		r->functions[r->function_count++] = r->functions[i];
	}
	log_index(log, 0, slice_of(log->bytes, (size_t)(added->ptr - log->bytes)));
	return true;
}

/* The first KEPT functions of R are sorted. Sorts the others in among them. */
static bool
sort_functions(struct libset *r, size_t kept, char error[LIBRARY_ERROR_MAX])
{
	struct script **all = r->functions;

	qsort(all + kept, r->function_count - kept, sizeof(struct script *), compare_functions);
	for (size_t i = kept, at; i < r->function_count; i++) {
		struct script *s = all[i];

		if (locate(all, i, slice_of(s->text, s->len), &at)) {
			(void)snprintf(
			    error, LIBRARY_ERROR_MAX, "Function %.200s already exists", s->text);
			return false;
		}
		memmove(all + at + 1, all + at, (i - at) * sizeof(struct script *));
		all[at] = s;
	}
	return true;
}

static bool
index_functions(struct libset *r, const struct libset *base, char error[LIBRARY_ERROR_MAX])
{
	struct slice added = r->libraries;
	struct library library;
	size_t kept_libraries, kept, count;

	if (base != NULL && !inherit(r, base, &added))
		return fail(error, "out of memory");
	kept_libraries = r->library_count;
	kept = count = r->function_count;
	ASSERT(r->log->function_count == kept);
	if (!measure(added, &r->library_count, &count, error))
		return false;
	if (!reserve(&r->functions, count) || !reserve(&r->log->functions, count))
		return fail(error, "out of memory");
	log_index(r->log, kept_libraries, added);
	while (libset_take_library(&added, &library))
		if (!add_functions(r, &library, error))
			return false;
	ASSERT(r->function_count == count);
	return sort_functions(r, kept, error);
}

/* Makes the libset of the first LEN bytes of LOG, and takes over a reference to LOG. */
static struct libset *
libset_of_log(const struct libset *base, uint64_t number, struct library_log *log, size_t len,
    char error[LIBRARY_ERROR_MAX])
{
	struct libset *r = malloc(sizeof(*r));

	if (r == NULL) {
		log_release(log);
		(void)fail(error, "out of memory");
		return NULL;
	}
	*r = (struct libset){.references = 1,
	    .version = {number, XXH3_64bits_withSeed(log->bytes, len, number)},
	    .libraries = slice_of(log->bytes, len),
	    .log = log};
	if (!index_functions(r, base, error))
		libset_release(&r);
	return r;
}

/* Makes a libset with a log of its own, for the libraries FRONT and BACK. */
static struct libset *
libset_of_copy(const struct libset *base, uint64_t number, struct slice front, struct slice back,
    char error[LIBRARY_ERROR_MAX])
{
	struct library_log *log;

	if (front.len + back.len > LIBRARY_BYTES_MAX) {
		(void)fail(error, "all libraries together can have at most 4 MiB");
		return NULL;
	}
	if ((log = log_new(front, back)) == NULL) {
		(void)fail(error, "out of memory");
		return NULL;
	}
	return libset_of_log(base, number, log, front.len + back.len, error);
}

struct libset *
libset_extend(
    const struct libset *base, uint64_t number, struct slice added, char error[LIBRARY_ERROR_MAX])
{
	if (!log_append(base, added))
		return libset_of_copy(base, number, base->libraries, added, error);
	(void)add_relaxed(&base->log->references, 1);
	return libset_of_log(base, number, base->log, base->libraries.len + added.len, error);
}

struct libset *
libset_new(const struct libset *base, uint64_t number, struct slice libraries,
    char error[LIBRARY_ERROR_MAX])
{
	if (base != NULL && take_equal(&libraries, base->libraries))
		return libset_extend(base, number, libraries, error);
	return libset_of_copy(base, number, libraries, SLICE_LITERAL(""), error);
}

struct libset *
libset_of_record(const struct libset *base, struct slice record)
{
	char error[LIBRARY_ERROR_MAX];
	struct libset_version version;
	struct libset *r = NULL;

	if (libset_take_version(&record, &version))
		r = libset_new(base, version.number, record, error);
	if (r != NULL && r->version.hash != version.hash)
		libset_release(&r);
	return r;
}

/* Acquire and release: the last holder frees it after all others have read it. */
void
libset_release(struct libset **libset)
{
	struct libset *r = *libset;

	*libset = NULL;
	if (r == NULL || __atomic_sub_fetch(&r->references, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	log_release(r->log);
	free(r->functions);
	free(r);
}

/* Libraries FIRST to END of R, without END. */
static struct slice
libraries_between(const struct libset *r, size_t first, size_t end)
{
	const size_t from = first < r->library_count ? r->log->offsets[first] : r->libraries.len;
	const size_t to = end < r->library_count ? r->log->offsets[end] : r->libraries.len;

	return slice_of(r->libraries.ptr + from, to - from);
}

/* Returns the place of the library NAME and fills LIBRARY, or returns the number of libraries. */
static size_t
locate_library(const struct libset *r, struct slice name, struct library *library)
{
	const uint32_t hash = hash_of_name(name), *names = r->log->names;
	const size_t count = r->library_count;

	for (size_t i = 0; i < count; i++) {
		struct slice bytes;

		if (names[i] != hash)
			continue;
		bytes = libraries_between(r, i, i + 1);
		if (libset_take_library(&bytes, library) && slice_equal(library->name, name))
			return i;
	}
	return count;
}

bool
libset_find_library(const struct libset *r, struct slice name, struct library *library)
{
	return locate_library(r, name, library) < r->library_count;
}

void
libset_append_others(struct buffer *to, const struct libset *r, struct slice names)
{
	bool is_named[LIBRARIES_MAX + 1] = {false};
	struct library library;
	struct slice name;

	while (slice_take_counted(&names, &name))
		is_named[locate_library(r, name, &library)] = true;
	for (size_t first = 0, end = 0; first < r->library_count; first = ++end) {
		while (end < r->library_count && !is_named[end])
			end++;
		buffer_append(to, libraries_between(r, first, end));
	}
}

struct script *
libset_find(const struct libset *r, struct slice name)
{
	size_t at;

	if (!locate(r->functions, r->function_count, name, &at))
		return NULL;
	(void)add_relaxed(&r->functions[at]->references, 1);
	return r->functions[at];
}
