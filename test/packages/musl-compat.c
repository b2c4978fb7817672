/*
 * The few symbols of glibc and libatomic that the tarball's Node.js needs to run on musl.
 * Only musl.sh uses this. The addon must load without any of them.
 */
#include <fcntl.h>
#include <locale.h>
#include <pthread.h>
#include <resolv.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

char __libc_single_threaded;
void *__libc_stack_end;

/* libgcc_s exports these only under an old symbol version, which musl ignores. */
unsigned __cpu_model[4];
int __cpu_indicator_init(void) { return 0; }

const char *gnu_get_libc_version(void) { return "2.28"; }

int fcntl64(int fd, int command, long argument) { return fcntl(fd, command, argument); }

int __register_atfork(void (*prepare)(void), void (*parent)(void), void (*child)(void)) {
  return pthread_atfork(prepare, parent, child);
}

size_t __strftime_l(char *to, size_t room, const char *form, const struct tm *time, locale_t in) {
  return strftime_l(to, room, form, time, in);
}

/* Without this symbol, C++ code that was built for glibc 2.28 assumes that there are no threads. */
int __pthread_key_create(pthread_key_t *key, void (*destroy)(void *)) {
  return pthread_key_create(key, destroy);
}

int __res_init(void) { return res_init(); }

/* Debian's libatomic uses indirect functions, which musl lacks. */
int exchange(size_t, void *, void *, void *) __asm__("__atomic_compare_exchange");
int exchange(size_t size, void *place, void *expected, void *desired) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  pthread_mutex_lock(&lock);
  int is_equal = memcmp(place, expected, size) == 0;
  memcpy(is_equal ? place : expected, is_equal ? desired : place, size);
  pthread_mutex_unlock(&lock);
  return is_equal;
}

/* Nothing in the test formats a 128-bit float. */
void strfromf128(void) { abort(); }

unsigned arc4random(void) {
  unsigned value;
  if (getrandom(&value, sizeof value, 0) != sizeof value) abort();
  return value;
}

/* The destructors of thread-local variables never run. */
int __cxa_thread_atexit_impl(void) { return 0; }

/* These are only needed for stack traces, C++ exceptions and asynchronous OpenSSL jobs. */
int backtrace(void) { return 0; }
void *backtrace_symbols(void) { return NULL; }
void backtrace_symbols_fd(void) {}
int _dl_find_object(void) { return -1; }
int getcontext(void) { return -1; }
int setcontext(void) { return -1; }
void makecontext(void) {}
