/* ringctl/commands/findings.c: see findings.h.
 *
 * A finding has the members of a problem, and two more: "lines" maps the name of a node to the
 * sentences about it, and "remedies" lists those for all of its nodes. */
#include "ringctl/commands/findings.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "cluster/health/causes.h"
#include "ringctl/commands/commands.h"
#include "ringctl/table.h"

#define NODES_SHOWN 3u   /* in one finding, without --verbose */
#define LINE_WIDTH  100u /* a longer text is split between sentences, even in a pipe */
#define INDENT      2u

#define OF(cause)  (UINT64_C(1) << PROBLEM_##cause)
#define DOWN       (OF(PRIMARY_DOWN) | OF(NODE_DOWN))
#define INCOMPLETE (OF(DATA_INCOMPLETE) | OF(REPLICA_INCOMPLETE))

/* The values of a trouble's "kind". */
static const struct kind {
	const char *name;   /* labels the finding if no problem explains the trouble */
	uint64_t causes;    /* problems of the same node that explain it */
	bool is_news;       /* it says more than those problems do */
	const char *remedy; /* NULL: that of the cause NAME, or the trouble has its own */
} kinds[] = {
    {"node_down", DOWN, false, "Restart it, or restore the network to it"},
    {"partitioned", DOWN | OF(REJECTED) | OF(LINK_DOWN) | OF(RELAYED), true,
	"Check that all nodes have the same secret and that its peer port is open; the logs have details"},
    {"topology_differs", DOWN | OF(REJECTED), true,
	"If that lasts, give all nodes the same --peers and cluster options; the logs have details"},
    {"not_responding", 0, true, "Check its client port, and the login and TLS options of ringctl"},
    {"catching_up", OF(CATCHING_UP) | OF(STARTING) | OF(RECOVERING) | INCOMPLETE, false, NULL},
    {"lagging", OF(CATCHING_UP), true, "If that lasts, check the node's load and its network"},
    {"no_room", OF(REPLICA_INCOMPLETE), true, NULL},
    {"not_ready", 0, false, "The node's log has details"},
    {"link_relayed", OF(RELAYED), false, NULL},
    {"journal_behind", OF(DISK_FULL) | OF(DISK_FAILING) | OF(DISK_SLOW) | OF(JOURNAL_BEHIND), false,
	NULL},
    {"flash_failed", OF(FLASH_FAILED), false, NULL},
    {"replica_incomplete", INCOMPLETE, false, NULL},
    {"recovering", OF(RECOVERING) | OF(STARTING), false, NULL},
    {"durability_not_in_effect", OF(DURABILITY_OFF) | OF(STARTING), false, NULL},
    {"drained", OF(DRAINED) | OF(FAILBACK_DELAYED), false, "See ringctl failover --back"},
    {"region_behind", 0, true, NULL},
};

/* ---------------------------------------------------------------- merging */

static const char *
text_or_empty(json_t *object, const char *name)
{
	const char *text = text_in(object, name);

	return text != NULL ? text : "";
}

static const struct kind *
kind_of(json_t *trouble)
{
	size_t i = 0;

	while (strcmp(kinds[i].name, string_in(trouble, "kind")) != 0) {
		i++;
		ASSERT(i < sizeof(kinds) / sizeof(kinds[0]));
	}
	return &kinds[i];
}

static uint64_t
cause_named(const char *name)
{
	return causes_read(slice_of_string(name)) & ~OF(UNKNOWN);
}

/* NULL if NAME is no cause. */
static const struct cause_row *
row_named(const char *name)
{
	const uint64_t cause = cause_named(name);

	return cause != 0 ? cause_row((enum cause)__builtin_ctzll(cause)) : NULL;
}

static bool
contains(json_t *texts, const char *text)
{
	for (size_t i = 0; i < json_array_size(texts); i++)
		if (strcmp(json_string_value(json_array_get(texts, i)), text) == 0)
			return true;
	return false;
}

/* Returns the first finding with one of CAUSES at NODE, or at any node if that is NULL. The problems
 * of a standalone server list no nodes. */
