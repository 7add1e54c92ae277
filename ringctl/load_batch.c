/* ringctl/load_batch.c: see load_batch.h. */
#include "ringctl/load_batch.h"

#include <stdio.h>

/* ---------------------------------------------------------------- batches */

size_t
load_batch_count(const struct load_batch *b)
{
	return b->entries.len / sizeof(struct load_entry);
}

struct load_entry
load_batch_entry(const struct load_batch *b, size_t i)
{
	struct load_entry entry;

	memcpy(&entry, b->entries.data + i * sizeof(entry), sizeof(entry));
	return entry;
}

void
load_batch_add(struct load_batch *b, const char *command, struct load_entry entry)
{
	buffer_put(&b->commands, command, entry.len);
	buffer_put(&b->entries, &entry, sizeof(entry));
}

void
load_batch_clear(struct load_batch *b)
{
	buffer_reset(&b->commands, 4 * BATCH_BYTES_MAX);
	b->entries.len = 0;
}

void
load_batch_fini(struct load_batch *b)
{
	buffer_fini(&b->commands);
	buffer_fini(&b->entries);
}

/* ---------------------------------------------------------------- commands */

static char *
put_key(char *p, struct slice key)
{
	static const char hex[] = "0123456789ABCDEF";

	for (size_t i = 0; i < key.len; i++) {
		const unsigned char byte = (unsigned char)key.ptr[i];

		if (byte > ' ' && byte != '%') {
			*p++ = (char)byte;
		} else {
			*p++ = '%';
			*p++ = hex[byte >> 4];
			*p++ = hex[byte & 15];
		}
	}
	return p;
}

static char *
put_number(char *p, uint64_t number)
{
	*p++ = ' ';
	return number_format_u64(p, number);
}

static char *
put_slice(char *p, struct slice bytes)
{
	return bytes.len > 0 ? mempcpy(p, bytes.ptr, bytes.len) : p;
}

/* Appends the command for LEN bytes of the value from OFFSET on, and returns its length. */
static size_t
add_command(
    struct load_batch *b, const struct writer_item *item, size_t offset, size_t len, bool replaces)
{
	char *begin = buffer_reserve(&b->commands, COMMAND_LINE_MAX + len + 2);
	char *p = put_key(put_slice(begin, SLICE_LITERAL("restore ")), item->key);

	p = put_number(p, item->flags);
	p = put_number(p, item->expires < INT32_MAX ? item->expires : INT32_MAX);
	p = put_number(p, len);
	if (item->base64)
		p = put_slice(p, SLICE_LITERAL(" b"));
	if (item->ms != 0)
		p = number_format_u64(
		    put_slice(p, SLICE_LITERAL(" p")), item->expires * 1000 + item->ms - 1);
	if (item->is_structure && offset + len < item->value.len) /* all leads have one length */
		p += snprintf(p, NUMBER_U64_MAX_LEN + 5, " o%013zu m", offset);
	else if (item->is_structure)
		p = number_format_u64(put_slice(p, SLICE_LITERAL(" o")), offset);
	if (item->receipt != NULL && offset + len == item->value.len)
		p = put_slice(p, SLICE_LITERAL(" c"));
	if (replaces)
		p = put_slice(p, SLICE_LITERAL(" r"));
	p = put_slice(p, SLICE_LITERAL("\r\n"));
	if (len > 0)
		p = mempcpy(p, item->value.ptr + offset, len);
	p = put_slice(p, SLICE_LITERAL("\r\n"));
	b->commands.len += (size_t)(p - begin);
	return (size_t)(p - begin);
}

void
load_batch_add_item(
    struct load_batch *b, const struct writer_item *item, uint32_t point, bool replaces)
{
	struct load_entry entry = {.point = point, .replaces = replaces, .receipt = item->receipt};
	size_t offset = 0;

	for (; item->is_structure && item->value.len - offset > PIECE_BYTES;
	     offset += PIECE_BYTES) {
		entry.lead_len = (uint32_t)add_command(b, item, offset, PIECE_BYTES, replaces);
		entry.len += entry.lead_len;
		entry.leads++;
	}
	entry.len += add_command(b, item, offset, item->value.len - offset, replaces);
	entry.flag_len = item->receipt != NULL || replaces;
	entry.after_flag = item->value.len - offset + 4;
	buffer_put(&b->entries, &entry, sizeof(entry));
}

/* `md` would take a binary key only up to 186 bytes. */
void
load_batch_add_removal(struct load_batch *b, struct slice key, uint32_t point, uint64_t number)
{
	char command[COMMAND_LINE_MAX];
	char *p = put_key(put_slice(command, SLICE_LITERAL("restore ")), key);
	char *flag = put_slice(p, SLICE_LITERAL(" 0 0 0 d"));
	struct load_entry entry = {.point = point, .is_removal = true, .after_flag = 4};

	p = number != 0 ? number_format_u64(put_slice(flag, SLICE_LITERAL(" C")), number) : flag;
	entry.flag_len = (uint8_t)(p - flag);
	entry.len = (size_t)(put_slice(p, SLICE_LITERAL("\r\n\r\n")) - command);
	load_batch_add(b, command, entry);
}

void
load_batch_blank_flags(struct load_batch *b)
{
	char *end = b->commands.data;

	for (size_t i = 0; i < load_batch_count(b); i++) {
		const struct load_entry entry = load_batch_entry(b, i);

		for (size_t lead = 1; entry.replaces && lead <= entry.leads; lead++)
			end[lead * entry.lead_len - PIECE_BYTES - strlen("r\r\n\r\n")] = ' ';
		end += entry.len;
		memset(end - entry.after_flag - entry.flag_len, ' ', entry.flag_len);
	}
}
