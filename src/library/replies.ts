/**
 * The types of the library's replies. They follow RESP3: scores are numbers, and maps and sets are
 * Map and Set. `replies.test.ts` makes the compiler check them against real replies.
 * @module
 */
import type { ReplyError } from "../resp/values.ts";

/** Strings are sent as UTF-8, numbers are sent in decimal, and bytes are sent unchanged. */
export type Argument = string | number | bigint | Uint8Array;

/** A reply with bulk strings as UTF-8 text. Errors inside EXEC's array are returned as values. */
export type Reply =
  string | number | bigint | boolean | null | ReplyError | Reply[] | Map<Reply, Reply> | Set<Reply>;

type Words = readonly unknown[];
type Text = string | null;
type Done = "OK";
/** A bigint if a number would lose precision. */
type Integer = number | bigint;
type Scored = [member: string, score: number];
type Page = [cursor: string, items: string[]];
type Entry = [id: string, fieldsAndValues: string[]];
/** A pending entry has no fields if it was deleted. */
type PendingEntry = [id: string, fieldsAndValues: string[] | null];
/**
 * With CLAIM, it also includes the time since the last delivery in ms and the number of deliveries.
 */
type ClaimedEntry = [...PendingEntry, idleMs: Integer, deliveries: Integer];
type Position = [longitude: number, latitude: number];
/** The distance, the hash and the position follow the member, if they were requested. */
type Place = [member: string, ...details: (string | number | Position)[]];
type Info = Map<string, Reply>;

/**
 * True if the word is one of `Option`, ignoring case. `boolean` if that is known only at run time.
 */
type Is<Word, Option extends string> = Word extends number | bigint
  ? false
  : Word extends string
    ? Option extends Uppercase<Word>
      ? string extends Word
        ? boolean
        : true
      : false
    : boolean;

/** Searches the words after the first `Skipped`, which are keys or values. */
type Has<
  All extends Words,
  Option extends string,
  Skipped extends number,
  Seen extends Words = [],
  Found = false,
> = All extends readonly [infer First, ...infer Rest]
  ? Seen["length"] extends Skipped
    ? [Is<First, Option>] extends [true]
      ? true
      : Has<Rest, Option, Skipped, Seen, Found | Is<First, Option>>
    : Has<Rest, Option, Skipped, [...Seen, First]>
  : All extends readonly []
    ? Found
    : boolean;

/** True if there is a word at this position, counted from 0. */
type Given<All extends Words, At extends number> = `${At}` extends keyof All
  ? true
  : number extends All["length"]
    ? boolean
    : false;

/** The union of both types if the condition is not known at compile time. */
type If<Condition, Then, Else> = Condition extends true ? Then : Else;

type Members<A extends Words, Skipped extends number> = If<
  Has<A, "WITHSCORES", Skipped>,
  Scored[],
  string[]
>;
type Places<A extends Words, Skipped extends number> = If<
  Has<A, "WITHDIST", Skipped>,
  Place[],
  If<Has<A, "WITHHASH", Skipped>, Place[], If<Has<A, "WITHCOORD", Skipped>, Place[], string[]>>
>;
type PlacesOrStored<A extends Words, Skipped extends number> = If<
  Has<A, "STORE", Skipped>,
  number,
  If<Has<A, "STOREDIST", Skipped>, number, Places<A, Skipped>>
>;
type Rank<A extends Words> = If<Given<A, 2>, [rank: number, score: number], number> | null;
type Popped<A extends Words> = If<Given<A, 1>, string[], string> | null;
type PoppedScores<A extends Words> = If<Given<A, 1>, Scored[], Scored | []>;

/** The reply type of the subcommand that the first word specifies. */
type Sub<A extends Words, Table> = A[0] extends string
  ? Uppercase<A[0]> extends keyof Table
    ? Table[Uppercase<A[0]>]
    : Uppercase<A[0]> extends "HELP"
      ? string[]
      : Reply
  : Reply;

type All<Names extends string, Type> = Record<Names, Type>;

