/**
 * Compares two replies. They may only differ where the protocol permits it: in the order of keys
 * and of the elements of large hashes, in cursors, in random choices, and in remaining lifetimes.
 * @module
 */
import { footerBytes, rdbType } from "../../src/state/commands/rdb/payload.ts";
import { innerCommand, innerCommands } from "./generate/scripts.ts";
import { readTree, type Tree } from "./wire.ts";

/** Maximum time between the execution on the two servers, in milliseconds. */
const driftMs = 30_000;

const driftOf: Readonly<Record<string, number>> = {
  ttl: driftMs / 1000,
  expiretime: driftMs / 1000,
  pttl: driftMs,
  pexpiretime: driftMs,
};

/** Replies without an order; 2: an order within pairs, which RESP2 sends as one array. */
const unordered: Readonly<Record<string, 1 | 2>> = {
  keys: 1,
  hkeys: 1,
  hvals: 1,
  hgetall: 2,
  smembers: 1,
  sinter: 1,
  sunion: 1,
  sdiff: 1,
  spop: 1,
};
/** Scans of one key; 2: they return pairs. */
const scans: Readonly<Record<string, 1 | 2>> = { scan: 1, hscan: 2, sscan: 1, zscan: 2 };
/** Replies in which only the number and types of the values are comparable. */
const random = new Set(["randomkey", "hrandfield", "srandmember", "zrandmember"]);

/**
 * Successful replies that describe the server, its clients or its clock. Of these, only the type is
 * compared.
 */
const described = new RegExp(
  "^(time|lastsave|role|info|lolwut|hello|module list|slowlog|debug( help)?$|" +
    "memory (stats|usage|doctor|malloc-stats)|latency|client (id|info|list)|" +
    "acl (genpass|log|list|cat$)|command( count| docs| list)?$|function (stats|dump)|\\w+ help$)",
);

function near(one: Tree, other: Tree, drift: number): boolean {
  if (typeof one !== "string" || typeof other !== "string") return false;
  if (!one.startsWith(":") || !other.startsWith(":")) return one === other;
  const first = Number(one.slice(1));
  const second = Number(other.slice(1));
  // -1 and -2 have special meanings.
  if (first < 0 || second < 0) return first === second;
  // Strongroom stores no expiry after 2^53 ms.
  if (first > second && second > 9e15 * (drift / driftMs)) return true;
  return Math.abs(first - second) <= drift;
}

/** Sorts groups of `size` items. */
function sorted(tree: Tree, size: number): Tree {
  if (typeof tree === "string") return tree;
  const groups: string[] = [];
  for (let i = 0; i < tree.items.length; i += size)
    groups.push(JSON.stringify(tree.items.slice(i, i + size)));
  return { type: tree.type, items: groups.sort() };
}

function withTexts(tree: Tree, change: (text: string) => string): Tree {
  if (typeof tree === "string") return change(tree);
  return { type: tree.type, items: tree.items.map((item) => withTexts(item, change)) };
}

/** Replaces all bulk strings and doubles. */
const anonymous = (tree: Tree): Tree =>
  withTexts(tree, (text) => (/^[$,]/.test(text) ? "some" : text));

/** Removes the sign of zero, which Redis keeps in large sorted sets. */
const withoutNegativeZero = (tree: Tree): Tree =>
  withTexts(tree, (text) => text.replace(/^([$,])-0$/, "$10"));

/** The form of scores in ZSCAN depends on the encoding, which SORT changes in Redis. */
const withPlainScores = (tree: Tree): Tree =>
  withTexts(tree, (text) =>
    text.replace(/^\$-?\d[\d.]*(e[+-]\d+)?$/, (n) => `$${Number(n.slice(1))}`),
  );

/**
 * SORT leaves the order unspecified for equal strings, and for a set with BY nosort. LIMIT then
 * selects arbitrary elements, and GET may find a value for other ones.
 */
function sortedOpenly(args: readonly Buffer[], tree: Tree): Tree {
  const words = args.map((arg) => arg.toString("latin1").toLowerCase());
  const by = words.lastIndexOf("by");
  // For Redis, strings that differ only after a zero byte are equal.
  if (by < 0 && words.includes("alpha")) return withTexts(tree, (text) => text.split("\0")[0]!);
  if (by < 0 || (words[by + 1]?.includes("*") && !words.includes("alpha"))) return tree;
  if (!words.includes("limit") || typeof tree === "string") return sorted(tree, 1);
  return { type: tree.type, items: tree.items.map(() => "any") };
}

/**
 * A payload without version and checksum, with a hash's fields in any order. Sets and sorted sets
 * may have another encoding than in Redis (see `sameObject`).
 */
