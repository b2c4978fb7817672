// Goal: the commands for any sequence of list edits give a Redis list the same elements.
// Method: random edits of an array, and a model of the six Redis commands that are sent.
import { expect, test } from "vitest";
import { chooser } from "../platform/testing/chooser.ts";
import type { ListView } from "../state/keyspace/collections.ts";
import type { Edit } from "../state/keyspace/slots/edits.ts";
import { CommandWriter } from "./command-writer.ts";
import { writeListEdits } from "./list-commands.ts";

function run(list: string[], [name, , first, ...rest]: string[]): string[] {
  if (name === "RPUSH") return [...list, first, ...rest];
  if (name === "LPUSH") return [...rest.toReversed(), first, ...list];
  if (name === "LSET") return list.with(Number(first), rest[0]);
  if (name === "LINSERT") return list.toSpliced(list.indexOf(rest[0]), 0, rest[1]);
  if (name === "LTRIM") return list.slice(Number(first), list.length + Number(rest[0]) + 1);
  expect(list.filter((item) => item === rest[0])).toHaveLength(Number(first));
  return list.filter((item) => item !== rest[0]);
}

test("list commands: random edits leave the same list", () => {
  const next = chooser(1);
  const below = (bound: number): number => Math.floor(next() * bound);
  for (let round = 0; round < 600; round++) {
    const before = Array.from({ length: 12 }, (_, n) => `old${n}`);
    const list = [...before];
    const edits = Array.from({ length: below(12) }, (_, n): Edit => {
      const change = (["insert", "replace", "remove", "remove", "remove"] as const)[below(5)];
      const last = change === "insert" ? list.length : list.length - 1;
      const place = [0, last, below(last + 1), below(last + 1)][below(4)];
      list.splice(place, Number(change !== "insert"), ...(change === "remove" ? [] : [`new${n}`]));
      return { change, place, name: Buffer.alloc(0), value: Buffer.from(`new${n}`) };
    });
    const out = new CommandWriter("marker");
    const view = { length: list.length, get: (at: number) => Buffer.from(list[at]) };
    expect(writeListEdits(out, Buffer.from("key"), view as unknown as ListView, edits)).toBe(true);
    const commands = out.take().toString().split("*").slice(1);
    const wordsOf = (text: string) => text.split("\r\n").filter((_, n) => n > 0 && n % 2 === 0);
    expect(commands.map(wordsOf).reduce(run, before)).toEqual(list);
  }
});