interface StringReplies<A extends Words>
  extends All<"APPEND" | "DELEX" | "DELIFEQ" | "MSETEX" | "MSETNX" | "SETNX", number>,
    All<"SETRANGE" | "STRLEN" | "BITCOUNT" | "BITOP" | "BITPOS" | "GETBIT" | "SETBIT", number>,
    All<"DECR" | "DECRBY" | "INCR" | "INCRBY" | "PFCOUNT", Integer>,
    All<"DIGEST" | "GET" | "GETDEL" | "GETEX" | "GETSET" | "SET", Text>,
    All<"GETRANGE" | "INCRBYFLOAT" | "SUBSTR", string>,
    All<"MSET" | "PSETEX" | "SETEX" | "PFMERGE" | "PFSELFTEST", Done> {
  BITFIELD: (Integer | null)[];
  BITFIELD_RO: Integer[];
  /** Both elements are strings if BYFLOAT is given. */
  INCREX: [value: Integer | string, added: Integer | string];
  LCS: If<Has<A, "IDX", 2>, Info, If<Has<A, "LEN", 2>, number, string>>;
  MGET: Text[];
  PFADD: number;
  PFDEBUG: number | string | number[];
}

interface KeyReplies<A extends Words>
  extends All<"COPY" | "DBSIZE" | "DEL" | "EXISTS" | "MOVE" | "PERSIST" | "RENAMENX", number>,
    All<"EXPIRE" | "EXPIREAT" | "PEXPIRE" | "PEXPIREAT" | "TOUCH" | "UNLINK", number>,
    All<"FLUSHALL" | "FLUSHDB" | "RENAME" | "RESTORE" | "RESTORE-ASKING" | "SWAPDB", Done>,
    // It is a bigint only for a key that expires in more than 280,000 years.
    All<"TTL" | "PTTL" | "EXPIRETIME" | "PEXPIRETIME", number> {
  /** Use `executeBytes`, because the payload is binary. */
  DUMP: Text;
  KEYS: string[];
  OBJECT: Sub<A, { ENCODING: Text } & All<"FREQ" | "IDLETIME" | "REFCOUNT", number | null>>;
  RANDOMKEY: Text;
  SCAN: Page;
  SORT: If<Has<A, "STORE", 1>, number, Text[]>;
  SORT_RO: Text[];
  TYPE: string;
}

interface HashReplies<A extends Words>
  extends All<"HDEL" | "HEXISTS" | "HLEN" | "HSET" | "HSETEX" | "HSETNX" | "HSTRLEN", number>,
    All<"HEXPIRE" | "HEXPIREAT" | "HPEXPIRE" | "HPEXPIREAT" | "HPERSIST", number[]>,
    All<"HTTL" | "HPTTL" | "HEXPIRETIME" | "HPEXPIRETIME", number[]>,
    All<"HGETDEL" | "HGETEX" | "HMGET", Text[]>,
    All<"HKEYS" | "HVALS", string[]> {
  HGET: Text;
  HGETALL: Map<string, string>;
  HINCRBY: Integer;
  HINCRBYFLOAT: string;
  HMSET: Done;
  HRANDFIELD: If<Given<A, 2>, [field: string, value: string][], If<Given<A, 1>, string[], Text>>;
  HSCAN: Page;
}

interface ListReplies<A extends Words>
  extends All<"LINSERT" | "LLEN" | "LPUSH" | "LPUSHX" | "LREM" | "RPUSH" | "RPUSHX", number>,
    All<"BLMOVE" | "BRPOPLPUSH" | "LINDEX" | "LMOVE" | "RPOPLPUSH", Text>,
    All<"BLPOP" | "BRPOP", [key: string, element: string] | null>,
    All<"BLMPOP" | "LMPOP", [key: string, elements: string[]] | null>,
    All<"LPOP" | "RPOP", Popped<A>>,
    All<"LSET" | "LTRIM", Done> {
  LPOS: If<Has<A, "COUNT", 2>, number[], number | null>;
  LRANGE: string[];
}

