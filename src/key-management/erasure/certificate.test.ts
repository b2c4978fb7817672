// Goal: a certificate is valid only if its groups together cover every slot.
import { expect, test } from "vitest";
import { certificateOf, type SignedStatement } from "./certificate.ts";

function statement(group: number, groups: number[], slots: string): SignedStatement {
  const erasures = [{ id: "a", requested: "", keys: 1, groups, slots }];
  return { group, groups, erasures } as unknown as SignedStatement;
}

test("a certificate whose groups knew of no other one must still cover all slots", () => {
  expect(() => certificateOf([statement(0, [0], "0-8191")])).toThrow("the slots 8192-16383");
  const both = [statement(0, [0, 1], "0-8191"), statement(1, [0, 1], "8000-16383")];
  expect(certificateOf(both).erasures).toEqual(["a"]);
});
