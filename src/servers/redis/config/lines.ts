/**
 * Decides what a redis.conf line means here, using the same tables as CONFIG SET. Hazard: an
 * operator might rely on a line that does nothing. Every line therefore works, is reported as
 * having no effect, or is rejected because it promises something that the node cannot provide.
 * @module
 */

import { harmless, immutable, only } from "./fixed.ts";
import type { Kind } from "./kinds.ts";
import { moduleLineProblem } from "./modules.ts";
import { canonical, effective, inert, inertOfReplicas, shared } from "./parameters.ts";

/** `text` is the value as CONFIG GET shows it. */
type Meaning =
  /** CONFIG SET accepts the value. With `inert`, its only effect is that CONFIG GET shows it. */
  | { readonly use: "effective" | "inert"; readonly text: string }
  /** The node always behaves this way, or ignores the line. */
  | { readonly use: "always" | "ignored" }
  | { readonly use: "refused"; readonly why: string };

const noReplica =
  "a node cannot be a replica of Redis. Copy the data with `strongroom import`, and use " +
  "`strongroom cluster join` for replicas";

/** Directives that are not parameters. */
const refused: Readonly<Record<string, string>> = {
  sentinel:
    "no Sentinel process is needed, because the nodes of a cluster elect their leader. For " +
    "Sentinel clients, set --sentinel-port",
};

/** Immutable parameters that must have a specific value, with the reason. */
const promises: Readonly<Record<string, string>> = {
  replicaof: noReplica,
  "socket-mark-id":
    "the node does not mark its sockets. Match its user or cgroup in the firewall instead",
};

/** Names that servers still accept in a file, but that CONFIG SET cannot use. */
const onlyInFiles = new Set([
  "dbfilename",
  "gopher-enabled",
  "list-max-ziplist-entries",
  "list-max-ziplist-value",
  "lua-replicate-commands",
]);

/** Parameters whose value may consist of several words. */
const severalWords = new Set([
  "client-output-buffer-limit",
  "latency-tracking-info-percentiles",
  "oom-score-adj-values",
  "rdma-bind",
  "replicaof",
  "save",
  "shutdown-on-sigint",
  "shutdown-on-sigterm",
]);

/** Parameters whose lines accumulate. For all others, the last line wins. */
export const additive: ReadonlySet<string> = new Set(["client-output-buffer-limit", "save"]);

function rowOf<Row>(table: Readonly<Record<string, Row>>, name: string): Row | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

function checked(use: "effective" | "inert", kind: Kind, value: string): Meaning {
  const taken = kind(value);
  return "error" in taken ? { use: "refused", why: taken.error } : { use, text: taken.text };
}

function ofValue(name: string, value: string): Meaning | null {
  const working = rowOf<Kind>(effective, name) ?? rowOf(shared, name);
  if (working !== undefined) return checked("effective", working, value);
  const stored = rowOf(inert, name) ?? rowOf(inertOfReplicas, name);
  if (stored !== undefined) return checked("inert", stored[1], value);
  const fixed = rowOf(only, name);
  if (fixed !== undefined) {
    const [ours, kind, why] = fixed;
    const taken = kind(value);
    if ("error" in taken) return { use: "refused", why: taken.error };
    if (taken.text === ours) return { use: "always" };
    return harmless.has(name) ? { use: "ignored" } : { use: "refused", why };
  }
  const ours = rowOf(immutable, name);
  if (ours === undefined) return onlyInFiles.has(name) ? { use: "ignored" } : null;
  const why = rowOf(promises, name);
  if (why === undefined) return { use: "ignored" };
  return value === ours || /^no one$/i.test(value) ? { use: "always" } : { use: "refused", why };
}

/**
 * @param given - Any name of the parameter, in lower case.
 * @param words - The rest of the line, one character per byte.
 * @returns null if the name is unknown.
 */
export function meaningOf(given: string, words: readonly string[]): Meaning | null {
  const name = canonical(given);
  const why = rowOf(refused, name) ?? moduleLineProblem(name, words);
  if (why === null) return { use: "always" };
  if (why !== undefined) return { use: "refused", why };
  const meaning = ofValue(name, words.join(" "));
  if (meaning === null || words.length === 1 || severalWords.has(name)) return meaning;
  return { use: "refused", why: "takes one value. Put a value with spaces in quotes" };
}

/**
 * Converts a CONFIG GET value to the words of configuration file lines. Each inner list is one
 * line.
 */
export function wordsOf(name: string, value: string): string[][] {
  if (!severalWords.has(name) || value === "") return [[value]];
  const words = value.split(" ");
  if (name !== "client-output-buffer-limit") return [words];
  return words.flatMap((_, at) => (at % 4 === 0 ? [words.slice(at, at + 4)] : []));
}
