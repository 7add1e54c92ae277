/* t/fuzz/fuzz_functions.c: any bytes as a library, as a payload of FUNCTION RESTORE with a valid
 * checksum, and as the libraries of a peer's record. */
#include <stdint.h>

#include "base/assert.h"
#include "server/resp/function/libset.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A valid libset survives its record and its payload, and has each of its functions. */
static void
check_libset(struct slice libraries, bool is_valid)
{
	char error[LIBRARY_ERROR_MAX];
	struct libset *r = libset_new(NULL, 1, libraries, error), *copy;
	struct buffer record = {0}, payload = {0}, code = {0};
	struct library library;
	struct function function;
	struct slice dumped;

	ASSERT(r != NULL || !is_valid);
	if (r == NULL)
		return;
	libset_append_record(&record, r, 0, libset_record_size(r));
	copy = libset_of_record(NULL, buffer_bytes(&record));
	buffer_fini(&record);
	ASSERT(copy != NULL && libset_compare(copy->version, r->version) == 0);
	libset_dump(r, &payload);
	dumped = buffer_bytes(&payload);
	ASSERT(library_restore_begin(&dumped));
	while (libset_take_library(&libraries, &library)) {
		ASSERT(library_restore(&dumped, &code) == NULL);
		ASSERT(slice_equal(buffer_bytes(&code), library.code));
		while (libset_take_function(&library.functions, &function)) {
			struct script *s = libset_find(copy, function.name);

			ASSERT(s != NULL && s->library->len == library.code.len);
			script_release(&s);
		}
	}
	ASSERT(dumped.len == 0);
	buffer_fini(&payload);
	buffer_fini(&code);
	libset_release(&copy);
	libset_release(&r);
}

static void
load(struct slice code)
{
	char error[LIBRARY_ERROR_MAX] = "";
	struct buffer functions = {0}, libraries = {0};
	struct library_head head;
	struct script *s = library_script_new(code, &head, error);

	ASSERT((s == NULL) == (error[0] != '\0'));
	if (s == NULL)
		return;
	ASSERT(head.len < code.len && library_name_is_valid(slice_of_string(head.name)));
	libset_append_function(
	    &functions, &(struct function){SLICE_LITERAL("f"), SLICE_LITERAL(""), 0});
	libset_append_script(&libraries, head.name, s, buffer_bytes(&functions));
	check_libset(buffer_bytes(&libraries), true);
	buffer_fini(&functions);
	buffer_fini(&libraries);
	script_release(&s);
}

static void
restore(struct slice bytes)
{
	struct buffer payload = {0}, code = {0};
	struct slice rest;

	buffer_append(&payload, bytes);
	library_dump_end(&payload);
	rest = buffer_bytes(&payload);
	ASSERT(library_restore_begin(&rest) && rest.len == bytes.len);
	while (rest.len > 0 && library_restore(&rest, &code) == NULL)
		load(buffer_bytes(&code));
	buffer_fini(&payload);
	buffer_fini(&code);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice bytes = slice_of(size > 0 ? (const char *)data : "", size);

	load(bytes);
	restore(bytes);
	check_libset(bytes, false);
	return 0;
}
