/* server/stats/setting_changes.c: see setting_changes.h. */
#include "server/stats/setting_changes.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/lock.h"
#include "server/core/actions.h"
#include "server/core/load_gate.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"
#include "slab/quota/quota_table.h"

#define SHOWN_MAX 32u /* bytes of a value */

static struct lock lock = LOCK_INITIALIZER(SEEN_SETTINGS);
static char *seen[SETTING_COUNT]; /* NULL before the first comparison; never freed */

/* Whether VALUE is a number or a single word. */
static bool
is_plain(struct slice value)
{
	for (size_t i = 0; i < value.len; i++)
		if (!isalnum((unsigned char)value.ptr[i]) && value.ptr[i] != '-')
			return false;
	return value.len > 0 && value.len <= SHOWN_MAX;
}

void
setting_change_describe(char text[SETTING_CHANGE_MAX], struct slice from, struct slice to)
{
	text[0] = '\0';
	if (is_plain(from) && is_plain(to))
		(void)snprintf(text, SETTING_CHANGE_MAX, ": %.*s -> %.*s", (int)from.len, from.ptr,
		    (int)to.len, to.ptr);
}

static void
compare(unsigned id, const char *value, struct slice user)
{
	char values[SETTING_CHANGE_MAX], detail[ACTION_TEXT_MAX];

	lock_assert_held(&lock);
	if (seen[id] != NULL) {
		if (strcmp(seen[id], value) == 0)
			return;
		setting_change_describe(values, slice_of_string(seen[id]), slice_of_string(value));
		(void)snprintf(detail, sizeof(detail), "%s%s", settings_row(id)->name, values);
		actions_note(&(struct action){
		    .kind = ACTION_SETTING, .user = user, .detail = slice_of_string(detail)});
	}
	free(seen[id]);
	seen[id] = strdup(value);
}

/* All nodes have the same pools, so each history compares those itself. */
void
setting_changes_note(const struct server *server, struct slice user)
{
	char buffer[QUOTA_TABLE_TEXT_SIZE];

	/* The settings are not final yet, and commands can change only a password. */
	if (load_gate_is_closed(server))
		return;
	lock_take(&lock);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->name != NULL && !settings_is_action(id) && id != SETTING_pool)
			compare(id, stats_spell_option(server, id, buffer), user);
	lock_release(&lock);
}
