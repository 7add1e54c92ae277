/* t/base/test_config_file.c: the syntax of configuration files, their includes and their limits. */
#include <criterion/criterion.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/closest.h"
#include "base/config_file.h"

static char directory[] = P_tmpdir "/config[file].XXXXXX";
static char seen[1 << 16], error[CONFIG_ERROR_MAX];

static void
enter_directory(void)
{
	cr_assert(mkdtemp(directory) != NULL && chdir(directory) == 0);
}

static int
remove_one(const char *path, const struct stat *info, int type, struct FTW *walk)
{
	(void)info, (void)type, (void)walk;
	return remove(path);
}

static void
remove_directory(void)
{
	(void)nftw(directory, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(config_file, .init = enter_directory, .fini = remove_directory);

static void
append(const char *path, const char *text, unsigned times)
{
	FILE *f = fopen(path, "a");

	cr_assert_not_null(f);
	for (unsigned i = 0; i < times; i++)
		cr_assert_geq(fputs(text, f), 0);
	cr_assert_eq(fclose(f), 0);
}

/* Adds the line to SEEN as "LINE:name<value> " or "LINE:<word><word> ". */
static bool
record(void *context, struct config_line *line, struct config_place place, char *problem)
{
	FILE *out = context;

	(void)fprintf(out, "%u:%s", place.line, line->name != NULL ? line->name : "");
	if (line->value != NULL)
		(void)fprintf(out, "<%s>", line->value);
	for (int i = 1; i < line->argc; i++)
		(void)fprintf(out, "<%s>", line->argv[i]);
	(void)fputc(' ', out);
	(void)snprintf(problem, CONFIG_PROBLEM_MAX, "refused");
	return line->name == NULL || strcmp(line->name, "bad") != 0;
}

/* Returns the lines of the file at PATH, or the error. */
static const char *
read_path(const char *path)
{
	FILE *out = fmemopen(seen, sizeof(seen), "w");
	bool good;

	seen[0] = '\0';
	good = config_file_read(path, record, out, error);
	(void)fclose(out);
	return good ? seen : error;
}

static const char *
read_text(const char *text)
{
	(void)unlink("main");
	append("main", text, 1);
	return read_path("main");
}

Test(config_file, spellings_of_one_line)
{
	static const char *const forms[] = {"a b c", "a=b c\n", "  a\t=\tb c \r\n", "a: b c",
	    "a \"b c\"", "a = 'b c'# comment", "a b c # it's a comment", "\ufeffa b c",
	    "a\u00a0\u201cb c\u201d"};

	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
		cr_expect_str_eq(read_text(forms[i]), "1:a<b c> ", "%s gave %s", forms[i], seen);
}

Test(config_file, values_keep_their_characters)
{
	cr_expect_str_eq(read_text("a x#y\nb \" # \"\nc \\#\nd o'neill\ne ::1\nf \"\"\ng\nh# no"),
	    "1:a<x#y> 2:b< # > 3:c<#> 4:d<o'neill> 5:e<::1> 6:f<> 7:g 8:h ");
	cr_expect_str_eq(read_text("a \"x\", 'y'"), "1:a<x, y> ");
}

Test(config_file, command_line_words)
{
	cr_expect_str_eq(read_text("-m 64#no\n-D \\# -s 'a b' --x=\"\" # no"),
	    "1:<-m><64> 2:<-D><#><-s><a b><--x=> ");
}

Test(config_file, mixed_line_ends_hide_nothing)
{
	cr_expect_str_eq(read_text("# comment\ra\r\r; comment\nb\r\nc"), "2:a 5:b 6:c ");
}

Test(config_file, errors_name_the_line)
{
	cr_expect_str_eq(read_text("\n\nbad"), "main:3: refused");
	cr_expect_str_eq(read_text("a\nb 'c"), "main:2: the closing quote is missing");
	cr_expect_str_eq(read_text("-s \"c"), "main:1: the closing quote is missing");
	cr_expect_str_eq(read_text("include"), "main:1: include requires a file name");
	cr_expect_str_eq(read_text("include mian"),
	    "main:1: cannot read mian: No such file or directory; did you mean \"main\"?");
}

Test(config_file, includes_are_relative_and_sorted)
{
	char path[64];

	cr_assert_eq(mkdir("d", 0700), 0);
	append("d/2.conf", "two", 1);
	append("d/1.conf", "one\ninclude other", 1);
	append("d/other", "other", 1);
	append("main", "INCLUDE d/*.conf\ninclude d/*.none\nlast", 1);
	(void)snprintf(path, sizeof(path), "%s/main", directory);
	cr_assert_eq(chdir("/"), 0);
	cr_expect_str_eq(read_path(path), "1:one 1:other 1:two 3:last ");
}

Test(config_file, bad_includes)
{
	append("other", "\ninclude ./main", 1);
	cr_expect_str_eq(
	    read_text("include other"), "other:2: include loop: ./main is already being read");
	cr_assert_eq(mkfifo("pipe", 0600), 0);
	cr_expect_str_eq(
	    read_text("include pipe"), "main:1: cannot include pipe: it is not a regular file");
	cr_expect_not_null(strstr(read_text("include none/*.conf"), "main:1: cannot read none/"));
}

Test(config_file, limits)
{
	char name[16], line[32];

	append("full", "#23456\r\n", CONFIG_BYTES_MAX / 8);
	cr_expect_str_eq(read_path("full"), "");
	cr_expect_not_null(strstr(read_text("include full"), "main:1: full is too large"));
	append("options", "a\n", CONFIG_OPTIONS_MAX + 1);
	cr_expect_not_null(strstr(read_path("options"), "options:4097: "));
	append("empty", "", 1);
	append("files", "include empty\n", CONFIG_FILES_MAX);
	cr_expect_str_eq(
	    read_path("files"), "files:256: the configuration has more than 256 files");
	for (unsigned i = 0; i <= CONFIG_DEPTH_MAX; i++) {
		(void)snprintf(name, sizeof(name), "%u", i);
		(void)snprintf(line, sizeof(line), "include %u", i + 1);
		append(name, line, 1);
	}
	cr_expect_str_eq(read_path("0"), "15:1: includes are nested deeper than 16 files");
}

Test(closest, finds_typing_errors_and_abbreviations)
{
	static const char *const cases[][2] = {{"prot", "port"}, {"MEMORY_LIMT", "memory-limit"},
	    {"memory", "memory-limit"}, {"thread", "threads"}, {"nothing-like-it", NULL}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct closest c;

		closest_init(&c, cases[i][0]);
		closest_offer(&c, "memory-limit");
		closest_offer(&c, "port");
		closest_offer(&c, "threads");
		cr_expect_eq(closest_is_near(&c), cases[i][1] != NULL, "%s", cases[i][0]);
		if (cases[i][1] != NULL)
			cr_expect_str_eq(c.name, cases[i][1]);
	}
}
