// Goal: a secret that is written in place of a path appears in no error, but a path does.
// Method: open KEKs and credential files that do not exist.
import { hash } from "node:crypto";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { openKeks } from "./kek-set.ts";
import { readSecretText } from "./secrets.ts";

const failureOf = (work: Promise<unknown>): Promise<string> => work.then(String, inspect);

test.each(["hex", "base64", "base64url"] as const)("a key in %s is masked", async (encoding) => {
  for (let n = 0; n < 100; n++) {
    const key = hash("sha256", String(n), encoding);
    const text = await failureOf(openKeks([`file:${key}`]));
    expect(text).toMatch(/KEK_MISSING.*looks like a secret/);
    expect(text).not.toContain(key.slice(10, 20));
  }
});

test.each(["hvs.abcdefghijklmnopqrstuvwx", "841771dc-11c9-bbc7-bcac-6a3945a69cd9"])(
  "the credential %s is masked",
  async (secret) => {
    const text = await failureOf(readSecretText(systemVolumes, secret));
    expect(text).toContain("KEK_CREDENTIALS");
    expect(text).not.toContain(secret);
  },
);

test.each([
  "/nonexistent/strongroom/secrets/production/database/primary/kek",
  "/nonexistent/Users/Ada/Library/Application-Support/Strongroom/kek",
  `/nonexistent/volumes/${"0123abcd".repeat(8)}/kek`,
])("the path %s is shown", async (path) => {
  expect(await failureOf(openKeks([`file:${path}`]))).toContain(`${path} does not exist`);
});