interface SetReplies<A extends Words>
  extends All<"SADD" | "SCARD" | "SINTERCARD" | "SISMEMBER" | "SMOVE" | "SREM", number>,
    All<"SDIFFSTORE" | "SINTERSTORE" | "SUNIONSTORE", number>,
    All<"SDIFF" | "SINTER" | "SMEMBERS" | "SUNION", Set<string>> {
  SMISMEMBER: number[];
  SPOP: If<Given<A, 1>, Set<string>, Text>;
  SRANDMEMBER: If<Given<A, 1>, string[], Text>;
  SSCAN: Page;
}

interface SortedSetReplies<A extends Words>
  extends All<"ZCARD" | "ZCOUNT" | "ZINCRBY" | "ZINTERCARD" | "ZLEXCOUNT" | "ZREM", number>,
    All<"ZREMRANGEBYLEX" | "ZREMRANGEBYRANK" | "ZREMRANGEBYSCORE", number>,
    All<"ZDIFFSTORE" | "ZINTERSTORE" | "ZRANGESTORE" | "ZUNIONSTORE", number>,
    All<"ZRANGE" | "ZRANGEBYSCORE" | "ZREVRANGE" | "ZREVRANGEBYSCORE", Members<A, 3>>,
    All<"ZDIFF" | "ZINTER" | "ZUNION", Members<A, 2>>,
    All<"ZRANGEBYLEX" | "ZREVRANGEBYLEX", string[]>,
    All<"ZRANK" | "ZREVRANK", Rank<A>>,
    All<"ZPOPMAX" | "ZPOPMIN", PoppedScores<A>>,
    All<"BZPOPMAX" | "BZPOPMIN", [key: string, ...Scored] | null>,
    All<"BZMPOP" | "ZMPOP", [key: string, members: Scored[]] | null>,
    All<"GEOADD" | "GEOSEARCHSTORE", number> {
  /** The reply can be null only with INCR. */
  ZADD: number | null;
  ZMSCORE: (number | null)[];
  ZRANDMEMBER: If<Given<A, 2>, Scored[], If<Given<A, 1>, string[], Text>>;
  ZSCAN: Page;
  ZSCORE: number | null;
  GEODIST: Text;
  GEOHASH: Text[];
  GEOPOS: (Position | null)[];
  GEORADIUS: PlacesOrStored<A, 5>;
  GEORADIUS_RO: Places<A, 5>;
  GEORADIUSBYMEMBER: PlacesOrStored<A, 4>;
  GEORADIUSBYMEMBER_RO: Places<A, 4>;
  GEOSEARCH: Places<A, 3>;
}

interface StreamReplies<A extends Words>
  extends All<"XACK" | "XDEL" | "XLEN" | "XNACK" | "XTRIM", number>,
    All<"XACKDEL" | "XDELEX", number[]>,
    All<"XCFGSET" | "XIDMPRECORD" | "XSETID", Done>,
    All<"XRANGE" | "XREVRANGE", Entry[] | If<Given<A, 3>, null, never>> {
  XADD: Text;
  XAUTOCLAIM: [next: string, If<Has<A, "JUSTID", 5>, string[], Entry[]>, deleted: string[]];
  XCLAIM: If<Has<A, "JUSTID", 5>, string[], Entry[]>;
  XGROUP: Sub<
    A,
    All<"CREATE" | "SETID", Done> & All<"CREATECONSUMER" | "DELCONSUMER" | "DESTROY", number>
  >;
  XINFO: Sub<A, { STREAM: Info; GROUPS: Info[]; CONSUMERS: Info[] }>;
  XPENDING: If<
    Given<A, 2>,
    [id: string, consumer: string, idleMs: Integer, deliveries: Integer][],
    [count: number, first: Text, last: Text, consumers: [name: string, count: string][] | null]
  >;
  XREAD: Map<string, Entry[]> | null;
  XREADGROUP: Map<string, (PendingEntry | ClaimedEntry)[]> | null;
}

