/**
 * The Node.js that the tarball, the Debian package and the image contain. node.json has its version
 * and the digests of its npm packages.
 * @module
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import pinnedNode from "./node.json" with { type: "json" };
import { type Arch, cache, ReleaseError, run } from "./tools.ts";

/** Downloads it, unless an earlier run has. */
export function nodeFolder(arch: Arch): string {
  const name = `node-linux-${arch}`;
  const folder = join(cache, `${name}-${pinnedNode.version}`);
  if (existsSync(folder)) return folder;
  mkdirSync(cache, { recursive: true });
  run(["npm", "pack", `${name}@${pinnedNode.version}`], cache);
  const digest = createHash("sha512").update(readFileSync(`${folder}.tgz`));
  if (`sha512-${digest.digest("base64")}` !== pinnedNode[arch])
    throw new ReleaseError(`${folder}.tgz differs from node.json; delete it and try again`);
  run(["tar", "-xzf", `${folder}.tgz`], cache);
  renameSync(join(cache, "package"), folder);
  rmSync(`${folder}.tgz`);
  return folder;
}

/** Its program for this machine's CPU. */
export const nodeProgram = (): string => join(nodeFolder(process.arch as Arch), "bin/node");
