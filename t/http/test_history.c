/* t/http/test_history.c: hours in the life of a cluster, on a virtual clock. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/http/history/history.h"

static struct history *history;
static struct history_survey survey;
static char *text;

static struct history_node *const a = &survey.nodes[0], *const b = &survey.nodes[1];

static void
add_node(const char *name)
{
	struct history_node *node = &survey.nodes[survey.count++];

	*node = (struct history_node){.id = (uint64_t)name[0],
	    .weight = 1,
	    .is_up = true,
	    .is_eligible = true,
	    .reported = UINT32_MAX};
	(void)snprintf(node->name, sizeof(node->name), "%s", name);
	node->stats[HISTORY_uptime] = 1000;
	node->stats[HISTORY_bytes] = 100;
	node->stats[HISTORY_voters] = node->stats[HISTORY_voters_heard] = 3;
}

static void
set_up(void)
{
	history = history_new();
	survey = (struct history_survey){.steady_ms = 2000, .wall_ms = 1000000000};
	add_node("a");
	add_node("b");
	a->is_self = true;
	history_observe(history, &survey);
}

static void
tear_down(void)
{
	history_free(&history);
	free(text);
}

TestSuite(history, .init = set_up, .fini = tear_down);

/* Each node has 10 hits per second. */
static void
pass(unsigned seconds)
{
	survey.steady_ms += seconds * INT64_C(1000);
	survey.wall_ms += seconds * INT64_C(1000);
	for (unsigned i = 0; i < survey.count; i++) {
		survey.nodes[i].stats[HISTORY_uptime] += seconds;
		survey.nodes[i].stats[HISTORY_get_hits] += UINT64_C(10) * seconds;
	}
	history_observe(history, &survey);
}

static const char *
written(void)
{
	size_t len;
	struct json j = {0};

	free(text);
	j.out = open_memstream(&text, &len);
	history_write(history, survey.wall_ms, true, &j);
	cr_assert_eq(fclose(j.out), 0);
	return text;
}

/* Returns a series as "20 - 20", with a dash for a gap. */
static const char *
series(const char *name)
{
	static char list[16384];
	char member[32], *end = list;
	const char *p;

	(void)snprintf(member, sizeof(member), "\"%s\":[", name);
	p = strstr(written(), member) + strlen(member);
	for (*end = '\0'; *p != ']'; p += *p == ',') {
		const size_t room = sizeof(list) - (size_t)(end - list);

		end += *p == 'n' ? snprintf(end, room, " -")
				 : snprintf(end, room, " %.0f", strtod(p, NULL));
		p += strcspn(p, ",]");
	}
	return list + (end > list);
}

/* Returns the events as "start:a down:b". */
static const char *
events(void)
{
	static char list[32768];
	char *end = list;

	*end = '\0';
	for (const char *p = written(); (p = strstr(p, "\"kind\":\"")) != NULL;) {
		const char *kind = p + strlen("\"kind\":\"");

		p = strstr(p, "\"node\":\"") + strlen("\"node\":\"");
		end += snprintf(end, sizeof(list) - (size_t)(end - list), " %.*s:%.*s",
		    (int)strcspn(kind, "\""), kind, (int)strcspn(p, "\""), p);
	}
	return list + (end > list);
}

static unsigned
words(const char *list)
{
	unsigned count = *list != '\0';

	for (; *list != '\0'; list++)
		count += *list == ' ';
	return count;
}

Test(history, keeps_one_hour)
{
	for (unsigned i = 0; i < 720; i++)
		pass(5);
	cr_assert_eq(words(series("hits")), 720);
	cr_assert_str_eq(events(), "start:a");
	for (unsigned i = 0; i < 2 * 720; i++)
		pass(5);
	cr_assert_eq(words(series("hits")), 721);
	cr_assert_null(strchr(series("hits"), '-'));
	cr_assert_eq(strtol(series("time"), NULL, 10), survey.wall_ms / 1000 - 3600);
	cr_assert_str_eq(events(), "");
}