/** True for a path that begins with `$`, and false for a legacy path or none. */
type IsJsonPath<A extends Words> = If<
  Given<A, 1>,
  A[1] extends "$" | `$.${string}` | `$[${string}`
    ? true
    : A[1] extends string
      ? string extends A[1]
        ? boolean
        : `$.${string}` extends A[1]
          ? boolean
          : false
      : boolean,
  false
>;
/** A `$` path gives a result for each match, which is null for a value of another kind. */
type PerMatch<A extends Words, Result, Legacy = Result> = If<
  IsJsonPath<A>,
  (Result | null)[],
  Legacy
>;

/** A map in which some entries have known types. */
export interface Entries<Known> extends Map<string, Reply> {
  get<Name extends keyof Known>(name: Name): Known[Name];
  get(name: string): Reply | undefined;
}

/** NOCONTENT omits the attributes, and only WITHSCORES adds the score. */
type SearchHit = Entries<{ id: string; score?: number; extra_attributes?: Map<string, string> }>;
/** A reducer such as TOLIST produces a list. */
type AggregateRow = Entries<{ extra_attributes: Map<string, Text | Reply[]> }>;
type Results<Row> = Entries<{ total_results: number; results: Row[] }>;
type CursorPage = [page: Results<AggregateRow>, cursor: number];
type IndexInfo = Entries<{
  index_name: string;
  num_docs: number;
  indexing: number;
  percent_indexed: number;
  hash_indexing_failures: number;
}>;

interface SearchReplies<A extends Words>
  extends All<"FT.CREATE" | "FT.ALTER" | "FT.DROPINDEX", Done>,
    All<"FT.ALIASADD" | "FT.ALIASDEL" | "FT.ALIASUPDATE", Done>,
    All<"FT._LIST" | "FT.ALIASLIST" | "FT.TAGVALS", Set<string>> {
  /** With WITHCURSOR, the reply is a page and the id of the cursor. */
  "FT.AGGREGATE": If<Has<A, "WITHCURSOR", 2>, CursorPage, Results<AggregateRow>>;
  "FT.CURSOR": Sub<A, { READ: CursorPage; DEL: Done }>;
  "FT.EXPLAIN": string;
  "FT.EXPLAINCLI": string[];
  "FT.HYBRID": If<
    Has<A, "WITHCURSOR", 2>,
    Map<string, number | string[]>,
    Results<Map<string, Text | Reply[]>>
  >;
  "FT.INFO": IndexInfo;
  "FT.SEARCH": Results<SearchHit>;
}

interface JsonReplies<A extends Words>
  extends All<"JSON.CLEAR" | "JSON.DEL" | "JSON.FORGET", number>,
    All<"JSON.MERGE" | "JSON.SET", Done | null>,
    All<"JSON.NUMINCRBY" | "JSON.NUMMULTBY" | "JSON.NUMPOWBY", (Integer | null)[]>,
    All<"JSON.ARRAPPEND" | "JSON.ARRINDEX" | "JSON.ARRINSERT", PerMatch<A, number>>,
    All<"JSON.ARRLEN" | "JSON.OBJLEN" | "JSON.STRLEN", PerMatch<A, number, number | null>> {
  "JSON.ARRPOP": PerMatch<A, string, Text>;
  "JSON.ARRTRIM": PerMatch<A, number>;
  "JSON.DEBUG": Sub<A, { MEMORY: number | number[] }>;
  /** JSON text. With a `$` path, it is an array of the matches. */
  "JSON.GET": Text;
  "JSON.MGET": Text[];
  "JSON.MSET": Done;
  "JSON.OBJKEYS": PerMatch<A, string[], string[] | null>;
  "JSON.RESP": Reply;
  "JSON.STRAPPEND": If<Given<A, 2>, PerMatch<A, number>, number>;
  "JSON.TOGGLE": PerMatch<A, number, string>;
  "JSON.TYPE": [If<IsJsonPath<A>, string[], string> | null];
}

