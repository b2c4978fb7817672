/**
 * Decides which server `strongroom cli` connects to, and as which user.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { findClientPort } from "../../servers/admin/find.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { clientOptions, endpointOf } from "../import/endpoint.ts";
import { settingsOf } from "../settings/read.ts";
import { addressText } from "./connection.ts";
import type { SessionOptions } from "./session.ts";

interface Place {
  readonly url: string;
  readonly path?: string | undefined;
  readonly pinned?: string | undefined;
}

function placeOf(context: CliContext, options: Options): Place {
  const { url, port, dataDir, stateDir, config } = options;
  // Other clients read the database from `?db=`, so ignoring it would select the wrong one.
  if (typeof url === "string" && /[?#]/.test(url))
    throw new StrongroomError("CONFIG_INVALID", "a URL must not contain ? or #; use HOST:PORT/DB");
  if (typeof port === "string" && !/^\d+$/.test(port))
    throw new StrongroomError("CONFIG_INVALID", "--port must be a number");
  if (typeof url === "string") return { url };
  if (typeof port === "string") return { url: `redis://127.0.0.1:${port}` };
  const settings = settingsOf(context, { dataDir, stateDir, config });
  const found = findClientPort(context.disk, settings["state-dir"], settings["data-dir"]);
  const { path, certificate: pinned } = found;
  const address = addressText({ host: found.host, port: found.port, tls: null });
  return { url: `${pinned === undefined ? "redis" : "rediss"}://${address}`, path, pinned };
}

/** Uses the password variable of `redis-cli` unless one of ours is set. */
function withFallback(environment: CliContext["environment"]): CliContext["environment"] {
  const { variable } = clientOptions;
  const isSet = environment[variable] || environment[`${variable}_FILE`];
  return isSet ? environment : { [variable]: environment.REDISCLI_AUTH };
}

/** @throws ADMIN_NOT_RUNNING, CONFIG_INVALID, CONFIG_UNREADABLE. */
export function sessionOptionsOf(context: CliContext, options: Options): SessionOptions {
  const { url, path, pinned } = placeOf(context, options);
  const [, server = url, inUrl = "0"] = /^(\w+:\/\/[^/]*)\/(\d+)$/.exec(url) ?? [];
  // A variable may hold the password for another server.
  const environment = URL.parse(server)?.password ? {} : withFallback(context.environment);
  const secrets = { ...context, environment };
  const { login, ...endpoint } = endpointOf(secrets, options, server, clientOptions);
  if (endpoint.tls === null && (options.tlsCa ?? options.tlsCert ?? options.tlsKey) !== undefined)
    throw new StrongroomError("CONFIG_INVALID", "the options for TLS require a rediss:// URL");
  const password = login.at(-1);
  const user = (options.user as string | undefined) ?? login.at(-2);
  return {
    address: { ...endpoint, path, pinned },
    // A user without a password is accepted with any password.
    login: user === undefined ? (password ? [password] : []) : [user, password ?? ""],
    database: (options.db as string | undefined) ?? inUrl,
  };
}