Test(history, early_surveys_share_a_point)
{
	b->stats[HISTORY_lag_us] = 700;
	pass(2);
	cr_assert_not(history_is_due(history, survey.steady_ms + 1000));
	b->stats[HISTORY_lag_us] = 3;
	pass(3);
	pass(5);
	cr_assert_str_eq(series("hits"), "20 20");
	cr_assert_str_eq(series("bytes"), "200 200");
	cr_assert_str_eq(series("lag_us"), "700 3");
	cr_assert_str_eq(series("p99_ns"), "- -");
}

Test(history, failover_and_failback)
{
	pass(5);
	b->is_up = b->is_eligible = false;
	pass(5);
	pass(5);
	b->is_up = true;
	b->stats[HISTORY_uptime] = b->stats[HISTORY_get_hits] = 0;
	pass(5);
	b->is_eligible = true;
	pass(5);
	cr_assert_str_eq(series("hits"), "20 - 10 - 20");
	cr_assert_str_eq(series("nodes_down"), "0 1 1 0 0");
	cr_assert_str_eq(events(), "start:a down:b failover:b restart:b failback:b");
}

Test(history, failover_between_two_surveys)
{
	a->stats[HISTORY_failovers]++;
	a->stats[HISTORY_failover_node] = b->id;
	pass(5);
	cr_assert_str_eq(events(), "start:a failover:b failback:b");
}

Test(history, partition_is_no_restart_and_no_spike)
{
	b->is_up = false;
	a->stats[HISTORY_voters_heard] = 1;
	pass(5);
	b->is_up = true;
	b->stats[HISTORY_get_hits] += 1000000;
	a->stats[HISTORY_voters_heard] = 2;
	pass(5);
	pass(5);
	cr_assert_str_eq(series("hits"), "- - 20");
	cr_assert_str_eq(events(), "start:a quorum_lost:a down:b quorum_regained:a up:b");
}

Test(history, restart_with_higher_counters)
{
	b->stats[HISTORY_uptime] = 0;
	b->stats[HISTORY_get_hits] += 1000000;
	pass(5);
	cr_assert_str_eq(series("hits"), "-");
	b->is_up = false;
	for (unsigned i = 0; i < 10; i++)
		pass(5);
	b->is_up = true;
	b->stats[HISTORY_uptime] = 20;
	pass(5);
	cr_assert_str_eq(events(), "start:a restart:b down:b restart:b");
}

Test(history, errors_show_through_a_reset_and_a_failover)
{
	a->stats[HISTORY_failed_requests] = b->stats[HISTORY_failed_requests] = 50;
	b->stats[HISTORY_refused_writes] = 15;
	pass(5);
	a->stats[HISTORY_failed_requests] = 0;
	pass(5);
	b->is_up = false;
	a->stats[HISTORY_failed_requests] = 35;
	pass(5);
	cr_assert_str_eq(series("errors"), "20 0 7");
	cr_assert_str_eq(series("refused_writes"), "3 0 0");
}

Test(history, reset_is_a_gap)
{
	pass(5);
	pass(5);
	a->stats[HISTORY_get_hits] = 0;
	pass(5);
	pass(5);
	cr_assert_str_eq(series("hits"), "20 20 - 20");
	cr_assert_str_eq(series("bytes"), "200 200 200 200");
	cr_assert_str_eq(events(), "start:a reset:a");
}

Test(history, pause_is_a_gap)
{
	pass(5);
	pass(60);
	pass(5);
	cr_assert_str_eq(series("hits"), "20 - 20");
	cr_assert_str_eq(series("bytes"), "200 - 200");
}

Test(history, clock_steps_are_gaps)
{
	pass(5);
	survey.wall_ms += 100000;
	pass(5);
	pass(5);
	cr_assert_str_eq(series("time"), "1000005 1000110 1000115");
	survey.wall_ms -= 500000000;
	pass(5);
	pass(5);
	cr_assert_str_eq(series("time"), "500005 500110 500115 500120 500125");
	cr_assert_str_eq(series("hits"), "20 - 20 - 20");
	cr_assert_str_eq(events(), "start:a clock_step: clock_step:");
}

