/* server/settings/notify_flags.c: see notify_flags.h. */
#include "server/settings/notify_flags.h"

#include "server/settings/settings.h"

static const char letters[] = NOTIFY_LETTERS;

bool
notify_flags_parse(struct slice text, uint32_t *flags)
{
	uint32_t found = 0;

	for (size_t i = 0; i < text.len; i++) {
		const char *letter = memchr(letters, text.ptr[i], sizeof(letters) - 1);

		if (letter == NULL && text.ptr[i] != 'A')
			return false;
		found |= letter != NULL ? 1u << (letter - letters) : NOTIFY_CLASS_ALL;
	}
	*flags = found;
	return true;
}

uint32_t
notify_flags_of(const struct settings *s)
{
	const char *option = s->notify_keyspace_events;
	uint32_t flags = 0;

	return option != NULL && notify_flags_parse(slice_of_string(option), &flags) ? flags : 0;
}

struct slice
notify_flags_text(uint32_t flags, char out[NOTIFY_TEXT_MAX])
{
	char *p = out;

	if ((flags & NOTIFY_CLASS_ALL) == NOTIFY_CLASS_ALL) {
		*p++ = 'A';
		/* Redis does not show "n" beside "A", although "A" does not include it. */
		flags &= ~(uint32_t)(NOTIFY_CLASS_ALL | NOTIFY_CLASS_NEW);
	}
	for (size_t i = 0; i < sizeof(letters) - 1; i++)
		if (flags & (1u << i))
			*p++ = letters[i];
	*p = '\0';
	return slice_of(out, (size_t)(p - out));
}
