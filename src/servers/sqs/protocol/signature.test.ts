// Goal: each rule of Signature Version 4 refuses a request on its own.
// Method: an independent signer, which also signs requests that break one rule.

import { createHmac, hash } from "node:crypto";
import { expect, test } from "vitest";
import type { SqsRequest } from "./http.ts";
import { claimOf, Signatures } from "./signature.ts";

const signedMs = Date.UTC(2030, 0, 1, 12);
const skewMs = 15 * 60_000;
const form = "application/x-www-form-urlencoded";
const usual = {
  date: "20300101T120000Z",
  scope: "20300101/local/sqs/aws4_request",
  names: "content-type;host;x-amz-target",
  type: "application/x-amz-json-1.0",
  keyId: "KEY",
  secret: "secret",
  /** If it is set, the signature goes into the URL. */
  expires: "",
};

function signed(changes: Partial<typeof usual> = {}): SqsRequest {
  const { date, scope, names, type, keyId, secret, expires } = { ...usual, ...changes };
  const algorithm = "AWS4-HMAC-SHA256";
  const headers: Record<string, string> = {
    "content-type": type,
    host: "h",
    "x-amz-target": "Send",
    "x-amz-date": date,
  };
  const inUrl = new URLSearchParams({
    "X-Amz-Algorithm": algorithm,
    "X-Amz-Credential": `${keyId}/${scope}`,
    "X-Amz-Date": date,
    "X-Amz-Expires": expires,
    "X-Amz-SignedHeaders": names,
  });
  const query = expires === "" ? "a=1" : String(inUrl);
  const lines = names.split(";").map((name) => `${name}:${headers[name]}`);
  const canonical = ["POST", "/q", query, ...lines, "", names, hash("sha256", "{}")].join("\n");
  const text = [algorithm, date, scope, hash("sha256", canonical)].join("\n");
  let tag = Buffer.from(`AWS4${secret}`);
  for (const part of [...scope.split("/"), text])
    tag = createHmac("sha256", tag).update(part).digest();
  const signature = `Signature=${tag.toString("hex")}`;
  const fields = `Credential=${keyId}/${scope}, SignedHeaders=${names}, ${signature}`;
  if (expires === "") headers.authorization = `${algorithm} ${fields}`;
  const url = expires === "" ? `/q?${query}` : `/q?${query}&X-Amz-${signature}`;
  return { method: "POST", url, headers, body: Buffer.from("{}") } as unknown as SqsRequest;
}

const check =
  (request: SqsRequest, ageMs = 0, signatures = new Signatures(), secret = "secret") =>
  () =>
    signatures.check(request, claimOf(request) ?? expect.unreachable(), secret, signedMs + ageMs);

function withHeader(name: string, edit: (value: string) => string): SqsRequest {
  const request = signed();
  return { ...request, headers: { ...request.headers, [name]: edit(request.headers[name] ?? "") } };
}

test("signature: it covers the method, the path, the query, the headers and the body", () => {
  expect(check(signed())).not.toThrow();
  const changes = [
    { method: "GET" },
    { url: "/r?a=1" },
    { url: "/q?a=2" },
    { url: "/q?a=1&X-Amz-More=1" },
    { body: Buffer.from("[]") },
  ];
  const requests = [
    ...changes.map((change) => ({ ...signed(), ...change })),
    ...usual.names.split(";").map((name) => withHeader(name, (value) => `${value}x`)),
    withHeader("x-amz-date", () => "20300101T120001Z"),
    signed({ secret: "other" }),
  ];
  for (const request of requests) expect(check(request)).toThrow("does not match");
});

test("signature: every digit counts, and nothing may be added or left out", () => {
  const changed = (at: number) => (text: string) =>
    [...text].with(at, text.at(at) === "0" ? "1" : "0").join("");
  const edits = Array.from({ length: 64 }, (_, n) => changed(-1 - n));
  edits.push(
    (text) => `${text}x`,
    (text) => text.slice(0, -2),
  );
  for (const edit of edits)
    expect(check(withHeader("authorization", edit))).toThrow("does not match");
});

test.for([
  [{ date: "20300101T120000+00:00" }, "in the form"],
  [{ date: "20300101T990000Z" }, "expired"],
  [{ scope: "20300101/local/sqs/other" }, "must have the form"],
  [{ scope: "20291231/local/sqs/aws4_request" }, "differs from X-Amz-Date"],
  [{ scope: "20300101/local/s3/aws4_request" }, "correct service"],
  [{ scope: "20300101/local/kms/aws4_request", type: form }, "correct service"],
  [{ names: "host;host;x-amz-target" }, "only once"],
  [{ names: "x-amz-target" }, "'host'"],
  [{ names: "host" }, "'x-amz-target'"],
  [{ names: "host;x-amz-target", type: form }, "'content-type'"],
  [{ expires: "604801" }, "X-Amz-Expires"],
  [{ expires: "1e3" }, "X-Amz-Expires"],
] as const)("signature: a correct one with %o is refused", ([changes, reason]) => {
  expect(check(signed(changes))).toThrow(reason);
});

test.for([
  ["", skewMs],
  ["60", 60_000],
  ["604800", 604_800_000],
] as const)("signature: with the expiry '%s', it is valid for %i ms", ([expires, validMs]) => {
  const request = signed({ expires });
  for (const ageMs of [-skewMs, validMs]) expect(check(request, ageMs)).not.toThrow();
  expect(check(request, -skewMs - 1)).toThrow("not yet current");
  expect(check(request, validMs + 1)).toThrow("expired");
});

test("signature: an eavesdropper cannot extend its validity", () => {
  const inHeader = withHeader("authorization", (text) => `${text}, Expires=9999`);
  expect(check(inHeader, skewMs + 1)).toThrow("expired");
  const request = signed({ expires: "60" });
  expect(check({ ...request, url: request.url.replace("Expires=60", "Expires=99") })).toThrow(
    "does not match",
  );
});

test("signature: a cached signing key serves only its access key and scope", () => {
  const signatures = new Signatures();
  check(signed(), 0, signatures)();
  check(signed({ scope: "20300101/other/sqs/aws4_request" }), 0, signatures)();
  expect(check(signed({ secret: "guess" }), 0, signatures)).toThrow("does not match");
  expect(check(signed({ keyId: "VICTIM" }), 0, signatures, "unknown")).toThrow("does not match");
  signatures.forget();
  expect(check(signed(), 0, signatures, "replaced")).toThrow("does not match");
});

test("signature: only valid requests fill the cache, which is bounded and zeroed", () => {
  const signatures = new Signatures();
  const cache: Map<string, Buffer> = Reflect.get(signatures, "signingKeys");
  expect(check(signed({ secret: "guess" }), 0, signatures)).toThrow("does not match");
  expect(cache.size).toBe(0);
  check(signed(), 0, signatures)();
  const [first] = cache.values();
  for (let n = 0; n < 1000; n++) check(signed({ keyId: `KEY${n}` }), 0, signatures)();
  expect([cache.size, first]).toEqual([1, Buffer.alloc(32)]);
});
