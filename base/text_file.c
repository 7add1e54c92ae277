/* base/text_file.c: see text_file.h. */
#include "base/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

/* The byte-order mark in UTF-8. */
#define MARK "\xEF\xBB\xBF"

/* ---------------------------------------------------------------- UTF-16 */

struct utf16 {
	struct slice rest;
	bool big_endian;
	bool ascii; /* an ASCII character was among those that were read */
};

static uint32_t
unit_next(struct utf16 *in)
{
	const unsigned char *p = (const unsigned char *)in->rest.ptr;
	uint32_t unit = in->big_endian ? (uint32_t)p[0] << 8 | p[1] : (uint32_t)p[1] << 8 | p[0];

	slice_advance(&in->rest, 2);
	in->ascii |= unit < 0x80;
	return unit;
}

/* The next character, of one unit or two. False where it is none. */
static bool
character_next(struct utf16 *in, uint32_t *character)
{
	uint32_t high = unit_next(in), low;

	*character = high;
	if (high < 0xD800 || high > 0xDFFF)
		return true;
	if (high > 0xDBFF || in->rest.len == 0)
		return false;
	low = unit_next(in);
	*character = 0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00);
	return low >= 0xDC00 && low <= 0xDFFF;
}

/* Writes C to P, which has 4 bytes, and returns the end. */
static char *
utf8_put(char *p, uint32_t c)
{
	if (c < 0x80) {
		*p++ = (char)c;
		return p;
	}
	if (c < 0x800) {
		*p++ = (char)(0xC0 | c >> 6);
	} else {
		if (c < 0x10000) {
			*p++ = (char)(0xE0 | c >> 12);
		} else {
			*p++ = (char)(0xF0 | c >> 18);
			*p++ = (char)(0x80 | (c >> 12 & 0x3F));
		}
		*p++ = (char)(0x80 | (c >> 6 & 0x3F));
	}
	*p++ = (char)(0x80 | (c & 0x3F));
	return p;
}

/* Random bytes may begin like UTF-16, too. What has a character that is none, or not one of ASCII, is taken for such bytes. */
static bool
utf16_decode(struct utf16 in, char *out, size_t *len)
{
	char *p = out;
	uint32_t c;

	while (in.rest.len > 0) {
		if (!character_next(&in, &c))
			return false;
		p = utf8_put(p, c);
	}
	*len = (size_t)(p - out);
	return in.ascii;
}

/* Puts UTF-8 in the place of a text that is UTF-16. */
static int
convert(struct text_file *f)
{
	const unsigned char *p = (const unsigned char *)f->text.ptr;
	size_t n = f->text.len, len, room;
	char *out;

	if (n < 2 || n % 2 != 0 ||
	    !((p[0] == 0xFF && p[1] == 0xFE) || (p[0] == 0xFE && p[1] == 0xFF)))
		return 0;
	room = n / 2 * 3; /* a unit becomes 3 bytes at most */
	out = malloc(room);
	if (out == NULL)
		return ENOMEM;
	if (!utf16_decode(
		(struct utf16){slice_of(f->text.ptr + 2, n - 2), p[0] == 0xFE, false}, out, &len)) {
		free(out);
		return 0;
	}
	text_file_fini(f);
	f->bytes = out;
	f->size = room;
	f->text = slice_of(out, len);
	return 0;
}

/* ---------------------------------------------------------------- the file */

/* One byte more than LIMIT tells that the file is too long. */
static int
read_all(struct text_file *f, int fd, size_t limit)
{
	ssize_t n;

	if (fstat(fd, &f->stat) != 0)
		return errno;
	f->size = limit + 1;
	f->bytes = malloc(f->size);
	if (f->bytes == NULL)
		return ENOMEM;
	f->text = slice_of(f->bytes, 0);
	while (f->text.len < f->size) {
		n = read(fd, f->bytes + f->text.len, f->size - f->text.len);
		if (n == 0)
			return 0;
		if (n > 0)
			f->text.len += (size_t)n;
		else if (errno != EINTR)
			return errno;
	}
	return EFBIG;
}

static void
begin_lines(struct text_file *f)
{
	(void)slice_take_prefix(&f->text, MARK);
	f->rest = f->text;
	f->line_end =
	    f->text.len > 0 && memchr(f->text.ptr, '\n', f->text.len) == NULL ? '\r' : '\n';
}

void
text_file_init_text(struct text_file *f, struct slice text)
{
	*f = (struct text_file){.text = text};
	begin_lines(f);
}

int
text_file_init_fd(struct text_file *f, int fd, size_t limit)
{
	int error;

	memset(f, 0, sizeof(*f));
	error = read_all(f, fd, limit);
	if (error == 0)
		error = convert(f);
	if (error == 0)
		begin_lines(f);
	return error;
}

int
text_file_init(struct text_file *f, const char *path, size_t limit)
{
	int fd, error;

	memset(f, 0, sizeof(*f));
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno;
	error = text_file_init_fd(f, fd, limit);
	(void)close(fd);
	return error;
}

void
text_file_fini(struct text_file *f)
{
	if (f->bytes != NULL)
		explicit_bzero(f->bytes, f->size);
	free(f->bytes);
	f->bytes = NULL;
	f->text = f->rest = slice_of(NULL, 0);
}

/* ---------------------------------------------------------------- lines */

static bool
is_blank(char ch)
{
	return ch == ' ' || ch == '\t' || ch == '\r' || ch == '\n';
}

struct slice
text_trimmed(struct slice s)
{
	while (s.len > 0 && is_blank(s.ptr[s.len - 1]))
		s.len--;
	while (s.len > 0 && is_blank(s.ptr[0]))
		slice_advance(&s, 1);
	return s;
}

/* Files that were joined have a mark in front of a later line, too. */
bool
text_file_line(struct text_file *f, struct slice *line)
{
	while (f->rest.len > 0) {
		const char *end = memchr(f->rest.ptr, f->line_end, f->rest.len);

		*line =
		    slice_of(f->rest.ptr, end != NULL ? (size_t)(end - f->rest.ptr) : f->rest.len);
		slice_advance(&f->rest, line->len + (end != NULL));
		f->line++;
		(void)slice_take_prefix(line, MARK);
		while (line->len > 0 && line->ptr[line->len - 1] == '\r')
			line->len--;
		if (text_trimmed(*line).len > 0)
			return true;
	}
	return false;
}
