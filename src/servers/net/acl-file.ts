/**
 * The ACL file given by `--aclfile`. ACL SAVE writes it, and startup and ACL LOAD read it. Hazard:
 * it contains names, patterns and password digests in plaintext, so it must be outside the data
 * directory and readable only by the node's user.
 * @module
 */
import { readFile, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { replaceFileAsync } from "../../platform/disk/replace.ts";
import type { AclFile } from "../redis/acl-file.ts";

const fileBytesMax = 64 * 1024 * 1024;

function unusable(detail: string, cause?: unknown): StrongroomError {
  const code = (cause as NodeJS.ErrnoException | undefined)?.code;
  return new StrongroomError(
    "ACL_FILE_UNUSABLE",
    code === undefined ? detail : `${detail}: ${code}`,
  );
}

/** @throws StrongroomError ACL_FILE_UNUSABLE if the file is in the data directory. */
export function openAclFile(disk: Disk, given: string, dataDir: string): AclFile {
  const path = resolve(given);
  const check = (): void => {
    if (`${disk.realPath(path)}/`.startsWith(join(disk.realPath(dataDir), "/")))
      throw unusable(`${path} is in the data directory`);
  };
  check();
  return {
    path,
    async read(): Promise<string> {
      try {
        const { size } = await stat(path);
        if (size > fileBytesMax) throw unusable(`${path} is larger than ${fileBytesMax} bytes`);
        return await readFile(path, "latin1");
      } catch (error) {
        throw error instanceof StrongroomError ? error : unusable(path, error);
      }
    },
    async write(text: string): Promise<void> {
      check();
      try {
        await replaceFileAsync(path, Buffer.from(text, "latin1"), 0o600);
      } catch (error) {
        throw unusable(path, error);
      }
    },
  };
}
