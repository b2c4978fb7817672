// Goal: every secret can come from the file in a `…_FILE` variable, and a mistake never results in
// a node without a password.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readKekVariable } from "../../crypto/kek/env.ts";
import { takeVariable } from "../../platform/process/variables.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import { environmentName } from "../../settings/spec.ts";
import { findSetting, settingNames } from "../../settings/table.ts";
import { checkEnvironment } from "../../setup/environment.ts";
import { resolveSettings } from "../../setup/resolve.ts";

function fileWith(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "secret"), text, { mode: 0o444 });
  return join(folder, "secret");
}

const read = (environment: Record<string, string>) =>
  resolveSettings({ flags: {}, environment }).settings;

test("secret files: each secret setting is read without its final line break", () => {
  const secrets = settingNames.filter((name) => findSetting(name)?.secret);
  expect(secrets).toContain("requirepass");
  for (const name of secrets) {
    const environment = { [`${environmentName(name)}_FILE`]: fileWith(" pass wörd \r\n") };
    checkEnvironment(environment, []);
    expect(read(environment)[name]).toBe(" pass wörd ");
  }
  const notSecret = { [`${environmentName("bind")}_FILE`]: "" };
  expect(() => checkEnvironment(notSecret, [])).toThrow("unknown variable");
});

test("secret files: KEKs and the credentials of key services can be in files", () => {
  const variable = "STRONGROOM_OTHER_KEK";
  const environment = { [`${variable}_FILE`]: fileWith(`${"07".repeat(32)}\n`) };
  checkEnvironment(environment, [`env:${variable}`]);
  expect(readKekVariable(variable, environment, blockingFiles)).toEqual(Buffer.alloc(32, 7));
  expect(takeVariable({ PIN_FILE: fileWith("1234\n") }, ["PIN"], blockingFiles)).toBe("1234");
});

test("secret files: a missing, empty or ambiguous secret is refused, and not quoted", () => {
  const name = "STRONGROOM_REQUIREPASS_FILE";
  for (const [environment, problem] of [
    [{ [name]: "hunter2" }, "ENOENT"],
    [{ [name]: "" }, "must not be empty"],
    [{ [name]: fileWith("\n") }, "the file is empty"],
    [{ [name]: "/dev/zero" }, "regular file"],
    [{ [name]: fileWith("a"), STRONGROOM_REQUIREPASS: "hunter2" }, "both set"],
  ] as const) {
    expect(() => read({ ...environment })).toThrow(problem);
    expect(() => read({ ...environment })).not.toThrow("hunter2");
  }
});
