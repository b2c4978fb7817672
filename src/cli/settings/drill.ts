/**
 * `--drill` tests a failover with the settings of the real one. Hazard: those settings name
 * the standby's directories and the production backup, and the ports at which the application and
 * the load balancer look for the database. A drill replaces all of them, whatever their source, so
 * that none can be forgotten. See docs/operations/second-site.md.
 * @module
 */
import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import { holdsData, isStandby } from "../../replica/files/data-directory.ts";
import { isInside } from "../../setup/paths.ts";
import type { Settings } from "../../setup/resolve.ts";

const portOffset = 1000;
const portMax = 65_535;
const portNames = [
  "port",
  "tls-port",
  "admin-port",
  "health-port",
  "sentinel-port",
  "sqs-port",
  "sqs-tls-port",
] as const;

/** Without these, clients would be sent to the real addresses, and the node to the real etcd. */
const asSingleNode = {
  announce: undefined,
  "announce-tls-port": undefined,
  "announce-sentinel-port": undefined,
  "admin-url": undefined,
  "sqs-url": undefined,
  "cluster-enabled": undefined,
  etcd: [],
  "directory-etcd": [],
  "etcd-dir": undefined,
} as const;

const invalid = (why: string) => new StrongroomError("CONFIG_INVALID", `--drill: ${why}`);

/** The operator deletes the drill's directory afterwards. @throws CONFIG_INVALID. */
function requireApart(disk: Disk, settings: Settings, folder: string): void {
  const realPath = (path: string): string => whereUsable(path, () => disk.realPath(path));
  const own = realPath(folder);
  for (const name of ["data-dir", "state-dir", "backup"] as const) {
    const path = settings[name];
    if (!path || path.startsWith("s3://")) continue;
    const other = realPath(path);
    if (isInside(own, other) || isInside(other, own))
      throw invalid(`${folder} overlaps with ${name} ${path}; choose a separate directory`);
  }
}

/** @throws CONFIG_INVALID. */
function portsOf(settings: Settings): Partial<Settings> {
  const real = portNames.map((name) => settings[name]);
  const ports = portNames.map((name) => {
    const given = settings[name] ?? 0;
    const port = given === 0 ? 0 : given + portOffset;
    if (port > portMax || (port > 0 && real.includes(port)))
      throw invalid(
        `it adds ${portOffset} to each port, but cannot use ${port}; pass another --${name}`,
      );
    return [name, port];
  });
  return Object.fromEntries(ports);
}

/**
 * The settings of the drill's standby and of its promotion, which only read the real backup.
 * @throws CONFIG_INVALID, and the errors of `whereUsable`.
 */
export function drillStandbySettings(disk: Disk, settings: Settings, given: string): Settings {
  if (given === "") throw invalid("must not be empty");
  const folder = resolve(given);
  requireApart(disk, settings, folder);
  return inFolder(settings, folder);
}

function inFolder(settings: Settings, folder: string): Settings {
  const directories = { "data-dir": join(folder, "data"), "state-dir": join(folder, "state") };
  return { ...settings, ...directories, ...portsOf(settings) };
}

/** ACL SAVE would otherwise replace the real file. @throws ACL_FILE_UNUSABLE. */
function copyAclFile(disk: Disk, from: string, to: string): void {
  try {
    disk.replaceFile(to, disk.readFile(disk.realPath(from)));
  } catch (cause) {
    const { code, path = from } = cause as NodeJS.ErrnoException;
    throw new StrongroomError("ACL_FILE_UNUSABLE", `${path}: ${code}`, { cause });
  }
}

/**
 * Creates what the drill's node needs in its directory, which is the only place that it writes to.
 * @returns the settings of that node.
 * @throws CONFIG_INVALID, ACL_FILE_UNUSABLE, and the errors of `whereUsable`.
 */
export function prepareDrillNode(disk: Disk, real: Settings, given: string): Settings {
  const { "data-dir": dataDir, aclfile } = drillStandbySettings(disk, real, given);
  // A new, empty database would look like a successful drill.
  if (!whereUsable(dataDir, () => holdsData(disk, dataDir) && !isStandby(disk, dataDir)))
    throw invalid(
      `${given} holds no promoted standby; first run \`backup restore --follow\` and ` +
        "`backup restore --promote` with the same --drill",
    );
  const backup = resolve(given, "backup");
  whereUsable(backup, () => disk.makeDirectory(backup));
  if (aclfile) copyAclFile(disk, aclfile, resolve(given, "users.acl"));
  return drillNodeSettings(real, given);
}

/** The result of `prepareDrillNode`, without touching any file. */
export function drillNodeSettings(real: Settings, given: string): Settings {
  const settings = inFolder(real, resolve(given));
  const { aclfile, unixsocket } = settings;
  return {
    ...settings,
    ...asSingleNode,
    backup: resolve(given, "backup"),
    "audit-log": undefined,
    aclfile: aclfile && resolve(given, "users.acl"),
    unixsocket: unixsocket && resolve(given, "socket"),
    // Without a path, CONFIG REWRITE is refused.
    file: { ...settings.file, path: "" },
  };
}
