/* server/keeper/etcd_json.c: see etcd_json.h. */
#include "server/keeper/etcd_json.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "proto/base64.h"
#include "server/keeper/etcd_url.h"

#define FULL_KEY_MAX (ETCD_PREFIX_MAX + 1 + REGISTRY_KEY_MAX)

/* ---------------------------------------------------------------- requests */

static json_t *
base64(struct slice bytes)
{
	char *text = malloc(BASE64_ENCODED_LEN(bytes.len) + 1);
	json_t *made = NULL;

	if (text != NULL)
		made = json_stringn_nocheck(text, (size_t)(base64_encode(text, bytes) - text));
	free(text);
	return made;
}

static json_t *
full_key(const char *prefix, const char *key)
{
	char full[FULL_KEY_MAX];

	return base64(slice_of(full, (size_t)snprintf(full, sizeof(full), "%s/%s", prefix, key)));
}

/* Returns the first key behind all that begin with PREFIX and BEGIN. */
static json_t *
end_of(const char *prefix, const char *begin)
{
	char full[FULL_KEY_MAX];
	size_t n = (size_t)snprintf(full, sizeof(full), "%s/%s", prefix, begin);

	ASSERT(full[n - 1] > 0 && full[n - 1] < 0x7f);
	full[n - 1]++;
	return base64(slice_of(full, n));
}

/* json_pack's "o" takes over what it gets, and gives NULL where that is NULL. */

static json_t *
check(const char *prefix, const struct registry_check *c)
{
	char revision[NUMBER_U64_MAX_LEN + 1];

	if (c->value[0] != '\0')
		return json_pack("{s:o, s:s, s:s, s:o}", "key", full_key(prefix, c->key), "target",
		    "VALUE", "result", "EQUAL", "value", base64(slice_of_string(c->value)));
	*number_format_u64(revision, c->revision) = '\0';
	return json_pack("{s:o, s:s, s:s, s:s}", "key", full_key(prefix, c->key), "target", "MOD",
	    "result", "EQUAL", "mod_revision", revision);
}

static json_t *
write_op(const char *prefix, const struct registry_write *w)
{
	if (w->value.ptr == NULL)
		return json_pack(
		    "{s:{s:o}}", "request_delete_range", "key", full_key(prefix, w->key));
	return json_pack("{s:{s:o, s:o}}", "request_put", "key", full_key(prefix, w->key), "value",
	    base64(w->value));
}

static json_t *
fetch_op(const char *prefix, const char *key)
{
	return json_pack("{s:{s:o}}", "request_range", "key", full_key(prefix, key));
}

static json_t *
read_op(const char *prefix, const char *begin)
{
	return json_pack("{s:{s:o, s:o, s:i}}", "request_range", "key", full_key(prefix, begin),
	    "range_end", end_of(prefix, begin), "limit", (int)REGISTRY_ENTRIES_MAX);
}

/* Appends what is read in any case. An etcd answers from its own, maybe old, data where a request reads and writes nothing: so there is always
 * something. */
static bool
add_reads(json_t *ops, const struct registry_request *r, const char *prefix)
{
	return json_array_append_new(ops,
		   r->reads[0] != '\0' ? read_op(prefix, r->reads) : fetch_op(prefix, "")) == 0;
}

static bool
fill(const struct registry_request *r, const char *prefix, json_t *checks, json_t *success,
    json_t *failure)
{
	bool good = true;

	for (unsigned i = 0; i < r->check_count && good; i++)
		good = json_array_append_new(checks, check(prefix, &r->checks[i])) == 0;
	for (unsigned i = 0; i < r->write_count && good; i++)
		good = json_array_append_new(success, write_op(prefix, &r->writes[i])) == 0;
	if (r->fetches[0] != '\0' && good)
		good = json_array_append_new(failure, fetch_op(prefix, r->fetches)) == 0;
	return good && add_reads(success, r, prefix) && add_reads(failure, r, prefix);
}