static json_t *
find(json_t *findings, uint64_t causes, const char *node)
{
	json_t *one;
	size_t i;

	json_array_foreach(findings, i, one)
	{
		json_t *nodes = json_object_get(one, "nodes");

		if ((cause_named(string_in(one, "cause")) & causes) &&
		    (node == NULL || json_array_size(nodes) == 0 || contains(nodes, node)))
			return one;
	}
	return NULL;
}

static json_t *
add_finding(json_t *findings, json_t *finding)
{
	(void)json_object_update_new(finding, json_pack("{s:{}, s:[]}", "lines", "remedies"));
	(void)json_array_append_new(findings, finding);
	return finding;
}

static void
add_line(json_t *finding, const char *node, const char *text)
{
	json_t *lines = json_object_get(finding, "lines");

	if (json_object_get(lines, node) == NULL)
		(void)json_object_set_new(lines, node, json_array());
	(void)json_array_append_new(json_object_get(lines, node), json_of(slice_of_string(text)));
}

static void
add_remedy(json_t *finding, const char *text)
{
	json_t *remedies = json_object_get(finding, "remedies");
	char sentence[1024];

	(void)snprintf(sentence, sizeof(sentence), "%s", text);
	sentence[0] = (char)toupper((unsigned char)sentence[0]);
	if (!contains(remedies, sentence))
		(void)json_array_append_new(remedies, json_of(slice_of_string(sentence)));
}

/* A problem's detail is the effect of its cause, and then in parentheses what its first node reports.
 * Returns that report, which may be empty. */
static struct slice
report_in(json_t *finding)
{
	const struct cause_row *row = row_named(string_in(finding, "cause"));
	struct slice rest = slice_of_string(text_or_empty(finding, "detail"));

	if (row == NULL || !slice_take_prefix(&rest, row->effect) ||
	    !slice_take_prefix(&rest, " ("))
		return SLICE_LITERAL("");
	return slice_of(rest.ptr, rest.len - strlen(")"));
}

static bool
repeats_report(json_t *finding, const char *text)
{
	const struct slice report = report_in(finding);

	return report.len > 0 && memmem(text, strlen(text), report.ptr, report.len) != NULL;
}

/* Adds what the headline of FINDING does not say about TROUBLE. */
static void
add_evidence(json_t *finding, json_t *trouble, bool is_verbose)
{
	const char *node = string_in(trouble, "node"), *reason = text_or_empty(trouble, "reason");
	char course[256], text[1024];

	if (is_verbose || kind_of(trouble)->is_news) {
		health_tell(trouble, text, sizeof(text));
		add_line(finding, node, text);
		return;
	}
	if (repeats_report(finding, reason))
		reason = "";
	health_tell_course(trouble, course, sizeof(course));
	if (reason[0] == '\0' && course[0] == '\0')
		return;
	(void)snprintf(text, sizeof(text), "%s: %s%s", node, reason,
	    reason[0] != '\0' ? course : course + strspn(course, " :;"));
	add_line(finding, node, text);
}

/* Returns the finding for a trouble that no problem of its node explains. */
static json_t *
add_unexplained(json_t *findings, json_t *trouble, const char *label)
{
	json_t *finding = find_by(findings, "cause", slice_of_string(label));
	const struct cause_row *row = row_named(label);
	const struct cause_row *health = row_named(text_or_empty(trouble, "health"));
	const char *node = string_in(trouble, "node"), *advice = kind_of(trouble)->remedy;
	char text[1024];

	health_tell(trouble, text, sizeof(text));
	if (row != NULL && row->advice != NULL)
		advice = row->advice;
	if (finding != NULL) {
		add_line(finding, node, text);
		(void)json_array_append_new(json_object_get(finding, "nodes"), json_string(node));
	} else {
		finding = add_finding(findings,
		    json_pack("{s:s, s:s, s:[s], s:o, s:s?}", "cause", label, "severity", "warning",
			"nodes", node, "summary", json_of(slice_of_string(text)), "advice",
			advice));
	}
	/* The node that was asked may not reach this node, and so not know that its clients fail. */
	if (health != NULL && health->severity == SEVERITY_FAILING)
		(void)json_object_set_new(finding, "severity", json_string("failing"));
	return finding;
}

