/**
 * An example of each change that a feature level makes. The stored logs and the rolling upgrade
 * run all of them, and a feature without an example is a type error.
 * @module
 */
import { type Feature, hasFeature } from "../../src/base/feature-level.ts";
import type { Client } from "../support/resp.ts";
import { lines } from "./special/session.ts";

interface Example {
  readonly feature: Feature;
  /** Repeatable commands. `NAME` is a key or an index, and a tab is a space inside a word. */
  readonly commands: string;
  /** The replies, joined by commas, without the feature and with it. */
  readonly results: readonly [RegExp, RegExp];
  /** The feature affects no log entry. */
  readonly isRead?: true;
}

/** The arguments of ACL SETUSER for a user that the examples need, apart from a password. */
export const writeOnlyUser = ["write-only", "on", "%W~*", "+@all"];

const repeated = (count: number, call: string): string =>
  `EVAL for\tn=1,${count}\tdo\tredis.call(${call})\tend 1 NAME`;
const vector = "6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
/** A Lua expression for the payload of a string, with RDB version 15. */
const version15 = "string.char(0,1,118,15,0,138,140,171,190,183,148,119,54)";
/** The same for an empty Bloom filter. */
const filter =
  "string.char(7,129,48,22,229,162,137,190,248,4,2,0,2,1,2,5,2,2,2,2,4,0,0,0,0,0,0,192,63,2,4" +
  ",4,66,162,224,139,245,79,17,64,2,64,64,2,0,5,8,0,0,0,0,0,0,0,0,2,0,0,10,0,243,128,113,245," +
  "84,52,93,205)";
/** The same for a time series with one sample and one label. */
const series =
  "string.char(7,129,77,32,193,249,54,15,16,9,5,1,116,2,0,2,80,0,2,2,2,5,4,0,0,0,0,0,0,248,63,2" +
  ",1,2,1,2,0,2,0,4,0,0,0,0,0,0,0,0,2,1,5,1,97,5,1,98,2,0,2,1,2,48,2,1,2,0,2,129,63,248,0,0,0,0" +
  ",0,0,2,5,2,5,2,0,2,129,63,248,0,0,0,0,0,0,2,32,2,32,5,195,9,48,1,0,0,224,35,0,1,0,0,0,10,0,1" +
  "90,248,62,115,210,241,211,195)";
const jsonIndex = "FT.CREATE NAME ON JSON PREFIX 1 NAME SCHEMA";
const newOptions = (words: string) =>
  ({
    commands: `FT.DROPINDEX NAME; FT.CREATE NAME PREFIX 1 NAME ${words}`,
    results: [/is not supported/, /OK$/],
  }) as const;

/** No data command shows these changes. The restores check the nonces of a backup. */
type WithoutExample =
  | "derived-part-nonces"
  | "standalone-identity"
  | "opaque-store"
  | "padded-entries"
  | "erased-watch-filter"
  | "checked-counters"
  | "repeated-last-epoch"
  | "evicted-keyspace"
  | "bounded-names"
  | "settings-in-bases"
  | "erased-etcd-files"
  | "stored-policies"
  | "small-requests"
  | "undivided-slots";

