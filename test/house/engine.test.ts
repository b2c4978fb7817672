// Goal: what distinguishes a command is declared in its spec, where the author of a similar command
// finds it, and not in conditions inside the engine.
// Method: search the source for the ways in which code can recognize a command.
import { expect, test } from "vitest";
import { commandNamed } from "../../src/state/commands/table.ts";
import { isTestFile, sourceFiles } from "./sources.ts";

const files = sourceFiles("src/replica", [".ts"]).filter(({ path }) => !isTestFile(path));

/** The matches in the files whose paths match, as "path: text". */
function matches(paths: RegExp, pattern: RegExp, accepts = (_word: string) => true): string[] {
  const searched = files.filter(({ path }) => paths.test(path));
  expect(searched.length).toBeGreaterThan(1);
  return searched.flatMap(({ path, text }) =>
    [...text.matchAll(pattern)]
      .filter(([, word]) => accepts(word))
      .map(([found]) => `${path}: ${found}`),
  );
}

const isCommand = (word: string): boolean => commandNamed(word) !== undefined;
const dataPath = /replica\/(engine\.ts|fast-requests\.ts|(read|records|prepare|propose|reply)\/)/;

test("engine: the data path neither names nor imports a client's command", () => {
  // Types, kinds of reads and the residency "keys" are spelled like commands.
  const quoted = /(?<!(?:type|Kind|typeof \S+) [!=]== )"(?!keys")([a-z_.]+)(?:\|[a-z-]+)?"/g;
  expect(matches(dataPath, quoted, isCommand)).toEqual([]);
  expect(matches(dataPath, /commands\/\w+\/(\w+)\.ts"/g, isCommand)).toEqual([]);
});

test("engine: no part of a replica tests the name or the identity of a spec", () => {
  const byName = /spec[?!]?\.name( [!=]==|\.)|\.(has|test|includes)\(spec[?!]?\.name/g;
  expect(matches(/./, byName)).toEqual([]);
  expect(matches(/./, /\bspec [!=]== (?!null|undefined|").*|\{ \.\.\.spec \}/g)).toEqual([]);
});

test("engine: how a command runs does not depend on its group in the documentation", () => {
  expect(matches(/\/(engine|submit|read-runner|fast-requests)\.ts/, /\.group\b.*/g)).toEqual([]);
});