Test(history, membership)
{
	add_node("c");
	survey.nodes[2].is_eligible = false;
	pass(5);
	survey.nodes[2].is_eligible = true;
	survey.nodes[2].weight = 2;
	b->is_eligible = false;
	pass(5);
	*b = survey.nodes[--survey.count];
	pass(5);
	cr_assert_str_eq(events(), "start:a join:c drain:b serve:c weight:c leave:b");
	cr_assert_str_eq(series("nodes"), "3 3 2");
}

Test(history, repeated_events_merge)
{
	for (unsigned i = 0; i < 7; i++) {
		a->stats[HISTORY_cmd_flush]++;
		b->stats[HISTORY_cmd_flush]++;
		b->stats[HISTORY_lost_items] += 7;
		pass(5);
	}
	cr_assert_str_eq(events(), "start:a loss:b flush: loss:b flush:");
	cr_assert_not_null(strstr(written(), "\"amount\":42}"));
}

Test(history, too_many_events)
{
	for (unsigned i = 1; i < HISTORY_EVENTS; i++)
		history_note(history, HISTORY_SETTING, "a", "", 0);
	cr_assert_not_null(strstr(written(), "\"events_dropped\":false"));
	history_note(history, HISTORY_SETTING, "a", "", 0);
	cr_assert_not_null(strstr(written(), "\"events_dropped\":true"));
	cr_assert_eq(words(events()), HISTORY_EVENTS);
}

Test(history, a_flood_displaces_only_its_own_kind)
{
	history_note(history, HISTORY_FAILOVER, "b", "", 0);
	for (unsigned i = 0; i < HISTORY_EVENTS + 10; i++)
		history_note(history, HISTORY_SETTING, "a", "", 0);
	cr_assert_not_null(strstr(events(), "start:a failover:b setting:a"));
}

static void
report(struct history_node *node, enum action_kind kind, uint64_t serial, uint64_t age_ms)
{
	const struct action_record action = {
	    .kind = kind, .serial = serial, .id = serial, .age_ms = age_ms, .count = 1};

	node->stats[HISTORY_last_action] = serial;
	history_report(history, node->id, &action, survey.steady_ms);
}

Test(history, an_action_of_several_nodes_appears_once_each_time)
{
	for (unsigned round = 0; round < 2; round++) {
		pass(5);
		for (struct history_node *node = a; node <= b; node++) {
			report(node, ACTION_PAUSE, 1, 300);
			report(node, ACTION_UNPAUSE, 2, 200);
			report(node, ACTION_PAUSE, 3, 100);
		}
		cr_assert_str_eq(events(), "start:a pause: unpause: pause:");
		cr_assert_not(history_lacks_actions(history, &survey));
	}
}

Test(history, a_late_report_replaces_the_derived_flush)
{
	a->stats[HISTORY_cmd_flush]++;
	pass(5);
	cr_assert_str_eq(events(), "start:a flush:");
	pass(60);
	report(b, ACTION_FLUSH, 1, 61000);
	cr_assert_str_eq(events(), "start:a flush:b");
}

Test(history, serials_can_fall_with_a_restart)
{
	report(b, ACTION_RESTORE, 900, 0);
	b->stats[HISTORY_last_action] = 7;
	cr_assert(history_lacks_actions(history, &survey));
	pass(5);
	report(b, ACTION_BACKUP, 7, 0);
	cr_assert_str_eq(events(), "start:a restore:b backup:b");
}

Test(history, older_releases_lack_statistics)
{
	b->reported &= ~(UINT32_C(1) << HISTORY_latency_p99_10s);
	b->stats[HISTORY_latency_p99_10s] = 999;
	a->stats[HISTORY_latency_p99_10s] = 50;
	pass(5);
	cr_assert_str_eq(series("p99_ns"), "50");
	cr_assert_str_eq(series("hits"), "20");
}

Test(history, large_clusters_are_asked_less_often)
{
	for (unsigned nodes = 1; nodes <= TOPOLOGY_NODES_MAX; nodes++)
		cr_assert_lt((nodes - 1) * INT64_C(1000), 2 * history_step_ms(nodes));
}
