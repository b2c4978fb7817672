/*
 * AES-GCM with a key in a PKCS #11 token. Each call is independent: it finds the token, opens a
 * session, logs in, finds the key, runs the operation and closes the session. A lost session or a
 * re-inserted token therefore needs no recovery.
 *
 * The hazard is a library that hangs or takes seconds. Each call therefore has its own detached
 * thread, which is not joined at exit. JavaScript receives the failed step and the library's
 * error code, and interprets them.
 */
#include "addon.h"
#include "crypto/cryptoki.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum operation { OPERATION_EXAMINE = 0, OPERATION_ENCRYPT = 1, OPERATION_DECRYPT = 2 };

/* The step at which a call ended. src/platform/crypto/pkcs11.ts uses the same numbers. */
enum step {
  STEP_DONE = 0, STEP_MODULE = 1, STEP_INITIALIZE = 2, STEP_TOKEN = 3, STEP_TOKEN_ABSENT = 4,
  STEP_TOKEN_OTHER = 5, STEP_TOKEN_MANY = 6, STEP_SESSION = 7, STEP_LOGIN = 8, STEP_KEY = 9,
  STEP_KEY_ABSENT = 10, STEP_KEY_MANY = 11, STEP_MECHANISM = 12, STEP_CRYPT = 13
};

/* Fields of a request: length u32 (little-endian) and bytes. An empty field matches anything. */
enum field {
  FIELD_MODULE, FIELD_TOKEN, FIELD_MANUFACTURER, FIELD_SERIAL, FIELD_MODEL, FIELD_SLOT, FIELD_PIN,
  FIELD_LABEL, FIELD_ID, FIELD_IV, FIELD_AAD, FIELD_INPUT, FIELDS
};

#define OUTPUT_MAX 4096
#define SLOTS_MAX 256
#define TAG_BITS 128

struct job {
  napi_threadsafe_function answer;
  uint8_t *request; /* owned; zeroed before it is freed, because it contains PIN and DEK */
  size_t request_length;
  struct bytes fields[FIELDS];
  enum operation operation;
  enum step step;
  ck_ulong code;
  ck_ulong slot;
  uint8_t output[OUTPUT_MAX];
  ck_ulong output_length;
};

/* Libraries are never unloaded, because they may have threads of their own. */
struct module {
  struct module *next;
  struct ck_function_list *list;
  char path[];
};

static struct module *modules;
static pthread_mutex_t modules_lock = PTHREAD_MUTEX_INITIALIZER;
/* Number of running calls, in all libraries. */
static atomic_int active;

#define CALL(list, place, signature) ((ck_ulong(*) signature)(list)->functions[place])

static bool fails(struct job *job, enum step step, ck_ulong code) {
  job->step = step;
  job->code = code;
  return false;
}

static struct module *find_module(const char *path) {
  for (struct module *at = modules; at != nullptr; at = at->next)
    if (strcmp(at->path, path) == 0) return at;
  void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) return nullptr;
  ck_ulong (*get)(struct ck_function_list **);
  *(void **)&get = dlsym(library, "C_GetFunctionList");
  struct ck_function_list *list = nullptr;
  if (get == nullptr || get(&list) != CKR_OK || list == nullptr || list->major < 2) {
    dlclose(library);
    return nullptr;
  }
  struct module *made = malloc(sizeof *made + strlen(path) + 1);
  if (made == nullptr) return nullptr;
  made->list = list;
  made->next = modules;
  strcpy(made->path, path);
  modules = made;
  return made;
}

/* Loads and initializes the library for use by several threads. Returns null on failure. */
static struct ck_function_list *load(struct job *job) {
  struct bytes *path = &job->fields[FIELD_MODULE];
  char name[4096] = {0};
  if (path->length == 0 || path->length >= sizeof name) return fails(job, STEP_MODULE, 0), nullptr;
  memcpy(name, path->data, path->length);
  pthread_mutex_lock(&modules_lock);
  struct module *module = find_module(name);
  ck_ulong code = CKR_OK;
  if (module != nullptr) {
    struct ck_initialize_args args = {.flags = CKF_OS_LOCKING_OK};
    code = CALL(module->list, CK_INITIALIZE, (void *))(&args);
  }
  pthread_mutex_unlock(&modules_lock);
  if (module == nullptr) return fails(job, STEP_MODULE, 0), nullptr;
  if (code != CKR_OK && code != CKR_CRYPTOKI_ALREADY_INITIALIZED)
    return fails(job, STEP_INITIALIZE, code), nullptr;
  return module->list;
}

