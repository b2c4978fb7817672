// Goal: only root and the node's user can choose the KEKs: a configuration file that other users
// can write is refused.
import { chmodSync, chownSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { CliContext } from "../context.ts";
import { checkMemory } from "./check.ts";
import { settingsOf } from "./read.ts";

test("settings: a configuration file that other users can write is refused", {
  tags: "root",
}, () => {
  const directory = mkdtempSync(join(tmpdir(), "settings-"));
  const path = join(directory, "strongroom.conf");
  const read = () =>
    settingsOf({ environment: {}, home: directory } as unknown as CliContext, { config: path })
      .port;
  const unsafe = expect.objectContaining({ code: "CONFIG_UNSAFE" });
  try {
    writeFileSync(path, "port 7\n");
    for (const mode of [0o600, 0o640, 0o644, 0o444]) {
      chmodSync(path, mode);
      expect(read(), mode.toString(8)).toBe(7);
    }
    for (const mode of [0o620, 0o664, 0o602, 0o666]) {
      chmodSync(path, mode);
      expect(read, mode.toString(8)).toThrow(unsafe);
    }
    chmodSync(path, 0o600);
    chownSync(path, 54_321, 0);
    expect(read).toThrow(unsafe);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("settings: in a small container the default cache is smaller, but a given one stays", () => {
  const files: Record<string, string> = {
    "/proc/self/mountinfo": "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
    "/proc/self/cgroup": "0::/\n",
    "/sys/fs/cgroup/memory.max": String(512 << 20),
  };
  const disk = { readFile: (path: string) => Buffer.from(files[path] ?? "") };
  const read = (options: object) =>
    settingsOf({ environment: {}, home: "/", disk } as unknown as CliContext, { ...options });
  expect(read({})["cache-bytes"]).toBe(128 << 20);
  const given = read({ cacheBytes: "400mb" });
  expect(given["cache-bytes"]).toBe(400 << 20);
  expect(() => checkMemory(given, 512 << 20)).toThrow(/192 MiB .* are 592 MiB, .* has 512 MiB/);
  expect(() => checkMemory(read({}), 512 << 20)).not.toThrow();
});
