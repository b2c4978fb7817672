// Goal: `entries-read`, `lag` and the cases that pay for the first id never change.
import { expect, test } from "vitest";
import { digestOf } from "../../../platform/testing/digest.ts";
import { type Group, unknownReads } from "./groups.ts";
import { idOf } from "./ids.ts";
import { ReadCounter } from "./reads.ts";
import type { Stream } from "./stream.ts";

const id = (ms: number): Buffer => idOf(BigInt(ms), 0n);

function summary(length: number, entriesAdded: bigint, [first, last, deleted]: number[]) {
  const stream = {
    length,
    header: { length, entriesAdded, lastId: id(last), maxDeletedId: id(deleted) },
    lookups: 0,
    get firstId(): Buffer {
      stream.lookups++;
      return id(length === 0 ? 0 : first);
    },
  };
  return { stream, counter: new ReadCounter(stream as unknown as Stream) };
}

function groupAt(last: number, entriesRead: bigint): Group {
  return { lastId: id(last), entriesRead, hasUnknownReads: entriesRead === unknownReads } as Group;
}

test.each<[string, number, number, bigint, bigint | null]>([
  ["before the first entry", 2, 1, 1n, 3n],
  ["at the first entry", 2, 4, unknownReads, 2n],
  ["in the middle, with a count", 0, 6, 9n, 1n],
  ["in the middle, without a count", 0, 6, unknownReads, null],
  ["before a deleted entry", 7, 6, 8n, null],
  ["after a deleted entry", 5, 6, 9n, 1n],
  ["at the last id", 7, 8, unknownReads, 0n],
  ["beyond the last id", 0, 9, unknownReads, null],
  ["with an impossible count", 0, 6, 50n, -40n],
])("reads: the lag of a group %s", (_, deleted, last, entriesRead, lag) => {
  const { counter } = summary(3, 10n, [4, 8, deleted]);
  expect(counter.lag(groupAt(last, entriesRead))).toBe(lag);
});

test("reads: results and lookups are frozen, also for inconsistent summaries", () => {
  const digest = digestOf(6000, ({ below, oneOf }) => {
    const ids = [below(5), below(5), below(5)];
    const { stream, counter } = summary(oneOf([0, 1, 3]), oneOf([0n, 2n, 10n, 10n]), ids);
    const last = below(5);
    const group = groupAt(last, oneOf([unknownReads, 0n, 7n]));
    const result = oneOf([
      () => counter.addedUpTo(group.lastId),
      () => counter.lag(group),
      () => counter.count(group, id(last + 1 + below(2))),
    ])();
    return [result, group.entriesRead, group.lastId.toString("hex"), stream.lookups];
  });
  expect(digest).toBe("9fd20f66a7e47444");
});