/* Returns true if `wanted` is empty or equals the blank-padded text. */
static bool is_text(const struct bytes *wanted, const ck_byte *text, size_t size) {
  if (wanted->length == 0) return true;
  if (wanted->length > size || memcmp(wanted->data, text, wanted->length) != 0) return false;
  for (size_t at = wanted->length; at < size; at++)
    if (text[at] != ' ' && text[at] != 0) return false;
  return true;
}

static bool is_slot(const struct bytes *wanted, ck_ulong slot) {
  if (wanted->length == 0) return true;
  ck_ulong number = 0;
  for (size_t at = 0; at < wanted->length; at++) number = number * 10 + (wanted->data[at] - '0');
  return number == slot;
}

static bool find_token(struct job *job, struct ck_function_list *list) {
  ck_ulong slots[SLOTS_MAX], count = SLOTS_MAX;
  size_t present = 0, found = 0;
  ck_ulong code = CALL(list, CK_GET_SLOT_LIST, (ck_byte, ck_ulong *, ck_ulong *))(1, slots, &count);
  if (code != CKR_OK) return fails(job, STEP_TOKEN, code);
  for (ck_ulong at = 0; at < count && at < SLOTS_MAX; at++) {
    struct ck_token_info info;
    memset(&info, 0, sizeof info);
    if (CALL(list, CK_GET_TOKEN_INFO, (ck_ulong, void *))(slots[at], &info) != CKR_OK) continue;
    if ((info.flags & CKF_TOKEN_INITIALIZED) == 0) continue;
    present++;
    if (!is_text(&job->fields[FIELD_TOKEN], info.label, sizeof info.label) ||
        !is_text(&job->fields[FIELD_MANUFACTURER], info.manufacturer, sizeof info.manufacturer) ||
        !is_text(&job->fields[FIELD_SERIAL], info.serial, sizeof info.serial) ||
        !is_text(&job->fields[FIELD_MODEL], info.model, sizeof info.model) ||
        !is_slot(&job->fields[FIELD_SLOT], slots[at]))
      continue;
    found++;
    job->slot = slots[at];
  }
  if (found == 1) return true;
  return fails(job, present == 0 ? STEP_TOKEN_ABSENT : found == 0 ? STEP_TOKEN_OTHER
                                                                  : STEP_TOKEN_MANY, 0);
}

static bool find_key(struct job *job, struct ck_function_list *list, ck_ulong session,
                     ck_ulong *key) {
  ck_ulong class = CKO_SECRET_KEY, type = CKK_AES, found[2] = {0}, count = 0, size = 2;
  struct ck_attribute wanted[4] = {{CKA_CLASS, &class, sizeof class},
                                   {CKA_KEY_TYPE, &type, sizeof type}};
  struct bytes *label = &job->fields[FIELD_LABEL], *id = &job->fields[FIELD_ID];
  if (label->length > 0)
    wanted[size++] = (struct ck_attribute){CKA_LABEL, label->data, label->length};
  if (id->length > 0) wanted[size++] = (struct ck_attribute){CKA_ID, id->data, id->length};
  ck_ulong code = CALL(list, CK_FIND_OBJECTS_INIT, (ck_ulong, void *, ck_ulong))(
      session, wanted, size);
  if (code != CKR_OK) return fails(job, STEP_KEY, code);
  code = CALL(list, CK_FIND_OBJECTS, (ck_ulong, ck_ulong *, ck_ulong, ck_ulong *))(
      session, found, 2, &count);
  CALL(list, CK_FIND_OBJECTS_FINAL, (ck_ulong))(session);
  if (code != CKR_OK) return fails(job, STEP_KEY, code);
  if (count != 1) return fails(job, count == 0 ? STEP_KEY_ABSENT : STEP_KEY_MANY, 0);
  *key = found[0];
  return true;
}

/* Output: encrypt u8 | decrypt u8 | key bytes u8. If the token does not report an attribute, the
 * operation counts as allowed. */
