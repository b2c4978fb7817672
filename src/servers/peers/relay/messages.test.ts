// Goal: no value of another node reaches a connection unless it has the right type and range.
import { expect, test } from "vitest";
import {
  decodeAnswered,
  decodeChanged,
  decodeDrain,
  decodeSession,
  encodeAnswered,
  encodeDrain,
} from "./messages.ts";

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const tracking = { mode: "optin", prefixes: ["a"], ignoresOwn: false, caching: true };
const session = { user: "u", address: "a", localAddress: "b", name: "", db: 15, protocol: 3 };

test("relay messages: a session is refused if any field is missing or has another type", () => {
  const whole = {
    ...session,
    tracking,
    origin: { nodeId: "n", id: 1 },
    noTouch: false,
    generation: "",
  };
  expect(decodeSession(json(whole))).toEqual(whole);
  const wrong = [undefined, -1, 0.5, 1000, [1], {}].flatMap((value) => [
    ...Object.keys(whole).map((name) => ({ ...whole, [name]: value })),
    ...Object.keys(tracking).map((name) => ({
      ...whole,
      tracking: { ...tracking, [name]: value },
    })),
  ]);
  const origins = [null, 1, { nodeId: "n" }, { id: 1 }, { nodeId: "n", id: 2 ** 53 }];
  for (const one of [null, ...wrong, ...origins.map((origin) => ({ ...whole, origin }))])
    expect(() => decodeSession(json(one)), JSON.stringify(one)).toThrow("PEER_REFUSED");
});

test("relay messages: the leader can name only texts as keys, and a database that exists", () => {
  expect(decodeChanged(Buffer.from('\x03["a"]'))).toEqual(["a"]);
  expect(() => decodeChanged(Buffer.from("\x03[1]"))).toThrow("PEER_REFUSED");
  expect(decodeAnswered(encodeAnswered(7, 15))).toEqual({ count: 7, db: 15 });
  expect(() => decodeAnswered(encodeAnswered(7, 1000))).toThrow("PEER_REFUSED");
});

test("relay messages: a command that is given back keeps its size, whatever its bytes", () => {
  const words = [Buffer.from("blpop"), Buffer.alloc(1000, 1), Buffer.alloc(0), Buffer.of(255)];
  const message = encodeDrain(words);
  expect(message.length).toBeLessThan(1100);
  expect(decodeDrain(message)).toEqual(words);
  expect(decodeDrain(encodeDrain(null))).toBeNull();
  expect(() => decodeDrain(message.subarray(0, -1))).toThrow("PEER_REFUSED");
});
