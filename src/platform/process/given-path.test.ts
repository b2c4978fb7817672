// Goal: what an env file or a shell leaves in a path never leads to a new directory, and every
// ordinary path is taken as it is.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { givenDestination, givenPath } from "./given-path.ts";

test.for([
  ['"/srv/rooms"', "quotes"],
  ["'s3://bucket/rooms'", "quotes"],
  ["/srv/rooms\r", "invisible"],
  ["s3://bucket/rooms\r", "invisible"],
  [" /srv/rooms", "space"],
  ["OFF", "not a switch"],
  ["undefined", "not a switch"],
  ["--json", "another flag"],
  ["$HOME/rooms", "variable"],
  ["~ada/rooms", "~name"],
])("path: %j is refused", ([text, problem]) => {
  for (const check of [givenPath, givenDestination])
    expect(() => check(text, "--x", "/ada")).toThrow(
      text.startsWith("s3:") && check === givenPath ? "not a URL" : problem,
    );
});

test.for(["/srv/Ada's rooms", "teachers'", "données/部屋", "./off", "1", "a~/$b", "-", "offline"])(
  "path: %j is kept",
  (text) => expect(givenPath(text, "--x", "/ada")).toBe(text),
);

test("path: only a destination may be a URL, and it is no switch", () => {
  expect(givenDestination("s3://bucket/rooms", "--x")).toBe("s3://bucket/rooms");
  expect(() => givenDestination("0", "--x")).toThrow("not a switch");
});

test("path: ~ is expanded, unless the literal path exists", () => {
  const before = process.cwd();
  const folder = mkdtempSync(join(tmpdir(), "given-path-"));
  process.chdir(folder);
  onTestFinished(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });
  expect(() => givenPath("~/rooms", "--x", "")).toThrow("no home directory");
  mkdirSync("~/rooms", { recursive: true });
  mkdirSync('"rooms"');
  expect(givenPath("~/other", "--x", "/ada")).toBe("/ada/other");
  for (const text of ["~/rooms", '"rooms"'])
    expect(() => givenPath(text, "--x", "/ada")).toThrow(/exists under this literal.*move it/);
});
