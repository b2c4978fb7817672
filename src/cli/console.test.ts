// Goal: the browser gets its login token from a complete file that only the user can read.

import { readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import { systemRandom as random } from "../platform/crypto/random.ts";
import { systemClock as clock } from "../platform/process/clock.ts";
import {
  checkSystemCalls,
  replacementCalls,
  testDirectory,
} from "../platform/testing/system-calls.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import { tokenFile } from "../servers/admin/run-file.ts";
import { disk, openTestPort } from "../servers/admin/testing/port.ts";
import { addConsole } from "./console.ts";

test("console: the login page is private, and replaces an earlier file atomically", async () => {
  const port = await openTestPort();
  onTestFinished(port.close);
  const out = vi.fn();
  const open = (home: string) => {
    const program = new Command();
    const environment = { BROWSER: "true" };
    addConsole(program, {
      disk,
      volumes: systemVolumes,
      random,
      clock,
      environment,
      home,
      out,
      err: () => {},
    });
    const target = ["--url", port.url, "--token-file", tokenFile(port.folder)];
    return program.parseAsync(["console", ...target, "--state-dir", home], { from: "user" });
  };
  const folder = testDirectory();
  const page = join(folder, "console.html");
  const other = join(folder, "other");
  writeFileSync(other, "public");
  symlinkSync(other, page);
  await open(folder);
  expect(readFileSync(page, "utf8")).toContain(`url=${out.mock.calls[0][0]}"`);
  expect(readFileSync(other, "utf8")).toBe("public");
  const { mode, size } = statSync(page);
  expect(mode & 0o777).toBe(0o600);
  await checkSystemCalls(async (root) => () => open(root), replacementCalls("console.html", size));
});
