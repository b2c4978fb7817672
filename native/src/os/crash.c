/*
 * Support for surviving a request that kills or hangs the process: a mapped file, whose contents
 * outlast any kill without a system call, and an exit that works from every thread.
 */
#include "addon.h"

#include <sys/mman.h>
#include <unistd.h>

static void unmap(napi_env env, void *data, void *length) {
  (void)env;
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
    return NULL;
  void *data = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (data == MAP_FAILED) return NULL;
  napi_value buffer = NULL;
  void *hint = (void *)(size_t)length;
  if (napi_create_external_arraybuffer(env, data, length, unmap, hint, &buffer) == napi_ok)
    return buffer;
  munmap(data, length);
  return NULL;
}

/*
 * exitProcess(status): terminates all threads immediately (_exit(2)). A signal would not do,
 * because the first process of a container ignores even its own SIGKILL.
 */
napi_value exit_process(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t status;
  if (call_begin(&call, env, info, 1) && call_u32(&call, 0, &status)) _exit((int)status);
  return NULL;
}
