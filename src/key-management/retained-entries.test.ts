// Goal: a verification and a proof succeed while the log is truncated, but not if it has a gap.
// Method: a read fails after its first entry, and the node learns of the deletion a little later.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import type { LogIndex } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import { pause } from "../platform/testing/wait.ts";
import { openSingle } from "./testing/group.ts";

async function withMissingEntries(isTruncated: boolean) {
  const opened = await openSingle();
  for (let n = 0; n < 5; n++) await opened.run("set", "k", `${n}`);
  const { log } = opened.replica;
  const follow = log.follow.bind(log);
  const first = vi.spyOn(log, "first", "get");
  vi.spyOn(log, "follow").mockImplementationOnce(async function* (from) {
    yield* follow(from, from);
    if (isTruncated) void pause(100).then(() => first.mockReturnValue((log.last - 1) as LogIndex));
    throw new StrongroomError("LOG_TRUNCATED");
  });
  return opened;
}

test("retained entries: a verification continues after a truncation", async () => {
  const { node } = await withMissingEntries(true);
  const reports = await Array.fromAsync(node.verify(0));
  expect(reports.at(-1)).toMatchObject({ clean: true, entries: 3 });
});

test("retained entries: a proof continues after a truncation", async () => {
  const { keys } = await withMissingEntries(true);
  expect(await keys.proof(1)).toMatchObject({ keyId: 1 });
});

test("retained entries: a gap in the log is reported", async () => {
  const { node } = await withMissingEntries(false);
  const reports = await Array.fromAsync(node.verify(0));
  expect(reports.at(-1)?.findings).toMatchObject([{ code: "LOG_TRUNCATED" }]);
});