static void
take_trouble(json_t *findings, json_t *trouble, bool is_verbose)
{
	const struct kind *kind = kind_of(trouble);
	const char *health = text_or_empty(trouble, "health"), *remedy;
	uint64_t causes = kind->causes | cause_named(health);
	json_t *finding;

	/* These two health states have causes with other names. */
	if (strcmp(health, "incomplete") == 0 || strcmp(health, "no_lease") == 0)
		causes |= INCOMPLETE;
	finding = find(findings, causes, string_in(trouble, "node"));
	if (finding != NULL && json_object_get(finding, "detail") != NULL)
		add_evidence(finding, trouble, is_verbose);
	else
		finding = add_unexplained(
		    findings, trouble, row_named(health) != NULL ? health : kind->name);
	remedy = kind->remedy != NULL ? kind->remedy : text_in(trouble, "advice");
	if (kind->is_news && remedy != NULL)
		add_remedy(finding, remedy);
}

/* Returns false if ADVICE belongs to no finding. */
static bool
take_advice(json_t *findings, json_t *advice)
{
	const char *node = text_in(advice, "node"), *text = text_in(advice, "brief");
	json_t *finding = find(findings, (uint64_t)number_in(advice, "causes"), node);

	if (text == NULL)
		text = string_in(advice, "text");
	if (text[0] == '\0')
		return true;
	if (finding == NULL)
		return false;
	if (node != NULL)
		add_line(finding, node, text);
	else
		add_remedy(finding, text);
	/* This advice is more specific than the problem's own. */
	(void)json_object_del(finding, "advice");
	return true;
}

/* IS_OUTAGE: one remedy, at the first finding that it concerns, replaces those for single nodes. */
static void
add_own_remedy(json_t *finding, bool is_outage)
{
	const char *advice = text_or_empty(finding, "advice");
	const struct cause_row *row = row_named(string_in(finding, "cause"));
	const bool is_fixed = row == NULL || row->advice != NULL;

	if (advice[0] == '\0')
		return;
	if (is_fixed)
		add_remedy(finding, advice);
	else if (json_array_size(json_object_get(finding, "remedies")) > 0)
		return;
	else if (is_outage)
		add_remedy(finding, "First follow the advice above");
	else
		(void)json_array_append(
		    json_object_get(finding, "remedies"), json_object_get(finding, "advice"));
}

/* Removes the report from the detail if a line about the first node has it too. */
static void
shorten_detail(json_t *finding)
{
	const char *node = json_string_value(json_array_get(json_object_get(finding, "nodes"), 0));
	json_t *lines = json_object_get(json_object_get(finding, "lines"), node);
	const struct cause_row *row = row_named(string_in(finding, "cause"));

	for (size_t i = 0; row != NULL && i < json_array_size(lines); i++)
		if (repeats_report(finding, json_string_value(json_array_get(lines, i))))
			(void)json_object_set_new(finding, "detail", json_string(row->effect));
}

static const char *
verdict_of(json_t *findings)
{
	if (json_array_size(findings) == 0)
		return "healthy";
	return find_by(findings, "severity", SLICE_LITERAL("failing")) != NULL ? "failing"
									       : "warning";
}

void
status_add_findings(json_t *status, const struct options *o, json_t *advice)
{
	const bool is_verbose = option_text(o, OPTION_VERBOSE) != NULL;
	json_t *findings = json_array(), *notices = json_array(), *one;
	bool is_outage = false;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, one)
	{
		(void)add_finding(findings, allocated(json_deep_copy(one)));
	}
	json_array_foreach(json_object_get(status, "troubles"), i, one)
	{
		take_trouble(findings, one, is_verbose);
	}
	json_array_foreach(advice, i, one)
	{
		if (!take_advice(findings, one))
			(void)json_array_append(notices, json_object_get(one, "text"));
		is_outage |= json_is_true(json_object_get(one, "is_outage"));
	}
	json_array_foreach(findings, i, one)
	{
		add_own_remedy(one, is_outage);
		shorten_detail(one);
	}
	(void)json_object_set_new(status, "verdict", json_string(verdict_of(findings)));
	if (!o->json)
		(void)json_object_update_new(status,
		    json_pack("{s:O, s:O, s:b}", "findings", findings, "notices", notices,
			"verbose", is_verbose));
	json_decref(findings);
	json_decref(notices);
}

