/* ringctl/commands/problems.c: see problems.h. */
#include "ringctl/commands/problems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/health/problems.h"

struct facts *
facts_from(const struct topology *t, json_t *stats)
{
	struct facts *f = allocated(facts_new(t, (uint64_t)time(NULL)));
	const char *name;
	json_t *value;

	json_object_foreach(stats, name, value)
	{
		facts_take(f, slice_of_string(name), slice_of_string(string_in(stats, name)));
	}
	return f;
}

void
status_add_problems(json_t *status, const struct topology *t, json_t *stats)
{
	struct facts *f = facts_from(t, stats);
	char *text = NULL;
	size_t len = 0;
	struct json j = {allocated(open_memstream(&text, &len)), false};

	json_open(&j, NULL, '{');
	problems_write_json(&j, f);
	json_close(&j, '}');
	(void)fclose(j.out);
	(void)json_object_update_new(status, allocated(json_loadb(text, len, 0, NULL)));
	free(text);
	free(f);
}

bool
status_is_failing(json_t *status)
{
	return find_by(json_object_get(status, "problems"), "severity", SLICE_LITERAL("failing")) !=
	    NULL;
}
