// Goal: a node follows a log only if that log continues its own history.
import { expect, test } from "vitest";
import { logDigestOf, writeEntryHeader } from "../../formats/codec/log-entry.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import type { Replica } from "../../replica/replica.ts";
import { matchLog } from "./log-match.ts";

const { sha256 } = nodePrimitives;

function entryAfter(previous: Buffer): Buffer {
  const entry = Buffer.alloc(100);
  writeEntryHeader(entry, 0, { keyId: 2, session: 1n, seq: 1, previous });
  return entry;
}

const applied = entryAfter(Buffer.alloc(32));
const logDigest = logDigestOf(applied, sha256);
const entries = {
  applied,
  next: entryAfter(logDigest),
  other: entryAfter(Buffer.alloc(32, 1)),
  unreadable: Buffer.alloc(0),
};

test.for([
  [1, 5, "applied", "continues"],
  [6, 9, "next", "continues"],
  [1, 4, "applied", "ahead"],
  [7, 9, "next", "behind"],
  [1, 9, "other", "fork"],
  [6, 9, "other", "fork"],
  [6, 9, "unreadable", "fork"],
] as const)(
  "log match: entries %i to %i with the %s one, for a node at 5",
  async ([first, last, name, match]) => {
    const log = { first, last, follow: () => [{ entry: entries[name] }] };
    const replica = { log, machine: { appliedIndex: 5 }, control: { logDigest, deps: { sha256 } } };
    expect(await matchLog(replica as unknown as Replica)).toBe(match);
  },
);
