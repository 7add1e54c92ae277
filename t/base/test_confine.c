/* t/base/test_confine.c: what a confined process may not do any more, and that threads which run already may not either. Each test has a
 * process of its own. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/confine.h"

/* Zero, or why no program could be started. */
static int
start_program(void)
{
	char *const arguments[] = {(char *)(uintptr_t) "true", NULL};

	return execv("/bin/true", arguments) == 0 ? 0 : errno;
}

Test(confine, refuses_what_servers_never_need)
{
	if (!confine())
		cr_skip_test("this kernel takes no filter");
	cr_assert_eq(start_program(), EPERM);
#ifndef __SANITIZE_ADDRESS__
	cr_assert(ptrace(PTRACE_TRACEME, 0, NULL, NULL) < 0 && errno == EPERM);
#endif
	cr_assert(mount("none", "/", NULL, MS_REMOUNT, NULL) < 0 && errno == EPERM);
	cr_assert(setuid(getuid()) < 0 && errno == EPERM);
}

Test(confine, leaves_the_rest)
{
	int fds[2], file;

	if (!confine())
		cr_skip_test("this kernel takes no filter");
	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
	cr_assert_eq(write(fds[0], "a", 1), 1);
	cr_assert((file = open("/proc/self/status", O_RDONLY)) >= 0);
	(void)close(file);
}

/* CLONE_SIGHAND without CLONE_VM is invalid, so no call creates anything, with or without a filter. */
static int
clone_error(unsigned long flags)
{
	return syscall(SYS_clone, flags | CLONE_SIGHAND, 0, 0, 0, 0) < 0 ? errno : 0;
}

Test(confine, refuses_new_namespaces)
{
	static const unsigned long flags[] = {CLONE_NEWNS, CLONE_NEWCGROUP, CLONE_NEWUTS,
	    CLONE_NEWIPC, CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET};

	if (!confine())
		cr_skip_test("this kernel takes no filter");
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++)
		cr_assert_eq(clone_error(flags[i]), EPERM, "flag %#lx", flags[i]);
	cr_assert_eq(clone_error(0), EINVAL);
	cr_assert(syscall(SYS_clone3, NULL, 0) < 0 && errno == ENOSYS);
}

Test(confine, refuses_the_mount_api)
{
	static const long calls[] = {SYS_fsopen, SYS_fsconfig, SYS_fsmount, SYS_fspick,
	    SYS_move_mount, SYS_open_tree, SYS_mount_setattr, SYS_quotactl_fd, SYS_pidfd_getfd};

	if (!confine())
		cr_skip_test("this kernel takes no filter");
	for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++)
		cr_assert(syscall(calls[i], -1L, 0L, -1L, 0L, -1L) < 0 && errno == EPERM,
		    "system call %ld", calls[i]);
}

static void *
do_nothing(void *argument)
{
	return argument;
}

Test(confine, lets_threads_start)
{
	pthread_t thread;

	if (!confine())
		cr_skip_test("this kernel takes no filter");
	cr_assert_eq(pthread_create(&thread, NULL, do_nothing, NULL), 0);
	cr_assert_eq(pthread_join(thread, NULL), 0);
}

static int begin[2];

static void *
run(void *result)
{
	char byte;

	if (read(begin[0], &byte, 1) == 1)
		*(int *)result = start_program();
	return NULL;
}

Test(confine, holds_for_threads_that_run)
{
	pthread_t thread;
	int result = 0;

	cr_assert_eq(pipe(begin), 0);
	cr_assert_eq(pthread_create(&thread, NULL, run, &result), 0);
	if (!confine())
		cr_skip_test("this kernel takes no filter");
	cr_assert_eq(write(begin[1], "a", 1), 1);
	cr_assert_eq(pthread_join(thread, NULL), 0);
	cr_assert_eq(result, EPERM);
}
