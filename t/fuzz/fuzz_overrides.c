/* t/fuzz/fuzz_overrides.c: any bytes as the words of `settings set`, as a table of cluster-wide settings
 * and as its file. No table keeps a server from starting, or changes a setting that is refused. */
#include "base/assert.h"
#include "server/main/override_rules.h"
#include "server/pools/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
start_with(const struct overrides *table)
{
	struct overrides again;
	struct effective e;
	struct settings own;

	ASSERT(overrides_parse(&again, overrides_text(table)));
	settings_init(&own);
	ASSERT(effective_init(&e, &own, table));
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		ASSERT(override_refusal(id) == NULL || !e.settings.given[id]);
	effective_fini(&e);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice bytes = slice_of((const char *)data, size);
	char change[OVERRIDE_CHANGE_SIZE], why[SETTINGS_ERROR_MAX];
	struct pools_settings s = {0};
	bool selected[SETTING_COUNT];

	(void)override_select(bytes, selected, why);
	if (override_parse(bytes, &s.table, change, why)) {
		ASSERT(overrides_change(&s.table, slice_of_string(change), 1, false));
		start_with(&s.table);
	}
	if (overrides_change(&s.table, bytes, 2, false) || overrides_parse(&s.table, bytes) ||
	    pools_settings_decode(&s, bytes))
		start_with(&s.table);
	return 0;
}
