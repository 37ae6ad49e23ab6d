/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the stacks of a node, without arguments or variables. A child process with a time limit
 * pauses one thread at a time. PTRACE_SEIZE sends no SIGSTOP, so the thread resumes however that
 * child exits.
 */
#include <elfutils/libdwfl.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "cli/maintenance/debug.h"
#include "cli/util/input.h"
#include "proto/file_names.h"

#define FRAMES_MAX     64
#define THREAD_SECONDS 3

struct stack {
    pid_t pid;
    pid_t thread;
    Dwarf_Addr frames[FRAMES_MAX];
    size_t count;
};

static bool has_open(pid_t pid, const struct stat *file)
{
    char path[32];
    snprintf(path, sizeof(path), "/proc/%d/fd", pid);
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        return false;
    }
    bool has = false;
    for (const char *name; !has && (name = sr_dir_next(&dir)) != NULL;) {
        struct stat found;
        has = fstatat(dir.fd, name, &found, 0) == 0 && found.st_dev == file->st_dev &&
              found.st_ino == file->st_ino;
    }
    return has;
}

/* On overlayfs, /proc/locks may report a different device than stat does. */
pid_t debug_find_node(const char *data_dir)
{
    char text[PATH_MAX];
    char file[64];
    struct stat lock;
    sr_path_join(text, data_dir, SR_FILE_LOCK);
    FILE *locks = stat(text, &lock) == 0 ? fopen("/proc/locks", "re") : NULL;
    if (locks == NULL) {
        return 0;
    }
    snprintf(file, sizeof(file), " %02x:%02x:%ju ", major(lock.st_dev), minor(lock.st_dev),
             (uintmax_t)lock.st_ino);
    pid_t pid = 0;
    while (pid == 0 && fgets(text, sizeof(text), locks) != NULL) {
        const char *mode = strstr(text, "WRITE");
        if (mode != NULL && strstr(mode, strrchr(file, ':')) != NULL) {
            pid_t holder = (pid_t)strtol(mode + strlen("WRITE"), NULL, 10);
            pid = strstr(mode, file) != NULL || has_open(holder, &lock) ? holder : 0;
        }
    }
    (void)fclose(locks);
    return pid;
}

static int record_frame(Dwfl_Frame *frame, void *arg)
{
    struct stack *stack = arg;
    Dwarf_Addr address = 0;
    if (stack->count == FRAMES_MAX || !dwfl_frame_pc(frame, &address, NULL)) {
        return DWARF_CB_ABORT;
    }
    stack->frames[stack->count] =
        address - (stack->count > 0); /* the call, not the return address */
    stack->count++;
    return DWARF_CB_OK;
}

/* An address outside all mapped files may be misread data, so it is not printed. */
static void print_frame(Dwfl *dwfl, Dwarf_Addr address)
{
    Dwfl_Module *module = dwfl_addrmodule(dwfl, address);
    Dwarf_Addr start = 0;
    Dwarf_Addr end = 0;
    const char *file = dwfl_module_info(module, NULL, &start, &end, NULL, NULL, NULL, NULL);
    if (file != NULL && address >= start && address < end) {
        const char *function = dwfl_module_addrname(module, address);
        dprintf(STDOUT_FILENO, "  %s %s+0x%" PRIx64 "\n", function != NULL ? function : "?", file,
                address - start);
    }
}

/* Runs in the child process, whose exit frees everything. */
static int print_stack(void *arg)
{
    static const Dwfl_Callbacks callbacks = {.find_elf = dwfl_linux_proc_find_elf,
                                             .find_debuginfo = dwfl_build_id_find_debuginfo};
    struct stack *stack = arg;
    unsetenv("DEBUGINFOD_URLS");
    Dwfl *dwfl = dwfl_begin(&callbacks);
    int failed = dwfl_linux_proc_report(dwfl, stack->pid);
    if (failed != 0 || dwfl_report_end(dwfl, NULL, NULL) != 0 ||
        dwfl_linux_proc_attach(dwfl, stack->pid, true) != 0) {
        return failed > 0 ? failed : ENOEXEC;
    }
    siginfo_t stop = {0}; /* WNOWAIT: a pending signal survives if this process dies */
    if (ptrace(PTRACE_SEIZE, stack->thread, NULL, NULL) != 0 ||
        ptrace(PTRACE_INTERRUPT, stack->thread, NULL, NULL) != 0 ||
        waitid(P_PID, (id_t)stack->thread, &stop, WSTOPPED | WEXITED | WNOWAIT | __WALL) != 0) {
        return errno;
    }
    (void)dwfl_getthread_frames(dwfl, stack->thread, record_frame, stack);
    long pending = stop.si_status >> 8 == 0 ? stop.si_status : 0;
    (void)ptrace(PTRACE_DETACH, stack->thread, NULL, pending);
    for (size_t i = 0; i < stack->count; i++) {
        print_frame(dwfl, stack->frames[i]);
    }
    return stack->count > 0 ? 0 : ENODATA;
}

/* Also works for a thread that hangs in the kernel, which cannot be paused. */
static void add_kernel_view(const struct stack *stack, struct sr_buf *out)
{
    static const char *const files[] = {"comm", "wchan", "stack"};
    char text[64];
    sr_buf_append(out, text, (size_t)snprintf(text, sizeof(text), "\nthread %d ", stack->thread));
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct sr_err ignored = {0};
        snprintf(text, sizeof(text), "/proc/%d/task/%d/%s", stack->pid, stack->thread, files[i]);
        (void)input_read(text, DEBUG_BYTES_MAX, out, &ignored);
        if (out->data[out->size - 1] != '\n') {
            sr_buf_append_u8(out, '\n');
        }
    }
}

int debug_stacks(pid_t pid, struct sr_buf *out, struct sr_err *err)
{
    char path[32];
    snprintf(path, sizeof(path), "/proc/%d/task", pid);
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    unsigned failed = 0;
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        struct stack stack = {.pid = pid, .thread = (pid_t)strtol(name, NULL, 10)};
        if (stack.thread > 0) {
            add_kernel_view(&stack, out);
            failed += debug_capture(print_stack, &stack, THREAD_SECONDS, out, err) != SR_OK;
        }
    }
    return failed == 0
               ? SR_OK
               : sr_err_prefix(err, "%u threads (requires root with CAP_SYS_PTRACE)", failed);
}
