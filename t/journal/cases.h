/* t/journal/cases.h: one rig for each test, with keys whose values have 1,000 bytes. */
#ifndef T_JOURNAL_CASES_H
#define T_JOURNAL_CASES_H

#include "t/journal/rig.h"

static struct rig rig;

static inline void
begin(void)
{
	rig_init(&rig, 1);
}

static inline void
end(void)
{
	rig_fini(&rig);
}

static inline void
set(unsigned key, uint32_t id)
{
	rig_set(&rig, key, (struct rig_item){.id = id, .size = 1000});
}

static inline uint32_t
id_of(unsigned key)
{
	return rig_get(&rig, key).id;
}

/* Sets the keys from FIRST up to END while the journal keeps up. */
static inline void
fill(unsigned first, unsigned end, uint32_t id)
{
	for (unsigned key = first; key < end; key++) {
		set(key, id);
		rig_run(&rig);
	}
	rig_sync(&rig);
}

static inline unsigned
count(unsigned first, unsigned end, uint32_t id)
{
	unsigned n = 0;

	for (unsigned key = first; key < end; key++)
		n += id_of(key) == id;
	return n;
}

static inline void
pass(unsigned seconds)
{
	while (seconds-- > 0) {
		rig_pass(&rig, SECOND_US);
		if (rig.store != NULL)
			rig_run(&rig);
	}
}

static inline void
crash(void)
{
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
}

static inline enum journal_state
state(void)
{
	return rig_stats(&rig).state;
}

#endif
