/**
 * Observes the calls of `node:fs` on which durability depends. A killed process leaves the page
 * cache intact, so the files themselves cannot tell a test whether they were synced.
 * @module
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { diskError } from "./memory-file.ts";

type Call = (...args: unknown[]) => unknown;

/** A new directory that is deleted after the test. */
export function testDirectory(): string {
  const path = fs.mkdtempSync(join(tmpdir(), "strongroom-"));
  onTestFinished(() => fs.rmSync(path, { recursive: true }));
  return path;
}

/** Wraps a function of a built-in module, even for the modules that import it by name. */
export function intercept(
  owner: object,
  name: string,
  wrapper: (real: Call, args: unknown[], self: unknown) => unknown,
): Disposable {
  const real: Call = Reflect.get(owner, name);
  const install = (call: Call): void => {
    Reflect.set(owner, name, call);
    syncBuiltinESMExports();
  };
  install(new Proxy(real, { apply: (_, self, args) => wrapper(real.bind(self), args, self) }));
  return { [Symbol.dispose]: () => install(real) };
}

/** The size of a file shows that it was written before it was synced. */
function describeSync(root: string, fd: unknown): string {
  const status = fs.fstatSync(fd as number);
  const names = [".", ...fs.readdirSync(root, { recursive: true, encoding: "utf8" })];
  const name = names.find((one) => fs.lstatSync(join(root, one)).ino === status.ino);
  return status.isDirectory() ? `sync ${name}/` : `sync ${name}, ${status.size} bytes`;
}

/** Lists the calls as they complete. The one at position `failing` fails instead. */
async function trace(root: string, work: () => unknown, failing: number) {
  const calls: string[] = [];
  const note = (call: string): void => {
    if (calls.push(call) - 1 === failing) throw diskError("EIO", call);
  };
  await using handle = await fs.promises.open(root);
  using held = new DisposableStack();
  const observe = (owner: object, name: string, describe: Call): void => {
    const wrapper = (real: Call, args: unknown[], self: unknown): unknown => {
      const call = String(describe(Object(self).fd ?? args[0], args[1]));
      const done = args.at(-1);
      if (name.endsWith("Sync")) {
        real(...args);
        return note(call);
      }
      if (typeof done !== "function") return Promise.resolve(real(...args)).then(() => note(call));
      return real(args[0], (error: unknown) =>
        Promise.resolve(call)
          .then(note)
          .then(() => done(error), done as Call),
      );
    };
    held.use(intercept(owner, name, wrapper));
  };
  const synced: Call = (fd) => describeSync(root, fd);
  for (const name of ["sync", "datasync"]) {
    observe(Object.getPrototypeOf(handle), name, synced);
    observe(fs, `f${name}`, synced);
    observe(fs, `f${name}Sync`, synced);
  }
  for (const name of ["rename", "link"]) {
    const named: Call = (_, to) => `${name} to ${basename(String(to))}`;
    observe(fs.promises, name, named);
    observe(fs, `${name}Sync`, named);
  }
  try {
    await work();
    return { calls: [...calls], error: null };
  } catch (error) {
    return { calls, error };
  }
}

/**
 * Requires that an operation completes exactly these syncs, renames and links in this order, and
 * that it stops with an error if any one of them fails.
 * @param prepare - Fills a new directory, and returns the operation.
 */
export async function checkSystemCalls(
  prepare: (root: string) => Promise<() => unknown>,
  expected: readonly unknown[],
): Promise<void> {
  const run = async (failing: number) => {
    const root = testDirectory();
    return trace(root, await prepare(root), failing);
  };
  expect(await run(-1)).toEqual({ calls: expected, error: null });
  for (const n of expected.keys())
    expect(await run(n)).toEqual({ calls: expected.slice(0, n + 1), error: expect.any(Error) });
}

/** The calls that replace a file in the directory with one of this size. */
export function replacementCalls(name: string, bytes: number): string[] {
  return [`sync ${name}.tmp, ${bytes} bytes`, `rename to ${name}`, "sync ./"];
}
