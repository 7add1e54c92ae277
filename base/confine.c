/* base/confine.c: see confine.h. A filter of seccomp(2) that lets through all but the calls below. It names what is refused, not what
 * is allowed: libraries may choose others any day. Kernels from 5.11 on run it once for each call that it always allows, not each time. */
#include "base/confine.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"

#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#endif

#ifdef ARCH

/* Calls of x32 have this bit, and would pass by the list. */
#define X32 0x40000000u

/* Calls from number 424 on have the same number on all architectures. The C library may be too old
 * to name them. */
enum {
	CALL_OPEN_TREE = 428,
	CALL_MOVE_MOUNT = 429,
	CALL_FSOPEN = 430,
	CALL_FSCONFIG = 431,
	CALL_FSMOUNT = 432,
	CALL_FSPICK = 433,
	CALL_CLONE3 = 435,
	CALL_PIDFD_GETFD = 438,
	CALL_PROCESS_MADVISE = 440,
	CALL_MOUNT_SETATTR = 442,
	CALL_QUOTACTL_FD = 443,
	CALL_OPEN_TREE_ATTR = 467,
};

/* CLONE_NEWTIME is absent because only clone3 and unshare accept it. */
#define NAMESPACES                                                                                 \
	(CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER |             \
	    CLONE_NEWPID | CLONE_NEWNET)

/* The low half of clone's first argument, its flags. The kernel ignores the high half. */
#define CLONE_FLAGS_AT                                                                             \
	(offsetof(struct seccomp_data, args) + (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0))

static const unsigned refused[] = {
    /* programs, and other processes */
    SYS_execve,
    SYS_execveat,
#ifndef __SANITIZE_ADDRESS__ /* its search for leaks stops the threads with this one */
    SYS_ptrace,
#endif
    SYS_process_vm_readv,
    SYS_process_vm_writev,
    SYS_kcmp,
    CALL_PIDFD_GETFD,
    CALL_PROCESS_MADVISE,
    /* users and namespaces */
    SYS_setuid,
    SYS_setgid,
    SYS_setreuid,
    SYS_setregid,
    SYS_setresuid,
    SYS_setresgid,
    SYS_setgroups,
    SYS_setfsuid,
    SYS_setfsgid,
    SYS_capset,
    SYS_unshare,
    SYS_setns,
    SYS_personality,
    /* file systems */
    SYS_mount,
    SYS_umount2,
    SYS_pivot_root,
    SYS_chroot,
    SYS_swapon,
    SYS_swapoff,
    SYS_quotactl,
    SYS_open_by_handle_at,
    SYS_fanotify_init,
    CALL_OPEN_TREE,
    CALL_OPEN_TREE_ATTR,
    CALL_MOVE_MOUNT,
    CALL_FSOPEN,
    CALL_FSCONFIG,
    CALL_FSMOUNT,
    CALL_FSPICK,
    CALL_MOUNT_SETATTR,
    CALL_QUOTACTL_FD,
    /* the kernel and the machine */
    SYS_init_module,
    SYS_finit_module,
    SYS_delete_module,
    SYS_kexec_load,
    SYS_kexec_file_load,
    SYS_reboot,
    SYS_bpf,
    SYS_perf_event_open,
    SYS_userfaultfd,
    SYS_acct,
    SYS_settimeofday,
    SYS_clock_settime,
    SYS_adjtimex,
    SYS_clock_adjtime,
    SYS_sethostname,
    SYS_setdomainname,
    SYS_syslog,
    SYS_vhangup,
#ifdef __x86_64__
    SYS_iopl,
    SYS_ioperm,
    SYS_modify_ldt,
    SYS_uselib,
#endif
    /* keys */
    SYS_add_key,
    SYS_request_key,
    SYS_keyctl,
};

#define COUNT (sizeof(refused) / sizeof(refused[0]))

#define LOAD(offset)     ((struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset))
#define RETURN(action)   ((struct sock_filter)BPF_STMT(BPF_RET | BPF_K, action))
#define FAIL_WITH(error) RETURN(SECCOMP_RET_ERRNO | (error))

/* Skips YES instructions if the test is true of the loaded word and K, otherwise NO. */
#define JUMP(test, k, yes, no) ((struct sock_filter)BPF_JUMP(BPF_JMP | (test) | BPF_K, k, yes, no))

#define FILTER_LENGTH (2 * COUNT + 13)

/* Writes the program and returns its length. A filter cannot read the flags of clone3, which are in
 * memory. ENOSYS makes the C library fall back to clone, whose flags are in a register. */
static unsigned short
write_filter(struct sock_filter *filter)
{
	struct sock_filter *f = filter;

	*f++ = LOAD(offsetof(struct seccomp_data, arch));
	*f++ = JUMP(BPF_JEQ, ARCH, 1, 0);
	*f++ = FAIL_WITH(EPERM);
	*f++ = LOAD(offsetof(struct seccomp_data, nr));
	*f++ = JUMP(BPF_JGE, X32, 0, 1);
	*f++ = FAIL_WITH(EPERM);
	for (size_t i = 0; i < COUNT; i++) {
		*f++ = JUMP(BPF_JEQ, refused[i], 0, 1);
		*f++ = FAIL_WITH(EPERM);
	}
	*f++ = JUMP(BPF_JEQ, CALL_CLONE3, 0, 1);
	*f++ = FAIL_WITH(ENOSYS);
	*f++ = JUMP(BPF_JEQ, SYS_clone, 0, 3);
	*f++ = LOAD(CLONE_FLAGS_AT);
	*f++ = JUMP(BPF_JSET, NAMESPACES, 0, 1);
	*f++ = FAIL_WITH(EPERM);
	*f++ = RETURN(SECCOMP_RET_ALLOW);
	return (unsigned short)(f - filter);
}

bool
confine(void)
{
	struct sock_filter filter[FILTER_LENGTH];
	const struct sock_fprog program = {write_filter(filter), filter};

	ASSERT(program.len == FILTER_LENGTH);
	return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
	    syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, &program) == 0;
}

#else

bool
confine(void)
{
	return false;
}

#endif
