// Goal: a project may have any version of a cloud SDK, and the advice for a missing SDK names the
// version that the tests use.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sdkVersions } from "../../src/platform/process/sdks.ts";
import { root } from "./sources.ts";

const read = (name: string) => readFileSync(join(root, name), "utf8");
const { peerDependencies, devDependencies } = JSON.parse(read("package.json"));

test("peers: npm accepts every version of each SDK", () => {
  const all = Object.fromEntries(Object.keys(sdkVersions).map((name) => [name, "*"]));
  expect(peerDependencies).toEqual(all);
  expect(JSON.parse(read("package-lock.json")).packages[""].peerDependencies).toEqual(all);
});

test.each(Object.entries(sdkVersions))("peers: the versions of %s", (name, { oldest, tested }) => {
  expect(devDependencies[name]).toBe(tested);
  expect(read("docs/library.md")).toContain(`| \`${name}\` | ${oldest} |`);
});