char *
etcd_json_request(const struct registry_request *r, const char *prefix, struct etcd_shape *shape)
{
	json_t *checks = json_array(), *success = json_array(), *failure = json_array();
	json_t *all =
	    json_pack("{s:o, s:o, s:o}", "compare", checks, "success", success, "failure", failure);
	char *text = NULL;

	ASSERT(r->check_count <= REGISTRY_CHECKS_MAX && r->write_count <= REGISTRY_WRITES_MAX);
	*shape = (struct etcd_shape){.writes = r->write_count,
	    .fetches = r->fetches[0] != '\0',
	    .reads = r->reads[0] != '\0'};
	memcpy(shape->fetched, r->fetches, sizeof(shape->fetched));
	if (all != NULL && fill(r, prefix, checks, success, failure))
		text = json_dumps(all, JSON_COMPACT);
	json_decref(all);
	return text;
}

/* ---------------------------------------------------------------- answers */

/* Reads the number NAME of OBJECT, a string or a number; 0 where there is none. False where it is something else. */
static bool
number_of(const json_t *object, const char *name, uint64_t *out)
{
	const json_t *value = json_object_get(object, name);

	*out = 0;
	if (json_is_string(value))
		return number_parse_u64(
		    slice_of(json_string_value(value), json_string_length(value)), out);
	if (json_is_integer(value) && json_integer_value(value) >= 0)
		*out = (uint64_t)json_integer_value(value);
	return value == NULL || (json_is_integer(value) && json_integer_value(value) >= 0);
}

/* Decodes the bytes NAME of OBJECT to TO, which has space for their text. False where they are none. */
static bool
bytes_of(const json_t *object, const char *name, char *to, struct slice *out)
{
	const json_t *value = json_object_get(object, name);
	struct slice text = slice_of(json_string_value(value), json_string_length(value));

	*out = slice_of(to, text.len > 0 ? base64_decode(to, text) : 0);
	return (value == NULL || json_is_string(value)) && (out->len > 0 || text.len == 0);
}

/* Copies KEY without PREFIX and its slash. False where it is none of ours. */
static bool
set_key(struct registry_entry *e, struct slice key, const char *prefix)
{
	size_t n = strlen(prefix) + 1;

	if (key.len < n || key.len - n >= sizeof(e->key) || memcmp(key.ptr, prefix, n - 1) != 0 ||
	    key.ptr[n - 1] != '/' || memchr(key.ptr, '\0', key.len) != NULL)
		return false;
	memcpy(e->key, key.ptr + n, key.len - n);
	e->key[key.len - n] = '\0';
	return true;
}

/* Reads KV to E; its value goes to *TO, which moves on. OURS: the key is one that a node may have written. */
static bool
read_entry(struct registry_entry *e, const json_t *kv, const char *prefix, char **to, bool *ours)
{
	struct slice key;

	if (!json_is_object(kv) || !bytes_of(kv, "key", *to, &key))
		return false;
	*ours = set_key(e, key, prefix);
	if (!number_of(kv, "mod_revision", &e->revision) || e->revision == 0 ||
	    !bytes_of(kv, "value", *to, &e->value))
		return false;
	*to += e->value.len;
	return true;
}

/* Reads the keys that a range has found to ENTRIES, which has space for MAX, and counts them. */
static bool
read_range(const json_t *response, const char *prefix, struct registry_entry *entries, size_t max,
    unsigned *count, char **to)
{
	const json_t *range = json_object_get(response, "response_range");
	const json_t *kvs = json_object_get(range, "kvs");
	bool ours;

	*count = 0;
	if (!json_is_object(range) || (kvs != NULL && !json_is_array(kvs)) ||
	    json_array_size(kvs) > max)
		return false;
	for (size_t i = 0; i < json_array_size(kvs); i++) {
		if (!read_entry(&entries[*count], json_array_get(kvs, i), prefix, to, &ours))
			return false;
		*count += ours;
	}
	return true;
}

/* Reads the answers to the single parts of the request. */
static bool
read_responses(struct registry_answer *a, const json_t *all, const char *prefix,
    const struct etcd_shape *shape, char *to)
{
	const json_t *responses = json_object_get(all, "responses");
	size_t next = a->done ? shape->writes : 0;
	unsigned found;

	if (json_array_size(responses) != next + (!a->done && shape->fetches) + 1)
		return false;
	if (!a->done && shape->fetches) {
		if (!read_range(
			json_array_get(responses, next++), prefix, &a->fetched, 1, &found, &to))
			return false;
		if (found == 0)
			a->fetched = (struct registry_entry){.revision = 0};
		memcpy(a->fetched.key, shape->fetched, sizeof(a->fetched.key));
	}
	return !shape->reads ||
	    read_range(json_array_get(responses, next), prefix, a->entries, REGISTRY_ENTRIES_MAX,
		&a->entry_count, &to);
}

