// Goal: a setting reaches the node with the same value from `serve` and from the library.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { settingOf, settingOptionsOf } from "../../settings/options.ts";
import { nodeOptionsOf } from "../../setup/library-options.ts";
import { resolveSettings } from "../../setup/resolve.ts";

test("options: flags and the library's options become the same options of the node", () => {
  const flags = { "scrub-interval": "1d", "backup-hold": "1mb", "rotate-after": ["30d"] };
  const { settings } = resolveSettings({ flags, environment: {} });
  const expected = { scrubIntervalMs: 86_400_000, backupHold: 2 ** 20, rotateAfter: ["30d"] };
  const ofServe = settingOptionsOf((name) => settings[name]);
  expect(ofServe).toMatchObject(expected);
  expect(ofServe).not.toHaveProperty("port");
  for (const scrubInterval of ["1d", 86_400_000]) {
    const given = { scrubInterval, backupHold: 2 ** 20, rotateAfter: ["30d"], maxmemory: 1 };
    expect(nodeOptionsOf(given)).toStrictEqual(expected);
  }
});

test("options: an omitted option has the default of its setting, but zero is a value", () => {
  expect(settingOf({}, "busy-reply-threshold")).toBe(5000);
  expect(settingOf({ busyReplyThreshold: 0 }, "busy-reply-threshold")).toBe(0);
  expect(settingOf({ backupKeepMs: 4000 }, "backup-keep")).toBe(4000);
});

test("options: the node reports a setting that is fixed at its start, and keeps it", async () => {
  const options: Partial<NodeOptions> = { scrubIntervalMs: 3_600_000, rotateAfter: ["30d", "1gb"] };
  const { node } = await openTestNode(new MemoryDisk(), options);
  onTestFinished(() => node.close());
  const { settings } = node.engine;
  expect(settings.set("scrub-interval", "2h")).toBe("it can only be set when the node starts");
  const names = ["scrub-interval", "rotate-after", "backup-required", "backup", "requirepass"];
  expect(names.map((name) => settings.get(name))).toEqual(["1h", "30d 1gb", "no", "", null]);
});