function dumped(tree: Tree): Tree {
  if (typeof tree !== "string" || !tree.startsWith("$")) return tree;
  const type = tree.charCodeAt(1);
  const value = tree.slice(0, -footerBytes);
  if (type === rdbType.zset || type === rdbType.zsetListpack) return "$sorted set";
  if (type === rdbType.set || type === rdbType.setIntset || type === rdbType.setListpack)
    return "$set";
  // Redis keeps deleted entries, and writes a type that Valkey does not load.
  if (type === rdbType.activeStream || type === newestStreamType) return "$stream";
  return type === rdbType.hash ? [...value].sort().join("") : value;
}

const newestStreamType = 27;
const timedHashTypes = [24, 25];

/** Removes the idle times of XPENDING, and of XREADGROUP with CLAIM. */
function withoutIdle(tree: Tree): Tree {
  if (typeof tree === "string") return tree;
  const isRow = tree.items.length === 4 && /^:\d/.test(String(tree.items[2]));
  const items = tree.items.map(withoutIdle);
  return { type: tree.type, items: isRow ? items.with(2, "idle") : items };
}

/** Removes times from XINFO, and a number that depends on the memory layout of Redis. */
function withoutLocalNumbers(tree: Tree): Tree {
  // Milliseconds since 1970.
  if (typeof tree === "string") return /^:1\d{12}$/.test(tree) ? ":time" : tree;
  const items = tree.items.map((item, i) =>
    /^\$(radix-tree-nodes|idle|inactive)$/.test(String(tree.items[i - 1])) && item !== ":-1"
      ? ":any"
      : withoutLocalNumbers(item),
  );
  return { type: tree.type, items };
}

/** Maps of the server, which it lists in any order. */
const listed = /^(config get|function list|acl cat)$/;

/** A scan that may end before all elements were seen. The servers divide pages differently. */
function isPartial(command: string, args: readonly Buffer[]): boolean {
  if (scans[command] === undefined) return false;
  const at = command === "scan" ? 1 : 2;
  return String(args[at]) !== "0" || String(args[at + 2]) !== "100000";
}

/** Redis does not check all keys of these commands, for example only the first STORE. */
const checkedIncompletely = (name: Buffer | undefined, other: Tree): boolean =>
  /^(georadius.*|xreadgroup)$/i.test(String(name)) && String(other).includes("no permissions");

/** In the search for keys, Redis accepts numbers of keys that no command accepts, such as +1. */
const hasLooseNumber = (args: readonly Buffer[]): boolean =>
  args
    .map(String)
    .some((word) => Number.parseInt(word, 10) >= 0 && !/^(0|[1-9]\d{0,8})$/.test(word));

const leaves = (tree: Tree): string[] =>
  typeof tree === "string" ? [tree] : [tree.type, ...tree.items.flatMap(leaves)];

/** Normalizes the parts of a reply that may differ. */
function settled(command: string, args: readonly Buffer[], tree: Tree): Tree {
  // Redis repeats the name of the command as the client wrote it.
  if (command.startsWith("geosearch") && typeof tree === "string") return tree.toLowerCase();
  const size = unordered[command];
  if (size !== undefined) return sorted(tree, size);
  const scanned = args.some((arg) => /^novalues$/i.test(`${arg}`)) ? 1 : scans[command];
  if (scanned !== undefined && typeof tree !== "string") {
    const plain = (item: Tree) => (command === "zscan" ? withPlainScores(item) : item);
    const items = tree.items.map((item) => sorted(withoutNegativeZero(plain(item)), scanned));
    return { type: tree.type, items };
  }
  if (random.has(command)) return anonymous(tree);
  if (command.startsWith("sort")) return sortedOpenly(args, tree);
  if (command === "xpending" || command === "xreadgroup") return withoutIdle(tree);
  if (command === "xinfo") return withoutLocalNumbers(tree);
  if (command === "dump") return dumped(tree);
  if (/^b?z/.test(command)) return withoutNegativeZero(tree);
  const idle = command === "object" && args[1]?.toString("latin1").toLowerCase() === "idletime";
  if (idle && typeof tree === "string" && tree.startsWith(":")) return ":idle";
  return tree;
}

/**
 * Redis remembers that INCRBYFLOAT wrote a number as text until the next plain write; Strongroom
 * only looks at the bytes. So Strongroom may report int and shared where Redis reports embstr and
 * unshared. Redis also reports raw after a SETBIT or BITFIELD that changed no bit, and counts the
 * references of queued commands; Strongroom does not. SORT changes the encoding of a small sorted
 * set in Redis, and SDIFFSTORE may store integers as a hashtable.
 */
