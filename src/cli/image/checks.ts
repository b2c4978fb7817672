/**
 * Finds the mistakes of a container that replaces Redis before the node writes anything, and says
 * what to add in the terms of a Compose file. Only a missing permission and a second database stop
 * a node that already has data. See docs/replace-redis-in-compose.md.
 * @module
 */
import { resolve } from "node:path";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { shownPath } from "../../crypto/kek/shown-path.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import type { Container, ForeignDirectory } from "../../platform/process/container.ts";
import { hasPassword, type Settings } from "../../setup/resolve.ts";
import { isOnNetwork, keyFileOf } from "../../setup/risks.ts";
import type { CliContext } from "../context.ts";
import { defaultKeyPath } from "../key-file.ts";
import { redisFilePaths } from "../serve/redis-files.ts";
import {
  bitnamiVolumes,
  endsWithContainer,
  imageHealthPort,
  isOccupied,
  isOnVolumeOf,
  mountOf,
  packageDataDir,
  usualDataDir,
} from "./layout.ts";

export type ImageContext = CliContext & { readonly container: Container };

interface Start {
  /** False for the node of a cluster, which may get its data and its password from the others. */
  readonly isSingle: boolean;
  readonly usesDefaultKey: boolean;
}

const guide = "docs/replace-redis-in-compose.md";

const protectKey = ({ userId }: Container): string => `sudo chown ${userId} kek`;

/** Only a flag or a variable shows that the operator knows about the other database. */
function checkOtherDatabase({ container, disk }: ImageContext, settings: Settings): void {
  const usual = usualDataDir(container);
  const other = packageDataDir(container);
  const dataDir = resolve(settings["data-dir"]);
  const { explicit, origins } = settings.file;
  if (explicit.has("data-dir") && !origins.has("dir") && !origins.has("data-dir")) return;
  const hidesUsual = !explicit.has("data-dir") || !isOccupied(disk, dataDir);
  const rivals = hidesUsual ? [other, usual] : [other];
  const rival = rivals.find((one) => one !== dataDir && isOccupied(disk, one));
  if (rival !== undefined)
    throw new StrongroomError("DATA_DIR_AMBIGUOUS", `${rival} holds a database`, {
      todo:
        `add STRONGROOM_DATA_DIR=${rival} to the environment to use it, or ` +
        `STRONGROOM_DATA_DIR=${dataDir} to use that directory instead`,
    });
}

function ownerAdvice(container: Container, { path, userId, groupId }: ForeignDirectory): string {
  if (userId !== 0 && userId !== container.userId)
    return `add \`user: "${userId}:${groupId}"\` to the service, or use --user`;
  if (mountOf(container, path) === null)
    return "mount a volume at the directory that `dir` or `data-dir` names, or use /data";
  return `run \`docker compose run --rm --user 0 SERVICE chown -R ${container.userId} ${path}\``;
}

/** Redis's entry point starts as root and changes the owner, whereas this image never is root. */
function checkOwner({ container }: ImageContext, settings: Settings): void {
  const foreign = container.foreignDirectory(resolve(settings["data-dir"]));
  if (foreign === null) return;
  const { path, userId } = foreign;
  const detail = `${path} belongs to user ${userId}, and the node runs as ${container.userId}`;
  throw new StrongroomError("DATA_DIR_UNUSABLE", detail, { todo: ownerAdvice(container, foreign) });
}

/** `--default-key-file` would create the key beside the data, or on a volume that is lost. */
function checkKek(context: ImageContext, settings: Settings, start: Start): void {
  const { container, disk, environment } = context;
  const defaultKey = start.usesDefaultKey ? defaultKeyPath(context) : null;
  const hasKek = settings.kek.length > 0 || (defaultKey !== null && disk.status(defaultKey));
  const obtain = start.isSingle
    ? "run `(set -C; umask 077; head -c 32 /dev/urandom >kek)`, keep a copy of that file,"
    : "copy the cluster's key to the file `kek`,";
  if (!hasKek && settings.encryption !== "off")
    throw new StrongroomError("KEK_NOT_CONFIGURED", "the image never creates a key by itself", {
      todo:
        `${obtain} and run \`${protectKey(container)}\`. Add \`secrets: [kek]\` and ` +
        "`environment: { STRONGROOM_KEK: file:/run/secrets/kek }` to the service, and " +
        `\`secrets: { kek: { file: ./kek } }\` to the Compose file (${guide})`,
    });
  if (settings["accept-risk"].includes("kek-with-data")) return;
  for (const file of settings.kek.flatMap((spec) => keyFileOf(spec, environment) ?? []))
    if (isOnVolumeOf(container, settings["data-dir"], file))
      throw new StrongroomError("KEK_ON_DATA_VOLUME", shownPath(file));
}

