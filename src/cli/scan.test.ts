// Goal: the search finds each encoding of a string at every position, even across a chunk boundary.
// A search with gaps would wrongly prove that there is no plaintext.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { NodeDisk } from "../platform/disk/disk.ts";
import { patternsOf, scanDirectory } from "./scan.ts";

const disk = new NodeDisk();
const text = "Canary-äöü+42";
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "scan-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function found(content: Buffer): string[] {
  writeFileSync(join(directory, "file"), content);
  return scanDirectory(disk, directory, patternsOf([text]), { of: () => null }).findings.map(
    (one) => one.form,
  );
}

const around = (bytes: Buffer) => Buffer.concat([Buffer.alloc(5000, 7), bytes, Buffer.alloc(9)]);

test("scan: each encoding is found", () => {
  const raw = Buffer.from(`<${text}>`);
  const wide = Buffer.from(`<${text}>`, "utf16le");
  const samples: Record<string, Buffer> = {
    raw,
    reversed: Buffer.from(raw).reverse(),
    hex: Buffer.from(raw.toString("hex")),
    "upper-case hex": Buffer.from(raw.toString("hex").toUpperCase()),
    "hex with blanks": Buffer.from(raw.toString("hex").replace(/(..)/g, "$1 ")),
    "decimal list": Buffer.from([...raw].join(",")),
    "UTF-16LE": wide,
    "UTF-16BE": Buffer.from(wide).swap16(),
  };
  for (const [form, bytes] of Object.entries(samples)) expect(found(around(bytes))).toContain(form);
  for (let before = 0; before < 6; before++)
    for (const encoding of ["base64", "base64url"] as const) {
      const encoded = Buffer.concat([Buffer.alloc(before, 0xff), raw]).toString(encoding);
      expect(found(around(Buffer.from(encoded))).join()).toMatch(/base64/);
    }
});

test("scan: follows links, but visits each folder once", () => {
  const other = mkdtempSync(join(tmpdir(), "scan-"));
  try {
    writeFileSync(join(other, "linked"), around(Buffer.from(text)));
    symlinkSync(other, join(directory, "log"));
    symlinkSync(directory, join(other, "back"));
    symlinkSync(join(directory, "none"), join(directory, "dangling"));
    const { files, findings } = scanDirectory(disk, directory, patternsOf([text]), {
      of: () => null,
    });
    expect(files).toBe(1);
    expect(findings.map(({ path }) => path)).toEqual([join("log", "linked")]);
  } finally {
    rmSync(other, { recursive: true });
  }
});

test("scan: finds texts at every position around the border of a chunk", () => {
  const border = 2 ** 20;
  for (const shift of [-20, -15, -8, -1, 0, 1]) {
    const content = Buffer.alloc(border + 100);
    content.write(text, border + shift);
    expect(found(content)).toEqual(["raw"]);
  }
});

test("scan: searches the names of files and folders, and reports the place", () => {
  mkdirSync(join(directory, `sub-${text}`));
  writeFileSync(join(directory, `sub-${text}`, "empty"), "");
  writeFileSync(join(directory, "file"), `123${text}`);
  const { files, findings } = scanDirectory(disk, directory, patternsOf(["unseen", text]), {
    of: () => null,
  });
  expect(files).toBe(2);
  expect(findings).toEqual([
    { text: 2, form: "raw", path: "file", offset: 3 },
    { text: 2, form: "raw", path: `sub-${text}/empty`, offset: -1 },
  ]);
});

test("scan: finds nothing in random bytes; short texts are refused", () => {
  expect(found(Buffer.from(Array.from({ length: 70_000 }, (_, at) => (at * 7919) % 251)))).toEqual(
    [],
  );
  expect(() => patternsOf(["abc"])).toThrow(/CONFIG_INVALID/);
});
