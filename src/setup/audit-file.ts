/**
 * Refuses an audit log that is also another of the node's files. Hazard: the node would append its
 * lines to that file, which destroys a key.
 * @module
 */
import { dirname } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import { splitSpec } from "../crypto/kek/spec.ts";
import { stateFolderOf } from "../node/state-directory.ts";
import { placeOf } from "../platform/volumes/volumes.ts";
import type { Setting } from "../settings/spec.ts";
import { settingNames, settingTable } from "../settings/table.ts";
import type { SetupContext } from "./context.ts";
import { isInside } from "./paths.ts";
import type { Settings } from "./resolve.ts";

type Context = Pick<SetupContext, "volumes" | "environment">;
type NamedFile = readonly [option: string, path: string];

/** The variables that may name secrets and certificates, including those of the clouds' SDKs. */
const fileVariable = /^(STRONGROOM|VAULT|BAO|AWS|AZURE|GOOGLE|SSL_CERT|NODE_EXTRA)_(?!AUDIT)/;

/** The key file, or the files in the parameters of a key service. */
function filesOfKek(spec: string, { environment }: Context): string[] {
  const { scheme, rest } = splitSpec(spec);
  if (scheme === "file") return [rest];
  if (scheme === "env") return [environment[`${rest}_FILE`] ?? []].flat();
  const values = [...new URLSearchParams(rest.split("?")[1]).values()];
  return values.map((value) => value.replace(/^file:(\/\/)?/, "")).filter((one) => one[0] === "/");
}

function namedFiles(context: Context, settings: Settings): NamedFile[] {
  const ofSettings = settingNames.flatMap((name): NamedFile[] => {
    const row: Setting = settingTable[name];
    const value = settings[name];
    const isPath = row.kind === "text" && row.placeholder === "path" && name !== "audit-log";
    return isPath && typeof value === "string" ? [[name, value]] : [];
  });
  const ofVariables = Object.entries(context.environment).flatMap(([name, path]): NamedFile[] =>
    // Other values may be secrets, which an alarm about a hanging path would show.
    path && fileVariable.test(name) && (path[0] === "/" || name.endsWith("_FILE"))
      ? [[name, path]]
      : [],
  );
  // An origin such as `/etc/strongroom.conf:12` also reveals an included file.
  const { path, origins } = settings.file;
  const included = [...origins.values()].flatMap((one) => /^(.+):\d+$/.exec(one)?.[1] ?? []);
  return [
    ...settings.kek
      .flatMap((spec) => filesOfKek(spec, context))
      .map((one): NamedFile => ["kek", one]),
    ...[...new Set([path, ...included])].filter(Boolean).map((one): NamedFile => ["config", one]),
    ...ofSettings,
    ...ofVariables,
  ];
}

/** The node's files there may not exist yet. @throws CONFIG_INVALID. */
async function checkStateFolders({ volumes }: Context, settings: Settings, path: string) {
  if (settings["state-dir"] === "") return;
  const folders = dirname(stateFolderOf(settings["state-dir"], settings["data-dir"]));
  if (isInside(path, (await placeOf(volumes, folders)).path))
    throw new StrongroomError(
      "CONFIG_INVALID",
      `audit-log is in ${folders}, which holds the node's own files. Choose a file outside it`,
    );
}

/**
 * Follows symbolic links. `openAuditLog` recognizes a hard link by its contents.
 * @throws CONFIG_INVALID.
 */
export async function checkAuditFile(context: Context, settings: Settings): Promise<void> {
  const given = settings["audit-log"];
  if (given === undefined || given === "off") return;
  const named = namedFiles(context, settings);
  const paths = [given, ...named.map(([, path]) => path)];
  const [own, ...others] = await Promise.all(paths.map((path) => placeOf(context.volumes, path)));
  const [option] = named.find((_, n) => others[n].path === own.path) ?? [];
  if (option !== undefined)
    throw new StrongroomError(
      "CONFIG_INVALID",
      `audit-log and ${option} name the same file, which the audit log would corrupt. Give ` +
        "audit-log a file of its own",
    );
  await checkStateFolders(context, settings, own.path);
}
