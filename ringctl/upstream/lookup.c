/* ringctl/upstream/lookup.c: see lookup.h. */
#include "ringctl/upstream/lookup.h"

#include <stdio.h>

#include "base/host_port.h"

#define VALUE_BYTES     (2u << 20)
#define DEFAULT_TIMEOUT 10000
#define CONNECTIONS     32u /* for Redis; further databases take turns */
#define AS_MEMCACHED    CONNECTIONS

/* ---------------------------------------------------------------- any server */

bool
lookup_is_full(const struct lookup *l)
{
	return l->count == LOOKUP_KEYS || l->key_bytes >= BATCH_BYTES / 2 ||
	    l->value_bytes >= VALUE_BYTES;
}

void
lookup_add(struct lookup *l, struct slice key, uint32_t size)
{
	ASSERT(!lookup_is_full(l));
	l->keys[l->count++] = (struct listed_key){.key = key};
	l->key_bytes += key.len;
	l->value_bytes += size;
}

struct fingerprint
lookup_fingerprint(const struct reading *r, uint64_t cutoff_ms)
{
	struct fingerprint f = {.type = FINGERPRINT_UNREADABLE};

	if (r->skip == SKIP_NONE)
		(void)fingerprint_init(&f, &r->item, cutoff_ms);
	else if (r->skip == SKIP_GONE || r->skip == SKIP_STALE)
		f.type = FINGERPRINT_ABSENT;
	return f;
}

static void
take_reading(void *lookup, size_t i, const struct reading *r)
{
	struct lookup *l = lookup;

	l->found[i] = lookup_fingerprint(r, l->cutoff_ms);
}

static void
forget(struct lookup *l)
{
	for (size_t i = 0; i < l->count; i++)
		l->found[i] = (struct fingerprint){.type = FINGERPRINT_UNREADABLE};
}

bool
lookup_read(struct lookup *l, struct fetcher *fetcher)
{
	forget(l);
	l->cutoff_ms = l->cutoff_ms != 0 ? l->cutoff_ms : realtime_ms();
	return fetcher_read(fetcher,
	    (struct fetch){
		.keys = l->keys, .count = l->count, .visit = take_reading, .context = l});
}

/* ---------------------------------------------------------------- the cluster */

struct target_lookup {
	const struct fleet *fleet;
	const char *failure;                  /* in one of FETCHERS */
	struct upstream_settings settings[2]; /* by enum url_protocol */
	struct origin origins[2];
	struct fetcher *fetchers[CONNECTIONS + 1];
	unsigned databases[CONNECTIONS + 1]; /* that they have selected */
};

struct target_lookup *
target_lookup_new(const struct fleet *fleet)
{
	struct target_lookup *t = allocated(calloc(1, sizeof(*t)));
	const struct options *o = fleet->o;
	struct slice password = slice_of_string(o->user != NULL ? user_of(o) : "");
	const struct slice name = slice_take_until(&password, ' ');

	t->fleet = fleet;
	for (enum url_protocol p = URL_MEMCACHED; p <= URL_REDIS; p++) {
		struct login_file *login = &t->settings[p].url.login;

		t->settings[p] = (struct upstream_settings){.url.protocol = p,
		    .tls = secure_client_context(o),
		    .timeout = o->has_timeout ? o->timeout : DEFAULT_TIMEOUT,
		    .busy_wait = o->wait};
		(void)host_copy(login->name, sizeof(login->name), name);
		(void)host_copy(login->password, sizeof(login->password), password);
		origin_init(&t->origins[p], &t->settings[p]);
	}
	return t;
}

void
target_lookup_free(struct target_lookup **t)
{
	for (size_t i = 0; i <= AS_MEMCACHED; i++) {
		if ((*t)->fetchers[i] != NULL)
			fetcher_fini((*t)->fetchers[i]);
		free((*t)->fetchers[i]);
	}
	origin_fini(&(*t)->origins[URL_MEMCACHED]);
	origin_fini(&(*t)->origins[URL_REDIS]);
	free(*t);
	*t = NULL;
}

/* Any node serves any key, or redirects. Other commands ignore --user for a server without users. */
static struct fetcher *
open_fetcher(struct target_lookup *t, enum url_protocol protocol, unsigned database)
{
	struct fetcher *f = allocated(malloc(sizeof(*f)));
	struct url_server server = {.port = t->fleet->server.port, .database = database};

	(void)host_copy(server.host, sizeof(server.host), t->fleet->server.host);
	(void)host_copy(server.name, sizeof(server.name), slice_of_string(t->fleet->name));
	fetcher_init(f, &t->origins[protocol], &server, NULL);
	if (fetcher_connect(f) == NULL && !fetcher_recover(f, false) && f->needs_no_login)
		t->settings[protocol].url.login = (struct login_file){0};
	return f;
}

const char *
target_lookup_read(struct target_lookup *t, bool as_redis, unsigned database, struct lookup *l)
{
	const unsigned i = as_redis ? database % CONNECTIONS : AS_MEMCACHED;
	struct fetcher **f = &t->fetchers[i];

	ASSERT(database < KEY_DATABASES);
	forget(l);
	if (t->failure != NULL || l->count == 0)
		return t->failure;
	if (*f != NULL && as_redis && t->databases[i] != database) {
		fetcher_fini(*f);
		free(*f);
		*f = NULL;
	}
	t->databases[i] = database;
	if (*f == NULL)
		*f = open_fetcher(t, as_redis ? URL_REDIS : URL_MEMCACHED, database);
	if (!lookup_read(l, *f))
		t->failure = (*f)->error;
	return t->failure;
}
