// Goal: the check of Pub/Sub accepts what one Redis can show, and finds each kind of violation.
import { expect, test } from "vitest";
import { MessageHistory } from "./message-check.ts";

/** `a` precedes the subscriptions. `c` and `d` are concurrent, `e` is in doubt, `x` was refused. */
function check(completeTo: number, ...subscribers: string[]): string {
  const history = new MessageHistory();
  const times = { a: [1, 2], b: [5, 6], c: [7, 10], d: [8, 9], e: [11, Infinity], f: [12, 13] };
  for (const [name, [begin, end]] of Object.entries(times))
    history.publications.set(name, { begin, end, isRefused: false });
  history.publications.set("x", { begin: 14, end: Infinity, isRefused: true });
  for (const received of subscribers)
    history.subscriptions.push({ begin: 3, confirmed: 4, received: [...received], completeTo });
  return history.check().join();
}

test("message check: any one order of concurrent messages is right, and so is a prefix", () => {
  for (const order of ["bcdef", "bdcf", "bcdfe"]) expect(check(20, order, order)).toBe("");
  expect(check(0, "bcdf", "bc", "")).toBe("");
});

test.each([
  [["bcdf", "bdcf"], "subscribers differ after b"],
  [["bcdef", "bcdf"], "subscribers differ after d"],
  [["cbdf"], "b was overtaken"],
  [["abcdf"], "a was overtaken"],
  [["bcf"], "d is missing"],
  [["bcd"], "f is missing"],
  [["bcdff"], "twice"],
  [["bcdfx"], "x was not published"],
])("message check: it finds the fault in %j", (subscribers, fault) => {
  expect(check(20, ...subscribers)).toContain(fault);
});
