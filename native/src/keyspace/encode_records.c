/*
 * Encodes entries of the resident set as records of a run, in batches. The formats are defined in
 * src/state/keyspace/resident/entries.ts, src/formats/codec/record.ts, src/formats/codec/root.ts
 * and src/formats/files/framing.ts. src/replica/flush/record-encoder.ts does the same for single
 * entries, but spends most of its time on cache misses. This code prefetches later entries while it
 * encodes earlier ones.
 *
 * The call stops at the first entry that needs special treatment, and leaves it to the caller. The
 * hazard is memory safety: entries contain addresses as numbers, and each one is checked before it
 * is used.
 */
#include "keyspace/entries.h"
#include "formats.h"

/* The header of a root's text. */
#define ROOT_HEADER_BYTES 18
#define MARK_COMPRESSIBLE 1

/* Input of a physical key's MAC: 'R', group, keyspace, name. */
#define NAME_HEAD_BYTES 7
#define NAME_BYTES_MAX 1024

/*
 * Prefetch distances for entries and for their memory. Up to AHEAD_BYTES of a record are
 * prefetched; the CPU fetches the rest of a longer one on its own. Larger distances do not help,
 * because the CPU tracks only about two dozen outstanding cache lines.
 */
#define LINES_AHEAD 24
#define BODIES_AHEAD 3
#define AHEAD_BYTES 1088

/* Integers before the list of live keyspaces in the `order` argument. */
enum order {
  ORDER_FROM,
  ORDER_END,
  ORDER_AT,
  ORDER_AT_MAX,
  ORDER_GROUP,
  ORDER_TS_HIGH,
  ORDER_TS_LOW,
  ORDER_LONG,
  ORDER_HEAD
};

struct encoding {
  struct call *call;
  struct key *mac;
  int32_t *lines;
  size_t line_count;
  struct bytes pieces[PIECES_MAX]; /* data is null until first used */
  uint32_t piece_count;
  const uint32_t *ids;
  struct bytes run;
  uint32_t *order;
  size_t live_count;
};

static bool call_lines(struct call *call, size_t index, struct encoding *encoding) {
  size_t length;
  if (!call_integers(call, index, &encoding->lines, &length)) return false;
  if ((uintptr_t)encoding->lines % sizeof(double) != 0)
    return throw_type(call->env, "an Int32Array is needed");
  encoding->line_count = length / LINE_WORDS;
  return true;
}

/* Returns the piece of memory with this number, or null with a pending exception. */
static const struct bytes *piece_of(struct encoding *encoding, uint32_t number) {
  struct bytes *piece = &encoding->pieces[number];
  if (piece->data != nullptr) return piece;
  void *data = nullptr;
  if (!call_element(encoding->call, 2, number, napi_uint8_array, &data, &piece->length) ||
      data == nullptr) {
    throw_type(encoding->call->env, "pieces of memory are needed");
    return nullptr;
  }
  piece->data = data;
  return piece;
}

/* Returns the fields of an entry, or null if it does not exist. */
static int32_t *line_of(const struct encoding *encoding, uint32_t id) {
  return id < encoding->line_count ? encoding->lines + (size_t)id * LINE_WORDS : nullptr;
}

static uint64_t whole(double value) {
  return value >= 0 && value < 9007199254740992.0 ? (uint64_t)value : 0;
}

/*
 * Finds the memory of an entry, up to the end of its piece. Returns false if it is outside all
 * pieces, or with a pending exception.
 */
static bool memory_of(struct encoding *encoding, const int32_t *line, struct bytes *out) {
  uint32_t number;
  size_t at;
  if (!line_place(line, encoding->piece_count, &number, &at)) return false;
  const struct bytes *piece = piece_of(encoding, number);
  if (piece == nullptr || at > piece->length) return false;
  *out = (struct bytes){.data = piece->data + at, .length = piece->length - at};
  return true;
}

