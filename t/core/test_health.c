/* t/core/test_health.c: what the log says when the health of a node changes. */
#include "server/core/health.h"

#include <stdio.h>
#include <unistd.h>

#include "base/log.h"
#include "server/core/server.h"
#include "t/lib/unit.h"

static void
ignore(const struct health_report *report, bool first_ready)
{
	(void)report;
	(void)first_ready;
}

/* Starts a node that passes through the state FIRST before it has its items. Returns its log. */
static const char *
log_of_start(const struct health_report *first)
{
	static char text[512];
	struct server server = {0};
	FILE *log = tmpfile();
	int saved = dup(STDERR_FILENO);

	assert_non_null(log);
	log_init("node", LOG_LEVEL_WARN, false);
	(void)dup2(fileno(log), STDERR_FILENO);
	health_start(&server, ignore);
	health_set_cluster(&server, first);
	health_set_cluster(&server, &(struct health_report){HEALTH_OK, ""});
	health_has_items(&server);
	(void)dup2(saved, STDERR_FILENO);
	(void)close(saved);
	rewind(log);
	text[fread(text, 1, sizeof(text) - 1, log)] = '\0';
	(void)fclose(log);
	return text;
}

static void
a_fault_during_the_start_gets_an_all_clear(void **state)
{
	(void)state;
	assert_string_equal(log_of_start(&(struct health_report){HEALTH_NO_LEASE, "no lease"}),
	    "node: warning: this node is not ready: no lease\n"
	    "node: warning: this node is ready again\n");
}

static void
a_clean_start_is_silent(void **state)
{
	(void)state;
	assert_string_equal(log_of_start(&(struct health_report){HEALTH_OK, ""}), "");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_fault_during_the_start_gets_an_all_clear),
	    cmocka_unit_test(a_clean_start_is_silent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
