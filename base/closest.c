/* base/closest.c: see closest.h. */
#include "base/closest.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

/* Only this many characters of a name are compared. */
#define COMPARED_MAX 64u

/* Only this many files of a directory are considered. */
#define FILES_MAX 10000u

static int
fold(char c)
{
	if (c == '_')
		return '-';
	return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static size_t
common_prefix(const char *a, const char *b)
{
	size_t n = 0;

	while (a[n] != '\0' && fold(a[n]) == fold(b[n]))
		n++;
	return n;
}

bool
closest_same_name(const char *a, const char *b)
{
	const size_t n = common_prefix(a, b);

	return a[n] == '\0' && b[n] == '\0';
}

static unsigned
least(unsigned a, unsigned b)
{
	return a < b ? a : b;
}

static unsigned
edit_distance(const char *a, const char *b)
{
	const size_t n = strnlen(a, COMPARED_MAX), m = strnlen(b, COMPARED_MAX);
	unsigned d[COMPARED_MAX + 1][COMPARED_MAX + 1] = {{0}};

	for (unsigned i = 0; i <= COMPARED_MAX; i++)
		d[i][0] = d[0][i] = i;
	for (size_t i = 1; i <= n; i++) {
		for (size_t j = 1; j <= m; j++) {
			d[i][j] = least(least(d[i - 1][j], d[i][j - 1]) + 1,
			    d[i - 1][j - 1] + (fold(a[i - 1]) != fold(b[j - 1])));
			if (i > 1 && j > 1 && fold(a[i - 1]) == fold(b[j - 2]) &&
			    fold(a[i - 2]) == fold(b[j - 1]))
				d[i][j] = least(d[i][j], d[i - 2][j - 2] + 1);
		}
	}
	return d[n][m];
}

void
closest_init(struct closest *c, const char *word)
{
	*c = (struct closest){.word = word, .distance = UINT_MAX};
}

void
closest_offer(struct closest *c, const char *name)
{
	const size_t shared = common_prefix(c->word, name);
	unsigned distance = edit_distance(c->word, name);

	/* An abbreviation is near, however much it leaves out. */
	if (shared >= 3 && c->word[shared] == '\0')
		distance = least(distance, 2);
	if (distance >= c->distance)
		return;
	c->distance = distance;
	(void)snprintf(c->name, sizeof(c->name), "%s", name);
}

bool
closest_is_near(const struct closest *c)
{
	return c->distance <= (strlen(c->word) > 4 ? 2u : 1u);
}

bool
closest_file(struct closest *c, const char *path)
{
	const char *slash = strrchr(path, '/'), *base = slash != NULL ? slash + 1 : path;
	const struct dirent *entry;
	char directory[PATH_MAX];
	DIR *dir;

	closest_init(c, base);
	(void)snprintf(directory, sizeof(directory), "%.*s.", (int)(base - path), path);
	dir = opendir(directory);
	if (dir == NULL)
		return false;
	for (unsigned i = 0; i < FILES_MAX && (entry = readdir(dir)) != NULL; i++)
		if (entry->d_name[0] != '.' && strcmp(entry->d_name, base) != 0)
			closest_offer(c, entry->d_name);
	(void)closedir(dir);
	return closest_is_near(c);
}
