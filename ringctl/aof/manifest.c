/* ringctl/aof/manifest.c: see manifest.h. */
#include "ringctl/aof/manifest.h"

#include "base/number.h"
#include "proto/resp/parse.h"
#include "proto/resp/table.h"

#define LINE_BYTES_MAX 2048u

struct parser {
	struct manifest *m;
	bool has_base, has_increment;
	uint64_t sequence; /* of the last incremental file */
};

struct listing {
	struct slice name, sequence, type;
};

/* The words of a line are those of an inline command. They are decoded into TEXT. */
static const char *
split(struct slice line, char text[LINE_BYTES_MAX], struct listing *l)
{
	const struct resp_limits limits = {.command_max = LINE_BYTES_MAX};
	char whole[LINE_BYTES_MAX] = "";
	const struct slice bytes = slice_of(whole, line.len + 1);
	struct command command = {0};
	struct parse_error error;
	struct resp_reader reader;

	if (line.len >= LINE_BYTES_MAX)
		return "the line is too long";
	memcpy(whole, line.ptr, line.len);
	whole[line.len] = '\n';
	if (!resp_is_inline(bytes) ||
	    resp_parse(bytes, &limits, NULL, &command, &error) != PARSE_COMMAND)
		return "the line has an unclosed quote, or is no list of words";
	if (command.resp.argc % 2 != 0)
		return "expected pairs of words, such as: file NAME seq 1 type i";
	reader = resp_reader_of(bytes, text);
	for (uint32_t i = 0; i < command.resp.argc; i += 2) {
		const struct slice word = resp_read(&reader);
		struct slice ignored, *value = &ignored;

		if (resp_word_is(word, "file"))
			value = &l->name;
		else if (resp_word_is(word, "seq"))
			value = &l->sequence;
		else if (resp_word_is(word, "type"))
			value = &l->type;
		*value = resp_read(&reader);
	}
	return NULL;
}

static const char *
add(struct parser *p, struct slice name, bool is_base)
{
	struct manifest *m = p->m;
	char *copy;

	for (unsigned i = 0; i < m->count; i++)
		if (slice_is(name, m->names[i]))
			return "the file is listed twice";
	if (m->count == MANIFEST_FILES_MAX)
		return "more than 1000 files are listed";
	if ((copy = strndup(name.ptr, name.len)) == NULL)
		return "out of memory";
	if (is_base)
		memmove(m->names + 1, m->names, m->count * sizeof(m->names[0]));
	m->names[is_base ? 0 : m->count] = copy;
	m->count++;
	return NULL;
}

static const char *
parse_line(struct parser *p, struct slice line)
{
	char text[LINE_BYTES_MAX];
	struct listing l = {0};
	const char *why = split(line, text, &l);
	uint64_t sequence;

	if (why != NULL)
		return why;
	if (l.name.len == 0 || !number_parse_u64(l.sequence, &sequence))
		return "expected a name and a number, such as: file NAME seq 1 type i";
	if (memchr(l.name.ptr, '/', l.name.len) != NULL ||
	    memchr(l.name.ptr, 0, l.name.len) != NULL)
		return "the name must be that of a file in the same directory";
	if (resp_word_is(l.type, "h"))
		return NULL;
	if (resp_word_is(l.type, "b")) {
		why = p->has_base ? "there is a second base file" : add(p, l.name, true);
		p->has_base = true;
		return why;
	}
	if (!resp_word_is(l.type, "i"))
		return "the type must be b, i or h";
	if (p->has_increment && sequence <= p->sequence)
		return "the incremental files are not in the order of their numbers";
	p->has_increment = true;
	p->sequence = sequence;
	return add(p, l.name, false);
}

const char *
manifest_parse(struct manifest *m, struct slice text)
{
	struct parser p = {.m = m};

	*m = (struct manifest){0};
	(void)slice_take_prefix(&text, "\xef\xbb\xbf");
	while (text.len > 0) {
		struct slice line = slice_take_until(&text, '\n');
		const char *why;

		m->line++;
		while (line.len > 0 && byte_is_space(line.ptr[0]))
			slice_advance(&line, 1);
		if (line.len > 0 && line.ptr[0] != '#' && (why = parse_line(&p, line)) != NULL)
			return why;
	}
	m->line = 0;
	return m->count > 0 ? NULL : "the manifest lists no files";
}

void
manifest_fini(struct manifest *m)
{
	while (m->count > 0)
		free(m->names[--m->count]);
}
