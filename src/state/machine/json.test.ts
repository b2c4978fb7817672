// Goal: replicas agree on documents of any size, and no path or value gets past a limit or leaves
// half a change behind.
// Method: run random commands on a machine that keeps everything in memory and on one that evicts
// and flushes all the time, and send commands whose work is a product of a path and a document.
// @module-tag slow
import { expect, test } from "vitest";
import { chooser } from "../../platform/testing/chooser.ts";
import { sized } from "../../platform/testing/sized.ts";
import { isWrite } from "../commands/command.ts";
import { commandNamed } from "../commands/table.ts";
import { RandomJson } from "../json/testing/random.ts";
import { budgetMax } from "../keyspace/budget.ts";
import { shortStringBytesMax } from "../keyspace/pages/chunks.ts";
import { Restless, storageSteps } from "./testing/restless.ts";
import { command, Rig } from "./testing/rig.ts";

function line(text: string) {
  const [name, ...words] = text.split(" ");
  return command(0, name, ...words);
}

const longString = `"${"x".repeat(shortStringBytesMax)}"`;
const nested = (levels: number): string => "[".repeat(levels) + "]".repeat(levels);

test("json: replies, costs and data do not depend on evictions and flushes", {
  tags: "slow",
}, () => {
  const random = new RandomJson(chooser(1));
  const key = (): string => random.of(["a", "b", "c"]);
  const others = (): string[][] => [
    ["json.set", key(), "$", `{"a":[1,true],"b":${longString}}`],
    [random.of(["rename", "copy"]), key(), key()],
    ["pexpire", key(), "300"],
    random.of([
      ["set", key(), longString],
      ["del", key()],
    ]),
  ];
  const calm = new Rig();
  const restless = new Restless();
  for (let time = 1; time < sized(300, 10_000); time++) {
    const writes = [random.of(others()), ...Array.from({ length: 5 }, () => random.command(key))]
      .filter(([name]) => isWrite(commandNamed(name)))
      .map(([name, ...words]) => command(0, name, ...words));
    const [expected, found] = [calm, restless.rig].map((rig) => {
      const replies = rig.replies(10 * time, ...writes);
      return `${rig.machine.budget.used} ${replies}`;
    });
    expect(found === expected).toBe(true);
    for (let n = 0; n < 3; n++) restless.step(random.of(storageSteps), true);
    if (time % 50 === 0) expect(restless.rig.hash()).toBe(calm.hash());
  }
});

test("json: a document keeps its expiry and frees its chunks as it grows and shrinks", () => {
  const rig = new Rig();
  const grow = line(`json.arrappend k $ ${longString}`);
  rig.batch(1, line("json.set k $ [1]"), line("pexpireat k 900"), grow);
  const db = rig.databases.database(0);
  const key = Buffer.from("k");
  expect([db.typeOf(key), db.expireAt(key)]).toEqual(["json", 900]);
  expect(db.memoryBytes(key)).toBeGreaterThan(shortStringBytesMax);
  expect(rig.replies(2, line("append k x"))[0]).toMatch(/^-WRONGTYPE/);
  expect(rig.replies(3, line("json.del k $[1]"))).toEqual(["1"]);
  expect([String(db.getJson(key)), db.expireAt(key)]).toEqual(["[1]", 900]);
  expect(db.memoryBytes(key)).toBeLessThan(1000);
  expect(rig.replies(900, line("json.set k $[0] 2"))[0]).toMatch(/at the root/);
});

const rig = new Rig();
const numbers = `[${Array.from({ length: 3000 }, (_, n) => n)}]`;
rig.batch(1, line(`json.set deep $ ${nested(100)}`), line(`json.set wide $ ${numbers}`));
const before = rig.hash();

test.each([
  ["REQUEST_TOO_LONG", 1e6, "json.del deep $..*..*..*..*..x"],
  ["REQUEST_TOO_LONG", 1e6, `json.clear deep $${"[0,0]".repeat(60)}.x`],
  ["REQUEST_TOO_LONG", 1e6, `json.toggle deep $${"..[?(@".repeat(9)}${")]".repeat(9)}`],
  ["REQUEST_TOO_LONG", 1e6, `json.arrpop wide $[${Array(3000).fill(-1)}]`],
  ["REQUEST_TOO_LONG", 1e6, `json.arrtrim wide $[?(${Array(900).fill("@<0").join("||")})] 0 0`],
  ["REQUEST_TOO_LONG", 1e6, `json.merge wide $[*] ${numbers}`],
  ["REQUEST_TOO_LONG", 1e7, "json.numpowby wide $[*] 0.5"],
  ["REQUEST_TOO_LONG", 1e6, `json.mset deep $ 1 ${"wide $[-1] 1 ".repeat(200).trim()}`],
  ["JSON_TOO_LARGE", budgetMax, `json.set wide $[*] ${longString}`],
  ["JSON_TOO_MANY_MATCHES", budgetMax, `json.del deep $${"[0]".repeat(78)}${"[0,0]".repeat(21)}`],
  ["recursion limit", 1e7, `json.merge deep $..* ${nested(30)}`],
  ["recursion limit", 1e7, `json.arrappend deep $..* ${nested(29)}`],
  ["recursion limit", 1e7, `json.set deep $${"[0]".repeat(99)} ${nested(30)}`],
])("json: %s stops a write without any effect: %#", (error, budget, text) => {
  rig.budget = budget;
  expect(rig.replies(1, line(text))[0]).toContain(error);
  expect(rig.machine.budget.used).toBeLessThan(1.1 * budget);
  expect(rig.hash()).toBe(before);
});