interface BloomReplies
  extends All<"BF.ADD" | "BF.EXISTS", boolean>,
    All<"BF.LOADCHUNK" | "BF.RESERVE", Done>,
    All<"BF.INSERT" | "BF.MADD" | "BF.MEXISTS", (boolean | ReplyError)[]> {
  "BF.CARD": number;
  "BF.DEBUG": string[];
  "BF.INFO": Map<string, number | null>;
  /** The piece is binary, so read it with `executeBytes`. */
  "BF.SCANDUMP": [iterator: number, piece: string];
}

/** A time above 2^53 is a bigint. An aggregation has one value for each aggregator. */
type Sample = [time: number, value: number, ...values: number[]];
type Labels = Map<string, string | null>;
type Names = Map<string, string[]>;

interface TimeSeriesReplies
  extends All<"TS._APPEND" | "TS.ALTER" | "TS.CREATE" | "TS.CREATERULE" | "TS.DELETERULE", Done>,
    All<"TS.ADD" | "TS.DECRBY" | "TS.DEL" | "TS.INCRBY", number>,
    All<"TS.RANGE" | "TS.REVRANGE", Sample[]>,
    /** With GROUPBY, the reducers and the sources replace the aggregators. */
    All<
      "TS.MRANGE" | "TS.MREVRANGE",
      Map<string, [Labels, Names, Sample[]] | [Labels, Names, Names, Sample[]]>
    > {
  "TS.GET": Sample | [];
  "TS.INFO": Info;
  "TS.MADD": (number | ReplyError)[];
  "TS.MGET": Map<string, [Labels, Sample | []]>;
  "TS.QUERYINDEX": Set<string>;
}

interface ScriptReplies<A extends Words>
  extends All<"EVAL" | "EVAL_RO" | "EVALSHA" | "EVALSHA_RO" | "FCALL" | "FCALL_RO", Reply> {
  FUNCTION: Sub<
    A,
    All<"DELETE" | "FLUSH" | "KILL" | "RESTORE", Done> &
      All<"DUMP" | "LOAD", string> & { LIST: Info[]; STATS: Info }
  >;
  SCRIPT: Sub<A, All<"DEBUG" | "FLUSH" | "KILL", Done> & { EXISTS: number[]; LOAD: string }>;
}

interface ServerReplies<A extends Words>
  extends All<"PUBLISH" | "SPUBLISH", number>,
    All<"ECHO" | "INFO" | "PING", string> {
  CONFIG: Sub<A, { GET: Map<string, string> } & All<"RESETSTAT" | "REWRITE" | "SET", Done>>;
  PUBSUB: Sub<
    A,
    All<"CHANNELS" | "SHARDCHANNELS", string[]> &
      All<"NUMSUB" | "SHARDNUMSUB", (string | number)[]> & { NUMPAT: number }
  >;
  TIME: [seconds: string, microseconds: string];
}

/**
 * The reply of each command for the arguments `A`. Without arguments, the union of all its forms.
 */
export interface Replies<A extends Words = Argument[]>
  extends StringReplies<A>,
    KeyReplies<A>,
    HashReplies<A>,
    ListReplies<A>,
    SetReplies<A>,
    SortedSetReplies<A>,
    StreamReplies<A>,
    JsonReplies<A>,
    BloomReplies,
    TimeSeriesReplies,
    SearchReplies<A>,
    ScriptReplies<A>,
    ServerReplies<A> {}

/** Falls back to `Reply` if the name is not known at compile time. */
export type ReplyOf<Name extends string, A extends Words = Argument[]> =
  Uppercase<Name> extends keyof Replies ? Replies<A>[Uppercase<Name>] : Reply;

/** A command of a transaction: its name and its arguments. */
export type Command = readonly [name: string, ...Argument[]];

/** The reply of each command, or its error. */
export type RepliesOf<Commands extends readonly Command[]> = {
  -readonly [Nth in keyof Commands]: Commands[Nth] extends readonly [
    infer Name extends string,
    ...infer A,
  ]
    ? ReplyOf<Name, A> | ReplyError
    : Reply;
};
