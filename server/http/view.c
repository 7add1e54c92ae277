/* server/http/view.c: the cluster and its nodes, and the figures of this one, as JSON. The page at / shows them.
 *
 * What the nodes tell comes from `stats cluster`, for which a worker asks them all. So does `stats activity`.
 * The other figures are those of this node. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/json.h"
#include "base/printable.h"
#include "cluster/health/problems.h"
#include "cluster/moves.h"
#include "server/core/clock.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/history/recorder.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/http/stat_lines.h"

/* So old an overview may be, in milliseconds: whoever looks at the same time gets the same one. */
#define FRESH_MS 200u

/* What part of the keys each node owns by the list with this digest. */
struct shares {
	uint64_t digest;
	double of[TOPOLOGY_NODES_MAX];
	double held[TOPOLOGY_NODES_MAX]; /* as primary or as replica */
};

/* ---------------------------------------------------------------- nodes */

static const struct shares *
shares_of(struct http_site *site, const struct topology *t)
{
	static const bool none[TOPOLOGY_NODES_MAX];
	const uint64_t digest = topology_digest(t);

	ASSERT(topology_count(t) <= TOPOLOGY_NODES_MAX);
	if (site->shares == NULL && (site->shares = calloc(1, sizeof(*site->shares))) == NULL)
		return NULL;
	if (site->shares->digest == digest)
		return site->shares;
	site->shares->digest = digest;
	for (unsigned i = 0; i < topology_count(t); i++) {
		site->shares->of[i] = (double)moves_irreplaceable(t, i, none) / (double)RING_SPACE;
		site->shares->held[i] = (double)moves_held(t, i) / (double)RING_SPACE;
	}
	return site->shares;
}

/* Whether the value of LINE is a string in JSON. An id is, because it may exceed JavaScript's
 * integers. */
static bool
is_text(const struct stat_line *line)
{
	for (size_t i = 0; i < line->value.len; i++)
		if (line->value.ptr[i] < '0' || line->value.ptr[i] > '9')
			return true;
	return line->value.len == 0 || slice_is(line->name, "failover_node");
}

/* Tells the figures of NODE, which come next in TEXT. One that does not answer has none. */
static void
tell_figures(struct json *j, struct slice node, struct slice *text)
{
	struct slice state = slice_of("unreachable", 11), rest = *text;
	bool open = false;
	struct stat_line line;

	for (; stat_lines_next(&rest, &line) && stat_line_is_of_node(&line, node); *text = rest) {
		if (slice_is(line.name, "state")) {
			state = line.value;
			continue;
		}
		if (slice_is(line.name, "id"))
			continue;
		if (!open)
			json_open(j, "stats", '{');
		open = true;
		json_member(j, line.name, line.value, is_text(&line));
	}
	if (open)
		json_close(j, '}');
	json_put_string(j, "state", state);
}

static void
put_role(struct json *j, const struct topology *t, const struct shares *shares, unsigned index)
{
	const double owned = shares->of[index], held = shares->held[index];
	const char *role = "spare";

	if (topology_node(t, index)->witness)
		role = "witness";
	else if (owned > 0)
		role = "primary";
	else if (held > 0)
		role = "replica";
	json_put_string(j, "role", slice_of_string(role));
	json_put_real(j, "replica_share", held > owned ? held - owned : 0);
}

