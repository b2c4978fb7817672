/**
 * Finds the node that uses a data directory, through the files that the node wrote to the state
 * directory. A manipulated file could send the admin token to another host, so nothing in the data
 * directory is used, and without TLS only loopback addresses are accepted. The client is a separate
 * module, because loading it takes half a second of CPU time.
 * @module
 */
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { stateFolderOf, stateFolders, whereStateUsable } from "../../node/state-directory.ts";
import { isSystemError, whereUsable } from "../../platform/disk/path-errors.ts";
import { isStandby } from "../../replica/files/data-directory.ts";
import {
  type ClientPort,
  type FoundRunFile,
  identityOf,
  readRunFile,
  tokenFile,
} from "./run-file.ts";

/** Certificates and keys are PEM text. */
export interface AdminTarget {
  /** `http://127.0.0.1:PORT`, `https://HOST:PORT`. */
  readonly url: string;
  readonly token?: string;
  /**
   * CA certificates for verifying the node's certificate. Defaults to the system's certificates.
   */
  readonly ca?: string;
  /** Client certificate, used instead of a token. */
  readonly cert?: string;
  readonly key?: string;
  /** The node's own certificate. Any other certificate is rejected, regardless of its name. */
  readonly pinned?: string;
  /** If set, the node forwards all calls to this group of its cluster. */
  readonly group?: number;
}

/** The request header for `AdminTarget.group`. */
export const groupHeader = "strongroom-group";

/** Finds the node's folder in the state directory, and reads its run file. */
function runningIn(
  disk: Disk,
  stateDir: string,
  dataDir: string,
): { readonly folder: string; readonly run: FoundRunFile } | null {
  const own = stateFolderOf(stateDir, dataDir);
  const found = readRunFile(disk, own);
  if (found !== null) return { folder: own, run: found };
  // The node may know the directory by a different path, through a link or a bind mount.
  const directory = identityOf(dataDir);
  const folders = whereStateUsable(stateDir, () => stateFolders(disk, stateDir));
  for (const folder of directory === null ? [] : folders) {
    const run = readRunFile(disk, folder);
    if (run?.directory === directory) return { folder, run };
  }
  return null;
}

function isAlive(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

/**
 * The data directories of the nodes that are running with this state directory.
 * @throws STATE_DIR_UNUSABLE.
 */
export function runningDataDirs(disk: Disk, stateDir: string): string[] {
  if (stateDir === "") return [];
  return whereStateUsable(stateDir, () => stateFolders(disk, stateDir)).flatMap((folder) => {
    const run = readRunFile(disk, folder);
    return run?.path !== undefined && isAlive(run.pid) ? [run.path] : [];
  });
}

/** A command needs no access to the data directory. */
function isVisibleStandby(disk: Disk, dataDir: string): boolean {
  try {
    return isStandby(disk, dataDir);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return false;
  }
}

function requireRunning(disk: Disk, stateDir: string, dataDir: string) {
  const running = whereUsable(dataDir, () => runningIn(disk, stateDir, dataDir));
  if (running === null) {
    if (isVisibleStandby(disk, dataDir))
      throw new StrongroomError("STANDBY_NOT_PROMOTED", `${dataDir}; see its log or health port`);
    const others = runningDataDirs(disk, stateDir).join(", ");
    const hint = others === "" ? "" : `, where the running nodes use ${others}`;
    const detail = `${dataDir}, state directory ${stateDir}${hint}`;
    throw new StrongroomError("ADMIN_NOT_RUNNING", detail);
  }
  return running;
}

/** @throws ADMIN_NOT_RUNNING, CLIENT_CONNECT_FAILED, STATE_DIR_UNUSABLE, DATA_DIR_UNUSABLE. */
export function findClientPort(disk: Disk, stateDir: string, dataDir: string): ClientPort {
  const { pid, clients } = requireRunning(disk, stateDir, dataDir).run;
  // Another program may have taken the port of a killed node, and would receive the password.
  if (!isAlive(pid)) throw new StrongroomError("ADMIN_NOT_RUNNING", dataDir);
  if (typeof clients?.host === "string") return clients;
  throw new StrongroomError("CLIENT_CONNECT_FAILED", "the node accepts no clients yet");
}

/**
 * @throws ADMIN_NOT_RUNNING, STATE_DIR_UNUSABLE, DATA_DIR_UNUSABLE; ADMIN_UNAUTHENTICATED if the
 *   token cannot be read.
 */
export function findNode(disk: Disk, stateDir: string, dataDir: string): AdminTarget {
  const running = requireRunning(disk, stateDir, dataDir);
  const { url, certificate: pinned } = running.run;
  const host = /^(https?):\/\/(\[[0-9a-f:.]+\]|[\w.-]+):\d{1,5}$/.exec(url);
  const clear = host?.[1] === "http";
  const near = isLoopback(host?.[2] ?? "");
  if (host === null || (clear ? !near : pinned === undefined))
    throw new StrongroomError(
      "ADMIN_NOT_RUNNING",
      `${dataDir}: node.json contains an invalid address`,
    );
  let token: string;
  try {
    token = disk.readFile(tokenFile(running.folder)).toString("latin1").trim();
  } catch (cause) {
    throw new StrongroomError("ADMIN_UNAUTHENTICATED", "the token file cannot be read", { cause });
  }
  // A node that has started in the meantime owns the token, and may have a different address.
  if (readRunFile(disk, running.folder)?.url !== url)
    throw new StrongroomError("ADMIN_NOT_RUNNING", `${dataDir}: the node is starting`);
  return { url, token, ...(pinned === undefined ? {} : { pinned }) };
}
