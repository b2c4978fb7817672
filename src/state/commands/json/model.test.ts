// Goal: paths match, and commands change, the same values as a plain evaluation on JavaScript
// objects, even if matches overlap or repeat.
// Method: random documents and paths. The model changes the innermost matches first.
import { expect, test } from "vitest";
import { seeds } from "../../../../test/differential/random.ts";
import { chooser } from "../../../platform/testing/chooser.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { ValueReply } from "../../../resp/values.ts";
import { type Json, type Place, RandomJson, valueAt } from "../../json/testing/random.ts";
import { Args } from "../args.ts";
import type { CommandSpec } from "../command.ts";
import { runCommand } from "../dispatch.ts";
import { commandNamed } from "../table.ts";
import { OracleKeyspace } from "../testing/oracle.ts";

const keyspace = new OracleKeyspace();

function call(name: string, ...words: string[]): string {
  const reply = new ValueReply(false);
  const spec = commandNamed(`json.${name}`) as CommandSpec;
  runCommand(spec, { keyspace, db: keyspace.database(0) }, Args.of("k", ...words), reply);
  return String(reply.take());
}

const isObject = (value: Json | undefined): value is { [name: string]: Json } =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** RFC 7396, section 2. */
function merged(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const result = isObject(target) ? { ...target } : {};
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete result[name];
    else result[name] = merged(result[name], value);
  }
  return result;
}

const deleted = "<deleted>";
type Change = (old: Json) => Json;
const onArrays =
  (change: (old: Json[]) => Json[]): Change =>
  (old) =>
    Array.isArray(old) ? change(old) : old;

function cleared(old: Json): Json {
  if (Array.isArray(old)) return [];
  return isObject(old) ? {} : typeof old === "number" ? 0 : old;
}

function edits(value: Json): [words: string[], change: Change][] {
  const json = JSON.stringify(value);
  return [
    [["set", json, "xx"], () => value],
    [["merge", json], (old) => merged(old, value)],
    [["del"], () => deleted],
    [["clear"], cleared],
    [["toggle"], (old) => (typeof old === "boolean" ? !old : old)],
    [["numincrby", "2"], (old) => (typeof old === "number" ? old + 2 : old)],
    [["strappend", '"\\n"'], (old) => (typeof old === "string" ? `${old}\n` : old)],
    [["arrappend", json, "1"], onArrays((old) => [...old, value, 1])],
    [["arrinsert", "0", json], onArrays((old) => [value, ...old])],
    [["arrpop", "1"], onArrays((old) => old.toSpliced(Math.min(1, old.length - 1), 1))],
    [["arrtrim", "1", "2"], onArrays((old) => old.slice(1, 3))],
  ];
}

/** A copy of the value at a place, with the matches changed. */
function changed(place: Place, matches: readonly Place[], change: Change): Json {
  const parent = valueAt(place);
  const child = (key: string | number) => changed({ parent, key } as Place, matches, change);
  let copy = parent;
  if (Array.isArray(parent)) copy = parent.map((_, n) => child(n)).filter((x) => x !== deleted);
  else if (isObject(parent)) {
    const members = Object.keys(parent).map((name) => [name, child(name)]);
    copy = Object.fromEntries(members.filter(([, member]) => member !== deleted));
  }
  const isMatch = matches.some((each) => each.parent === place.parent && each.key === place.key);
  return isMatch ? change(copy) : copy;
}

test.each(seeds(1, 2, 3))(
  "json: commands agree with a plain evaluation (seed %i)",
  { tags: "slow" },
  (seed) => {
    const random = new RandomJson(chooser(seed));
    let edited = 0;
    for (let n = 0; n < sized(3000, 50_000); n++) {
      const root = { parent: [random.value(4)], key: 0 };
      const path = random.path();
      const matches = path.find(root, root);
      const text = JSON.stringify(valueAt(root));
      const [[name, ...words], change] = random.of(edits(random.value(2)));
      const line = `${name} $${path.text} ${words} on ${text}`;
      call("set", "$", text);
      expect(call("get", `$${path.text}`), line).toBe(JSON.stringify(matches.map(valueAt)));
      if (matches.length === 0) continue;
      const layout = ["indent", " ", "newline", "\n", "space", " "];
      expect(call("get", ...layout), line).toBe(JSON.stringify(valueAt(root), null, 1));
      call(name, `$${path.text}`, ...words);
      const expected = JSON.stringify(changed(root, matches, change));
      const isGone = name === "del" && [`"${deleted}"`, "[]", "{}"].includes(expected);
      expect(call("get"), line).toBe(isGone ? "null" : expected);
      edited++;
    }
    expect(edited).toBeGreaterThan(1000);
  },
);
