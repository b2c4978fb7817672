// Goal: a link reveals its key only to users who may access it, and only for a limited time.
import { expect, test } from "vitest";
import { systemRandom } from "../../../platform/crypto/random.ts";
import type { User } from "../../../state/acl/user.ts";
import { KeyLinks, keyLinkLimits } from "./key-links.ts";

const userOf = (name: string, prefix: string): User =>
  ({ name, allowsName: (key: Buffer) => String(key).startsWith(prefix) }) as User;
const root = userOf("root", "");
const shop = userOf("shop", "order:");
const address = (name: string) => ({ database: 3, key: Buffer.from(name) });

function open() {
  const state = { nowMs: 0, erasures: 0 };
  const clock = { sinceBootMs: () => state.nowMs };
  return { state, links: new KeyLinks(systemRandom, clock, () => String(state.erasures)) };
}

test("key links: another user can open a link only within their own rules", () => {
  const { links } = open();
  const [order, secret] = ["order:1", "secret"].map((name) => links.create(root, address(name)));
  expect(links.open(shop, order)).toEqual(address("order:1"));
  expect(links.open(shop, secret)).toBeNull();
  expect(links.create(root, address("secret"))).toBe(secret);
  // Otherwise a user could test a guess against the token in somebody's browser history.
  expect(links.create(shop, address("secret"))).not.toBe(secret);
});

test("key links: end with age, and with an erasure", () => {
  const { links, state } = open();
  const old = links.create(root, address("a"));
  state.nowMs += keyLinkLimits.ageMsMax + 1;
  const recent = links.create(root, address("b"));
  expect([links.open(root, old), links.open(root, recent)]).toEqual([null, address("b")]);
  state.erasures++;
  expect(links.open(root, recent)).toBeNull();
});

test("key links: a user's links displace only that user's oldest ones", () => {
  const { links } = open();
  const other = links.create(root, address("a"));
  const long = (n: number) => address(`order:${n}`.padEnd(keyLinkLimits.nameBytesMax));
  const tokens = Array.from({ length: 17 }, (_, n) => links.create(shop, long(n)));
  const isKept = [other, ...tokens.slice(0, 2)].map((token) => links.open(root, token) !== null);
  expect(isKept).toEqual([true, false, true]);
});

test("key links: none opens on a node that may have missed an erasure", () => {
  const links = new KeyLinks(systemRandom, { sinceBootMs: () => 0 }, () => null);
  expect(links.open(root, links.create(root, address("a")))).toBeNull();
});
