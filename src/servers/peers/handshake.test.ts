// Goal: each check at the start of a connection between nodes holds on its own.
import { expect, test } from "vitest";
import { FrameReader } from "./frames.ts";
import { checkGreeting, encodeGreeting } from "./greeting.ts";
import { PeerTls } from "./tls.ts";

test("greeting: the version, the receiver, the sender and its group are each checked", () => {
  const valid = JSON.parse(String(encodeGreeting("a", "b", 2)));
  const check = (change: object) =>
    checkGreeting(Buffer.from(JSON.stringify({ ...valid, ...change })), "b");
  expect(check({})).toEqual({ nodeId: "a", group: 2 });
  expect(check({ group: 0 })).toEqual({ nodeId: "a", group: 0 });
  // Without its group, a node of a removed group could not be recognized.
  for (const group of [undefined, null, "2"])
    expect(() => check({ group })).toThrow(/PEER_REFUSED.*cannot run in one cluster/);
  for (const change of [{ version: 2 }, { version: 99 }, { to: "c" }, { from: "b" }])
    expect(() => check(change)).toThrow("PEER_REFUSED");
});

test("frames: an excessive length is refused before any of the payload is buffered", () => {
  const receive = (length: number) => () => {
    const header = Buffer.alloc(9);
    header.writeUInt32BE(length);
    new FrameReader(() => {}).receive(header);
  };
  expect(receive(2 ** 30)).not.toThrow();
  expect(receive(2 ** 30 + 1)).toThrow("PEER_REFUSED");
});

test("TLS: the key depends on the secret, and the identity on the wire reveals neither", () => {
  const secret = Buffer.alloc(32, 1);
  const { psk, identity } = new PeerTls(secret);
  expect(psk).not.toEqual(new PeerTls(Buffer.alloc(32, 2)).psk);
  for (const key of [psk, secret]) expect(key.toString("hex")).not.toContain(identity);
});
