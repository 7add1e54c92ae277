/* t/membership/test_delayed_flush.c: the journal's last note has a delayed flush that is due. A start
 * carries it out, unless the journal shows that it was complete before the crash. */
#include <criterion/criterion.h>

#include "server/core/server.h"
#include "server/link/cluster.h"
#include "server/membership/restart/saved.h"
#include "server/settings/settings.h"
#include "t/journal/rig.h"

#define ORDER 7u

/* DONE is the flush that the journal shows as complete, or 0. */
static bool
keeps_last_write(uint64_t done)
{
	static struct settings settings;
	static struct server server;
	static struct cluster cl;
	static struct rig rig;
	bool keeps;

	rig_init(&rig, 1);
	rig_start(&rig);
	if (done != 0)
		journal_flush_done(rig.journal, done);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .size = 10});
	rig_sync(&rig);
	rig_restart(&rig, RIG_KILL);

	server = (struct server){.store = rig.store, .journal = rig.journal, .settings = &settings};
	cl.server = &server;
	flush_plan_init(&cl.flush);
	saved_resume_flush(&cl, &(struct saved){.flush = {.order = ORDER, .due = 1}}, true);
	keeps = rig_get(&rig, 0).id != 0;
	flush_plan_fini(&cl.flush);
	rig_fini(&rig);
	return keeps;
}

Test(delayed_flush, is_not_repeated_once_it_is_complete)
{
	cr_assert(keeps_last_write(ORDER));
}

Test(delayed_flush, is_carried_out_otherwise)
{
	cr_assert_not(keeps_last_write(0));
	cr_assert_not(keeps_last_write(ORDER - 1));
	cr_assert_not(keeps_last_write(ORDER + 1));
}