/** The images of Redis and Valkey turn protected mode off, so their users may not know of it. */
function checkPassword(settings: Settings): void {
  const { explicit, parameters, users } = settings.file;
  const hasLogin = hasPassword(settings) || settings.aclfile || /^user default /m.test(users);
  const hasChosen = explicit.has("protected-mode") || parameters.has("protected-mode");
  const isReachable = settings.port + settings["tls-port"] > 0 && isOnNetwork(settings);
  if (isReachable && !hasLogin && !hasChosen) throw new StrongroomError("PASSWORD_NOT_CONFIGURED");
}

/** Redis would load these files, so the application would find its data gone. */
async function checkRedisFiles(context: ImageContext, settings: Settings): Promise<void> {
  if (settings["accept-risk"].includes("redis-files")) return;
  const exists = (path: string): Promise<boolean> =>
    context.volumes.holdsFiles(path, settings.file.redisFiles.aof).catch((error) => {
      if (!isSystemError(error)) throw error;
      return true;
    });
  const found: string[] = [];
  for (const path of redisFilePaths(settings, bitnamiVolumes(context.container)))
    if (await exists(path)) found.push(path);
  if (found.length === 0) return;
  const [first, ...others] = found;
  const rest = `, which Redis would load with these settings, and also ${others.join(", ")}`;
  throw new StrongroomError("REDIS_FILES_NOT_IMPORTED", others.length > 0 ? first + rest : first);
}

/**
 * @throws DATA_DIR_AMBIGUOUS, DATA_DIR_UNUSABLE, KEK_NOT_CONFIGURED, KEK_ON_DATA_VOLUME,
 *   PASSWORD_NOT_CONFIGURED, REDIS_FILES_NOT_IMPORTED.
 */
export async function checkContainer(
  context: ImageContext,
  settings: Settings,
  start: Start,
): Promise<void> {
  checkOtherDatabase(context, settings);
  checkOwner(context, settings);
  if (isOccupied(context.disk, settings["data-dir"])) return;
  checkKek(context, settings, start);
  if (!start.isSingle) return;
  checkPassword(settings);
  await checkRedisFiles(context, settings);
}

/** Warnings for the log about what the next container will not have. */
export function volumeWarnings(container: Container, settings: Settings): string[] {
  const lost = (directory: string): string =>
    `${directory} is not on a named volume, so \`docker compose down\` discards`;
  const { "data-dir": dataDir, "state-dir": stateDir } = settings;
  if (endsWithContainer(container, dataDir))
    return [`${lost(dataDir)} all data: to keep it, move it to one (${guide})`];
  if (!endsWithContainer(container, stateDir)) return [];
  return [
    `${lost(stateDir)} the audit log and the protection against an old copy of the data. The ` +
      `data itself is kept (${guide})`,
  ];
}

/** The image's health check sees only the environment, and not the flags or the file. */
export function healthCheckWarnings({ environment }: CliContext, settings: Settings): string[] {
  const checked = Number(environment.STRONGROOM_HEALTH_PORT ?? imageHealthPort);
  const port = settings["health-port"];
  if (port === checked) return [];
  const todo = port === 0 ? "enable the health port" : `set STRONGROOM_HEALTH_PORT=${port}`;
  return [
    `the image's health check asks port ${checked}, so it will not reach this node: ${todo}, ` +
      `unless the service has a health check of its own (${guide})`,
  ];
}

/** Compose ignores `mode` and `uid` of a secret, so only a change on the host helps. */
export function withHostAdvice(error: unknown, container: Container): unknown {
  if (!isStrongroomError(error, "KEK_PERMISSIONS")) return error;
  const todo =
    "a mounted file has the same owner and mode as on the host, so run " +
    `\`${protectKey(container)} && sudo chmod 400 kek\` there. In a swarm, add ` +
    `\`uid: "${container.userId}"\` and \`mode: 0400\` to the service's secret (${guide})`;
  return new StrongroomError(error.code, error.detail, { cause: error, todo });
}
