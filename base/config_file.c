/* base/config_file.c: see config_file.h. The files that are being read form a stack, with the
 * innermost include on top. */
#include "base/config_file.h"

#include <errno.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/closest.h"
#include "base/text_file.h"

#define WILDCARDS "*?["

struct open_file {
	struct text_file file;
	const char *path;
	struct slice rest;    /* what follows a lone CR in the line that FILE gave last */
	unsigned extra_lines; /* lone CRs so far */

	/* The files of the current include line, and how many of them have been opened. */
	glob_t includes;
	size_t included;
};

struct reader {
	struct open_file stack[CONFIG_DEPTH_MAX];
	unsigned depth, files;
	size_t bytes;
	config_text_visitor *visit;
	void *context;
	char problem[CONFIG_PROBLEM_MAX];
};

static bool __attribute__((format(printf, 2, 3))) refuse(char *problem, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(problem, CONFIG_PROBLEM_MAX, format, arguments);
	va_end(arguments);
	return false;
}

bool
config_file_unreadable(const char *path, int errnum, char *problem)
{
	struct closest similar;

	if (errnum == ENOENT && closest_file(&similar, path))
		return refuse(problem, "cannot read %.300s: %s; did you mean \"%s\"?", path,
		    strerror(errnum), similar.name);
	return refuse(problem, "cannot read %.300s: %s", path, strerror(errnum));
}

char *
config_file_resolve(const char *file, const char *path)
{
	const char *slash = strrchr(file, '/');
	const int len = path[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - file);
	char *resolved;

	return asprintf(&resolved, "%.*s%s", len, file, path) >= 0 ? resolved : NULL;
}

/* ---------------------------------------------------------------- the stack */

static struct config_place
place_of(const struct open_file *f)
{
	return (struct config_place){f->path, f->file.line + f->extra_lines};
}

/* People turn a file off with a link to /dev/null, or by mounting that over it. */
static bool
is_null_device(const char *path)
{
	struct stat info, null;

	return stat(path, &info) == 0 && S_ISCHR(info.st_mode) && stat("/dev/null", &null) == 0 &&
	    info.st_rdev == null.st_rdev;
}

static bool
may_include(struct reader *r, const char *path)
{
	struct stat info;

	if (stat(path, &info) != 0)
		return config_file_unreadable(path, errno, r->problem);
	if (!S_ISREG(info.st_mode))
		return refuse(r->problem, "cannot include %.300s: it is not a regular file%s", path,
		    S_ISDIR(info.st_mode) ? "; add /*.conf to include a directory" : "");
	for (unsigned i = 0; i < r->depth; i++)
		if (r->stack[i].file.stat.st_dev == info.st_dev &&
		    r->stack[i].file.stat.st_ino == info.st_ino)
			return refuse(
			    r->problem, "include loop: %.300s is already being read", path);
	if (r->depth == CONFIG_DEPTH_MAX)
		return refuse(
		    r->problem, "includes are nested deeper than %u files", CONFIG_DEPTH_MAX);
	if (r->files == CONFIG_FILES_MAX)
		return refuse(
		    r->problem, "the configuration has more than %u files", CONFIG_FILES_MAX);
	return true;
}

/* PATH must live until the file is popped. */
static bool
push(struct reader *r, const char *path)
{
	struct open_file *f = &r->stack[r->depth];
	int errnum;

	*f = (struct open_file){.path = path};
	errnum = text_file_init(&f->file, path, CONFIG_BYTES_MAX - r->bytes);
	if (errnum == 0) {
		r->bytes += f->file.text.len;
		r->bytes = r->bytes < CONFIG_BYTES_MAX ? r->bytes : CONFIG_BYTES_MAX;
		r->files++;
		r->depth++;
		return true;
	}
	text_file_fini(&f->file);
	if (errnum != EFBIG)
		return config_file_unreadable(path, errnum, r->problem);
	return refuse(r->problem,
	    "%.300s is too large: the limit is %u MiB, including all included files", path,
	    CONFIG_BYTES_MAX >> 20);
}

static void
forget_includes(struct open_file *f)
{
	if (f->includes.gl_pathv != NULL)
		globfree(&f->includes);
	f->includes = (glob_t){0};
	f->included = 0;
}

static void
pop(struct reader *r)
{
	struct open_file *f = &r->stack[--r->depth];

	forget_includes(f);
	text_file_fini(&f->file);
}

/* ---------------------------------------------------------------- include */

/* Returns the pattern for glob() in which only the last part of PATH has wildcards. */
static char *
pattern_of(const char *path)
{
	const char *slash = strrchr(path, '/');
	char *pattern = malloc(2 * strlen(path) + 1), *out = pattern;

	if (pattern == NULL)
		return NULL;
	for (const char *p = path; *p != '\0'; p++) {
		if (*p == '\\' || (slash != NULL && p < slash && strchr(WILDCARDS, *p) != NULL))
			*out++ = '\\';
		*out++ = *p;
	}
	*out = '\0';
	return pattern;
}

