/* ringctl/export/release.c: see release.h. */
#include "ringctl/export/release.h"

#include <strings.h>

#include "base/number.h"
#include "base/text_file.h"

#define PART_MAX 99u

unsigned
release_number(struct slice version)
{
	uint32_t major, minor = 0;

	if (!number_parse_u32(slice_take_until(&version, '.'), &major) ||
	    (version.len > 0 && !number_parse_u32(slice_take_until(&version, '.'), &minor)))
		return 0;
	return RELEASE(major < PART_MAX ? major : PART_MAX, minor < PART_MAX ? minor : PART_MAX);
}

static bool
take_name(struct slice *text, const char *name)
{
	const size_t len = strlen(name);

	if (text->len < len || strncasecmp(text->ptr, name, len) != 0)
		return false;
	slice_advance(text, len);
	return true;
}

bool
release_parse(struct slice text, struct release *r)
{
	text = text_trimmed(text);
	r->is_valkey = take_name(&text, "valkey");
	if (!r->is_valkey && !take_name(&text, "redis"))
		return false;
	if (text.len > 1 && strchr("-_ :", text.ptr[0]) != NULL)
		slice_advance(&text, 1);
	r->number = text.len == 0 ? RELEASE(PART_MAX, 0) : release_number(text);
	return r->number >= RELEASE(r->is_valkey ? 7u : 5u, 0);
}

enum rdb_version
release_rdb_version(struct release r)
{
	if (r.is_valkey)
		return r.number >= RELEASE(9, 0) ? RDB_VALKEY_9 : RDB_REDIS_7_2;
	if (r.number >= RELEASE(7, 2))
		return r.number >= RELEASE(7, 4) ? RDB_REDIS_7_4 : RDB_REDIS_7_2;
	return r.number >= RELEASE(7, 0) || r.number == 0 ? RDB_REDIS_7_0 : RDB_REDIS_5;
}

const char *
release_loaders(enum rdb_version version)
{
	switch (version) {
	case RDB_REDIS_5:
		return "Redis 5 or later, and Valkey";
	case RDB_REDIS_7_0:
		return "Redis 7.0 or later, and Valkey";
	case RDB_REDIS_7_2:
		return "Redis 7.2 or later, and Valkey";
	case RDB_REDIS_7_4:
		return "Redis 7.4 or later";
	default:
		return "Valkey 9 or later";
	}
}