static void ask_ahead(struct encoding *encoding, uint32_t n, uint32_t end) {
  if (n + LINES_AHEAD < end) {
    const int32_t *line = line_of(encoding, encoding->ids[n + LINES_AHEAD]);
    if (line != nullptr) __builtin_prefetch(line, 1);
  }
  if (n + BODIES_AHEAD >= end) return;
  const int32_t *line = line_of(encoding, encoding->ids[n + BODIES_AHEAD]);
  struct bytes memory;
  if (line == nullptr || !memory_of(encoding, line, &memory)) return;
  uint64_t held = KEY_BYTES + (uint64_t)(uint32_t)line[WORD_KEY_LENGTH] +
                  (uint32_t)line[WORD_VALUE_LENGTH];
  if (held > memory.length) held = memory.length;
  if (held > AHEAD_BYTES) held = AHEAD_BYTES;
  for (size_t at = 0; at < held; at += 64) __builtin_prefetch(memory.data + at);
}

static bool is_live(const struct encoding *encoding, uint32_t keyspace) {
  for (size_t n = 0; n < encoding->live_count; n++)
    if (encoding->order[ORDER_HEAD + n] == (keyspace & ~PAGE_BIT)) return true;
  return false;
}

/* Like PhysicalKeys.root. Writes to the 16 bytes before the key. */
static void sign_name(const struct encoding *encoding, uint32_t keyspace, uint8_t *memory,
                      uint32_t key_length) {
  uint8_t name[NAME_HEAD_BYTES + NAME_BYTES_MAX];
  name[0] = 'R';
  name[1] = (uint8_t)(encoding->order[ORDER_GROUP] >> 8);
  name[2] = (uint8_t)encoding->order[ORDER_GROUP];
  put32(name + 3, keyspace);
  memcpy(name + NAME_HEAD_BYTES, memory + KEY_BYTES, key_length);
  mac_sign_into(encoding->mac, name, NAME_HEAD_BYTES + key_length, memory, KEY_BYTES);
}

/* Like roleOf in record-encoder.ts. */
static uint8_t role_of(const int32_t *line, const uint8_t *memory) {
  uint32_t type = (uint32_t)line[WORD_FLAGS] & FLAG_TYPE;
  if (((uint32_t)line[WORD_KEYSPACE] & PAGE_BIT) != 0) return PAGE_RECORD;
  bool has_pages = type > TYPE_STRING && line[WORD_VALUE_LENGTH] != 0 &&
                   memory[KEY_BYTES + (uint32_t)line[WORD_KEY_LENGTH]] == TREES_FORM;
  return has_pages ? COLLECTION_RECORD : KEY_RECORD;
}

/* Writes the frame of an entry, like SegmentRun.put and writeRootHeader. */
static void write_frame(const struct encoding *encoding, uint8_t *frame, const int32_t *line,
                        const uint8_t *memory, uint32_t copied) {
  const uint32_t *order = encoding->order;
  uint32_t flags = (uint32_t)line[WORD_FLAGS];
  uint32_t value_length = (uint32_t)line[WORD_VALUE_LENGTH];
  put32(frame, TEXT_AT + TAG_BYTES + ROOT_HEADER_BYTES + copied);
  put32(frame + 4, value_length >= order[ORDER_LONG] ? MARK_COMPRESSIBLE : 0);
  uint8_t *body = frame + FRAME_HEADER_BYTES;
  body[0] = KIND_PUT;
  memcpy(body + KEY_AT, memory, KEY_BYTES);
  body[ROLE_AT] = role_of(line, memory);
  put32(body + KEYSPACE_AT, (uint32_t)line[WORD_KEYSPACE] & ~PAGE_BIT);
  put64(body + EXPIRE_AT_AT, whole(line_double(line, DOUBLE_EXPIRE_AT)));
  put32(body + COMMIT_TS_AT, order[ORDER_TS_HIGH]);
  put32(body + COMMIT_TS_AT + 4, order[ORDER_TS_LOW]);
  uint8_t *text = body + TEXT_AT;
  text[0] = (uint8_t)(flags & FLAG_TYPE);
  text[1] = (uint8_t)(((flags & FLAG_RAW) != 0) | ((flags & FLAG_TIMED) != 0) << 1);
  put64(text + 2, whole(line_double(line, DOUBLE_INDEX)));
  put32(text + 10, (uint32_t)line[WORD_ORDINAL]);
  put32(text + 14, (uint32_t)line[WORD_KEY_LENGTH]);
  memcpy(text + ROOT_HEADER_BYTES, memory + KEY_BYTES, copied);
}

