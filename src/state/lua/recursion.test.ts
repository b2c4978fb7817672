// Goal: the meter counts the depth of every function that can call itself.
// Method: search the code of the pinned file.
import { expect, test } from "vitest";
import { readLuaFile } from "../../platform/process/lua-file.ts";
import { recursivePositions } from "./module.ts";
import { recursiveFunctions } from "./testing/recursion.ts";

test("recursion: the list of functions is complete", () => {
  expect(recursiveFunctions(readLuaFile())).toEqual(recursivePositions);
});
