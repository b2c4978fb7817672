/*
 * The four calls of the fast path. Each handles commands from `request.at` on, stops before the
 * first one that it leaves to TypeScript, and returns the number of completed commands.
 */
#include "fastpath/entry.h"
#include "fastpath/table.h"
#include "fastpath/tree.h"

/* The memory of this many keys is prefetched together. */
#define AHEAD 16
/* A command changes at most its root and three paths. */
#define DIRTY_IDS_PER_COMMAND (1 + 3 * TREE_DEPTH_MAX)
/* The proposer expects a change of a collection with pages to dirty a leaf and an inner page. */
#define PATH_BYTES 3072

static size_t count_max(const struct run *run) {
  return checked_index((size_t)run->request->count_max, COMMANDS_MAX + 1);
}

static int32_t offset_in_input(const struct run *run, const uint8_t *place) {
  return (int32_t)(place - run->input.data);
}

static bool read_command(const struct run *run, size_t at, struct command *command) {
  const struct request *request = run->request;
  command->database = (uint32_t)request->database;
  if (!(run->is_logged ? read_logged : read_resp)(run->input, at, command)) return false;
  if (command->database >= (uint32_t)request->database_count) return false;
  command->keyspace = request->keyspaces[checked_index(command->database, DATABASES_MAX)];
  return true;
}

/* False if no client is blocked on the key. */
static bool may_be_awaited(const struct run *run, struct bytes key) {
  if (!has_option(run, OPTION_WAITERS)) return false;
  return run->shared->awaited[entry_hash(run, 0, key) % AWAITED_BUCKETS] != 0;
}

/* Hashes the keys, and asks for the memory that their lookups will read. */
static void prefetch(const struct run *run, struct command *commands, size_t count) {
  const int32_t *slots[AHEAD];
  const int32_t *lines[AHEAD];
  for (size_t n = 0; n < count; n++) {
    size_t home;
    commands[n].hash = entry_hash(run, commands[n].keyspace, key_of(&commands[n]));
    slots[n] = shard_of(run->cache, commands[n].hash, &home)->words;
    slots[n] += home;
    __builtin_prefetch(slots[n]);
  }
  for (size_t n = 0; n < count; n++) {
    bool is_home = (uint32_t)slots[n][0] == commands[n].hash;
    lines[n] = is_home ? line_at(run->cache, (uint32_t)slots[n][1]) : nullptr;
    if (lines[n] != nullptr) __builtin_prefetch(lines[n]);
  }
  struct bytes memory;
  for (size_t n = 0; n < count; n++)
    if (lines[n] != nullptr && line_memory(run->cache, lines[n], &memory))
      __builtin_prefetch(memory.data + KEY_BYTES);
}

static void begin_write(struct run *run) {
  const struct command *command = run->command;
  struct bytes key = key_of(command);
  /* Plain SETs never count for the budget. */
  bool is_plain_set = command->kind == SET && command->count == 2;
  require(is_plain_set || command->end - command->start <= FREE_COMMAND_BYTES_MAX);
  require(run->request->dirty_count <= DIRTY_IDS_MAX - DIRTY_IDS_PER_COMMAND);
  require(!may_be_awaited(run, key));
  run->result->kind = (int32_t)command->kind;
  run->result->database = (int32_t)command->database;
  run->result->key_start = offset_in_input(run, key.data);
  run->result->key_end = run->result->key_start + (int32_t)key.length;
}

static void execute(struct run *run, const struct command *command) {
  struct request *request = run->request;
  const struct definition *definition = definition_of(command);
  run->command = command;
  run->result = &run->shared->results[checked_index(run->done, COMMANDS_MAX)];
  run->result->effects = 0;
  if (run->is_logged) begin_write(run);
  else require(route_of(command) != ROUTE_WRITE);

  definition->execute(run);

  key_touch(run);
  if (definition->route == ROUTE_READ && run->exists) request->hits++;
  if (definition->route == ROUTE_READ && !run->exists) request->misses++;
  if (run->has_changed) run->result->effects |= EFFECT_CHANGED;
  run->has_changed = false;
  request->at = (int32_t)command->end;
  request->output_end = (int32_t)run->output_at;
  run->done++;
}

static void execute_all(void *context) {
  struct run *run = context;
  struct command commands[AHEAD];
  for (size_t count = AHEAD; count == AHEAD;) {
    size_t at = (size_t)run->request->at;
    for (count = 0; count < AHEAD && run->done + count < count_max(run); count++) {
      if (!read_command(run, at, &commands[count])) break;
      at = commands[count].end;
    }
    prefetch(run, commands, count);
    for (size_t n = 0; n < count; n++) execute(run, &commands[n]);
  }
}

static void describe(const struct run *run, const struct command *command, struct scanned *row) {
  row->kind = (int32_t)command->kind;
  row->route = (int32_t)route_of(command);
  row->end = (int32_t)command->end;
  row->count = (int32_t)command->count + 1;
  for (size_t n = 0; n <= command->count; n++) {
    struct bytes word = n == 0 ? command->name : argument(command, n - 1);
    size_t index = checked_index(n, ARGUMENTS_MAX + 1);
    row->words[index].start = offset_in_input(run, word.data);
    row->words[index].end = row->words[index].start + (int32_t)word.length;
  }
}

