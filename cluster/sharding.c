/* cluster/sharding.c: see sharding.h. The originals are
 *
 *	modula            libmemcached 1.1 with its default distribution and hash
 *	python-memcached  python-memcached 1.59, cmemcache_hash()
 *	perl              Cache::Memcached, and Cache::Memcached::Fast without ketama_points
 *	gomemcache        bradfitz/gomemcache, ServerList.PickServer()
 *	pymemcache        pymemcache 3.5, HashClient with RendezvousHash and keys of the type str
 *	dalli             Dalli 3.0, Dalli::Ring
 */
#include "cluster/sharding.h"

#include <endian.h>
#include <openssl/sha.h>
#include <strings.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/closest.h"
#include "base/host_port.h"
#include "cluster/ring_impl.h"

#define DEFAULT_PORT 11211u
#define DALLI_POINTS 160u
#define KEY_MAX      250u

enum sharding_kind {
	SHARDING_RING,
#define SHARDING(symbol, name) SHARDING_##symbol,
#include "cluster/tbl/shardings.h"
#undef SHARDING
	SHARDING_KINDS
};

struct point {
	uint32_t value, server;
};

struct sharding {
	enum sharding_kind kind;
	enum ring_kind ring_kind;
	struct ring *ring;    /* SHARDING_RING */
	struct point *points; /* SHARDING_DALLI: sorted */
	unsigned count;
	struct sharding_server servers[];
};

#define fail(error, ...) ((void)snprintf(error, SHARDING_ERROR_MAX, __VA_ARGS__), false)

/* ---------------------------------------------------------------- hashes */

/* The CRC of IEEE 802.3. */
static uint32_t
crc32_of(struct slice text)
{
	uint32_t crc = UINT32_MAX;

	for (size_t i = 0; i < text.len; i++) {
		crc ^= (unsigned char)text.ptr[i];
		for (unsigned bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (UINT32_C(0xedb88320) & -(crc & 1));
	}
	return ~crc;
}

static uint32_t
rotate(uint32_t word, unsigned by)
{
	return word << by | word >> (32 - by);
}

/* Austin Appleby's MurmurHash3_x86_32 with the seed 0. */
static uint32_t
murmur3(struct slice text)
{
	uint32_t h = 0;

	for (size_t at = 0; at < text.len; at += 4) {
		const size_t n = text.len - at < 4 ? text.len - at : 4;
		uint32_t word = 0;

		memcpy(&word, text.ptr + at, n);
		h ^= rotate(le32toh(word) * UINT32_C(0xcc9e2d51), 15) * UINT32_C(0x1b873593);
		if (n == 4)
			h = rotate(h, 13) * 5 + UINT32_C(0xe6546b64);
	}
	h ^= (uint32_t)text.len;
	h = (h ^ h >> 16) * UINT32_C(0x85ebca6b);
	h = (h ^ h >> 13) * UINT32_C(0xc2b2ae35);
	return h ^ h >> 16;
}

/* ---------------------------------------------------------------- placement */

static const char *
label_of(const struct sharding_server *server)
{
	return server->name[0] != '\0' ? server->name : server->address;
}

static unsigned
rendezvous(const struct sharding *pool, struct slice key)
{
	char text[sizeof(pool->servers[0].address) + 1 + KEY_MAX];
	uint32_t highest = 0;
	unsigned best = 0;

	ASSERT(key.len <= KEY_MAX);
	for (unsigned i = 0; i < pool->count; i++) {
		const char *label = label_of(&pool->servers[i]);
		char *end = slice_copy_short(text, slice_of_string(label));
		uint32_t score;

		*end++ = '-';
		score = murmur3(slice_of(text, (size_t)(slice_copy_short(end, key) - text)));
		if (score > highest ||
		    (score == highest && strcmp(label, label_of(&pool->servers[best])) > 0)) {
			highest = score;
			best = i;
		}
	}
	return best;
}

/* Dalli takes the last point at or before the key's. */
static unsigned
dalli_server(const struct sharding *pool, uint32_t point)
{
	const size_t count = (size_t)pool->count * DALLI_POINTS;
	size_t low = 0, high = count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (pool->points[middle].value > point)
			high = middle;
		else
			low = middle + 1;
	}
	return pool->points[(low > 0 ? low : count) - 1].server;
}