/* Returns false if the caller must encode this entry, or with a pending exception. */
static bool encode_one(struct encoding *encoding, uint32_t id) {
  int32_t *line = line_of(encoding, id);
  if (line == nullptr) return false;
  uint32_t flags = (uint32_t)line[WORD_FLAGS];
  if ((flags & FLAG_FROZEN) == 0) return true;
  uint32_t keyspace = (uint32_t)line[WORD_KEYSPACE];
  if ((flags & FLAG_DELETED) != 0 || !is_live(encoding, keyspace)) return false;
  uint32_t key_length = (uint32_t)line[WORD_KEY_LENGTH];
  uint64_t copied = (uint64_t)key_length + (uint32_t)line[WORD_VALUE_LENGTH];
  if (key_length > NAME_BYTES_MAX) return false;
  struct bytes memory;
  if (!memory_of(encoding, line, &memory) || KEY_BYTES + copied > memory.length) return false;
  uint64_t at = encoding->order[ORDER_AT];
  uint64_t end = at + FRAME_HEADER_BYTES + TEXT_AT + TAG_BYTES + ROOT_HEADER_BYTES + copied;
  if (end > encoding->run.length || end > encoding->order[ORDER_AT_MAX]) return false;
  if ((flags & FLAG_PHYSICAL) == 0) sign_name(encoding, keyspace, memory.data, key_length);
  write_frame(encoding, encoding->run.data + at, line, memory.data, (uint32_t)copied);
  line[WORD_FLAGS] = (int32_t)((flags & ~(uint32_t)FLAG_FROZEN) | FLAG_FLUSHING | FLAG_PHYSICAL);
  encoding->order[ORDER_AT] = (uint32_t)end;
  return true;
}

/*
 * encodeRecords(mac, lines, pieces, ids, run, order): encodes frozen entries into the run, like
 * Encoder.beforeChange. `order` contains: the first entry and the end, as indexes into `ids`; the
 * offset of the next frame and the limit for the last one; the group; the timestamp in two words;
 * the minimum length of compressible values; the live keyspaces. The first and the third value are
 * updated to show the progress. Returns the number of frames.
 */
napi_value records_encode_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct encoding encoding;
  size_t id_count, order_length;
  napi_value result = nullptr;
  if (!call_begin(&call, env, info, 6)) return nullptr;
  encoding.call = &call;
  encoding.mac = call_key(&call, 0, KEY_MAC);
  if (encoding.mac == nullptr || !call_lines(&call, 1, &encoding) ||
      !call_table(&call, 3, &encoding.ids, &id_count) || !call_bytes(&call, 4, &encoding.run) ||
      !call_results(&call, 5, &encoding.order, &order_length))
    return nullptr;
  if (napi_get_array_length(env, call.argv[2], &encoding.piece_count) != napi_ok) {
    throw_type(env, "an array is needed");
    return nullptr;
  }
  if (encoding.piece_count > PIECES_MAX) encoding.piece_count = PIECES_MAX;
  uint32_t *order = encoding.order;
  if (order_length < ORDER_HEAD || order[ORDER_END] > id_count) {
    throw_range(env, "table shorter than its count");
    return nullptr;
  }
  encoding.live_count = order_length - ORDER_HEAD;
  for (uint32_t n = 0; n < encoding.piece_count; n++) encoding.pieces[n].data = nullptr;
  uint32_t frames = 0;
  for (; order[ORDER_FROM] < order[ORDER_END]; order[ORDER_FROM]++) {
    uint32_t n = order[ORDER_FROM], before = order[ORDER_AT];
    ask_ahead(&encoding, n, order[ORDER_END]);
    if (!encode_one(&encoding, encoding.ids[n])) break;
    if (order[ORDER_AT] != before) frames++;
  }
  napi_create_uint32(env, frames, &result);
  return result;
}
