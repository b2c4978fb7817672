// Goal: the quick tier needs no other program, and the full tier skips only what the machine
// cannot provide.
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { isQuickFile, tagsFor } from "../support/needs.ts";
import { sourceFiles } from "./sources.ts";

/** The tags whose tests run, on a machine where the checks that match `lacking` fail. */
function running(tier: string, lacking: RegExp): string[] {
  const tags = tagsFor(tier, (command) => !lacking.test(command));
  return tags.filter((tag) => !("skip" in tag)).map(({ name }) => name);
}

test("tiers: the quick tier uses no other program, even if it is installed", () => {
  expect(running("quick", /^$/)).toEqual(["addon", "glibc"]);
});

test("tiers: the quick tier keeps a file of each folder, and all files of the core", () => {
  const needsProgram = /^\/\/ @module-tag (?!slow|virtual-time|real-time)/m;
  const isOfKeyService = /^src\/crypto\/kek\/\w+\//;
  const files = sourceFiles("src", [".test.ts"]).filter(
    ({ path, text }) => !needsProgram.test(text) && !isOfKeyService.test(path),
  );
  const folders = Map.groupBy(files, ({ path }) => dirname(path));
  const lacking = [...folders].filter(([, all]) => !all.some(({ path }) => isQuickFile(path)));
  expect(lacking.map(([folder]) => folder)).toEqual([]);
  const core = files.filter(({ path }) => /^src\/(control|crypto|formats)\//.test(path));
  expect(core.filter(({ path }) => !isQuickFile(path))).toEqual([]);
});

test("tiers: a failed installation fails the full tier", () => {
  expect(() => running("all", /conda.redis-server/)).toThrow(/test:setup.*\n- Redis 8.8/);
  expect(() => running("all", /strongroom.node/)).toThrow("the native addon");
  expect(() => running("all", /chromium/)).toThrow("Chromium");
});

test("tiers: without micromamba, the full tier skips only the tests of its packages", () => {
  const left = running("all", /conda|micromamba/);
  const skipped = running("all", /^$/).filter((name) => !left.includes(name));
  expect(skipped).toEqual(["helm", "minio", "redis8", "valkey", "vault"]);
  expect(left).toContain("slow");
});

// A shard cannot compare the files that ran with those in the repository.
test("tiers: every test file is where the runner looks for it", () => {
  const paths = sourceFiles("", [".test.ts", ".test.tsx"]).map(({ path }) => path);
  expect(paths.filter((path) => !/^(src|native|bench|test)\/.*\.ts$/.test(path))).toEqual([]);
});

test("tiers: a script that runs test code installs the development dependencies", () => {
  const runners = sourceFiles("scripts", [".sh"]).filter(({ text }) => text.includes("/../test/"));
  expect(runners).not.toEqual([]);
  const lacking = runners.filter(({ text }) => !text.includes('install.sh" --tools'));
  expect(lacking.map(({ path }) => path)).toEqual([]);
});
