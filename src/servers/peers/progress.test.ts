// Goal: WAIT counts the nodes that have applied a write, also while another node is silent.
import { afterEach, expect, test } from "vitest";
import type { Member } from "../../storage/log/cluster-log.ts";
import { Progress } from "./progress.ts";

const members = ["a", "b"].map((incarnation) => ({ incarnation }) as Member);
let progress: Progress;
afterEach(() => progress.close());

test("progress: a node counts as soon as it has applied the entry", async () => {
  let applied = 5;
  progress = new Progress(
    () => members,
    async () => applied++,
  );
  expect(await progress.wait(10, 2, 0, () => false)).toBe(2);
  expect(members.map((member) => progress.of(member) >= 10)).toEqual([true, true]);
});

test("progress: a silent node does not hide the others", async () => {
  progress = new Progress(
    () => members,
    ({ incarnation }) => (incarnation === "a" ? Promise.resolve(10) : new Promise(() => {})),
  );
  expect(await progress.wait(10, 1, 500, () => false)).toBe(1);
  expect(await progress.wait(10, 2, 50, () => false)).toBe(1);
});
