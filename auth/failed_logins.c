/* auth/failed_logins.c: see failed_logins.h. */
#include "auth/failed_logins.h"

#include <stdio.h>
#include <string.h>

#include "base/lock.h"
#include "base/number.h"

static struct lock lock = LOCK_INITIALIZER(AUTH);
static struct failed_logins entries[FAILED_LOGINS_MAX];

static bool
is_recent(const struct failed_logins *e, uint64_t now_ms)
{
	return e->count > 0 && now_ms < e->last_ms + FAILED_LOGINS_MS;
}

/* FROM is "<transport>:<host>:<port>", where the host may be in brackets, or has no host. */
static void
read_address(struct failed_logins *e, const char *from)
{
	const char *host = strchr(from, ':'), *end = strrchr(from, ':');
	uint64_t port;

	if (host == end || !number_parse_u64(slice_of_string(end + 1), &port))
		return;
	if (*++host == '[') {
		host++;
		end--;
	}
	(void)snprintf(e->host, sizeof(e->host), "%.*s", (int)(end - host), host);
	e->port = (uint16_t)port;
}

void
failed_logins_add(const char *from, struct slice name, uint64_t now_ms)
{
	struct failed_logins fresh = {.count = 1, .last_ms = now_ms}, *place = entries;

	read_address(&fresh, from);
	(void)snprintf(fresh.user, sizeof(fresh.user), "%.*s", (int)name.len, name.ptr);
	lock_take(&lock);
	for (struct failed_logins *e = entries; e < entries + FAILED_LOGINS_MAX; e++) {
		if (is_recent(e, now_ms) && strcmp(e->host, fresh.host) == 0 &&
		    strcmp(e->user, fresh.user) == 0) {
			fresh.count += e->count;
			place = e;
			break;
		}
		if (e->last_ms < place->last_ms)
			place = e;
	}
	*place = fresh;
	lock_release(&lock);
}

unsigned
failed_logins_copy(struct failed_logins copy[FAILED_LOGINS_MAX], uint64_t now_ms)
{
	unsigned count = 0;

	lock_take(&lock);
	for (unsigned i = 0; i < FAILED_LOGINS_MAX; i++)
		if (is_recent(&entries[i], now_ms))
			copy[count++] = entries[i];
	lock_release(&lock);
	return count;
}
