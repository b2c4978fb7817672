// Goal: an auditor who follows the threat model sees all cryptographic code and all labels.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { labels } from "../../src/base/labels.ts";
import { isTestFile, root, sourceFiles, withoutComments } from "./sources.ts";

const modules = [...sourceFiles("src", [".ts"]), ...sourceFiles("native/src", [".c"])]
  .filter(({ path }) => !isTestFile(path))
  .map(({ path, text }) => ({ path: path.replace(/^src\//, ""), code: withoutComments(text) }));

/** The exports of `node:crypto` that take no key. */
const keyless = /\b(constants|createHash|hash|timingSafeEqual|type|X509Certificate)\b/g;
const keyedCall =
  /\.(aead|hkdf|hmac|mac|macKey|nonces|xts)\(|new (Signer|BatchSealer)\(|\.subtle\b|\bEVP_/;

function usesKeys(code: string): boolean {
  const imported = /import ([^;]*) from "node:crypto"/.exec(code)?.[1] ?? "";
  return (
    /\w/.test(imported.replace(keyless, "")) ||
    keyedCall.test(code) ||
    code.includes("base/labels.ts")
  );
}

test("cryptography: the threat model lists every module that sets up a cipher, MAC or key", () => {
  const page = readFileSync(join(root, "docs/threat-model.md"), "utf8");
  const section = page.split("### All cryptographic code\n")[1].split("\n#")[0];
  const listed = [...section.matchAll(/`([\w/-]+\.(?:ts|c))`/g)].map((match) => match[1]);
  const unlisted = modules.filter(({ path, code }) => usesKeys(code) && !listed.includes(path));
  expect(unlisted.map(({ path }) => path)).toEqual([]);
  expect(listed.filter((one) => !modules.some(({ path }) => path === one))).toEqual([]);
});

test("cryptography: the labels are distinct, and all in one table", () => {
  const defining = modules.filter(({ code }) => code.includes("strongroom/1/"));
  expect(defining.map(({ path }) => path)).toEqual(["base/labels.ts"]);
  expect(new Set(Object.values(labels)).size).toBe(Object.keys(labels).length);
});
