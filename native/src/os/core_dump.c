/*
 * Forbids core dumps, which would contain data keys and values.
 */
#include "addon.h"

#include <errno.h>
#include <sys/resource.h>

/* forbidCoreDumps(): sets both limits of RLIMIT_CORE to 0 (setrlimit(2)). Returns 0 or a negated
 * errno. */
napi_value forbid_core_dumps(napi_env env, napi_callback_info) {
  const struct rlimit none = {0, 0};
  return int_value(env, setrlimit(RLIMIT_CORE, &none) == 0 ? 0 : -errno);
}
