/* server/push/shared.c: see shared.h. */
#include <inttypes.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/push/impl.h"

static bool
apply(struct push *push, enum shared_name name, uint64_t value) REQUIRES(push->setting_lock)
{
	const uint32_t word = (uint32_t)value;
	char text[NOTIFY_TEXT_MAX];

	if (name >= SHARED_TUNABLE)
		return tune(push->server, (enum tunable)(name - SHARED_TUNABLE), value);
	if (name == SHARED_STREAM_BLOCK) {
		store_relaxed(&push->server->stream_block, word);
	} else if (word != notify_flags(push->server)) {
		log_notice(
		    "notify-keyspace-events is now \"%s\"", notify_flags_text(word, text).ptr);
		notify_apply(push, word);
	}
	return true;
}

static void
remember(struct push *push, enum shared_name name, const struct shared_setting *setting)
    REQUIRES(push->setting_lock)
{
	push->settings[name] = *setting;
	bump_relaxed(&push->setting_changes, 1);
}

struct shared_setting
shared_setting(struct server *server, enum shared_name name)
{
	struct push *push = server->push;
	struct shared_setting setting;

	lock_take(&push->setting_lock);
	setting = push->settings[name];
	lock_release(&push->setting_lock);
	return setting;
}

uint64_t
shared_setting_changes(const struct server *server)
{
	return load_relaxed(&server->push->setting_changes);
}

/* The wall clock orders changes that have not heard of each other. */
bool
shared_setting_change(
    struct server *server, enum shared_name name, uint64_t value, uint64_t node_id)
{
	struct shared_setting setting = {value, clock_read_ns(CLOCK_REALTIME) / 1000, node_id};
	struct push *push = server->push;
	bool is_applied;

	lock_take(&push->setting_lock);
	setting.stamp =
	    MAX(setting.stamp, MAX(push->settings[name].stamp, push->superseded[name]) + 1);
	if ((is_applied = apply(push, name, value)))
		remember(push, name, &setting);
	lock_release(&push->setting_lock);
	return is_applied;
}

uint64_t
shared_setting_latest(struct server *server)
{
	uint64_t latest = 0;

	for (enum shared_name name = 0; name < SHARED_NAMES; name++) {
		const uint64_t stamp = shared_setting(server, name).stamp;

		latest = MAX(latest, stamp);
	}
	return latest;
}

/* The value is remembered without a stamp, as an option is, so peers do not take it over. */
bool
shared_setting_supersede(
    struct server *server, enum shared_name name, const uint64_t *value, uint64_t stamp)
{
	struct push *push = server->push;
	bool is_applied = true;

	lock_take(&push->setting_lock);
	push->superseded[name] = MAX(push->superseded[name], stamp);
	if (value != NULL && push->settings[name].stamp <= stamp) {
		is_applied = apply(push, name, *value);
		remember(push, name, &(struct shared_setting){.value = *value});
	}
	lock_release(&push->setting_lock);
	return is_applied;
}

void
shared_setting_learn(
    struct server *server, enum shared_name name, const struct shared_setting *setting)
{
	struct push *push = server->push;
	struct shared_setting own;

	lock_take(&push->setting_lock);
	own = push->settings[name];
	if (setting->stamp > push->superseded[name] &&
	    (setting->stamp > own.stamp ||
		(setting->stamp == own.stamp && setting->node_id > own.node_id))) {
		if (!apply(push, name, setting->value))
			log_warn("cannot follow another node's CONFIG SET %s %" PRIu64
				 "; keeping the current value",
			    tune_name((enum tunable)(name - SHARED_TUNABLE)), setting->value);
		remember(push, name, setting);
	}
	lock_release(&push->setting_lock);
}
