/* server/main/override_rules.h: which settings may have a cluster-wide value, how people write such
 * values, and what results from them and a node's own options. Any thread. WHY has
 * SETTINGS_ERROR_MAX bytes. */
#ifndef SERVER_MAIN_OVERRIDE_RULES_H
#define SERVER_MAIN_OVERRIDE_RULES_H

#include "server/pools/overrides.h"
#include "server/settings/settings.h"

/* Returns why ID cannot have a cluster-wide value, and what to do instead; NULL if it can. */
const char *override_refusal(enum setting_id id);

/* Whether ID is a flag with which the owner of a machine restricts all clients, admins included.
 * Its field is false if it does. */
bool override_is_guard(enum setting_id id);

/* Returns the setting with this name of ours or of Redis, or SETTING_COUNT. */
enum setting_id override_find(const char *name);

/* Marks the settings that WORDS specify by name, by Redis' name or with a pattern; all of them if
 * there are no words. */
bool override_select(struct slice words, bool selected[SETTING_COUNT], char *why);

/* Turns WORDS into a change (overrides.h) with the server's own names and spellings. A name that
 * this release does not know can only be removed, if TABLE has it. */
bool override_parse(struct slice words, const struct overrides *table,
    char change[OVERRIDE_CHANGE_SIZE], char *why);

/* The settings that a node would start with. */
struct effective {
	struct settings settings;
	bool is_overridden[SETTING_COUNT];
	char *problem[SETTING_COUNT]; /* why the cluster-wide value is ignored, or NULL */
};

/* Lays TABLE over OWN, which are valid options before settings_check(), and leaves out the values
 * that this node cannot use. False if memory is out. E needs effective_fini() in either case. */
bool effective_init(struct effective *e, const struct settings *own, const struct overrides *table);
void effective_fini(struct effective *e);

#endif
