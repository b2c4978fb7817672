/**
 * The file of a Unix socket. It is created under a temporary name and renamed when it is ready.
 * Other users never see it with wrong permissions, and it replaces the file of a dead process
 * atomically. The socket of a live process is never replaced. Node removes the file that it
 * listened on when it closes its handle, but does not find the renamed file.
 * @module
 */
import { chmodSync, lstatSync, renameSync, rmSync, type Stats } from "node:fs";
import { connect } from "node:net";
import { StrongroomError } from "../../base/errors.ts";

/** Also null if the path is not accessible, in which case listening reports the reason. */
function statOf(path: string): Stats | null {
  try {
    return lstatSync(path);
  } catch {
    return null;
  }
}

/**
 * True if a process is or may be listening on the socket. A connection also fails with a full
 * backlog or without permission, whereas a dead process leaves a file that refuses connections.
 */
function isServed(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== "ECONNREFUSED" && code !== "ENOENT"),
    );
  });
}

function tryToRemove(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The directory is not writable. The next start removes the file or reports the reason.
  }
}

export class UnixPath {
  readonly path: string;
  /**
   * The temporary name. Not longer than `path`, because a Unix socket path has at most 107 bytes.
   */
  readonly made: string;
  private inode = 0;

  constructor(path: string) {
    this.path = path;
    this.made = `${path.slice(0, -1)}${path.endsWith("~") ? "_" : "~"}`;
  }

  /**
   * Prepares for listening on `made`.
   * @throws StrongroomError SERVER_LISTEN_FAILED if one of the names belongs to a file that is not
   * a socket, or to a socket on which another process listens.
   */
  async clear(): Promise<void> {
    for (const path of [this.path, this.made]) {
      const found = statOf(path);
      if (found === null) continue;
      if (!found.isSocket())
        throw new StrongroomError("SERVER_LISTEN_FAILED", `${path} exists and is not a socket`);
      if (await isServed(path))
        throw new StrongroomError(
          "SERVER_LISTEN_FAILED",
          `another process is listening on ${path}`,
        );
    }
    tryToRemove(this.made);
  }

  /**
   * Makes the socket file private to its owner and renames it to `path`.
   * @throws StrongroomError SERVER_LISTEN_FAILED.
   */
  settle(): void {
    try {
      chmodSync(this.made, 0o600);
      this.inode = statOf(this.made)?.ino ?? 0;
      renameSync(this.made, this.path);
    } catch (error) {
      throw new StrongroomError("SERVER_LISTEN_FAILED", (error as Error).message, { cause: error });
    }
  }

  /** Removes the file, unless another process has replaced it. */
  remove(): void {
    const found = statOf(this.path);
    if (found?.isSocket() && found.ino === this.inode) tryToRemove(this.path);
  }
}
