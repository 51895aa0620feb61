// Runs a node under valgrind so that its instruction counts repeat. Usage: launcher PROGRAM [ARGUMENT...]
//
// It changes three things for PROGRAM and its children, and works for static executables too. It needs Linux 5.0.
//
// - The CPU clock of each thread stays at zero. Valgrind makes guests so slow that the node would otherwise move them to
//   its threads for heavy calls, where no ordinary request runs.
// - Timers may fire late. The epoch timer would otherwise interrupt a guest more often on a busier machine.
// - prctl(PR_GET_AUXV) fails, as it does before Linux 6.4. It gives rustix the address of the vDSO, which valgrind has
//   unmapped, and the node crashes. rustix then reads /proc/self/auxv, which valgrind emulates.

#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#ifndef PR_GET_AUXV
#define PR_GET_AUXV 0x41555856
#endif

// Long enough to make epoch interrupts rare, and far shorter than any timeout between nodes.
#define TIMER_SLACK_NS 200000000UL

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define SKIP_UNLESS(value, count) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count)
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)

// Returns a descriptor that receives each read of a thread's CPU clock.
static int install_filter(void) {
    struct sock_filter rules[] = {
        LOAD(nr),
        SKIP_UNLESS(SYS_prctl, 3),
        LOAD(args[0]),
        SKIP_UNLESS(PR_GET_AUXV, 5),
        RETURN(SECCOMP_RET_ERRNO | EINVAL),
        SKIP_UNLESS(SYS_clock_gettime, 3),
        LOAD(args[0]),
        SKIP_UNLESS(CLOCK_THREAD_CPUTIME_ID, 1),
        RETURN(SECCOMP_RET_USER_NOTIF),
        RETURN(SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0) err(1, "cannot set no_new_privs");
    int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
    if (listener < 0) err(1, "cannot install the seccomp filter");
    return listener;
}

// Answers each read of the clock with zero. It never returns.
static void serve_clock(int listener) {
    for (;;) {
        struct seccomp_notif call = {0};
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
            if (errno == EINTR || errno == ENOENT) continue;
            err(1, "cannot receive a system call");
        }
        struct timespec zero = {0};
        struct iovec from = {&zero, sizeof zero}, to = {(void *)call.data.args[1], sizeof zero};
        struct seccomp_notif_resp reply = {.id = call.id};
        if (process_vm_writev(call.pid, &from, 1, &to, 1, 0) < 0) reply.error = -errno;
        // This fails only if the caller was interrupted or has exited.
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
    }
}

int main(int count, char **arguments) {
    if (count < 2) errx(2, "usage: launcher PROGRAM [ARGUMENT...]");
    int listener = install_filter();
    pid_t parent = getpid(), child = fork();
    if (child < 0) err(1, "cannot fork");
    if (child == 0) {
        // PROGRAM keeps the id of the parent process, and this child ends with it.
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) return 1;
        serve_clock(listener);
    }
    // Yama needs this before a child may write to its parent's memory. Without Yama the call fails, and is not needed.
    prctl(PR_SET_PTRACER, child);
    if (prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS) != 0) err(1, "cannot set the timer slack");
    execvp(arguments[1], arguments + 1);
    err(1, "cannot start %s", arguments[1]);
}
