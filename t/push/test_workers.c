/* t/push/test_workers.c: pub/sub between real worker threads, over socket pairs. */
#include "t/lib/unit.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/core/clock.h"
#include "server/core/listen.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/io/drivers.h"
#include "server/push/notify.h"
#include "server/push/push.h"
#include "server/push/shared.h"
#include "server/resp/resp.h"
#include "server/settings/settings.h"

#define WORKERS 3u

struct fixture {
	struct settings settings;
	struct clock clock;
	struct server server;
	struct listener from;
	bool over; /* atomic */
};

static int
set_up(void **state)
{
	struct store_options options = {.memory_limit = (size_t)64 << 20, .threads = WORKERS};
	struct fixture *f = calloc(1, sizeof(*f));
	const char *error;

	if (f == NULL)
		return -1;
	settings_init(&f->settings);
	f->settings.pin = false;
	clock_init(&f->clock, CLOCK_BEGIN);
	store_thread_join();
	assert_int_equal(store_new(&f->server.store, &options, &error), 0);
	store_clock_set(f->server.store, clock_now(&f->clock));
	store_thread_leave();
	f->server.settings = &f->settings;
	f->server.clock = &f->clock;
	assert_true(exec_init(&f->server) && resp_init(&f->server));
	assert_int_equal(workers_start(&f->server, &io_event, WORKERS, &error), 0);
	*state = f;
	return 0;
}

static int
tear_down(void **state)
{
	struct fixture *f = *state;

	workers_stop(&f->server, false);
	resp_fini(&f->server);
	exec_fini(&f->server);
	store_thread_join();
	store_free(&f->server.store);
	store_thread_leave();
	settings_fini(&f->settings);
	free(f);
	return 0;
}

/* ---------------------------------------------------------------- clients */

