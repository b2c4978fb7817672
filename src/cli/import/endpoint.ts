/**
 * Parses the `redis://` and `rediss://` URLs of `import` and `cli`. Hazard: other users can see
 * the arguments of a process, so a password can also come from a file or from the environment.
 * @module
 */

import { unescape as percentDecode } from "node:querystring";
import { StrongroomError } from "../../base/errors.ts";
import type { Endpoint } from "../../import/client.ts";
import { readVariableFile } from "../../platform/process/variables.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import type { CliContext } from "../context.ts";
import { readPassword, readText } from "../files.ts";

/** The sources of passwords and certificates. */
interface Secrets {
  readonly disk: Pick<CliContext["disk"], "readFile">;
  readonly environment: CliContext["environment"];
}

type Options = Readonly<Record<string, unknown>>;

/** The camel-case option prefix for one server, and the variable with its password. */
interface SideOptions {
  readonly prefix: "source" | "to" | "tls";
  readonly variable: string;
}

export const sourceOptions: SideOptions = {
  prefix: "source",
  variable: "STRONGROOM_SOURCE_PASSWORD",
};
export const targetOptions: SideOptions = { prefix: "to", variable: "STRONGROOM_TO_PASSWORD" };
export const clientOptions: SideOptions = { prefix: "tls", variable: "STRONGROOM_USER_PASSWORD" };

const defaultPort = 6379;

function invalid(detail: string, cause?: unknown): StrongroomError {
  return new StrongroomError("CONFIG_INVALID", detail, { cause });
}

/**
 * The part before `@`: `user:password`, `:password`, `password`, or `user` if the password is given
 * separately.
 */
function loginOf(url: URL, given: string | undefined): string[] {
  const [user, password] = [url.username, url.password].map((part) => percentDecode(part));
  const secret = given ?? (password === "" ? user : password);
  const name = given === undefined && password === "" ? "" : user;
  return [name, secret].filter((word) => word !== "");
}

/** @throws CONFIG_INVALID, CONFIG_UNREADABLE. The errors do not quote the address. */
export function endpointOf(
  context: Secrets,
  options: Options,
  text: string,
  { prefix, variable }: SideOptions,
): Endpoint {
  let url: URL;
  try {
    url = new URL(text);
  } catch (cause) {
    throw invalid("an address must be redis://[USER:PASSWORD@]HOST[:PORT] or rediss://…", cause);
  }
  if (!/^rediss?:$/.test(url.protocol) || url.hostname === "")
    throw invalid("an address must begin with redis:// or rediss:// and a host");
  if (prefix === "tls" && url.pathname.length > 1) throw invalid("the database must be a number");
  if (!["", "/"].includes(url.pathname))
    throw invalid("an address must not name a database: all databases are imported");
  const passwordFile = options[`${prefix}PasswordFile`] as string | undefined;
  const secret = passwordFile && readPassword(context, passwordFile, `--${prefix}-password-file`);
  const files = { ca: "Ca", cert: "Cert", key: "Key" } as const;
  const tls = Object.fromEntries(
    Object.entries(files).flatMap(([name, suffix]) => {
      const path = options[prefix + suffix];
      if (typeof path !== "string") return [];
      return [
        [name, Buffer.from(readText(context, path, `--${prefix}-${name}`, "latin1"), "latin1")],
      ];
    }),
  );
  const { environment } = context;
  return {
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: url.port === "" ? defaultPort : Number(url.port),
    tls: url.protocol === "rediss:" ? tls : null,
    login: loginOf(
      url,
      secret ?? readVariableFile(environment, variable, blockingFiles) ?? environment[variable],
    ),
  };
}