/* ---------------------------------------------------------------- writing */

bool
status_is_verbose(json_t *status)
{
	return json_is_true(json_object_get(status, "verbose"));
}

json_t *
findings_verdict(json_t *status)
{
	const char *verdict = string_in(status, "verdict"), *effect = "";
	json_t *nodes = json_object_get(status, "nodes");
	const size_t count = json_array_size(nodes);
	size_t up = 0;

	for (size_t i = 0; i < count; i++)
		up += strcmp(node_state(json_array_get(nodes, i)), "up") == 0;
	if (strcmp(verdict, "failing") == 0)
		effect = "some requests fail or wait; ";
	else if (strcmp(verdict, "warning") == 0)
		effect = "requests succeed; ";
	if (json_is_true(json_object_get(status, "standalone")))
		return json_sprintf("%s: %sthe standalone server is up", verdict, effect);
	if (up < count)
		return json_sprintf("%s: %s%zu of %zu nodes %s up", verdict, effect, up, count,
		    up == 1 ? "is" : "are");
	if (count == 1)
		return json_sprintf("%s: %sthe only node is up", verdict, effect);
	return json_sprintf("%s: %sall %zu nodes are up", verdict, effect, count);
}

/* A long text gets a line for each sentence. */
static void
write_text(FILE *out, const char *text, size_t width)
{
	const char *end;

	while (strlen(text) + INDENT > LINE_WIDTH && (end = strstr(text, ". ")) != NULL) {
		char *sentence = allocated(strndup(text, (size_t)(end - text)));

		paragraph_write_indented(out, sentence, INDENT, 2 * INDENT, width);
		free(sentence);
		text = end + strlen(". ");
	}
	paragraph_write_indented(out, text, INDENT, 2 * INDENT, width);
}

static void
write_texts(FILE *out, json_t *texts, size_t width)
{
	for (size_t i = 0; i < json_array_size(texts); i++)
		write_text(out, json_string_value(json_array_get(texts, i)), width);
}

static void
write_headline(FILE *out, json_t *finding, size_t width)
{
	const char *detail = text_or_empty(finding, "detail");
	char text[2048];
	const size_t len =
	    (size_t)snprintf(text, sizeof(text), "%s (%s): %s", string_in(finding, "cause"),
		string_in(finding, "severity"), string_in(finding, "summary"));
	const bool fits = len + strlen(". ") + strlen(detail) <= MIN(width, LINE_WIDTH);

	if (fits && detail[0] != '\0')
		(void)snprintf(text + len, sizeof(text) - len, ". %s", detail);
	paragraph_write_indented(out, text, 0, 2 * INDENT, width);
	if (!fits && detail[0] != '\0')
		write_text(out, detail, width);
}

static void
write_finding(FILE *out, json_t *finding, bool is_verbose, size_t width)
{
	json_t *lines = json_object_get(finding, "lines"), *texts;
	size_t left = json_object_size(lines), shown = 0;
	const char *node;

	write_headline(out, finding, width);
	json_object_foreach(lines, node, texts)
	{
		if (shown >= NODES_SHOWN && left > 1 && !is_verbose) {
			(void)fprintf(
			    out, "  For %zu more nodes, run: ringctl status --verbose\n", left);
			break;
		}
		write_texts(out, texts, width);
		shown++;
		left--;
	}
	write_texts(out, json_object_get(finding, "remedies"), width);
}

void
findings_write(FILE *out, json_t *status, const char *gap, size_t width)
{
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(status, "findings"), i, one)
	{
		(void)fputs(gap, out);
		write_finding(out, one, status_is_verbose(status), width);
	}
	json_array_foreach(json_object_get(status, "notices"), i, one)
	{
		(void)fputs(gap, out);
		paragraph_write_indented(out, json_string_value(one), 0, 2 * INDENT, width);
	}
}