bool
etcd_json_answer(
    struct etcd_result *out, struct slice body, const char *prefix, const struct etcd_shape *shape)
{
	json_t *all = json_loadb(body.ptr, body.len, 0, NULL);
	const json_t *header = json_object_get(all, "header");
	struct registry_answer *a = &out->answer;
	bool good;

	a->done = json_is_true(json_object_get(all, "succeeded"));
	a->fetched = (struct registry_entry){.revision = 0};
	a->entry_count = 0;
	out->values = malloc(body.len + 1);
	good = out->values != NULL && number_of(header, "cluster_id", &a->store) && a->store != 0 &&
	    number_of(header, "revision", &a->revision) && a->revision != 0 &&
	    read_responses(a, all, prefix, shape, out->values);
	json_decref(all);
	if (!good)
		etcd_result_fini(out);
	return good;
}

void
etcd_result_fini(struct etcd_result *r)
{
	free(r->values);
	r->values = NULL;
}

/* ---------------------------------------------------------------- other answers */

/* The gateway says this as plain text, where somebody with such a certificate could be taken for a user. */
#define GATEWAY_NAMES "CommonName of client"

/* What an etcd says (api/v3rpc/rpctypes/error.go), and what that means for who runs this. */
static const struct {
	const char *part;
	enum etcd_error error;
	const char *text;
} errors[] = {
    {"invalid auth token", ETCD_ERROR_TOKEN, "rejected the authentication token that it issued"},
    {"auth store is old", ETCD_ERROR_TOKEN, "rejected the authentication token that it issued"},
    {"user name is empty", ETCD_ERROR_TOKEN, "requires a user and password; set --authority-login"},
    {"invalid user ID or password", ETCD_ERROR_PASSWORD,
	"rejected the user or password in --authority-login"},
    {"authentication is not enabled", ETCD_ERROR_NO_USERS, "does not have authentication enabled"},
    {"permission denied", ETCD_ERROR_OTHER,
	"denied permission; grant the etcd user read and write access to the --authority key prefix"},
    {"database space exceeded", ETCD_ERROR_OTHER,
	"is full and rejects writes (mvcc: database space exceeded)"},
    {"no leader", ETCD_ERROR_OTHER, "has no leader"},
    {GATEWAY_NAMES, ETCD_ERROR_OTHER,
	"has authentication enabled, which requires a client certificate without a common name (CN); check --authority-cert"},
};

static enum etcd_error
explain(const char *said, char *text, size_t size)
{
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
		if (strstr(said, errors[i].part) != NULL) {
			(void)snprintf(text, size, "%s", errors[i].text);
			return errors[i].error;
		}
	(void)snprintf(text, size, "returned an error: %s", said);
	return ETCD_ERROR_OTHER;
}

enum etcd_error
etcd_json_error(struct slice body, char *text, size_t size)
{
	json_t *all = json_loadb(body.ptr, body.len, 0, NULL);
	const char *said = json_string_value(json_object_get(all, "message"));
	enum etcd_error error = ETCD_ERROR_NONE;

	if (said == NULL)
		said = json_string_value(json_object_get(all, "error"));
	if (said == NULL && body.len > 0 &&
	    memmem(body.ptr, body.len, GATEWAY_NAMES, strlen(GATEWAY_NAMES)) != NULL)
		said = GATEWAY_NAMES;
	if (said != NULL)
		error = explain(said, text, size);
	json_decref(all);
	return error;
}

bool
etcd_json_status(struct slice body, bool *leader)
{
	json_t *all = json_loadb(body.ptr, body.len, 0, NULL);
	uint64_t cluster, number;
	bool good = number_of(json_object_get(all, "header"), "cluster_id", &cluster) &&
	    cluster != 0 && number_of(all, "leader", &number);

	*leader = good && number != 0;
	json_decref(all);
	return good;
}