static bool
list_includes(struct reader *r, struct open_file *f, const char *path)
{
	const char *slash = strrchr(path, '/');
	char *pattern = pattern_of(path);
	int result = pattern != NULL ? glob(pattern, GLOB_ERR, NULL, &f->includes) : GLOB_NOSPACE;
	const int errnum = errno;
	struct stat info;

	free(pattern);
	if (result == 0)
		return true;
	if (result != GLOB_NOMATCH)
		return config_file_unreadable(path, errnum, r->problem);
	if (strpbrk(slash != NULL ? slash : path, WILDCARDS) != NULL)
		return true;
	return config_file_unreadable(path, stat(path, &info) != 0 ? errno : ENOENT, r->problem);
}

/* ---------------------------------------------------------------- lines */

/* A lone CR ends a line even in a file that also has LFs. Otherwise a comment could swallow the
 * options that an editor shows on the following lines. */
static bool
next_line(struct open_file *f, struct slice *line)
{
	if (f->rest.len > 0)
		f->extra_lines++;
	else if (!text_file_line(&f->file, &f->rest))
		return false;
	*line = slice_take_until(&f->rest, '\r');
	return true;
}

static bool
take_line(struct reader *r, struct open_file *f, struct slice line)
{
	char *text, *include = NULL;
	bool good;

	if (memchr(line.ptr, '\0', line.len) != NULL)
		return refuse(r->problem,
		    "the line contains a NUL byte; save the file as UTF-8, or as UTF-16 with a byte-order mark");
	text = strndup(line.ptr, line.len);
	if (text == NULL)
		return refuse(r->problem, "out of memory");
	good = r->visit(r->context, text, place_of(f), &include, r->problem);
	if (good && include != NULL) {
		forget_includes(f);
		good = list_includes(r, f, include);
	}
	free(include);
	explicit_bzero(text, line.len);
	free(text);
	return good;
}

static bool
step(struct reader *r)
{
	struct open_file *f = &r->stack[r->depth - 1];
	struct slice line;

	if (f->included < f->includes.gl_pathc) {
		const char *path = f->includes.gl_pathv[f->included++];

		return is_null_device(path) || (may_include(r, path) && push(r, path));
	}
	if (next_line(f, &line))
		return take_line(r, f, line);
	pop(r);
	return true;
}

static bool
read_stack(struct reader *r, char *error)
{
	bool good = true;

	while (good && r->depth > 0)
		good = step(r);
	if (!good) {
		const struct config_place place = place_of(&r->stack[r->depth - 1]);

		(void)snprintf(
		    error, CONFIG_ERROR_MAX, "%.400s:%u: %s", place.path, place.line, r->problem);
	}
	while (r->depth > 0)
		pop(r);
	return good;
}

bool
config_file_read_text(const char *path, config_text_visitor *visit, void *context, char *error)
{
	struct reader r = {.visit = visit, .context = context};

	if (push(&r, path))
		return read_stack(&r, error);
	(void)snprintf(error, CONFIG_ERROR_MAX, "%s", r.problem);
	return false;
}

bool
config_file_read_memory(
    const char *name, struct slice text, config_text_visitor *visit, void *context, char *error)
{
	struct reader r = {.stack[0].path = name, .depth = 1, .visit = visit, .context = context};

	text_file_init_text(&r.stack[0].file, text);
	return read_stack(&r, error);
}

/* ---------------------------------------------------------------- the syntax of config_line.h */

struct option_reader {
	config_visitor *visit;
	void *context;
	unsigned options;
};

static bool
take_option(void *context, char *text, struct config_place place, char **include, char *problem)
{
	struct option_reader *r = context;
	struct config_line line;
	const char *wrong = config_line_parse(&line, text);

	if (wrong != NULL)
		return refuse(problem, "%s", wrong);
	if (line.name == NULL && line.argc == 0)
		return true;
	if (++r->options > CONFIG_OPTIONS_MAX)
		return refuse(
		    problem, "the configuration has more than %u options", CONFIG_OPTIONS_MAX);
	if (line.name == NULL || !closest_same_name(line.name, "include"))
		return r->visit(r->context, &line, place, problem);
	if (line.value == NULL || line.value[0] == '\0')
		return refuse(problem, "include requires a file name");
	*include = config_file_resolve(place.path, line.value);
	return *include != NULL || refuse(problem, "out of memory");
}

bool
config_file_read(const char *path, config_visitor *visit, void *context, char *error)
{
	struct option_reader r = {visit, context, 0};

	return config_file_read_text(path, take_option, &r, error);
}
