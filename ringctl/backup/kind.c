/* ringctl/backup/kind.c: see kind.h. */
#include "ringctl/backup/kind.h"

#include <stdio.h>

#include "ringctl/progress.h"

static const struct {
	const char *name, *text;
} kinds[BACKUP_KINDS] = {
    [BACKUP_NO_MOMENT] = {"none",
	"not a point in time: keys could change while they were read; --consistent prevents that"},
    [BACKUP_PRIMARY_MOMENTS] = {"per-primary",
	"a point in time for each primary, but not across primaries; that needs --consistent"},
    [BACKUP_ONE_MOMENT] = {"point-in-time", "a point in time: all items are of one moment"},
    [BACKUP_MIXED_RELEASES] = {"mixed-releases",
	"possibly not a point in time: each primary's items are of one moment, but a transaction "
	"through a release before 0.5.0 can be partial"},
};

enum backup_kind
backup_kind_of(struct walk_moments moments)
{
	if (moments.fixed < moments.primaries)
		return BACKUP_NO_MOMENT;
	if (moments.has_old_peer) {
		progress_note(
		    "warning: a node, sidecar or following region runs a release before 0.5.0. "
		    "A transaction with a command such as FLUSHDB can be partial if it was sent there");
		return BACKUP_MIXED_RELEASES;
	}
	return moments.primaries > 1 ? BACKUP_PRIMARY_MOMENTS : BACKUP_ONE_MOMENT;
}

void
backup_kind_report(json_t *result, enum backup_kind kind)
{
	ASSERT(kind < BACKUP_KINDS);
	(void)json_object_set_new(result, "consistency", json_string(kinds[kind].name));
}

void
backup_kind_print(json_t *result)
{
	const char *name = json_string_value(json_object_get(result, "consistency"));
	const long long paused = number_in(result, "paused_ms");
	char count[HUMAN_MAX];

	for (unsigned kind = 0; name != NULL && kind < BACKUP_KINDS; kind++) {
		if (strcmp(name, kinds[kind].name) != 0)
			continue;
		if (paused > 0)
			(void)printf("%s; writes were paused for %s ms\n", kinds[kind].text,
			    human_count(count, (uint64_t)paused));
		else
			(void)puts(kinds[kind].text);
	}
}
