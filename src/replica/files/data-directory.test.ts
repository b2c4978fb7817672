// Goal: each marker in a data directory is durable before the work that relies on it begins.
import { expect, test } from "vitest";
import { checkDurability, diskOf, textAt } from "../../platform/testing/durability.ts";
import { markIncoming, markJoining, markUsed } from "./data-directory.ts";

test.for([
  ["lock", markUsed, /Strongroom/],
  ["incoming", markIncoming, /^$/],
  ["joining", markJoining, /^$/],
] as const)("data directory: the marker in `%s` is durable", ([name, mark, text]) =>
  checkDurability({
    disk: diskOf({ "/data/lock": "" }),
    run: (disk) => mark(disk, "/data"),
    check: (found, { isDone }) => isDone && expect(textAt(found, `/data/${name}`)).toMatch(text),
    isRepeatable: mark !== markUsed,
  }),
);
