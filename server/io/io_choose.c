/* server/io/io_choose.c: which driver serves the connections.
 *
 * io_uring costs less CPU time per request than readiness and a receive and a send of one's own (see README.md), so
 * it is taken where it works. Many systems forbid it: that is said once, and all else is the same.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "server/io/drivers.h"
#include "server/settings/settings.h"

#ifdef HAVE_LIBURING
#include "server/io/uring_ring.h"

static const struct io_driver *const uring = &io_uring;
static const char lacking[] = "the kernel is older than 6.0";
#else
static const struct io_driver *const uring = NULL;
static const char lacking[] = "this build has no liburing support";

static int
uring_probe(void)
{
	return -EOPNOTSUPP;
}
#endif

/* Says why io_uring refuses with RC, a negative errno. */
static const char *
uring_refusal(int rc)
{
	switch (-rc) {
	case ENOSYS:
		return "the kernel does not support it";
	case EPERM:
	case EACCES:
		return "blocked by kernel.io_uring_disabled or a container's seccomp profile";
	case ENOMEM:
		return "the locked memory limit is too low (ulimit -l)";
	case EINVAL:
	case EOPNOTSUPP:
		return lacking;
	default:
		return strerror(-rc);
	}
}

/* An operator can raise the limit of locked memory, and may want to know why one of several servers is not like the
 * others: that is worth a warning. What a kernel or a container forbids is as it is. */
static void
log_refusal(int rc)
{
	static const char text[] = "connections are served by libevent; io_uring is unavailable";

	if (rc == -ENOMEM)
		log_warn("%s: %s", text, uring_refusal(rc));
	else
		log_info("%s: %s", text, uring_refusal(rc));
}

static const char *
refuse_choice(int rc)
{
	static char text[160];

	(void)snprintf(
	    text, sizeof(text), "--io=uring: io_uring is unavailable: %s", uring_refusal(rc));
	return text;
}

const struct io_driver *
io_choose(enum io_choice choice, const char **error)
{
	int rc = choice == IO_EVENT ? 0 : uring_probe();

	if (choice == IO_EVENT)
		return &io_event;
	if (rc == 0)
		return uring;
	if (choice == IO_URING) {
		*error = refuse_choice(rc);
		return NULL;
	}
	log_refusal(rc);
	return &io_event;
}

const struct io_driver *
io_replace(enum io_choice choice, int rc, const char **error)
{
	if (choice == IO_URING) {
		*error = refuse_choice(rc);
		return NULL;
	}
	log_refusal(rc);
	return &io_event;
}

void
io_tell(const struct io_driver *driver, enum io_choice choice)
{
	if (driver == uring)
		log_info("connections are served by io_uring");
	else if (choice == IO_EVENT)
		log_info("connections are served by libevent");
}
