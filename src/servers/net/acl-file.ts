/**
 * The ACL file given by `--aclfile`. ACL SAVE writes it, and startup and ACL LOAD read it. Hazard:
 * it contains names, patterns and password digests in plaintext, so it must be outside the data
 * directory and readable only by the node's user.
 * @module
 */

import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import type { Volumes } from "../../base/ports.ts";
import { fileText } from "../../base/text-file.ts";
import type { AclFile } from "../../state/acl/file.ts";

const fileBytesMax = 64 * 1024 * 1024;

const unusable = (detail: string) => new StrongroomError("ACL_FILE_UNUSABLE", detail);

/** Its methods refuse a file in the data directory. */
export function openAclFile(volumes: Volumes, given: string, dataDir: string): AclFile {
  const path = resolve(given);
  const use = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      const file = await volumes.locate(path);
      const data = await volumes.locate(dataDir);
      if (`${file.path}/`.startsWith(join(data.path, "/")))
        throw unusable(`${path} is in the data directory`);
      return await work();
    } catch (error) {
      throw error instanceof StrongroomError ? error : unusable(`${path}: ${Object(error).code}`);
    }
  };
  const read = async (): Promise<string> => {
    const { status, bytes } = await volumes.read(path, { bytesMax: fileBytesMax });
    if (status.bytes > fileBytesMax) throw unusable(`${path} is larger than ${fileBytesMax} bytes`);
    return fileText(bytes, path, "latin1");
  };
  return {
    path,
    read: () => use(read),
    write: (text) => use(() => volumes.replace(path, Buffer.from(text, "latin1"))),
  };
}
