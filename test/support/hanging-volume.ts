/**
 * A file system whose requests are never answered, like a hard NFS mount whose server is gone.
 * Tests that use it need the tag `fuse`.
 * @module
 */
import { temporaryFolder } from "./server.ts";

/** The volume hangs for a program that is started with this prefix. */
export function hangingVolume(): { volume: string; prefix: string[] } {
  const mount = "mount -nic -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 none";
  const volume = temporaryFolder();
  const script = `exec 9<>/dev/fuse && ${mount} "$0" && exec "$@"`;
  return { volume, prefix: ["unshare", "--mount", "sh", "-c", script, volume] };
}
