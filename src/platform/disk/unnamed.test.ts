// Goal: a file has no name until it is linked, and a system that cannot do that says so at once.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { NodeDisk } from "./disk.ts";

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "strongroom-unnamed-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

test("unnamed file: it appears only when it is linked, and replaces no other file", () => {
  const directory = folder();
  const path = join(directory, "out");
  const [kept, dropped] = ["kept", "dropped"].map((text) => {
    const unnamed = new NodeDisk().createUnnamed(`${path}.partial`);
    unnamed?.file.write(Buffer.from(text), 0);
    return unnamed;
  });
  expect(readdirSync(directory)).toEqual([]);
  kept?.link(path);
  expect(() => dropped?.link(path)).toThrow("link failed");
  for (const one of [kept, dropped]) one?.file.close();
  expect([readdirSync(directory), readFileSync(path, "utf8")]).toEqual([["out"], "kept"]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("unnamed file: there is none if it could not be linked", () => {
  const directory = folder();
  vi.stubEnv("PATH", directory);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(new NodeDisk().createUnnamed(join(directory, "out.partial"))).toBeNull();
  expect(readdirSync(directory)).toEqual([]);
});
