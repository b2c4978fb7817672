// Goal: a message arrives as it was sent, and a malformed one is refused.
import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "./peer-message.ts";

const sample = { name: "é", keys: [Buffer.of(0, 255), null, { payload: Buffer.of(7) }] };

test("peer message: the golden vector", () => {
  const text = '{"name":"é","keys":[{"$":2},null,{"payload":{"$":1}}]}';
  const bytes = Buffer.concat([Buffer.of(0, 0, 0, 55), Buffer.from(text), Buffer.of(0, 255, 7)]);
  expect(encodeMessage(sample)).toEqual(bytes);
  expect(decodeMessage(bytes)).toEqual(sample);
});

test("peer message: a property that a client names cannot pass for a Buffer", () => {
  const headers = JSON.parse('{ "$": 3, "$$": "x", "__proto__": { "polluted": true } }');
  const message = { headers, body: Buffer.from("body") };
  const decoded = decodeMessage(encodeMessage(message)) as typeof message;
  expect(Object.entries(decoded.headers)).toEqual(Object.entries(headers));
  expect(decoded.headers.polluted).toBeUndefined();
  expect(decoded.body).toEqual(message.body);
});

test("peer message: every truncation and any trailing byte is refused", () => {
  const bytes = encodeMessage(sample);
  for (let size = 0; size < bytes.length; size++)
    expect(() => decodeMessage(bytes.subarray(0, size))).toThrow("FORMAT_TRUNCATED");
  expect(() => decodeMessage(Buffer.concat([bytes, Buffer.of(0)]))).toThrow("FORMAT_TRAILING");
});
