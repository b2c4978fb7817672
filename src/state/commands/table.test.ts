// Goal: the codes of commands never change, and every command is found by its name.

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { codeToSpec, commandNamed, commands } from "./table.ts";

const page = readFileSync(new URL("../../../docs/formats/log-entry.md", import.meta.url), "utf8");
/** Permanent, because log entries contain these codes. The page names a command in capitals. */
const listed = [...page.matchAll(/`([0-9a-f]{4})` ([A-Z][A-Z_. -]*?)(?=,| \|)/g)].map(
  ([, code, name]) => [name.toLowerCase().replace(" ", "|"), Number.parseInt(code, 16)] as const,
);
const codes = Object.fromEntries(listed);
/** Writes without Redis's flag "write". */
const unmarked = ["pfcount", "eval", "evalsha", "script|load", "script|flush", "fcall"];

test("table: writes have the codes of docs/formats/log-entry.md, and reads have none", () => {
  const all = commands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);
  const actual = all.filter(({ code }) => code !== 0).map(({ name, code }) => [name, code]);
  expect(Object.fromEntries(actual)).toEqual(codes);
  const writes = all.filter(({ flags }) => flags.includes("write")).map(({ name }) => name);
  expect([...writes, ...unmarked].sort()).toEqual(Object.keys(codes).sort());
});

test("table: codes and names are unique, fit in 16 bits and identify the command", () => {
  expect(new Set(Object.values(codes)).size).toBe(Object.keys(codes).length);
  expect(new Set(commands.map(({ name }) => name)).size).toBe(commands.length);
  for (const [name, code] of Object.entries(codes)) {
    expect(code).toBeLessThan(0x10000);
    expect(codeToSpec(code)?.name).toBe(name);
  }
  expect(codeToSpec(0)).toBeUndefined();
});

test("table: only names are found, in any case", () => {
  for (const spec of commands) {
    expect(commandNamed(spec.name.toUpperCase())).toBe(spec);
    expect(commandNamed(`${spec.name}?`)).toBeUndefined();
  }
  for (const name of ["", "nope", "get\0"]) expect(commandNamed(name)).toBeUndefined();
});

test("table: clients cannot call the writes that the node proposes itself", () => {
  expect(codeToSpec(0x0404)?.name).toBe("encodinglimits");
  expect(commandNamed("encodinglimits")).toBeUndefined();
});