static void
tell_nodes(struct json *j, const struct topology *t, const struct shares *shares, struct slice text)
{
	ASSERT(topology_count(t) > 0);
	stat_lines_skip_to_node(&text, topology_node_name(t, 0));
	json_open(j, "nodes", '[');
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		json_open(j, NULL, '{');
		json_put_string(j, "name", topology_node_name(t, i));
		json_put_string(j, "host", node->host);
		json_put_number(j, "port", node->port);
		json_put_string(j, "zone", node->zone);
		json_put_number(j, "weight", node->weight);
		json_put_flag(j, "witness", node->witness);
		json_put_flag(j, "owns", node->eligible && !node->witness);
		json_put_flag(j, "awaited", node->awaited);
		json_put_real(j, "share", shares != NULL ? shares->of[i] : 0);
		if (shares != NULL)
			put_role(j, t, shares, i);
		tell_figures(j, topology_node_name(t, i), &text);
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void
take_own_figures(struct facts *facts, const struct figures *f)
{
	const struct family *families = f->families.data;

	for (uint32_t i = 0; i < f->families.count; i++)
		if (families[i].group[0] == '\0')
			facts_take(facts, slice_of_string(families[i].figure.name),
			    figures_value(f, figures_sample(f, families[i].first)));
}

/* Without a topology T, site->figures must have the general statistics. */
static void
tell_problems(
    struct json *j, const struct http_site *site, const struct topology *t, struct slice text)
{
	struct facts *facts = facts_new(t, (uint64_t)time(NULL));
	struct stat_line line;

	if (facts == NULL)
		return;
	if (t == NULL)
		take_own_figures(facts, &site->figures);
	while (stat_lines_next(&text, &line))
		facts_take(facts, line.name, line.value);
	problems_write_json(j, facts);
	free(facts);
}

/* Tells the members "problems", "capacity", "cluster" and "nodes". TEXT is `stats cluster`; NULL of a server by itself. */
static void
tell_cluster(struct json *j, struct http_site *site, struct slice text)
{
	struct topology *t = stat_lines_topology(text);

	tell_problems(j, site, t, text);
	if (t == NULL) {
		json_put_null(j, "cluster");
		json_open(j, "nodes", '[');
		json_open(j, NULL, '{');
		json_put_string(j, "name", slice_of("", 0));
		json_put_string(j, "state", slice_of("self", 4));
		json_close(j, '}');
		json_close(j, ']');
		return;
	}
	json_open(j, "cluster", '{');
	json_put_string(j, "id", topology_options(t)->cluster);
	json_put_number(j, "epoch", topology_epoch(t));
	json_put_string(j, "ring", slice_of_string(ring_kind_name(topology_kind(t))));
	json_put_number(j, "replicas", topology_options(t)->replicas);
	json_put_flag(j, "durable", topology_is_durable(t));
	json_put_string(j, "self", stat_lines_value(text, "self"));
	json_open(j, "job", '{');
	json_member(j, slice_of("id", 2), stat_lines_value(text, "job"), false);
	json_put_string(j, "state", stat_lines_value(text, "job_state"));
	json_close(j, '}');
	json_close(j, '}');
	tell_nodes(j, t, shares_of(site, t), text);
	topology_free(&t);
}

/* ---------------------------------------------------------------- figures of this node */

static bool
has_suffix(struct slice name, const char *suffix)
{
	const size_t len = strlen(suffix);

	return name.len >= len && memcmp(name.ptr + name.len - len, suffix, len) == 0;
}

/* Writes one statistic. A URI-encoded "key" is followed by its readable form, "key_text". */
static void
put_statistic(struct json *j, struct slice name, struct slice value, bool quoted)
{
	char member[64], text[PRINTABLE_KEY_MAX(FIGURES_TEXT_MAX)];

	json_member(j, name, value, quoted);
	if (!has_suffix(name, ":key") || value.len > FIGURES_TEXT_MAX)
		return;
	(void)snprintf(member, sizeof(member), "%.*s_text", (int)name.len, name.ptr);
	json_put_string(j, member, printable_key(text, value));
}

/* Tells the figures of GROUP as members, by the names that `stats` has for them. */
static void
tell_group(struct json *j, const struct figures *f, const char *group)
{
	const struct family *families = f->families.data;
	char name[2 * FIGURES_TEXT_MAX];

	for (uint32_t i = 0; i < f->families.count; i++) {
		const struct family *family = &families[i];

		for (uint32_t at = family->first;
		     at != FIGURES_NONE && strcmp(family->group, group) == 0;) {
			const struct sample *s = figures_sample(f, at);
			const struct slice label = figures_label(f, s);
			int n = snprintf(name, sizeof(name), "%s%.*s%s%s",
			    s->label_name != NULL && family->prefix != NULL ? family->prefix : "",
			    (int)label.len, label.ptr,
			    s->label_name != NULL && s->label_name[0] != '\0' &&
				    family->figure.name[0] != '\0'
				? ":"
				: "",
			    family->figure.name);

			ASSERT(n > 0 && n < (int)sizeof(name));
			put_statistic(j, slice_of(name, (size_t)n), figures_value(f, s),
			    family->figure.kind == STATS_TEXT);
			at = s->next;
		}
	}
}

/* What an overview has beside the nodes. */
static const char *const parts[] = {
    "", "latency", "slabs", "items", "hotkeys", "journal", "flash", "regions"};

#define PARTS (sizeof(parts) / sizeof(parts[0]))

static bool
gather(struct http_site *site, const char *const *groups, size_t count)
{
	figures_clear(&site->figures);
	return figures_gather(&site->figures, site->server, groups, count);
}

/* ---------------------------------------------------------------- activity of all nodes */

static const char *const activity_groups[] = {
    "hotkeys", "latency", "misses", "slow", "holders", "pools", "regions"};

#define ACTIVITY_GROUPS (sizeof(activity_groups) / sizeof(activity_groups[0]))

/* Removes the first part of NAME and its colon, and returns that part. */
static struct slice
take_part(struct slice *name)
{
	const char *colon = memchr(name->ptr, ':', name->len);
	const struct slice part =
	    slice_of(name->ptr, colon != NULL ? (size_t)(colon - name->ptr) : name->len);

	slice_advance(name, part.len + (colon != NULL));
	return part;
}

/* Whether a line of `stats activity` has a number. A key or a node's name may look like one. */
static bool
has_number(const struct stat_line *line)
{
	struct slice whole = line->value, fraction = SLICE_LITERAL("0");
	const char *dot = memchr(whole.ptr, '.', whole.len);

	if (dot != NULL) {
		whole.len = (size_t)(dot - whole.ptr);
		fraction = slice_of(dot + 1, line->value.len - whole.len - 1);
	}
	if (has_suffix(line->name, ":clock_offset_ms"))
		(void)slice_take_prefix(&whole, "-");
	return !has_suffix(line->name, ":region") && !has_suffix(line->name, ":key") &&
	    !has_suffix(line->name, ":node") && !has_suffix(line->name, ":name") &&
	    !has_suffix(line->name, ":held_by") && !has_suffix(line->name, ":prefix") &&
	    !is_text(&(struct stat_line){line->name, whole}) &&
	    !is_text(&(struct stat_line){line->name, fraction});
}

/* Writes the lines of GROUP that come next in TEXT, under the names that `stats GROUP` uses. */
static void
put_activity_group(struct json *j, const char *group, struct slice *text)
{
	struct slice rest = *text, name;
	struct stat_line line;

	json_open(j, group, '{');
	for (; stat_lines_next(&rest, &line); *text = rest) {
		(void)take_part(&line.name);
		name = line.name;
		if (!slice_is(take_part(&name), group))
			break;
		/* An entry of a list keeps the group in its name. */
		if (strcmp(group, "pools") == 0 || strcmp(group, "regions") == 0 ||
		    (name.len > 0 && name.ptr[0] >= '0' && name.ptr[0] <= '9'))
			name = line.name;
		put_statistic(j, name, line.value, !has_number(&line));
	}
	json_close(j, '}');
}

/* TEXT is the reply to `stats activity`. */
static void
put_activity(struct json *j, struct slice text)
{
	struct stat_line name;

	while (stat_lines_next(&text, &name)) {
		json_open(j, NULL, '{');
		json_put_string(j, "name", name.value);
		for (size_t i = 0; i < ACTIVITY_GROUPS; i++)
			put_activity_group(j, activity_groups[i], &text);
		json_close(j, '}');
	}
}

static void
put_own_activity(struct json *j, const struct figures *figures)
{
	json_open(j, NULL, '{');
	json_put_string(j, "name", slice_of("", 0));
	for (size_t i = 0; i < ACTIVITY_GROUPS; i++) {
		json_open(j, activity_groups[i], '{');
		tell_group(j, figures, activity_groups[i]);
		json_close(j, '}');
	}
	json_close(j, '}');
}

/* ---------------------------------------------------------------- answers */

/* What an answer is written from. */
struct source {
	struct http_site *site;
	struct slice cluster; /* `stats cluster` or `stats activity` */
	const char *group;
};

static void
write_cluster(void *context, FILE *out)
{
	const struct source *source = context;
	struct json j = {out, false};

	json_open(&j, NULL, '{');
	tell_cluster(&j, source->site, source->cluster);
	json_close(&j, '}');
	(void)fputc('\n', out);
}

static void
write_overview(void *context, FILE *out)
{
	const struct source *source = context;
	struct json j = {out, false};
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	json_open(&j, NULL, '{');
	json_put_real(&j, "time", (double)now.tv_sec + (double)now.tv_nsec / 1e9);
	json_put_string(&j, "release", slice_of_string(PACKAGE_VERSION));
	tell_cluster(&j, source->site, source->cluster);
	for (size_t i = 0; i < PARTS; i++) {
		json_open(&j, parts[i][0] != '\0' ? parts[i] : "stats", '{');
		tell_group(&j, &source->site->figures, parts[i]);
		json_close(&j, '}');
	}
	json_close(&j, '}');
	(void)fputc('\n', out);
}

static void
write_activity(void *context, FILE *out)
{
	const struct source *source = context;
	struct json j = {out, false};

	json_open(&j, NULL, '{');
	json_open(&j, "nodes", '[');
	if (source->site->server->cluster != NULL)
		put_activity(&j, source->cluster);
	else
		put_own_activity(&j, &source->site->figures);
	json_close(&j, ']');
	json_close(&j, '}');
	(void)fputc('\n', out);
}

static void
write_group(void *context, FILE *out)
{
	const struct source *source = context;
	struct json j = {out, false};

	json_open(&j, NULL, '{');
	tell_group(&j, &source->site->figures, source->group);
	json_close(&j, '}');
	(void)fputc('\n', out);
}

static void
send_cluster(struct http_site *site, struct evhttp_request *request, struct evbuffer *answer)
{
	struct source source = {site, stat_lines_text(answer), NULL};
	struct shared_text *text = NULL;

	if (answer != NULL || gather(site, parts, 1))
		text = shared_text_new(write_cluster, &source);
	reply_shared(request, HTTP_OK, REPLY_JSON, text);
	shared_text_release(&text);
}

static void
send_overview(struct http_site *site, struct evhttp_request *request, struct evbuffer *answer)
{
	struct source source = {site, stat_lines_text(answer), NULL};

	ASSERT((answer != NULL) == (site->server->cluster != NULL));
	shared_text_release(&site->overview);
	if (gather(site, parts, PARTS))
		site->overview = shared_text_new(write_overview, &source);
	site->overview_at = monotonic_ms();
	reply_shared(request, HTTP_OK, REPLY_JSON, site->overview);
}

static void
send_activity(struct http_site *site, struct evhttp_request *request, struct evbuffer *answer)
{
	struct source source = {site, stat_lines_text(answer), NULL};

	shared_text_release(&site->activity);
	if (answer != NULL ? has_suffix(source.cluster, "END\r\n")
			   : gather(site, activity_groups, ACTIVITY_GROUPS))
		site->activity = shared_text_new(write_activity, &source);
	site->activity_at = monotonic_ms();
	reply_shared(request, HTTP_OK, REPLY_JSON, site->activity);
}

/* Has ANSWER tell what the nodes say to `stats GROUP`, if there are others. */
static void
ask_nodes(struct http_site *site, struct evhttp_request *request, const char *group,
    exchange_answer *answer)
{
	char question[32];

	if (site->server->cluster == NULL) {
		answer(site, request, NULL);
		return;
	}
	(void)snprintf(question, sizeof(question), "stats %s\r\n", group);
	exchange_ask(site, request, PROTOCOL_TEXT, slice_of_string(question), answer);
}

void
view_cluster(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	(void)rest;
	ask_nodes(site, request, "cluster", send_cluster);
}

void
view_overview(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	(void)rest;
	if (site->overview != NULL && monotonic_ms() - site->overview_at < FRESH_MS)
		reply_shared(request, HTTP_OK, REPLY_JSON, site->overview);
	else
		ask_nodes(site, request, "cluster", send_overview);
}

void
view_activity(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	(void)rest;
	if (site->activity != NULL && monotonic_ms() - site->activity_at < FRESH_MS)
		reply_shared(request, HTTP_OK, REPLY_JSON, site->activity);
	else
		ask_nodes(site, request, "activity", send_activity);
}

void
view_history(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	const enum key_listing listing = access_key_listing(site, request);
	struct shared_text *text;

	(void)rest;
	if (listing == KEYS_UNDECIDED)
		return;
	text = shared_text_new(
	    listing == KEYS_SHOWN ? recorder_write_with_prefixes : recorder_write, site->recorder);
	reply_shared(request, HTTP_OK, REPLY_JSON, text);
	shared_text_release(&text);
}

void
view_stats(struct http_site *site, struct evhttp_request *request, const char *group)
{
	struct source source = {site, slice_of("", 0), group};
	struct shared_text *text;

	if (!gather(site, &group, 1)) {
		reply_shared(request, HTTP_OK, REPLY_JSON, NULL);
		return;
	}
	if (!site->figures.told) {
		reply_error(request, HTTP_NOTFOUND, "unknown statistics group");
		return;
	}
	text = shared_text_new(write_group, &source);
	reply_shared(request, HTTP_OK, REPLY_JSON, text);
	shared_text_release(&text);
}

void
view_fini(struct http_site *site)
{
	shared_text_release(&site->overview);
	shared_text_release(&site->activity);
	free(site->shares);
	site->shares = NULL;
}