function sameObject(args: readonly Buffer[], one: Tree, other: Tree): boolean {
  const subcommand = args[1]?.toString("latin1").toLowerCase();
  if (subcommand === "encoding")
    return (
      (one === "$embstr" && other === "$int") ||
      (one === "$raw" && (other === "$int" || other === "$embstr")) ||
      (one === "$skiplist" && other === "$listpack") ||
      (one === "$hashtable" && other === "$intset")
    );
  return subcommand === "refcount" && /^:/.test(String(one)) && /^:/.test(String(other));
}

/** @param queued - Commands since MULTI, if `args` is EXEC. */
export function sameReply(
  args: readonly Buffer[],
  one: Buffer,
  other: Buffer,
  queued: readonly (readonly Buffer[])[] = [],
): boolean {
  return one.equals(other) || sameTree(args, readTree(one), readTree(other), queued);
}

/** Syntax that Redis refuses, and that Strongroom accepts as Valkey does. */
const isOfValkey = (args: readonly Buffer[]): boolean =>
  /^bitcount$/i.test(`${args[0]}`) && args.length === 3;

/** Strings have two reply types. */
const kindOf = (tree: Tree): string =>
  typeof tree === "string" ? tree.slice(0, 1).replace("=", "$") : tree.type;

function sameTree(
  args: readonly Buffer[],
  one: Tree,
  other: Tree,
  queued: readonly (readonly Buffer[])[],
): boolean {
  const command = String(args[0]).toLowerCase();
  // Strongroom runs every script that is in memory, even after EVAL_RO or in a failed transaction.
  if (command === "evalsha_ro" && String(one).startsWith("-NOSCRIPT")) return true;
  if (String(one).startsWith("-") && isOfValkey(args)) return true;
  // Redis goes on to recommend a setting that Strongroom lacks.
  if ([one, other].every((tree) => `${tree}`.startsWith("-ERR MODULE command not allowed.")))
    return true;
  // Redis keeps the type for fields with an expiry after the last of them is gone.
  if (one === "$listpackex" && other === "$listpack") return true;
  if (command === "dump" && timedHashTypes.includes(String(one).charCodeAt(1)))
    return kindOf(other) === "$";
  const within = innerCommand(args);
  if (within !== null) {
    const all = innerCommands(args);
    if (all === null) return sameTree(within, one, other, []);
    return sameTree([Buffer.from("exec")], one, other, all);
  }
  if (typeof one !== "string" || !one.startsWith("-")) {
    const words = args.slice(0, 2).join(" ").toLowerCase();
    if (words === "acl dryrun" && checkedIncompletely(args[3], other)) return true;
    const countsKeys = /^(.intercard|b?.mpop|z(union|inter|diff)|eval|fcall)/i.test(`${args[3]}`);
    const isUnchecked = other === "+OK" && countsKeys && hasLooseNumber(args.slice(4, 6));
    if (words === "acl dryrun" && isUnchecked) return true;
    const isRefused = other === "-ERR Invalid arguments specified for command";
    if (words.startsWith("command getkeys") && isRefused && hasLooseNumber(args)) return true;
    // In Strongroom's scripts, every NaN has the same sign.
    if (one === "$nan" && other === "$-nan") return true;
    // Without names, COMMAND INFO lists all commands in no fixed order.
    const isWholeTable = words === "command info" && args.length === 2;
    if (described.test(words) || isWholeTable || isPartial(command, args))
      return kindOf(one) === kindOf(other);
    if (listed.test(words)) return leaves(one).sort().join() === leaves(other).sort().join();
  }
  if (command === "exec" && typeof one !== "string" && typeof other !== "string")
    return (
      one.items.length === other.items.length &&
      queued.every((inner, i) => sameTree(inner, one.items[i]!, other.items[i]!, []))
    );
  const first = settled(command, args, one);
  const second = settled(command, args, other);
  const drift = driftOf[command];
  if (drift !== undefined) return near(first, second, drift);
  if (command === "object" && sameObject(args, first, second)) return true;
  return JSON.stringify(first) === JSON.stringify(second);
}

/** The last commands before a difference, and both replies, as text. */
export function describeDifference(
  history: readonly (readonly Buffer[])[],
  one: Buffer,
  other: Buffer,
): string {
  const show = (bytes: Buffer): string => JSON.stringify(bytes.toString("latin1"));
  const lines = history.slice(-12).map((args) => `  ${args.map(show).join(" ")}`);
  return [...lines, `redis:      ${show(one)}`, `strongroom: ${show(other)}`].join("\n");
}
