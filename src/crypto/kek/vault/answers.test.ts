// Goal: a DEK is sent only to a suitable Transit key, and an unexpected answer is not stored.
// Method: a service that accepts everything, so that only the client can refuse.
import { expect, test } from "vitest";
import { systemDeps } from "../deps.ts";
import { openKek } from "../open.ts";

const dek = Buffer.alloc(32, 1);
const binding = Buffer.alloc(21);
const suitable = {
  type: "aes256-gcm96",
  latest_version: 2,
  ciphertext: "vault:v2:AAAA",
  plaintext: dek.toString("base64"),
};

async function open(change: object, query = "version=2", variables = {}) {
  const bodies: Buffer[] = [];
  const http = async () => {
    const body = Buffer.from(JSON.stringify({ data: { ...suitable, ...change } }));
    bodies.push(body);
    return { status: 200, headers: {}, body };
  };
  const deps = { ...systemDeps(), http, environment: { VAULT_TOKEN: "token", ...variables } };
  return { kek: await openKek(`vault:https://vault.example/transit/kek?${query}`, deps), bodies };
}

test.each([
  [{ type: "aes128-gcm96" }, "KEK_UNSUITABLE"],
  [{ convergent_encryption: true }, "KEK_UNSUITABLE"],
  [{ soft_deleted: true }, "KEK_DISABLED"],
  [{ latest_version: 1 }, "KEK_DISABLED"],
  [{ min_encryption_version: 3 }, "KEK_DISABLED"],
  [{ ciphertext: "vault:v1:AAAA" }, "version 1 instead of 2"],
  [{ ciphertext: "AAAA" }, "unknown form"],
])("vault: the answer %j is refused", async (change, error) => {
  await expect((await open(change)).kek.wrap(dek, binding)).rejects.toThrow(error);
});

test("vault: only a well-formed wrapped key is unwrapped, and the answer is zeroed", async () => {
  const { kek, bodies } = await open({});
  for (const wrapped of ["010000000007", "030000000107", "0100000001"])
    await expect(kek.unwrap(Buffer.from(wrapped, "hex"), binding)).rejects.toThrow("KEK_WRONG");
  expect(await kek.unwrap(await kek.wrap(dek, binding), binding)).toEqual(dek);
  expect(Buffer.concat(bodies).some(Boolean)).toBe(false);
});

test.each([
  ["auth=approle", {}, "needs role="],
  ["auth=approle&role=r", {}, "needs VAULT_SECRET_ID"],
  ["auth=jwt", {}, "needs role="],
  ["auth=jwt&role=r", {}, "needs jwt-file="],
  ["", { VAULT_CLIENT_CERT: "/cert" }, "set both"],
  ["", { VAULT_CLIENT_KEY: "/key" }, "set both"],
])("vault: incomplete credentials are refused: %s %j", async (query, variables, error) => {
  await expect((await open({}, query, variables)).kek.wrap(dek, binding)).rejects.toThrow(error);
});
