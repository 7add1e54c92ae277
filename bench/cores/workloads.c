/* bench/cores/workloads.c: see workloads.h. */
#include "bench/cores/workloads.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/ring.h"
#include "cluster/topology.h"

#define KEY_SIZE    20
#define SCRIPTS_MAX 4u
#define GROWTH      8u /* one pass over the hashes or lists in so many deletes them */

/* A class needs so many items for the full stashes of 32 workers (slab/stash.h). */
#define MANY     .fill = 1u << 19, .keys = 1u << 19, .value_min = 32
#define EVICTING .fill = 1500000, .keys = 100000, .value_min = 32
#define FEW      .fill = 1u << 15, .keys = 1u << 15, .value_min = 16
#define GROWING  .keys = 60000, .new_percent = 100, .value_min = 16
#define ROOMY    "-m 1024"
#define FULL     "-m 96"

const struct workload workloads[] = {
    {"gets", ROOMY, TEXT_SET, MANY, .get_percent = 100},
    {"hot-key", ROOMY, TEXT_SET, .fill = 1, .keys = 1, .value_min = 32, .get_percent = 100},
    {"mixed", FULL, TEXT_SET, EVICTING, .get_percent = 90, .new_percent = 10},
    {"overwrite", ROOMY, TEXT_SET, MANY},
    {"journal", ROOMY " --data-dir=journal", TEXT_SET, MANY},
    {"new-keys", ROOMY, TEXT_SET, MANY, .new_percent = 100},
    {"replica", ROOMY, RESP_SET, MANY, .has_replica = true},
    {"evict-sizes", FULL, TEXT_SET, .fill = 300000, .new_percent = 100, .value_min = 32,
	.value_spread = 1000},
    {"evict", FULL, TEXT_SET, EVICTING, .new_percent = 100},
    {"lru", FULL " --eviction=lru", TEXT_SET, EVICTING, .new_percent = 100},
    {"hset", ROOMY, RESP_HSET, GROWING},
    {"lpush", ROOMY, RESP_LPUSH, GROWING},
    {"flash", FULL " --flash=flash:2g", TEXT_SET, .fill = 100000, .new_percent = 100,
	.value_min = 1100},
    {"script", ROOMY " --scripts", RESP_EVALSHA, FEW, .scripts = 1},
    {"scripts", ROOMY " --scripts", RESP_EVALSHA, FEW, .scripts = SCRIPTS_MAX},
    {0},
};

static void
add_value(struct buffer *out, unsigned size)
{
	char *value = buffer_extend(out, size);

	ASSERT(value != NULL);
	memset(value, 'v', size);
	buffer_append(out, slice_of_string("\r\n"));
}

/* A rate limiter. Each client sends the source of each script once. */
static void
add_script(const struct client *c, struct buffer *out, const char *key)
{
	static _Thread_local char names[SCRIPTS_MAX][2 * SHA_DIGEST_LENGTH + 1];
	const unsigned n = c->made % c->workload->scripts;

	if (c->made < c->workload->scripts) {
		unsigned char digest[SHA_DIGEST_LENGTH];
		char source[128];
		const int size = snprintf(source, sizeof(source),
		    "return redis.call('INCR', KEYS[1]) <= 10%u and 1 or 0", n);

		(void)SHA1((const unsigned char *)source, (size_t)size, digest);
		for (size_t i = 0; i < sizeof(digest); i++)
			(void)snprintf(&names[n][2 * i], 3, "%02x", digest[i]);
		buffer_printf(out, "*4\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n", size, source);
	} else {
		buffer_printf(out, "*4\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n", names[n]);
	}
	buffer_printf(out, "$1\r\n1\r\n$%d\r\n%s\r\n", KEY_SIZE, key);
}

static void
add_write(struct client *c, struct buffer *out, const char *key)
{
	const struct workload *w = c->workload;
	const unsigned size =
	    w->value_min + (unsigned)random_below(&c->random, w->value_spread + 1);

	if (w->command == RESP_EVALSHA) {
		add_script(c, out, key);
		return;
	}
	if (w->command == TEXT_SET) {
		buffer_printf(out, "set %s 0 0 %u\r\n", key, size);
	} else if (w->command == RESP_SET) {
		buffer_printf(out, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%u\r\n", KEY_SIZE, key, size);
	} else if ((c->next_key - c->count) / w->keys % GROWTH == 0) {
		buffer_printf(out, "*2\r\n$3\r\nDEL\r\n$%d\r\n%s\r\n", KEY_SIZE, key);
		return;
	} else if (w->command == RESP_HSET) {
		buffer_printf(out, "*4\r\n$4\r\nHSET\r\n$%d\r\n%s\r\n$8\r\n%08x\r\n$%u\r\n",
		    KEY_SIZE, key, (uint32_t)random_u64(&c->random), size);
	} else {
		buffer_printf(
		    out, "*3\r\n$5\r\nLPUSH\r\n$%d\r\n%s\r\n$%u\r\n", KEY_SIZE, key, size);
	}
	add_value(out, size);
}

static bool
is_local(const struct client *c, const char *key)
{
	return c->topology == NULL ||
	    ring_owner(topology_ring(c->topology),
		ring_hash_key(RING_NATIVE, slice_of(key, KEY_SIZE))) == c->node;
}

static void
add_request(struct client *c, struct buffer *out)
{
	const struct workload *w = c->workload;
	const bool is_filling = c->next_key < w->fill;
	const uint64_t percent = random_below(&c->random, 100);
	char key[KEY_SIZE + 1];

	do {
		uint64_t n = c->next_key;

		if (is_filling || percent >= 100 - w->new_percent)
			c->next_key += c->count;
		else
			n -= 1 + random_below(&c->random, w->keys);
		if (w->new_percent == 0 || w->command != TEXT_SET)
			n %= w->keys;
		(void)snprintf(key, sizeof(key), "key-%016llx", (unsigned long long)n);
	} while (!is_local(c, key));
	if (!is_filling && percent < w->get_percent)
		buffer_printf(out, "get %s\r\n", key);
	else
		add_write(c, out, key);
}

void
client_add_batch(struct client *c, struct buffer *out)
{
	for (unsigned i = 0; i < WORKLOAD_DEPTH; i++, c->made++)
		add_request(c, out);
	ASSERT(!out->failed);
}