/* A client of the worker with the fewest clients. */
static int
connect_to(struct fixture *f)
{
	const struct timeval limit = {120, 0};
	int pair[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	assert_int_equal(setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
	assert_int_equal(fcntl(pair[1], F_SETFL, O_NONBLOCK), 0);
	assert_true(workers_hand_over(&f->server, pair[1], &f->from));
	return pair[0];
}

static void
say(int fd, const char *text)
{
	ASSERT(send(fd, text, strlen(text), MSG_NOSIGNAL) == (ssize_t)strlen(text));
}

static void
hear(int fd, const char *wanted)
{
	char got[256] = "";

	ASSERT(strlen(wanted) < sizeof(got));
	if (recv(fd, got, strlen(wanted), MSG_WAITALL) < 0 || strcmp(got, wanted) != 0)
		panic("got \"%s\", wanted \"%s\"", got, wanted);
}

static int
redis_client(struct fixture *f)
{
	const int fd = connect_to(f);

	say(fd, "PING\r\n");
	hear(fd, "+PONG\r\n");
	return fd;
}

/* ---------------------------------------------------------------- order */

#define MESSAGES 1000u
#define DEPTH    50u

/* Sends MESSAGES commands, each of which leads to a message that is its name and a number. */
struct sender {
	pthread_t thread;
	int fd;
	char name;
	bool sets; /* the message is a keyspace notification */
};

static void *
send_all(void *argument)
{
	const struct sender *s = argument;
	char line[64];

	for (unsigned i = 0; i < MESSAGES; i++) {
		(void)snprintf(line, sizeof(line), "%s %c%04u%s\r\n",
		    s->sets ? "SET" : "PUBLISH __keyevent@0__:set", s->name, i,
		    s->sets ? " v" : "");
		say(s->fd, line);
		for (unsigned n = 0; i % DEPTH == DEPTH - 1 && n < DEPTH; n++)
			hear(s->fd, s->sets ? "+OK\r\n" : ":3\r\n");
	}
	return NULL;
}

static void
hear_all_in_order(int fd)
{
	unsigned next[WORKERS] = {0};
	char name, rest[16];

	for (unsigned i = 0; i < WORKERS * MESSAGES; i++) {
		hear(fd, "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$18\r\n__keyevent@0__:set\r\n$5\r\n");
		assert_int_equal(recv(fd, &name, 1, 0), 1);
		assert_in_range(name, 'a', 'a' + WORKERS - 1);
		(void)snprintf(rest, sizeof(rest), "%04u\r\n", next[name - 'a']++);
		hear(fd, rest);
	}
}

static void
every_subscriber_gets_every_message_in_order(void **state)
{
	struct fixture *f = *state;
	struct sender senders[WORKERS];
	int subscribers[WORKERS];

	shared_setting_change(
	    &f->server, SHARED_NOTIFY_FLAGS, NOTIFY_KEYEVENT | NOTIFY_CLASS_STRING, 0);
	for (unsigned i = 0; i < WORKERS; i++) {
		subscribers[i] = redis_client(f);
		say(subscribers[i], "PSUBSCRIBE *\r\n");
		hear(subscribers[i], "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
	}
	for (unsigned i = 0; i < WORKERS; i++) {
		senders[i] =
		    (struct sender){.fd = redis_client(f), .name = (char)('a' + i), .sets = i == 0};
		assert_int_equal(
		    pthread_create(&senders[i].thread, NULL, send_all, &senders[i]), 0);
	}
	for (unsigned i = 0; i < WORKERS; i++)
		hear_all_in_order(subscribers[i]);
	for (unsigned i = 0; i < WORKERS; i++) {
		assert_int_equal(pthread_join(senders[i].thread, NULL), 0);
		(void)close(senders[i].fd);
		(void)close(subscribers[i]);
	}
}

static void
a_message_precedes_the_reply_to_a_later_command(void **state)
{
	const int subscriber = redis_client(*state), publisher = redis_client(*state);

	for (unsigned i = 0; i < 200; i++) {
		say(subscriber, "SUBSCRIBE c\r\n");
		hear(subscriber, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
		say(publisher, "PUBLISH c m\r\n");
		hear(publisher, ":1\r\n");
		say(subscriber, "UNSUBSCRIBE\r\n");
		hear(subscriber, "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n");
		hear(subscriber, "*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n");
	}
	(void)close(publisher);
	(void)close(subscriber);
}

static void *
write_keys(void *argument)
{
	struct fixture *f = argument;
	const struct store_key key = store_key(f->server.store, "k", 1);

	store_thread_join();
	while (!load_relaxed(&f->over)) {
		(void)store_set(f->server.store, &key, &(struct store_head){.size = 1}, "v");
		store_thread_quiescent();
		(void)sched_yield();
	}
	store_thread_leave();
	return NULL;
}

/* The maintenance thread expires keys until after the workers are freed. A sanitizer judges. */
static void
notifications_outlast_the_workers(void **state)
{
	struct fixture *f = *state;
	const int subscriber = redis_client(f);
	pthread_t thread;

	shared_setting_change(
	    &f->server, SHARED_NOTIFY_FLAGS, NOTIFY_KEYEVENT | NOTIFY_CLASS_STRING, 0);
	say(subscriber, "PSUBSCRIBE *\r\n");
	hear(subscriber, "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
	assert_int_equal(pthread_create(&thread, NULL, write_keys, f), 0);
	for (struct push_stats stats = {0}; stats.notifications == 0; (void)sched_yield())
		push_stats(f->server.push, &stats);
	workers_stop(&f->server, false);
	store_relaxed(&f->over, true);
	assert_int_equal(pthread_join(thread, NULL), 0);
	(void)close(subscriber);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(
		every_subscriber_gets_every_message_in_order, set_up, tear_down),
	    cmocka_unit_test_setup_teardown(
		a_message_precedes_the_reply_to_a_later_command, set_up, tear_down),
	    cmocka_unit_test_setup_teardown(notifications_outlast_the_workers, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