static bool examine(struct job *job, struct ck_function_list *list, ck_ulong session,
                    ck_ulong key) {
  struct ck_mechanism_info mechanism;
  memset(&mechanism, 0, sizeof mechanism);
  ck_ulong code = CALL(list, CK_GET_MECHANISM_INFO, (ck_ulong, ck_ulong, void *))(
      job->slot, CKM_AES_GCM, &mechanism);
  if (code != CKR_OK) return fails(job, STEP_MECHANISM, code);
  ck_byte flags[2] = {1, 1};
  ck_ulong length = 32;
  struct ck_attribute asked[3] = {{CKA_ENCRYPT, &flags[0], 1},
                                  {CKA_DECRYPT, &flags[1], 1},
                                  {CKA_VALUE_LEN, &length, sizeof length}};
  for (int at = 0; at < 3; at++)
    CALL(list, CK_GET_ATTRIBUTE_VALUE, (ck_ulong, ck_ulong, void *, ck_ulong))(
        session, key, &asked[at], 1);
  job->output[0] = flags[0] && (mechanism.flags & CKF_ENCRYPT) != 0;
  job->output[1] = flags[1] && (mechanism.flags & CKF_DECRYPT) != 0;
  job->output[2] = length > 255 ? 255 : (uint8_t)length;
  job->output_length = 3;
  return true;
}

/* Output: the IV that was used (some tokens choose their own), followed by the result. */
static bool crypt(struct job *job, struct ck_function_list *list, ck_ulong session, ck_ulong key) {
  struct bytes *iv = &job->fields[FIELD_IV], *aad = &job->fields[FIELD_AAD];
  struct bytes *input = &job->fields[FIELD_INPUT];
  struct ck_gcm_params params = {iv->data, iv->length, iv->length * 8,
                                 aad->data, aad->length, TAG_BITS};
  struct ck_mechanism mechanism = {CKM_AES_GCM, &params, sizeof params};
  bool encrypts = job->operation == OPERATION_ENCRYPT;
  int begin = encrypts ? CK_ENCRYPT_INIT : CK_DECRYPT_INIT;
  ck_ulong code = CALL(list, begin, (ck_ulong, void *, ck_ulong))(session, &mechanism, key);
  if (code != CKR_OK) return fails(job, STEP_MECHANISM, code);
  ck_ulong length = OUTPUT_MAX - iv->length;
  code = CALL(list, encrypts ? CK_ENCRYPT : CK_DECRYPT,
              (ck_ulong, ck_byte *, ck_ulong, ck_byte *, ck_ulong *))(
      session, input->data, input->length, job->output + iv->length, &length);
  if (code != CKR_OK) return fails(job, STEP_CRYPT, code);
  memcpy(job->output, iv->data, iv->length);
  job->output_length = iv->length + length;
  return true;
}

static void work(struct job *job) {
  struct ck_function_list *list = load(job);
  ck_ulong session = 0, key = 0;
  struct bytes *pin = &job->fields[FIELD_PIN];
  if (list == nullptr || !find_token(job, list)) return;
  ck_ulong code = CALL(list, CK_OPEN_SESSION, (ck_ulong, ck_ulong, void *, void *, ck_ulong *))(
      job->slot, CKF_SERIAL_SESSION, nullptr, nullptr, &session);
  if (code != CKR_OK) {
    fails(job, STEP_SESSION, code);
    return;
  }
  if (pin->length > 0)
    code = CALL(list, CK_LOGIN, (ck_ulong, ck_ulong, ck_byte *, ck_ulong))(
        session, CKU_USER, pin->data, pin->length);
  /* All sessions of the process share the login. It ends with the last session. */
  if (code != CKR_OK && code != CKR_USER_ALREADY_LOGGED_IN) fails(job, STEP_LOGIN, code);
  else if (find_key(job, list, session, &key)) {
    if (job->operation == OPERATION_EXAMINE) examine(job, list, session, key);
    else crypt(job, list, session, key);
  }
  CALL(list, CK_CLOSE_SESSION, (ck_ulong))(session);
}

static void job_free(struct job *job) {
  if (job->request != nullptr) explicit_bzero(job->request, job->request_length);
  free(job->request);
  explicit_bzero(job, sizeof *job);
  free(job);
}