unsigned
sharding_server(const struct sharding *pool, struct slice key)
{
	uint32_t hash;

	if (pool->count == 1)
		return 0;
	switch (pool->kind) {
	case SHARDING_MODULA:
		return ring_hash_one_at_a_time(key) % pool->count;
	case SHARDING_PYTHON_MEMCACHED:
	case SHARDING_PERL:
		hash = crc32_of(key) >> 16 & 0x7fff;
		return (hash == 0 && pool->kind != SHARDING_PERL ? 1 : hash) % pool->count;
	case SHARDING_GOMEMCACHE:
		return crc32_of(key) % pool->count;
	case SHARDING_PYMEMCACHE:
		return rendezvous(pool, key);
	case SHARDING_DALLI:
		return dalli_server(pool, crc32_of(key));
	default:
		return ring_owner(pool->ring, ring_hash_key(pool->ring_kind, key));
	}
}

/* ---------------------------------------------------------------- making a pool */

static int
compare_points(const void *a, const void *b)
{
	const struct point *x = a, *y = b;

	return (x->value > y->value) - (x->value < y->value);
}

static bool
make_dalli(struct sharding *pool, char *error)
{
	const unsigned count = pool->count * DALLI_POINTS;
	char text[sizeof(pool->servers[0].address) + sizeof(":160")];
	unsigned char digest[SHA_DIGEST_LENGTH];
	uint32_t word;

	if ((pool->points = calloc(count, sizeof(*pool->points))) == NULL)
		return fail(error, "out of memory");
	for (unsigned i = 0; i < count; i++) {
		const int len = snprintf(text, sizeof(text), "%s:%u",
		    label_of(&pool->servers[i / DALLI_POINTS]), i % DALLI_POINTS);

		if (SHA1((const unsigned char *)text, (size_t)len, digest) == NULL)
			return fail(error, "dalli requires SHA-1, which OpenSSL has refused");
		memcpy(&word, digest, sizeof(word));
		pool->points[i] = (struct point){be32toh(word), i / DALLI_POINTS};
	}
	qsort(pool->points, count, sizeof(*pool->points), compare_points);
	return true;
}

static bool
make_ring(struct sharding *pool, char *error)
{
	struct ring_node *nodes = calloc(pool->count, sizeof(*nodes));
	enum ring_status status;

	if (nodes == NULL)
		return fail(error, "out of memory");
	for (unsigned i = 0; i < pool->count; i++)
		nodes[i] = (struct ring_node){.name = slice_of_string(pool->servers[i].name),
		    .host = slice_of_string(pool->servers[i].host),
		    .port = pool->servers[i].port,
		    .weight = 1};
	status = ring_new(&pool->ring,
	    &(struct ring_options){.kind = ring_kind_base(pool->ring_kind)}, nodes, pool->count);
	free(nodes);
	return status == RING_OK || fail(error, "%s", ring_status_text(status));
}

static bool
choose_kind(struct sharding *pool, const char *hash, char *error)
{
	static const char *const names[SHARDING_KINDS] = {
#define SHARDING(symbol, name) [SHARDING_##symbol] = name,
#include "cluster/tbl/shardings.h"
#undef SHARDING
	};
	static const char all[] =
#define SHARDING(symbol, name) ", " name
#include "cluster/tbl/shardings.h"
#undef SHARDING
#define RING_KIND(symbol, name, points, text) ", " name
#include "cluster/tbl/ring_kinds.h"
#undef RING_KIND
	    ;
	struct closest closest;

	if (hash == NULL)
		return pool->count == 1 ||
		    fail(error, "several servers require the clients' hashing, one of %s", &all[2]);
	closest_init(&closest, hash);
	for (pool->kind = SHARDING_RING + 1; pool->kind < SHARDING_KINDS; pool->kind++) {
		if (strcasecmp(hash, names[pool->kind]) == 0)
			return true;
		closest_offer(&closest, names[pool->kind]);
	}
	pool->kind = SHARDING_RING;
	for (enum ring_kind kind = 0; kind < RING_KINDS; kind++) {
		if (strcasecmp(hash, ring_kind_name(kind)) == 0)
			return ring_kind_find(
			    slice_of_string(ring_kind_name(kind)), &pool->ring_kind);
		closest_offer(&closest, ring_kind_name(kind));
	}
	if (closest_is_near(&closest))
		return fail(
		    error, "unknown hashing \"%.40s\"; did you mean \"%s\"?", hash, closest.name);
	return fail(error, "unknown hashing \"%.40s\"; expected one of %s", hash, &all[2]);
}

