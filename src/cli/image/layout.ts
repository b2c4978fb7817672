/**
 * The defaults of the container image, which every other source of a setting overrides. They follow
 * the images of Redis and Valkey: port 6379, and a volume at /data.
 *
 * Hazard: the packages, and containers of older images, keep the data in /var/lib/strongroom. An
 * engine creates an anonymous volume at each of the two paths where the operator mounts nothing, so
 * the wrong choice would start an empty database, and lose it with the container. See
 * docs/design/packaging.md#the-image.
 * @module
 */
import { dirname, join, relative, resolve } from "node:path";
import type { BlockingFiles, Disk } from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import type { Container, Mount } from "../../platform/process/container.ts";
import { holdsData, isStandby, isUsed } from "../../replica/files/data-directory.ts";
import { isInside } from "../../setup/paths.ts";

const redisPort = 6379;
export const imageHealthPort = "6383";

const redisVolume = ({ root }: Container): string => join(root, "data");
/** Redis's files are plaintext, so the data gets its own directory, as with `dir /data`. */
export const usualDataDir = ({ root }: Container): string => join(root, "data/data");
export const packageDataDir = ({ root }: Container): string =>
  join(root, "var/lib/strongroom/data");

/**
 * Bitnami's images keep their data below /bitnami, without a `dir` line that the node could see.
 * The operator may have moved that volume to /data.
 */
export const bitnamiVolumes = ({ root }: Container): string[] =>
  ["bitnami/redis", "bitnami/valkey", "data/redis", "data/valkey"].map((name) =>
    join(root, name, "data"),
  );

/** Without a `dir` line, Redis uses its working directory, which `working_dir` can change. */
export function redisDirectory(container: Container): string {
  const { root, workingDirectory } = container;
  const isOnVolume =
    isInside(workingDirectory, root) && !endsWithContainer(container, workingDirectory);
  return isOnVolume ? workingDirectory : redisVolume(container);
}

/** Flags that do not depend on the volumes. */
export function imageFlags({ root }: Container) {
  const stateDir = join(root, "var/lib/strongroom-state/state");
  return { "state-dir": stateDir, bind: ["*", "-::*"], "health-port": imageHealthPort };
}

/** The mount that contains the path, or null if it is in the container's own file system. */
export function mountOf({ root, mounts }: Container, path: string): Mount | null {
  const enclosing = mounts.filter(({ point }) => isInside(path, point) && !isInside(root, point));
  return enclosing.toSorted((one, other) => one.point.length - other.point.length).at(-1) ?? null;
}

/**
 * True if a new container would not find the files at this path. Docker, podman and containerd name
 * an anonymous volume with 64 random hexadecimal digits.
 */
export function endsWithContainer(container: Container, path: string): boolean {
  const mount = mountOf(container, path);
  return mount === null || /\/[0-9a-f]{64}(\/_data)?$/.test(mount.source);
}

/** True for `tmpfs: /data`, with which an operator asks for an empty database at every start. */
export function isInMemory(container: Container, dataDir: string): boolean {
  const mount = mountOf(container, dataDir);
  return mount?.point === redisVolume(container) && mount.type === "tmpfs" && mount.source === "/";
}

/** True if a copy of the data's volume would contain the file, wherever the file is mounted. */
export function isOnVolumeOf(container: Container, dataDir: string, file: string): boolean {
  const volume = mountOf(container, dataDir);
  const mount = mountOf(container, file);
  if (volume === null || mount?.device !== volume.device) return false;
  return isInside(join(mount.source, relative(mount.point, resolve(file))), volume.source);
}

/** True if a node has used the directory, or if this user is not allowed to find out. */
export function isOccupied(disk: Disk, dataDir: string): boolean {
  try {
    const hasOwnEtcd = disk.list(`${dataDir}-etcd`).length > 0;
    return hasOwnEtcd || [holdsData, isUsed, isStandby].some((test) => test(disk, dataDir));
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return true;
  }
}

/** An existing database decides, and otherwise the volume that the operator has mounted. */
export function imageDataDir(container: Container, disk: Disk): string {
  const usual = usualDataDir(container);
  const other = packageDataDir(container);
  if (isOccupied(disk, other)) return other;
  if (isOccupied(disk, usual)) return usual;
  const chosen = join(redisDirectory(container), "data");
  const isOnlyVolume = endsWithContainer(container, chosen) && !endsWithContainer(container, other);
  return isOnlyVolume ? other : chosen;
}

/** Null for data in /var/lib/strongroom, whose clients expect the program's usual port. */
export function imagePort(container: Container, dataDir: string): number | null {
  return isInside(dataDir, dirname(packageDataDir(container))) ? null : redisPort;
}

/**
 * Trusts the owner and the group of a configuration file that the operator has mounted, because
 * they are ids of the host, where the file lies beside the Compose file. That does not apply to a
 * volume for data, whose writers must not be able to choose the KEKs.
 */
export function trustingMounts(container: Container, files: BlockingFiles): BlockingFiles {
  const volumes = [redisVolume(container), packageDataDir(container)];
  return {
    ...files,
    read: (path, options) => {
      const file = files.read(path, options);
      const isWithData = volumes.some((volume) => isOnVolumeOf(container, volume, path));
      if (isWithData || mountOf(container, path) === null) return file;
      const status = { ...file.status, ownerTrusted: true, mode: file.status.mode & ~0o020 };
      return { ...file, status };
    },
  };
}
