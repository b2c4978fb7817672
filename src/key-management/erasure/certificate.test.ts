// Goal: a certificate is valid only if all of it is signed, and its groups cover every slot.
import { expect, test } from "vitest";
import { Signer } from "../../crypto/signature.ts";
import {
  certificateOf,
  checkCertificate,
  checkChain,
  type SignedStatement,
  signStatement,
} from "./certificate.ts";
import { allGroups } from "./peers.ts";

function statement(group: number, groups: number[], slots: string): SignedStatement {
  const erasures = [{ id: "a", requested: "", keys: 1, groups, slots }];
  return { group, groups, erasures } as unknown as SignedStatement;
}

test("a certificate whose groups knew of no other one must still cover all slots", () => {
  expect(() => certificateOf([statement(0, [0], "0-8191")])).toThrow("the slots 8192-16383");
  const both = [statement(0, [0, 1], "0-8191"), statement(1, [0, 1], "8000-16383")];
  expect(certificateOf(both).erasures).toEqual(["a"]);
});

test("a certificate needs exactly one statement from each group", () => {
  const first = statement(0, [0, 1], "0-16383");
  expect(() => certificateOf([first])).toThrow("missing group 1");
  expect(() => certificateOf([first, first])).toThrow("a group twice");
  expect(certificateOf([first, { ...first, group: 1, erasures: [] }]).erasures).toEqual([]);
});

test("a certificate is accepted only as a trusted key has signed it", () => {
  const signer = new Signer(Buffer.alloc(32, 1));
  const certificate = certificateOf([signStatement(statement(0, [0], "0-16383"), signer)]);
  const text = JSON.stringify(certificate);
  const check = (one: string) => () => checkCertificate(one, [signer.publicKey]);
  expect(check(text)()).toEqual(certificate);
  expect(() => checkCertificate(text, ["ab".repeat(32)])).toThrow("these public keys");
  expect(check(text.replace('"keys":1', '"keys":2'))).toThrow("changed after");
  expect(check(text.replace('"keys":1', '"keys":2,"keys":1'))).toThrow("not signed");
  expect(check(text.replace('["a"]', '["b"]'))).toThrow("not signed");
  for (const empty of ["{}", JSON.stringify(certificateOf([]))])
    expect(check(empty)).toThrow("not a certificate");
  expect(() => checkChain(certificate, certificate, (data) => data)).toThrow("does not follow");
});

test("a certificate needs a valid signature from every group, not only the first", () => {
  const [trusted, other] = [1, 2].map((fill) => new Signer(Buffer.alloc(32, fill)));
  const signed = (group: number, signer = trusted) =>
    signStatement(statement(group, [0, 1], "0-16383"), signer);
  const check = (second: SignedStatement) => () =>
    checkCertificate(JSON.stringify(certificateOf([signed(0), second])), [trusted.publicKey]);
  check(signed(1))();
  expect(check(signed(1, other))).toThrow("these public keys");
  expect(check({ ...signed(1), cycle: 9 })).toThrow("changed after");
});

test("an erasure includes a known group that the directory hides, unless it was removed", () => {
  const rows = new Map([
    ["group:1", "ab 5001"],
    ["group:2", "cd 5001 removed"],
  ]);
  const node = { cluster: { groups: { own: 0, all: [{ group: 3 }] } } };
  expect(allGroups({ node, engine: { slots: { rows } } } as never)).toEqual([0, 1, 3]);
});