const table: Record<Exclude<Feature, WithoutExample>, Omit<Example, "feature">> = {
  "json-condition-any-match": {
    commands: "JSON.SET NAME $ [[1],[1,2],[2]]; JSON.DEL NAME $[?(@[*]!=1)]",
    results: [/^OK,2$/, /^OK,1$/],
  },
  "json-containers-unordered": {
    commands: "JSON.SET NAME $ [[1]]; JSON.DEL NAME $[?(@<=@)]",
    results: [/^OK,1$/, /^OK,0$/],
  },
  "json-index-clamped": {
    commands: "JSON.SET NAME $ [1,2]; JSON.DEL NAME $[-3]",
    results: [/^OK,0$/, /^OK,1$/],
  },
  "json-unsigned-arithmetic": {
    commands: "JSON.SET NAME $ 18446744073709551614; JSON.NUMINCRBY NAME . 1",
    results: [/,1.8446744073709552e19$/, /,18446744073709551615$/],
  },
  "json-condition-needs-read": {
    commands: `JSON.SET NAME $ [1,2]; AUTH write-only PASSWORD
      EVAL return\tredis.call('json.del',ARGV[1],'$[?(@==1)]') 0 NAME; AUTH default PASSWORD`,
    // Only 1.0.0-rc.1 proposes this script at level 1, but every version must apply it.
    results: [/^OK,OK,1,OK$|SCRIPT_NEEDS_UPGRADE/, /No permissions to access a key/],
  },
  "search-path-without-dot": {
    commands: `${jsonIndex} $t AS t TAG; JSON.SET NAME $ {"t":"x"}
      FT.SEARCH NAME @t:{x} LIMIT 0 0`,
    results: [/OK,0$/, /OK,1$/],
    isRead: true,
  },
  "search-typed-values": {
    commands: `${jsonIndex} $.t TAG; JSON.SET NAME $ {"no":null}; FT.SEARCH NAME * RETURN 1 $.no`,
    results: [/OK,1,[^,]+,$/, /OK,1,[^,]+,\$\.no,$/],
    isRead: true,
  },
  "search-sort-keeps-ten": {
    commands: `FT.CREATE NAME PREFIX 1 NAME SCHEMA n NUMERIC
      ${repeated(12, "'hset',KEYS[1]..n,'n',n")}; FT.AGGREGATE NAME * SORTBY 1 @n`,
    results: [/,n,12$/, /,n,10$/],
    isRead: true,
  },
  "search-index-hints": newOptions("ASYNC INDEXALL ENABLE SCHEMA t TAG"),
  "search-languages": newOptions("LANGUAGE German LANGUAGE_FIELD l SCHEMA t TEXT"),
  "search-svs-vamana": newOptions(`SCHEMA v VECTOR SVS-VAMANA ${vector}`),
  "search-hybrid": {
    commands: `FT.CREATE NAME PREFIX 1 NAME SCHEMA t TEXT v VECTOR FLAT ${vector}
      HSET NAME t word v AAAA; FT.HYBRID NAME SEARCH word VSIM @v $q PARAMS 2 q AAAA`,
    // A single group needs only the new program.
    results: [/unknown command|FEATURE_LEVEL_TOO_LOW|total_results,1/, /total_results,1/],
    isRead: true,
  },
  "stream-backlog-skipping": {
    commands: `DEL NAME; ${repeated(600, "'xadd',KEYS[1],n,'f','v'")}; XGROUP CREATE NAME g 0
      XREADGROUP GROUP g dead COUNT 550 CLAIM 0 STREAMS NAME >; XTRIM NAME MAXLEN 9 ACKED
      XACK NAME g 250; XACKDEL NAME g IDS 1 150; XTRIM NAME MAXLEN 9 ACKED; XSETID NAME 700
      XTRIM NAME MAXLEN 500; XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS NAME >
      XTRIM NAME MAXLEN 9 ACKED`,
    // Only the costs and the stored records differ.
    results: [/,0,1,1,1,OK,98,[^,]+,99-0,/, /,0,1,1,1,OK,98,[^,]+,99-0,/],
  },
  "rdb-version-15": {
    commands: `EVAL return\tredis.call('restore',KEYS[1],0,${version15},'replace') 1 NAME`,
    results: [/payload version or checksum are wrong/, /^OK$/],
  },
  "bloom-filters": {
    commands: `EVAL return\tredis.call('restore',KEYS[1],0,${filter},'replace') 1 NAME
      BF.ADD NAME a`,
    results: [/Bad data format.*(unknown command|FEATURE_LEVEL_TOO_LOW)/s, /^OK,1$/],
  },
  "time-series": {
    commands: `EVAL return\tredis.call('restore',KEYS[1],0,${series},'replace') 1 NAME
      TS.INCRBY NAME 2 TIMESTAMP 6`,
    results: [/Bad data format.*(unknown command|FEATURE_LEVEL_TOO_LOW)/s, /^OK,6$/],
  },
};

export const examples = Object.entries(table).map(
  ([feature, example]): Example => ({ ...example, feature: feature as Feature }),
);

export const resultAt = (level: number, { feature, results }: Example): RegExp =>
  results[hasFeature(level, feature) ? 1 : 0];

/** @param password - That of the default user and the write-only user. */
export async function runExample(client: Client, example: Example, name: string, password = "any") {
  const text = example.commands.replaceAll("NAME", name).replaceAll("PASSWORD", password);
  return (await Promise.all(client.sendAll(lines(text)))).join();
}
