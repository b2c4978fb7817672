/**
 * The directory and KEK of a temporary database. The KEK exists only in memory, so files left
 * behind by a killed process cannot be read.
 * @module
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { OpenKek } from "../crypto/kek/kek-set.ts";
import { kekBytes, LocalKek } from "../crypto/kek/local.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { whereUsable } from "../platform/disk/path-errors.ts";

const folders = new Set<TemporaryPlace>();

function removeAll(): void {
  for (const folder of folders) folder.remove();
}

export class TemporaryPlace {
  readonly dataDir: string;
  readonly stateDir: string;
  readonly keks = ["temporary:memory"];
  private readonly folder: string;
  private readonly key = systemRandom.secret(kekBytes, "kek");

  /** The folder is also removed if the process exits first. */
  constructor() {
    this.folder = whereUsable(tmpdir(), () => mkdtempSync(resolve(tmpdir(), "strongroom-")));
    this.dataDir = join(this.folder, "data");
    this.stateDir = join(this.folder, "state");
    if (folders.size === 0) process.on("exit", removeAll);
    folders.add(this);
  }

  readonly openKek: OpenKek = async () => new LocalKek(this.key, loadPrimitives(), systemRandom);

  remove(): void {
    folders.delete(this);
    if (folders.size === 0) process.off("exit", removeAll);
    this.key.fill(0);
    // During exit, one of the node's threads may still create a file.
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }
}
