// Goal: no value of another node reaches a connection unless it has the right type and range.
import { expect, test } from "vitest";
import {
  decodeAnswered,
  decodeChanged,
  decodeDrain,
  decodeFirstSession,
  decodeSession,
  decodeWatches,
  encodeAnswered,
  encodeDrain,
  encodeWatches,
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
    passwordDigest: null,
    usesCertificate: false,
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
  expect(decodeFirstSession(json({ ...whole, scripts: [] }))).toEqual({ ...whole, scripts: [] });
  expect(() => decodeFirstSession(json(whole))).toThrow("PEER_REFUSED");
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

test("relay messages: one about watches is refused if any field has another type", () => {
  const mark = {
    db: 1,
    key: Buffer.of(0, 255),
    existed: true,
    state: "changed",
    index: 7,
  } as const;
  const keys = { kind: "keys", from: 2, marks: [mark] } as const;
  const question = { kind: "question", from: 0, index: 9 } as const;
  for (const message of [keys, question, { kind: "reply", index: 9, state: "unknown" } as const]) {
    expect(decodeWatches(encodeWatches(message))).toEqual(message);
    const sent = JSON.parse(encodeWatches(message).toString("utf8", 1));
    const wrong = [undefined, null, -1, 0.5, [1], {}].flatMap((value) => [
      ...Object.keys(sent).map((name) => ({ ...sent, [name]: value })),
      ...Object.keys(mark).map((name) => ({
        ...keys,
        marks: [{ ...mark, key: "", [name]: value }],
      })),
    ]);
    for (const one of [null, ...wrong]) {
      const bytes = Buffer.concat([Buffer.of(5), json(one)]);
      expect(() => decodeWatches(bytes), JSON.stringify(one)).toThrow("PEER_REFUSED");
    }
  }
});
