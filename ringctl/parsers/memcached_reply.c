/* ringctl/parsers/memcached_reply.c: see memcached_reply.h. */
#include "ringctl/parsers/memcached_reply.h"

#include "base/number.h"
#include "ringctl/parsers/decode.h"

/* Takes the next word off LINE; it is empty at the end. Releases differ in their extra spaces. */
static struct slice
take_word(struct slice *line)
{
	while (slice_take_prefix(line, " "))
		;
	return slice_take_until(line, ' ');
}

/* Releases add fields, so unknown ones are ignored. */
static bool
parse_key_line(struct slice line, char buffer[IMPORT_KEY_MAX], struct listed_key *key)
{
	int64_t expires = -2;

	*key = (struct listed_key){0};
	if (!decode_percent(slice_take_until(&line, ' '), buffer, IMPORT_KEY_MAX, &key->key))
		return false;
	for (struct slice word = take_word(&line); word.len > 0; word = take_word(&line)) {
		if (slice_take_prefix(&word, "exp=")) {
			if (!number_parse_i64(word, &expires))
				return false;
		} else if (slice_take_prefix(&word, "cas=") && !number_parse_u64(word, &key->cas)) {
			return false;
		}
	}
	key->expires = expires > 0 ? (uint64_t)expires : 0;
	return key->key.len > 0 && expires >= -1 && expires < (int64_t)1 << 40;
}

enum dump_line
dump_line_parse(struct slice line, char buffer[IMPORT_KEY_MAX], struct listed_key *key)
{
	static const struct {
		const char *prefix;
		enum dump_line kind;
	} replies[] = {
	    {"NOTSTARTED", DUMP_END},
	    {"BUSY", DUMP_BUSY},
	    {"ERROR locked", DUMP_BUSY},
	    {"BADCLASS", DUMP_NO_HASH},
	    {"ERROR metadump not allowed", DUMP_DISABLED},
	    {"CLIENT_ERROR lru crawler disabled", DUMP_DISABLED},
	};

	if (slice_take_prefix(&line, "key="))
		return parse_key_line(line, buffer, key) ? DUMP_KEY : DUMP_INVALID;
	for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++)
		if (slice_has_prefix(line, replies[i].prefix))
			return replies[i].kind;
	return slice_is(line, "END") ? DUMP_END : slice_is(line, "OK") ? DUMP_OK : DUMP_INVALID;
}

static enum value_line
classify_error(struct slice code)
{
	return slice_is(code, "CLIENT_ERROR") || slice_is(code, "SERVER_ERROR") ? VALUE_REFUSED
										: VALUE_INVALID;
}

static bool
take_size(struct slice *line, struct value_head *head)
{
	head->has_value = true;
	return number_parse_u32(take_word(line), &head->size) && head->size <= IMPORT_VALUE_MAX;
}

static bool
parse_meta_flags(struct slice line, struct value_head *head)
{
	bool has_flags = false, has_ttl = false, has_cas = false;

	for (struct slice word = take_word(&line); word.len > 0; word = take_word(&line)) {
		head->stale |= slice_is(word, "X");
		head->won |= slice_is(word, "W");
		head->taken |= slice_is(word, "Z");
		if (slice_take_prefix(&word, "f"))
			has_flags = number_parse_u32(word, &head->flags);
		else if (slice_take_prefix(&word, "t"))
			has_ttl = number_parse_i64(word, &head->ttl);
		else if (slice_take_prefix(&word, "c"))
			has_cas = number_parse_u64(word, &head->cas);
	}
	/* If the item expires during the command, memcached's unsigned subtraction wraps. */
	if (head->ttl > INT32_MAX || head->ttl < -1)
		head->ttl = 0;
	return has_flags && has_ttl && has_cas;
}

enum value_line
meta_head_parse(struct slice line, struct value_head *head)
{
	const struct slice code = take_word(&line);

	*head = (struct value_head){0};
	if (slice_is(code, "EN"))
		return VALUE_MISS;
	if (slice_is(code, "VA"))
		return take_size(&line, head) && parse_meta_flags(line, head) ? VALUE_HIT
									      : VALUE_INVALID;
	/* Before 1.6.10, HD was spelled OK. */
	if (slice_is(code, "HD") || slice_is(code, "OK"))
		return parse_meta_flags(line, head) ? VALUE_HIT : VALUE_INVALID;
	return classify_error(code);
}

enum value_line
classic_head_parse(struct slice line, struct value_head *head)
{
	const struct slice code = take_word(&line);

	*head = (struct value_head){0};
	if (slice_is(code, "END"))
		return VALUE_MISS;
	if (!slice_is(code, "VALUE"))
		return classify_error(code);
	head->key = take_word(&line);
	return number_parse_u32(take_word(&line), &head->flags) && take_size(&line, head) &&
		number_parse_u64(take_word(&line), &head->cas)
	    ? VALUE_HIT
	    : VALUE_INVALID;
}

bool
version_lacks_dump(struct slice version)
{
	uint32_t minor, patch;

	version = take_word(&version);
	if (!slice_take_prefix(&version, "1.") ||
	    !number_parse_u32(slice_take_until(&version, '.'), &minor))
		return false;
	return minor < 5 || (minor == 5 && number_parse_u32(version, &patch) && patch < 4);
}
