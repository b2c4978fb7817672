// Goal: both local providers wrap in the same way. A key that is missing, readable by others, of
// the wrong size or incorrectly named is refused with its own code.

import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { inlineVolumes } from "../../platform/testing/memory-volumes.ts";
import { randomOf } from "../../platform/testing/random.ts";
import { systemDeps } from "./deps.ts";
import { LocalKek } from "./local.ts";
import { type KekDeps, openKek } from "./open.ts";
import { readCertificates, readSecretText } from "./secrets.ts";
import { kekSuite } from "./suite.ts";

const directory = mkdtempSync(join(tmpdir(), "strongroom-kek-"));
afterAll(() => rmSync(directory, { recursive: true }));

const keys = { 1: Buffer.alloc(32, 0xa1), 2: Buffer.alloc(32, 0xb2) };
const coded = (code: string) => expect.objectContaining({ code });

/** A thread would not see the mocks of a test. */
const volumes = inlineVolumes();

function deps(environment: KekDeps["environment"] = {}): KekDeps {
  return { ...systemDeps(), environment, volumes };
}

function keyFile(name: string, bytes: Uint8Array | string, mode = 0o600): string {
  const path = join(directory, name);
  rmSync(path, { force: true });
  writeFileSync(path, bytes);
  chmodSync(path, mode);
  return path;
}

kekSuite("file", (which) => openKek(`file:${keyFile(`key${which}`, keys[which])}`, deps()));
kekSuite("env, hex", (which) => openKek("env:K", deps({ K: keys[which].toString("hex") })));
kekSuite("env, base64", (which) => openKek("env:K", deps({ K: keys[which].toString("base64") })));

test("kek: golden wrap and id", async () => {
  const counting = (start: number) => Buffer.from(Array.from({ length: 32 }, (_, i) => start + i));
  const random = randomOf((length: number) => counting(0).subarray(0, length));
  const kek = new LocalKek(counting(64), loadPrimitives("node"), random);
  const binding = Buffer.from(`${"00".repeat(16)}0100000007`, "hex");
  const nonce = "000102030405060708090a0b";
  const ciphertext = "3a046e7b738942a7ca1b8ac9b4e0c2b493d53f1a7859bb44f639f28d5dac7741";
  const tag = "73499c11949756f1f9236aa5ea4aac46";
  const wrapped = await kek.wrap(counting(0), binding);
  expect(wrapped.toString("hex")).toBe(`${nonce}${ciphertext}${tag}`);
  expect(kek.id).toMatch(/^local:916ec76f[0-9a-f]{8}$/);
});

test("kek: one key has one id, whether it comes from a file or the environment", async () => {
  const file = await openKek(`file:${keyFile("same", keys[1])}`, deps());
  const env = await openKek("env:K", deps({ K: keys[1].toString("hex") }));
  expect(file.id).toBe(env.id);
});

test("kek file: only the owner and a trusted group may have access", async () => {
  for (let mode = 0; mode <= 0o777; mode++) {
    const opened = openKek(`file:${keyFile("mode", keys[1], mode)}`, deps());
    if ([0o600, 0o400, 0o640, 0o440].includes(mode)) (await opened).close();
    else await expect(opened, mode.toString(8)).rejects.toThrow(coded("KEK_PERMISSIONS"));
  }
  const sticky = openKek(`file:${keyFile("mode", keys[1], 0o4600)}`, deps());
  await expect(sticky).rejects.toThrow(coded("KEK_PERMISSIONS"));
});

test("kek file: after it is deleted, replaced or readable by others, it cannot wrap", async () => {
  const path = keyFile("watched", keys[1]);
  const kek = await openKek(`file:${path}`, deps());
  const binding = Buffer.alloc(21, 1);
  const wrapped = await kek.wrap(keys[2], binding);
  const spoils = [
    ["KEK_MISSING", () => rmSync(path)],
    ["KEK_REPLACED", () => keyFile("watched", keys[2])],
    ["KEK_SIZE", () => keyFile("watched", "")],
    ["KEK_PERMISSIONS", () => keyFile("watched", keys[1], 0o644)],
  ] as const;
  for (const [code, spoil] of spoils) {
    spoil();
    await expect(kek.confirm?.()).rejects.toThrow(coded(code));
    await expect(kek.wrap(keys[2], binding)).rejects.toThrow(coded(code));
    // Existing wrapped keys can still be opened, because the node must continue.
    expect(await kek.unwrap(wrapped, binding)).toEqual(keys[2]);
  }
  keyFile("watched", keys[1]);
  await kek.wrap(keys[2], binding);
  kek.close();
});

test("kek file: any size but 32 bytes is refused", async () => {
  for (const bytes of [0, 1, 16, 31, 33, 64, 5000])
    await expect(
      openKek(`file:${keyFile("size", Buffer.alloc(bytes, 1))}`, deps()),
    ).rejects.toThrow(coded("KEK_SIZE"));
});

