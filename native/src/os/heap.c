/*
 * Returns memory to the operating system while the process runs: freed blocks of the C library's
 * allocator, and pages of memory that cannot be freed.
 */
#include "addon.h"

#include <errno.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

/* mallinfo2(3) needs glibc 2.33. Releases support older versions, so the symbol is weak. */
struct heap_info {
  size_t others[8];
  size_t free_bytes;
  size_t top_bytes;
};
extern struct heap_info heap_info_now(void) __asm__("mallinfo2") __attribute__((weak));

/* heapFree(): bytes that were freed but not returned to the system; 0 if unknown. */
napi_value heap_free(napi_env env, napi_callback_info) {
  napi_value bytes = nullptr;
  size_t free_bytes = heap_info_now == nullptr ? 0 : heap_info_now().free_bytes;
  napi_create_int64(env, (int64_t)free_bytes, &bytes);
  return bytes;
}

/* heapTrim(): returns whole free pages to the system (malloc_trim(3)). `heapFree` still counts
 * them. */
napi_value heap_trim(napi_env, napi_callback_info) {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
  return nullptr;
}

/* hugePagesForbid(): see PR_SET_THP_DISABLE(2const). Returns 0 or a negated errno. */
napi_value huge_pages_forbid(napi_env env, napi_callback_info) {
  return int_value(env, prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) == 0 ? 0 : -errno);
}

/*
 * pagesGiveBack(view): returns the whole pages of this memory to the system. They read as zeros
 * afterwards (madvise(2), MADV_DONTNEED). Only for mapped memory that is not shared with another
 * process. Returns 0 or a negated errno.
 */
napi_value pages_give_back(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes view;
  if (!call_begin(&call, env, info, 1) || !call_bytes(&call, 0, &view)) return nullptr;
  uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
  uintptr_t begin = ((uintptr_t)view.data + page - 1) / page * page;
  uintptr_t end = ((uintptr_t)view.data + view.length) / page * page;
  if (end <= begin) return int_value(env, 0);
  int failed = madvise((void *)begin, end - begin, MADV_DONTNEED);
  return int_value(env, failed == 0 ? 0 : -errno);
}
