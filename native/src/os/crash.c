/*
 * Support for surviving a request that kills or hangs the process: a mapped file, whose contents
 * outlast any kill without a system call, an exit that works from every thread, and a mark that
 * distinguishes a crash from a kill.
 */
#include "addon.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

static void unmap(napi_env, void *data, void *length) {
  munmap(data, (size_t)length);
}

/*
 * mapFile(fd, length): maps the first bytes of a file for reading and writing (mmap(2),
 * MAP_SHARED). The file must be at least that long. Returns an ArrayBuffer that owns the mapping,
 * or undefined if the file cannot be mapped.
 */
napi_value map_file(napi_env env, napi_callback_info info) {
  struct call call;
  int fd;
  uint32_t length;
  if (!call_begin(&call, env, info, 2) || !call_descriptor(&call, 0, &fd) ||
      !call_u32(&call, 1, &length))
    return nullptr;
  void *data = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (data == MAP_FAILED) return nullptr;
  napi_value buffer = nullptr;
  void *hint = (void *)(size_t)length;
  if (napi_create_external_arraybuffer(env, data, length, unmap, hint, &buffer) == napi_ok)
    return buffer;
  munmap(data, length);
  return nullptr;
}

/*
 * exitProcess(status): terminates all threads immediately (_exit(2)). A signal would not do,
 * because the first process of a container ignores even its own SIGKILL.
 */
napi_value exit_process(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t status;
  if (call_begin(&call, env, info, 1) && call_u32(&call, 0, &status)) _exit((int)status);
  return nullptr;
}

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
#define FATAL_SIGNALS (sizeof fatal_signals / sizeof *fatal_signals)
static struct sigaction former_actions[FATAL_SIGNALS];
static int mark_fd = -1;
static uint32_t mark_position;

/*
 * Hands the signal to the former action, which for SIGSEGV is V8's handler of WebAssembly traps. A
 * faulting instruction raises its signal again by itself when this function returns.
 */
static void mark_signal(int number, siginfo_t *info, void *) {
  int former_errno = errno;
  uint8_t mark = (uint8_t)number;
  ssize_t written = pwrite(mark_fd, &mark, 1, mark_position);
  (void)written;
  for (size_t n = 0; n < FATAL_SIGNALS; n++)
    if (fatal_signals[n] == number) sigaction(number, &former_actions[n], nullptr);
  if (info->si_code <= 0 || (number != SIGSEGV && number != SIGBUS)) raise(number);
  errno = former_errno;
}

/*
 * markFatalSignals(fd, position): if the process crashes, the number of the signal is written to
 * this byte. The descriptor must never be closed. Only the first call has an effect.
 */
napi_value mark_fatal_signals(napi_env env, napi_callback_info info) {
  struct call call;
  if (mark_fd >= 0 || !call_begin(&call, env, info, 2) || !call_u32(&call, 1, &mark_position) ||
      !call_descriptor(&call, 0, &mark_fd))
    return nullptr;
  struct sigaction action = {.sa_sigaction = mark_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
  sigemptyset(&action.sa_mask);
  for (size_t n = 0; n < FATAL_SIGNALS; n++)
    sigaction(fatal_signals[n], &action, &former_actions[n]);
  return nullptr;
}