test("kek file: missing files, directories and pipes are refused", async () => {
  const missing = coded("KEK_MISSING");
  await expect(openKek(`file:${join(directory, "none")}`, deps())).rejects.toThrow(missing);
  const under = join(keyFile("key1", keys[1]), "none");
  await expect(openKek(`file:${under}`, deps())).rejects.toThrow(missing);
  const folder = join(directory, "folder");
  const pipe = join(directory, "pipe");
  mkdirSync(folder, { mode: 0o700 });
  execFileSync("mkfifo", ["-m", "600", pipe]);
  for (const path of [folder, pipe])
    await expect(openKek(`file:${path}`, deps())).rejects.toThrow(coded("KEK_PERMISSIONS"));
});

test("kek file: links are followed, and their target is checked", async () => {
  const link = join(directory, "link");
  symlinkSync(keyFile("target", keys[1], 0o644), link);
  await expect(openKek(`file:${link}`, deps())).rejects.toThrow(coded("KEK_PERMISSIONS"));
  chmodSync(join(directory, "target"), 0o600);
  (await openKek(`file:${link}`, deps())).close();
});

test("kek env: the variable is removed after reading, valid or not", async () => {
  for (const text of [keys[1].toString("hex"), keys[1].toString("base64url"), "short", ""]) {
    const environment: KekDeps["environment"] = { K: text, OTHER: "stays" };
    await openKek("env:K", deps(environment)).catch(() => {});
    expect(environment).toEqual({ OTHER: "stays" });
  }
});

test("kek env: only 32 bytes in hex or base64 are accepted", async () => {
  await expect(openKek("env:K", deps())).rejects.toThrow(coded("KEK_MISSING"));
  await expect(openKek("env:K", deps({ K: "" }))).rejects.toThrow(coded("KEK_MISSING"));
  const hex = keys[1].toString("hex");
  for (const text of [hex.slice(2), `${hex}00`, `${hex.slice(2)}zz`, ` ${hex}`, "A".repeat(42)])
    await expect(openKek("env:K", deps({ K: text })), text).rejects.toThrow(coded("KEK_SIZE"));
});

test("kek: an invalid name is refused, and the error does not repeat it", async () => {
  for (const spec of ["", "file:", "env:", "env:A-B", "env:9", "secret-key", "aws:arn", "file"]) {
    const error: Error = await openKek(spec, deps()).then(
      () => expect.unreachable(),
      (reason) => reason,
    );
    expect(error, spec).toEqual(coded("KEK_SPEC_INVALID"));
    if (/key|aws|A-B/.test(spec)) expect(error.message).not.toContain(spec);
  }
});

test("kek: no error contains the key", async () => {
  const text = keys[1].toString("hex").slice(1);
  const error = await openKek("env:K", deps({ K: text })).catch((reason: Error) => reason);
  expect(String((error as Error).stack)).not.toContain(text.slice(0, 16));
  const asName = await openKek(`env:${"ab".repeat(32)}`, deps()).catch((reason: Error) => reason);
  expect(asName).toEqual(coded("KEK_MISSING"));
  expect((asName as Error).message).not.toContain("abab");
});

test("kek: a short DEK is not padded, and a closed KEK confirms nothing", async () => {
  const kek = await openKek("env:K", deps({ K: keys[1].toString("hex") }));
  await expect(kek.wrap(keys[2].subarray(1), Buffer.alloc(21))).rejects.toThrow("32 bytes");
  kek.close();
  await expect(kek.confirm?.()).rejects.toThrow("closed KEK");
});

test("credentials: an empty or exposed file, and a directory, are refused", async () => {
  await expect(readSecretText(volumes, keyFile("token", "\n"))).rejects.toThrow("is empty");
  await expect(readSecretText(volumes, directory)).rejects.toThrow("not a regular file");
  await expect(readSecretText(volumes, keyFile("token", "t", 0o604))).rejects.toThrow(
    "other users",
  );
  expect(await readCertificates(volumes, keyFile("ca", "c", 0o644))).toBe("c");
  for (const mode of [0o664, 0o646])
    await expect(readCertificates(volumes, keyFile("ca", "c", mode))).rejects.toThrow(
      "other users",
    );
});

test("kek file and credentials: those of another user are refused", async () => {
  const path = keyFile("foreign", keys[1]);
  // Files of root are always trusted.
  if (process.geteuid?.() === 0) chownSync(path, 54_321, 0);
  using _user = vi.spyOn(process, "geteuid").mockReturnValue(54_322);
  await expect(openKek(`file:${path}`, deps())).rejects.toThrow("another user");
  await expect(readSecretText(volumes, path)).rejects.toThrow("another user");
});