static void scan_all(void *context) {
  struct run *run = context;
  struct command command;
  bool may_read = has_option(run, OPTION_READS);
  for (size_t at = (size_t)run->request->at; run->done < count_max(run); at = command.end) {
    if (!read_resp(run->input, at, &command)) return;
    enum route route = route_of(&command);
    /* A read must wait for the writes before it. */
    if (route == ROUTE_READ && !may_read) return;
    if (route == ROUTE_WRITE) may_read = false;
    describe(run, &command, &run->shared->scanned[checked_index(run->done, COMMANDS_MAX)]);
    run->done++;
  }
}

/* Returns the bytes that a write may dirty. Abandons it if it may need a record from the disk. */
static size_t resident_bytes(const struct run *run, const struct command *command) {
  struct bytes key = key_of(command);
  /* A blocked client may move an element to another key. */
  require(!may_be_awaited(run, key));
  int32_t *line = entry_find(run, command->keyspace, entry_hash(run, command->keyspace, key), key);
  if (line == nullptr) {
    require(has_option(run, OPTION_COMPLETE));
    return 0;
  }
  line[WORD_FLAGS] |= FLAG_USED;
  /* The fields of a timed hash are also listed in an index. */
  require(!has_flag(line, FLAG_TIMED));
  if (!has_pages(run, line)) return entry_value(run, line).length;
  require(has_option(run, OPTION_KEEPS_PAGES));
  require(has_option(run, OPTION_COMPLETE) || line[WORD_WHOLE] == run->request->whole_mark);
  return PATH_BYTES;
}

static void encode_all(void *context) {
  struct run *run = context;
  struct request *request = run->request;
  struct command command;
  for (; run->done < count_max(run); run->done++) {
    if (!read_command(run, (size_t)request->at, &command)) return;
    require(definition_of(&command)->route != ROUTE_READ);
    if (!is_blind(&command) && !has_option(run, OPTION_ALL_RESIDENT)) {
      require(has_option(run, OPTION_CHECK_KEYS));
      request->dirty_bytes = word_sum(request->dirty_bytes, (int64_t)resident_bytes(run, &command));
    }
    request->output_end = (int32_t)write_logged(run->output, (size_t)request->output_end, &command);
    request->changes += !is_blind(&command);
    request->at = (int32_t)command.end;
  }
}

static int64_t long_of(int32_t high, int32_t low) {
  return (int64_t)((uint64_t)(uint32_t)high << 32 | (uint32_t)low);
}

/* Reads the input at argument `first`, and the shared memory after it. */
static bool begin(struct call *call, size_t first, struct run *run) {
  struct bytes input;
  struct bytes memory;
  if (!call_bytes(call, first, &input) || !call_bytes(call, first + 1, &memory)) return false;
  if (memory.length != sizeof(struct shared) || (uintptr_t)memory.data % sizeof(double) != 0)
    return throw_range(call->env, "the shared memory has another layout");
  struct shared *shared = (void *)memory.data;
  struct request *request = &shared->request;
  if (request->at < 0 || request->end < request->at || (size_t)request->end > input.length)
    return throw_range(call->env, "range outside the buffer");
  /* Times have 48 bits. */
  if ((uint32_t)request->now_high > UINT16_MAX) return throw_range(call->env, "invalid time");
  *run = (struct run){
      .shared = shared,
      .request = request,
      .input = bytes_of(input.data, (size_t)request->end),
      .output = bytes_of(shared->output, sizeof shared->output),
      .now_ms = long_of(request->now_high, request->now_low),
      .index = (double)long_of(request->index_high, request->index_low),
  };
  request->hits = 0;
  request->misses = 0;
  request->changes = 0;
  request->dirty_count = 0;
  request->dirty_bytes = 0;
  request->shared_bytes = 0;
  return true;
}

/* The same after the three arguments of `call_entries`. */
static bool begin_with_entries(struct call *call, struct run *run) {
  return begin(call, 3, run) && (run->cache = call_entries(call)) != nullptr;
}

static napi_value finish(napi_env env, void (*work)(void *), struct run *run) {
  if (attempt(work, run) || !run->has_changed) return int_value(env, run->done);
  /* The state now belongs to no position in the log, so the node must not continue with it. */
  throw_plain(env, "the fast path abandoned a command after its first change");
  return nullptr;
}

/* fastScan(input, shared): describes RESP commands in `scanned`. */
napi_value fast_scan(napi_env env, napi_callback_info info) {
  struct call call;
  struct run run;
  if (!call_begin(&call, env, info, 2) || !begin(&call, 0, &run)) return nullptr;
  return finish(env, scan_all, &run);
}

/* fastRead(tables, pieces, generation, input, shared): answers RESP commands in `output`. */
napi_value fast_read(napi_env env, napi_callback_info info) {
  struct call call;
  struct run run;
  if (!call_begin(&call, env, info, 5) || !begin_with_entries(&call, &run)) return nullptr;
  run.request->output_end = 0;
  return finish(env, execute_all, &run);
}

/* fastEncode(tables, pieces, generation, input, shared, batch): copies RESP writes to a batch. */
napi_value fast_encode(napi_env env, napi_callback_info info) {
  struct call call;
  struct run run;
  if (!call_begin(&call, env, info, 6) || !begin_with_entries(&call, &run)) return nullptr;
  if (!call_bytes(&call, 5, &run.output)) return nullptr;
  return finish(env, encode_all, &run);
}

/* fastApply(tables, pieces, generation, batch, shared): applies writes, and fills `results`. */
napi_value fast_apply(napi_env env, napi_callback_info info) {
  struct call call;
  struct run run;
  if (!call_begin(&call, env, info, 5) || !begin_with_entries(&call, &run)) return nullptr;
  run.is_logged = true;
  return finish(env, execute_all, &run);
}
