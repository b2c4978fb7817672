// Goal: the operators and functions of APPLY and FILTER give the results that Redis documents.
import { expect, test } from "vitest";
import { Budget } from "../../keyspace/budget.ts";
import { compileExpression } from "./expression.ts";
import { toText, type Value } from "./values.ts";

/** `time` is Friday, 2021-03-05 14:07:09 UTC. */
const row: Record<string, Value> = { n: 7, text: "Hello", numeric: "10", time: 1_614_953_229 };

function evaluate(source: string): string | null {
  const budget = new Budget();
  const expression = compileExpression(source, new Map([["p", "3"]]), budget);
  const value = expression.evaluate({ budget, get: (name) => row[name] }) ?? null;
  return value === null ? null : toText(value);
}

test.each([
  ["1 + 2 * 3 - -@n % 4", "10"],
  ["-2 ^ 2 + 2 ^ 3 ^ 2", "508"],
  ["(2 - 0.4) / 3", "0.533333333333"],
  ["1e-05 * $p", "3e-05"],
  ["1 / 0", "inf"],
  ["@numeric > 9 && @numeric < '9'", "1"],
  ["!@n || @text != 'Hello'", "0"],
  ["@missing + 1", null],
  ["@missing < 1 || @missing >= 1", "0"],
  ["@missing != 1 || @missing == NULL || @missing == @other || exists(@missing)", "0"],
  ["!startswith(@missing, 'a')", null],
  ["exists(NULL) && NULL == NULL && NULL < -1", "1"],
  ["@text > 1 || @text <= 1 || sqrt(-1) > 1", "0"],
  ["!@n == 2 && ! !@n == 7 && 1 == !0", "1"],
  ["'c:\\dir\\.'", "c:\\dir."],
  ["timefmt(1609632000, '%F %U %W %G-%V')", "2021-01-03 01 00 2020-53"],
  ["case(@n > 5, 'big', @text + 1)", "big"],
  ["floor(sqrt(@n)) + ceil(log2(@n)) + abs(-1)", "6"],
  ["format('%s: %s%% %s', upper(@text), @n, @missing)", "HELLO: 7% (null)"],
  ["format('%s %s', substr(@text, 1, 3), substr(@text, -2, -1))", "ell lo"],
  ["contains(@text, 'l') + startswith(@text, 'He') + strlen(@text)", "8"],
  ["split(' a; b ,;c', ',;')", "a,b,c"],
  ["timefmt(@time)", "2021-03-05T14:07:09Z"],
  ["timefmt(month(@time), '%a %d %b %y, %j')", "Mon 01 Mar 21, 060"],
  ["parsetime('5 March 2021 14:07:09', '%d %B %Y %T') == @time", "1"],
  ["parsetime('2021-13', '%Y-%m-%d')", null],
  ["format('%s %s %s', dayofweek(@time), monthofyear(@time), @time - hour(@time))", "5 2 429"],
  ["floor(geodistance('13.361389,38.115556', 15.087269, 37.502669))", "166274"],
])("expressions: %s", (source, expected) => {
  expect(evaluate(source)).toBe(expected);
});

test("expressions: a long chain does not overflow the stack, and deep nesting is refused", () => {
  expect(evaluate(`0${"+1".repeat(30_000)}`)).toBe("30000");
  for (const part of ["(", "-", "2^", "abs("])
    expect(() => evaluate(part.repeat(30_000))).toThrow(/levels of nesting/);
});

test.each(["1 +", "(1", "n", "none(1)", "abs()", "'open", "$q", "1 2", "timefmt(1, '%Q')"])(
  "expressions: %s is refused",
  (source) =>
    expect(() => evaluate(source)).toThrow(expect.objectContaining({ name: "CommandError" })),
);
