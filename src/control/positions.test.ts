// Goal: a node contains exactly the positions that it has passed.
// Method: tables with a common prefix, and a full table.

import { expect, test } from "vitest";
import {
  describePosition,
  fullRowsMax,
  positionAt,
  SessionStarts,
  startsPerRow,
} from "./positions.ts";

/** A table after entries of these sessions, from index 1 on. */
function after(...sessions: bigint[]): SessionStarts {
  const starts = new SessionStarts();
  for (const [at, session] of sessions.entries()) starts.note(at + 1, session);
  return starts;
}

test("positions: a node contains the positions of its past, and no others", () => {
  const sessions = [7n, 7n, 7n, 9n, 9n, 7n];
  const starts = after(...sessions);
  expect(starts.position(6)).toEqual({ index: 6, session: "0000000000000007" });
  expect(starts.contains(6, new SessionStarts().position(0))).toBe(true);
  for (let index = 1; index <= 8; index++)
    for (const session of [7n, 8n, 9n])
      expect(starts.contains(6, positionAt(index, session))).toBe(sessions[index - 1] === session);
});

test("positions: a longer history that left a session earlier does not contain its end", () => {
  const newest = after(7n, 7n, 7n);
  const outdated = after(7n, 7n, 9n, 9n, 9n);
  expect(outdated.contains(5, newest.position(3))).toBe(false);
  expect(newest.contains(3, outdated.position(5))).toBe(false);
});

test("positions: the table is bounded, and an older position counts as a fork", () => {
  const last = (fullRowsMax + 1) * startsPerRow + 1;
  const starts = new SessionStarts();
  for (let index = 1; index < last; index++) starts.note(index, BigInt(index));
  starts.touched.clear();
  starts.note(last, BigInt(last));
  expect([...starts.touched]).toEqual([last, 1]);
  expect(starts.rows.size).toBe(fullRowsMax + 1);
  expect(starts.contains(last, positionAt(256, 256n))).toBe(false);
  expect(starts.contains(last, positionAt(257, 257n))).toBe(true);
});

test("positions: only the first entry of a session takes up space", () => {
  expect(
    after(7n, 7n, 9n)
      .rows.get(1)
      ?.map(({ index }) => index),
  ).toEqual([1, 3]);
});

test("positions: they are described for operators", () => {
  expect(describePosition(positionAt(0, 0n))).toBe("no entry");
  expect(describePosition(positionAt(3, 10n))).toBe("entry 3 of session 000000000000000a");
});
