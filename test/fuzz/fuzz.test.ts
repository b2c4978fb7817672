// Goal: no input of a client or a peer stops a node, harms other clients or makes replicas differ.
// Method: rounds of the fuzzer with fixed seeds (docs/development/random-testing.md#fuzzing).
// Further tests show that it notices a fault, and minimizes the input.
import { afterAll, expect, onTestFinished, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { searchCommands } from "../../src/state/commands/search/index.ts";
import { Choices } from "../differential/random.ts";
import { makeRound } from "./generate/round.ts";
import { SearchInputs } from "./generate/search.ts";
import { ReplyChecker } from "./replies.ts";
import { type Failure, Runner } from "./runner.ts";
import { describeStep, type Step } from "./steps.ts";

const runner = new Runner(false);
afterAll(() => runner.close());

async function expectNothing(by: Runner, seed: number, steps: number): Promise<void> {
  const failure = await by.run(makeRound(seed, steps));
  const again = `npm run fuzz -- --seed ${seed} --rounds 1 --steps ${steps}`;
  expect(failure?.finding, again).toBeUndefined();
}

const seeds = Array.from({ length: sized(1, 60) }, (_, n) => n + 1);

test.each(seeds)("fuzz: seed %i finds nothing", (seed) =>
  expectNothing(runner, seed, sized(100, 400)),
);

test.each(sized([6], [6, 7]))("fuzz: seed %i with sanitizers", { tags: "sanitizers" }, (seed) => {
  const sanitized = new Runner(true);
  onTestFinished(() => sanitized.close());
  return expectNothing(sanitized, seed, sized(100, 1000));
});

test("fuzz: TLS with sanitizers", { tags: "sanitizers" }, async () => {
  const sanitized = new Runner(true);
  onTestFinished(() => sanitized.close());
  const failure = await sanitized.run(makeRound(1, sized(30, 2000), ["tls"]));
  expect(failure?.finding, "npm run fuzz -- --sanitize --only tls --seed 1").toBeUndefined();
});

test("fuzz: a seed always gives the same steps", () => {
  expect(makeRound(7, 50)).toEqual(makeRound(7, 50));
  expect(makeRound(7, 50).steps).not.toEqual(makeRound(8, 50).steps);
});

test("fuzz: the search input has a call of every search command", () => {
  const inputs = new SearchInputs(new Choices(1));
  const calls = Array.from({ length: 1500 }, () => inputs.command().slice(0, 2).join("|"));
  const names = searchCommands
    .flatMap((spec) => spec.subcommands ?? [spec])
    .map(({ name }) => name);
  const isCalled = (name: string) => calls.some((call) => `${call}|`.startsWith(`${name}|`));
  expect(names.filter((name) => !name.endsWith("|help") && !isCalled(name))).toEqual([]);
});

test("fuzz: a command that harms other clients is found, and is all that remains", async () => {
  const commands = [["ping"], ["config", "set", "min-replicas-to-write", "5"]];
  const steps: Step[] = [{ kind: "compare" }, { kind: "session", node: 0, commands }];
  const failure = (await runner.run({ ...makeRound(1, 0), steps })) as Failure;
  expect(failure.finding.kind).toBe("other client affected");
  // The last step alone, and then without PING.
  let attempts = 0;
  const short = await runner.shorten(failure, () => attempts++ < 2);
  expect(short.round.steps.flatMap(describeStep)).toEqual([
    "a client of node 0 sends:",
    "  config set min-replicas-to-write 5",
  ]);
});

test("fuzz: replies are counted across packets, and invalid ones are noticed", () => {
  const check = (text: string): ReplyChecker => {
    const checker = new ReplyChecker();
    for (const byte of Buffer.from(text)) checker.receive(Buffer.of(byte));
    return checker;
  };
  const valid = check("*2\r\n$2\r\n\r\n\r\n%1\r\n_\r\n-ERR x\r\n>1\r\n:1\r\n$0\r\n\r\n*-1\r\n");
  expect(valid).toMatchObject({ replies: 3, errors: ["ERR x"], problem: null });
  expect(valid.isBetweenReplies).toBe(true);
  expect(check("*2\r\n:1\r\n").isBetweenReplies).toBe(false);
  for (const text of ["$1\r\nab\r\n", ":NaN\r\n", "*undefined\r\n", "+a\nb\r\n", "x\r\n"])
    expect(check(text).problem, text).not.toBeNull();
});
