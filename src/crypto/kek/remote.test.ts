// Goal: a key service is examined before it receives a key, and its answers are not trusted.
// Method: a service that returns its input, and so ignores the binding.
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { systemDeps } from "./deps.ts";
import { unknownFailure } from "./failures.ts";
import { probeKek } from "./health.ts";
import { checkParameters, endpointIn, fileIn, refuserOf } from "./parameters.ts";
import { wrapBytesMax } from "./provider.ts";
import { RemoteKek } from "./remote.ts";

const dek = Buffer.alloc(32, 1);
const binding = Buffer.alloc(21);

function open(id = "test:a") {
  const echo = () => vi.fn(async (bytes: Uint8Array) => Buffer.from(bytes));
  const kms = { wrap: echo(), unwrap: echo(), examine: vi.fn(async () => {}), close: vi.fn() };
  return {
    kms,
    kek: new RemoteKek({ ...kms, id, provider: "test", judge: unknownFailure }, systemDeps()),
  };
}

test("remote: the key is examined before the first wrap, and again after a failure", async () => {
  const { kms, kek } = open();
  kms.examine.mockRejectedValueOnce(new StrongroomError("KEK_UNSUITABLE"));
  await expect(kek.wrap(dek, binding)).rejects.toThrow("KEK_UNSUITABLE");
  expect(kms.wrap).not.toHaveBeenCalled();
  await kek.wrap(dek, binding);
  kms.wrap.mockRejectedValueOnce(new StrongroomError("KEK_DENIED"));
  await expect(kek.wrap(dek, binding)).rejects.toThrow("KEK_DENIED");
  await kek.wrap(dek, binding);
  expect(kms.examine).toHaveBeenCalledTimes(3);
});

test.each([0, wrapBytesMax + 1])("remote: a wrapped key of %i bytes is refused", async (bytes) => {
  const { kms, kek } = open();
  kms.wrap.mockResolvedValue(Buffer.alloc(bytes));
  await expect(kek.wrap(dek, binding)).rejects.toThrow("KEK_REFUSED");
  await expect(kek.unwrap(Buffer.alloc(bytes), binding)).rejects.toThrow("KEK_WRONG");
  expect(kms.unwrap).not.toHaveBeenCalled();
});

test("remote: a short key is refused, and the service's copy is zeroed", async () => {
  const { kms, kek } = open();
  await expect(kek.wrap(dek.subarray(1), binding)).rejects.toThrow("32 bytes");
  await expect(kek.unwrap(dek.subarray(1), binding)).rejects.toThrow("KEK_WRONG");
  expect(await kms.unwrap.mock.results[0].value).toEqual(Buffer.alloc(31));
});

test("remote: a KEK needs a storable id, and cannot be used once it is closed", async () => {
  expect(() => open("test:a, b")).toThrow("not suitable");
  const { kms, kek } = open();
  kek.close();
  expect(kms.close).toHaveBeenCalled();
  await expect(kek.wrap(dek, binding)).rejects.toThrow("closed KEK");
  await expect(kek.unwrap(dek, binding)).rejects.toThrow("closed KEK");
});

test("probe: a service that ignores the binding or changes the key is unhealthy", async () => {
  const { kms, kek } = open();
  expect((await probeKek(kek, systemDeps())).reason).toContain("KEK_UNSUITABLE");
  kms.unwrap.mockResolvedValue(Buffer.alloc(32));
  expect((await probeKek(kek, systemDeps())).reason).toContain("KEK_REFUSED");
});

test("parameters: keys and credentials are never sent to a doubtful place", () => {
  const refuse = refuserOf("test");
  const parse = (text: string) => () => {
    const query = new URLSearchParams(text);
    checkParameters(query, ["endpoint", "ca"], refuse);
    return [endpointIn(query, refuse), fileIn(query, "ca", refuse)];
  };
  for (const text of ["endpoint=https://kms.example&ca=/ca", "endpoint=http://127.0.0.1"])
    expect(parse(text)).not.toThrow();
  const endpoints = ["http://kms.example", "https://user@kms.example", "kms"].map(
    (url) => `endpoint=${url}`,
  );
  for (const text of [...endpoints, "other=1", "ca=/a&ca=/b", "ca=a", "ca=/%00"])
    expect(parse(text), text).toThrow("KEK_SPEC_INVALID");
});
