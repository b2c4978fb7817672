/**
 * Verifies the hash chain of audit log files. An attacker who can write the files can compute a
 * whole new chain, which only the signatures or a hash stored elsewhere can reveal.
 * @module
 */

import { type ChainedLine, type Link, parseLine } from "./chain.ts";
import { RunVerifier, type SignatureRules } from "./verify-runs.ts";

export interface AuditText {
  readonly name: string;
  readonly text: string;
}

interface AuditExpectations {
  /** The newest line according to the head file; null if there is none. */
  readonly head: Link | null;
  /** Hashes that the operator has saved. Each must match a line. */
  readonly hashes: readonly string[];
  /** True if the log may begin before the first file, because files were rotated. */
  readonly hasOlder: boolean;
  /** If absent, only the chain is verified. */
  readonly signatures?: SignatureRules | undefined;
}

export interface AuditReport {
  /** Number of intact lines. */
  readonly lines: number;
  readonly first: Link | null;
  readonly last: Link | null;
  /** One sentence per finding. Empty if the chain is intact. */
  readonly problems: readonly string[];
  /** What the signatures do not prove. The log is intact only if this is empty too. */
  readonly unproven: readonly string[];
  readonly signaturesChecked: boolean;
  /** One sentence for each end of the log at which removed lines would go undetected. */
  readonly unchecked: readonly string[];
}

const linkOf = (line: Link | null): Link | null => line && { hash: line.hash, time: line.time };

/** @param files - Oldest first. */
export function verifyAudit(files: Iterable<AuditText>, expected: AuditExpectations): AuditReport {
  const seen = new Set<string>();
  const problems: string[] = [];
  const runs = expected.signatures && new RunVerifier(expected.signatures);
  let first: ChainedLine | null = null;
  let last: ChainedLine | null = null;
  const isMissing = ({ hash, time }: Link): boolean =>
    !seen.has(hash) && !(expected.hasOlder && (first === null || time <= first.time));
  const problemOf = (line: ChainedLine): string | null => {
    if (seen.has(line.hash)) return "the line repeats an earlier one";
    // Nodes that share a file may write their first lines at the same time.
    const begins = line.prev === first?.prev && (line.prev === "" || expected.hasOlder);
    if (!begins && !seen.has(line.prev)) return "the line before it is missing or was changed";
    return line.also !== undefined && isMissing(line.also)
      ? `the line of ${line.also.time} is missing`
      : null;
  };
  for (const { name, text } of files)
    for (const [n, raw] of text.split("\n").entries()) {
      if (raw === "") continue;
      const line = parseLine(raw);
      first ??= line;
      const problem = line === null ? "the line was changed, or is incomplete" : problemOf(line);
      if (problem !== null) problems.push(`${name}:${n + 1}: ${problem}`);
      if (line === null) continue;
      seen.add(line.hash);
      runs?.add(raw, `${name}:${n + 1}`);
      last = line;
    }
  runs?.finish();
  if (expected.head !== null && isMissing(expected.head))
    problems.push(`the last lines are missing: the node wrote one at ${expected.head.time}`);
  for (const hash of expected.hashes)
    if (!seen.has(hash)) problems.push(`no line has the expected hash ${hash}`);
  const unchecked = [
    ...(expected.hasOlder && first !== null && first.prev !== ""
      ? [`the lines before ${first.time} were rotated away or removed`]
      : []),
    ...(expected.head === null
      ? ["the head file is missing, so the last lines may be missing too"]
      : []),
  ];
  return {
    lines: seen.size,
    first: linkOf(first),
    last: linkOf(last),
    problems: problems.concat(runs?.problems ?? []),
    unproven: runs?.unproven ?? [],
    unchecked: unchecked.concat(runs?.unchecked ?? []),
    signaturesChecked: runs !== undefined,
  };
}
