// Imitates a network volume. Built with -DSYNC_US=N and loaded with LD_PRELOAD, it makes every
// fsync, fdatasync and write with O_DSYNC return at least N microseconds later.
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static bool is_dsync(int fd) {
  int flags = fcntl(fd, F_GETFL);
  return flags >= 0 && (flags & O_DSYNC) != 0;
}

static void delay(void) {
  struct timespec left = {SYNC_US / 1'000'000, SYNC_US % 1'000'000 * 1000};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

#define DELAY(type, name, parameters, arguments, condition) \
  type name parameters {                                    \
    static typeof(name) *next;                              \
    if (next == nullptr) next = dlsym(RTLD_NEXT, #name);    \
    type result = next arguments;                           \
    if (result >= 0 && (condition)) delay();                \
    return result;                                          \
  }

DELAY(int, fsync, (int fd), (fd), true)
DELAY(int, fdatasync, (int fd), (fd), true)

// Neither server uses write(2) with O_DSYNC, so sockets are spared the extra system call.
#define DELAY_WRITE(name, data_type, count_type, offset_type)                    \
  DELAY(ssize_t, name, (int fd, data_type data, count_type count, offset_type at), \
        (fd, data, count, at), is_dsync(fd))

DELAY_WRITE(pwrite, const void *, size_t, off_t)
DELAY_WRITE(pwrite64, const void *, size_t, off64_t)
DELAY_WRITE(pwritev, const struct iovec *, int, off_t)
DELAY_WRITE(pwritev64, const struct iovec *, int, off64_t)
