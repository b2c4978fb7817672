// Goal: no request of the data service is expensive to decode, and slow ones hold little memory.
import { Readable } from "node:stream";
import { create, toBinary, toJsonString } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { ByteWriter } from "../../../base/bytes.ts";
import { RunCommandsRequestSchema as schema } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { openTestPort } from "../testing/port.ts";
import { Bodies, bodyLimits } from "./body.ts";

const words = Array(bodyLimits.fieldsMax).fill(Buffer.from("x"));
const value = Buffer.alloc(2 ** 20, ",[{");

async function* arriving(bytes: Uint8Array, end?: Promise<unknown>) {
  yield bytes;
  await end;
}

test("body: large values pass in each encoding, and too many words in none", async () => {
  const requests = [
    { commands: [{ words: [value] }] },
    { commands: [{ words }] },
    { expect: { command: { words } } },
  ].map((init) => create(schema, init));
  const encodings: Record<string, (request: (typeof requests)[0]) => Uint8Array> = {
    proto: (request) => toBinary(schema, request),
    "grpc-web+proto": (request) => {
      const bytes = toBinary(schema, request);
      return new ByteWriter().u8(0).u32(bytes.length).bytes(bytes).finish();
    },
    json: (request) => Buffer.from(toJsonString(schema, request)),
  };
  for (const [type, encode] of Object.entries(encodings)) {
    const reads = requests.map((request) =>
      new Bodies().read(schema, `application/${type}`, arriving(encode(request))).next(),
    );
    const results = (await Promise.allSettled(reads)).map(({ status }) => status);
    expect(results, type).toEqual(["fulfilled", "rejected", "rejected"]);
  }
});

test("body: a wrong wire type hides no fields", async () => {
  // Field 1 is a number, but claims to have a length.
  const bytes = Buffer.concat([
    Buffer.from("0a808008", "hex"),
    Buffer.alloc(2 ** 17, "1200", "hex"),
  ]);
  const read = new Bodies().read(schema, "application/proto", arriving(bytes));
  await expect(read.next()).rejects.toThrow("ADMIN_REQUEST_INVALID");
});

test("body: a well-formed request is refused if it exceeds the size limit", async () => {
  const { bytesMax } = bodyLimits;
  const read = (...chunks: Buffer[]) =>
    new Bodies().read(schema, "application/json", Readable.from(chunks)).next();
  const largest = Buffer.from("{}".padEnd(bytesMax));
  expect((await read(largest)).value?.length).toBe(bytesMax);
  await expect(read(largest, Buffer.from(" "))).rejects.toThrow(`at most ${bytesMax} bytes`);
});

test("body: incomplete large requests share a limit, which small ones do not need", async () => {
  const bodies = new Bodies();
  const large = toBinary(schema, create(schema, { commands: [{ words: [value.subarray(8)] }] }));
  const read = (bytes: Uint8Array, end?: Promise<unknown>) =>
    bodies.read(schema, "application/proto", arriving(bytes, end)).next();
  const { promise, resolve } = Promise.withResolvers<void>();
  const slow = Array.from({ length: bodyLimits.sharedBytesMax >> 20 }, () => read(large, promise));
  await expect(read(large)).rejects.toThrow("ADMIN_BUSY");
  await read(Buffer.alloc(2));
  resolve();
  await Promise.all(slow);
  await read(large);
});

test("body: the port checks a request before it decodes it", async () => {
  const port = await openTestPort();
  onTestFinished(() => port.close());
  const response = await fetch(`${port.url}/strongroom.admin.v1.DataService/GetDataInfo`, {
    method: "POST",
    headers: { "content-type": "application/proto", authorization: `Bearer ${port.token}` },
    body: Buffer.alloc(100_000, Buffer.from([0x78, 0])),
  });
  expect(await response.text()).toContain("at most 32768 commands and words");
});