/* Some libraries detect an inserted token only after they are initialized again. */
static void restart_if_gone(struct job *job) {
  if (job->step != STEP_TOKEN_ABSENT && job->step != STEP_TOKEN_OTHER &&
      job->code != CKR_DEVICE_REMOVED && job->code != CKR_CRYPTOKI_NOT_INITIALIZED)
    return;
  if (active > 1) return; /* finalizing would break the other calls */
  struct ck_function_list *list = load(&(struct job){.fields = {job->fields[FIELD_MODULE]}});
  if (list != nullptr) CALL(list, CK_FINALIZE, (void *))(nullptr);
}

static void *run(void *data) {
  struct job *job = data;
  napi_threadsafe_function answer = job->answer;
  active++;
  work(job);
  if (job->step != STEP_DONE) restart_if_gone(job);
  active--;
  /* This fails while the environment is shutting down. The result is not needed then. */
  if (napi_call_threadsafe_function(answer, job, napi_tsfn_nonblocking) != napi_ok) job_free(job);
  napi_release_threadsafe_function(answer, napi_tsfn_release);
  return nullptr;
}

/* Calls JavaScript: done(step, code, output). */
static void reply(napi_env env, napi_value done, void *, void *data) {
  struct job *job = data;
  napi_value arguments[3], self;
  void *copy = nullptr;
  if (env != nullptr && napi_get_undefined(env, &self) == napi_ok &&
      napi_create_uint32(env, job->step, &arguments[0]) == napi_ok &&
      napi_create_uint32(env, (uint32_t)job->code, &arguments[1]) == napi_ok &&
      napi_create_buffer_copy(env, job->step == STEP_DONE ? job->output_length : 0, job->output,
                              &copy, &arguments[2]) == napi_ok)
    napi_call_function(env, self, done, 3, arguments, nullptr);
  job_free(job);
}

static bool parse(struct job *job) {
  size_t at = 0;
  for (int field = 0; field < FIELDS; field++) {
    uint32_t length;
    if (job->request_length - at < sizeof length) return false;
    memcpy(&length, job->request + at, sizeof length);
    at += sizeof length;
    if (length > job->request_length - at) return false;
    job->fields[field] = (struct bytes){job->request + at, length};
    at += length;
  }
  return at == job->request_length && job->fields[FIELD_IV].length <= 256;
}

/* pkcs11(operation, request, done): calls `done` exactly once, even after an error. */
napi_value pkcs11_call(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes request;
  uint32_t operation;
  napi_value name;
  pthread_t thread;
  if (!call_begin(&call, env, info, 3) || !call_u32(&call, 0, &operation) ||
      !call_bytes(&call, 1, &request))
    return nullptr;
  if (operation > OPERATION_DECRYPT) return throw_range(env, "no such operation"), nullptr;
  struct job *job = calloc(1, sizeof *job);
  if (job != nullptr) job->request = malloc(request.length + 1);
  if (job == nullptr || job->request == nullptr) {
    free(job);
    return throw_plain(env, "out of memory"), nullptr;
  }
  memcpy(job->request, request.data, request.length);
  job->request_length = request.length;
  job->operation = (enum operation)operation;
  if (!parse(job)) return job_free(job), throw_range(env, "a request of another form"), nullptr;
  if (napi_create_string_utf8(env, "pkcs11", NAPI_AUTO_LENGTH, &name) != napi_ok ||
      napi_create_threadsafe_function(env, call.argv[2], nullptr, name, 0, 1, nullptr, nullptr,
                                      nullptr, reply, &job->answer) != napi_ok)
    return job_free(job), throw_type(env, "a function is needed"), nullptr;
  napi_threadsafe_function answer = job->answer;
  /* A token's library may need as much stack as glibc provides; musl's default is only 128 KiB. */
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, 8 << 20);
  int failed = pthread_create(&thread, &attributes, run, job);
  pthread_attr_destroy(&attributes);
  if (failed != 0) {
    napi_release_threadsafe_function(answer, napi_tsfn_release);
    return job_free(job), throw_plain(env, "no thread for it"), nullptr;
  }
  pthread_detach(thread);
  return nullptr;
}