static struct slice
trimmed(struct slice text)
{
	while (text.len > 0 && byte_is_space(text.ptr[0]))
		slice_advance(&text, 1);
	while (text.len > 0 && byte_is_space(text.ptr[text.len - 1]))
		text.len--;
	return text;
}

static bool
is_word(struct slice text, const char *forbidden)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.ptr[i] <= ' ' || text.ptr[i] > '~' ||
		    strchr(forbidden, text.ptr[i]) != NULL)
			return false;
	return text.len > 0;
}

static bool
parse_server(struct sharding_server *server, struct slice text)
{
	const bool named = memchr(text.ptr, '=', text.len) != NULL;
	const struct slice name = named ? trimmed(slice_take_until(&text, '=')) : SLICE_LITERAL("");
	const struct host_port parts = host_port_split(trimmed(text));

	server->port = DEFAULT_PORT;
	if ((named && !is_word(name, "")) || parts.form == HOST_AMBIGUOUS ||
	    !is_word(parts.host, "=/*@") ||
	    (parts.has_port && !host_port_number(parts.port, &server->port)) ||
	    !host_copy(server->name, sizeof(server->name), name) ||
	    !host_copy(server->host, sizeof(server->host), parts.host))
		return false;
	(void)snprintf(server->address, sizeof(server->address),
	    parts.form == HOST_BRACKETED ? "[%.*s]:%u" : "%.*s:%u", (int)parts.host.len,
	    parts.host.ptr, server->port);
	return true;
}

static bool
parse_list(struct sharding *pool, struct slice list, char *error)
{
	const bool has_at = memchr(list.ptr, '@', list.len) != NULL;

	for (unsigned i = 0; i < pool->count; i++) {
		const struct slice text = trimmed(slice_take_until(&list, ','));
		const bool good = parse_server(&pool->servers[i], text);

		/* The text before an @ may be a password, so the message does not quote it. */
		if (!good && has_at)
			return fail(error,
			    "server %u is not [NAME=]HOST[:PORT]; an address cannot include a login",
			    i + 1);
		if (!good)
			return fail(error, "server %u, \"%.*s\", is not [NAME=]HOST[:PORT]", i + 1,
			    (int)(text.len < 100 ? text.len : 100), text.ptr);
		for (unsigned j = 0; j < i; j++)
			if (strcasecmp(pool->servers[i].address, pool->servers[j].address) == 0)
				return fail(error, "%s is listed twice", pool->servers[i].address);
	}
	return true;
}

struct sharding *
sharding_new(const char *list, const char *hash, char error[SHARDING_ERROR_MAX])
{
	struct sharding *pool = NULL;
	size_t count = 1;

	for (const char *p = list; *p != '\0'; p++)
		count += *p == ',';
	if (count > SHARDING_SERVERS_MAX) {
		(void)fail(error, "more than %u servers", SHARDING_SERVERS_MAX);
		return NULL;
	}
	if ((pool = calloc(1, sizeof(*pool) + count * sizeof(pool->servers[0]))) == NULL) {
		(void)fail(error, "out of memory");
		return NULL;
	}
	pool->count = (unsigned)count;
	if (!parse_list(pool, slice_of_string(list), error) || !choose_kind(pool, hash, error) ||
	    (pool->kind == SHARDING_RING && !make_ring(pool, error)) ||
	    (pool->kind == SHARDING_DALLI && !make_dalli(pool, error)))
		sharding_free(&pool);
	return pool;
}

void
sharding_free(struct sharding **pool)
{
	if (*pool == NULL)
		return;
	if ((*pool)->ring != NULL)
		ring_free(&(*pool)->ring);
	free((*pool)->points);
	free(*pool);
	*pool = NULL;
}

unsigned
sharding_count(const struct sharding *pool)
{
	return pool->count;
}

const struct sharding_server *
sharding_at(const struct sharding *pool, unsigned index)
{
	ASSERT(index < pool->count);
	return &pool->servers[index];
}

uint64_t
sharding_digest(const struct sharding *pool)
{
	uint64_t digest = pool->count > 1 ? pool->kind << 8 | pool->ring_kind : 0;

	for (unsigned i = 0; i < pool->count; i++) {
		const struct sharding_server *s = &pool->servers[i];

		digest = XXH3_64bits_withSeed(s->address, strlen(s->address), digest);
		digest = XXH3_64bits_withSeed(s->name, strlen(s->name), digest);
	}
	return digest;
}
