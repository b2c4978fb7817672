/**
 * Finds the node that a command connects to. By default it is the node that uses `--data-dir`,
 * found through the state directory. With `--url`, it is the node at that address, with a token
 * file or a client certificate.
 * @module
 */

import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import { type AdminTarget, findNode } from "../../servers/admin/find.ts";
import { settingTable } from "../../settings/table.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../files.ts";
import { settingsOf } from "../settings/read.ts";

export type Options = Readonly<Record<string, unknown>>;

/** Adds the flags for the data directory, state directory and configuration file. */
export function addPlaces(command: Command): Command {
  return command
    .option("--data-dir <dir>", `data directory (default ${settingTable["data-dir"].default})`)
    .option("--state-dir <dir>", `state directory (default ${settingTable["state-dir"].default})`)
    .option("--config <path>", "configuration file, as for `serve`");
}

export function addUrlFlags(command: Command): Command {
  return command
    .option("--url <url>", "URL of the node's admin port, such as http://127.0.0.1:6381")
    .option("--token-file <path>", "with --url: file containing the admin token");
}

/** Adds the flags that select a node, and `--json`. */
export function addTarget(command: Command): Command {
  return addUrlFlags(addPlaces(command))
    .option("--tls-ca <path>", "with an https --url: CA of the node's certificate")
    .option("--tls-cert <path>", "with an https --url: client certificate instead of a token")
    .option("--tls-key <path>", "with --tls-cert: its private key")
    .option("--json", "print JSON");
}

function text(options: Options, name: string): string | undefined {
  const value = options[name];
  return typeof value === "string" ? value : undefined;
}

function atUrl(context: CliContext, options: Options, url: string): AdminTarget {
  if (!/^https?:\/\/[^/\s?#@]+(\/[^\s?#]*)?$/.test(url))
    throw new StrongroomError("CONFIG_INVALID", "--url: must be http(s)://HOST[:PORT][/PATH]");
  const file = (name: string, flag: string): string | undefined => {
    const path = text(options, name);
    return path === undefined ? undefined : readText(context, path, flag);
  };
  const token = file("tokenFile", "--token-file")?.trim();
  const ca = file("tlsCa", "--tls-ca");
  const cert = file("tlsCert", "--tls-cert");
  const key = file("tlsKey", "--tls-key");
  if ((cert === undefined) !== (key === undefined))
    throw new StrongroomError("CONFIG_INVALID", "--tls-cert and --tls-key must be used together");
  if (token === undefined && cert === undefined)
    throw new StrongroomError("CONFIG_INVALID", "--url needs --token-file or --tls-cert");
  return {
    url: url.replace(/\/$/, ""),
    ...(token === undefined ? {} : { token }),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}

/** @throws ADMIN_NOT_RUNNING, CONFIG_INVALID, CONFIG_UNREADABLE. */
export function targetOf(context: CliContext, options: Options): AdminTarget {
  const url = text(options, "url");
  if (url !== undefined) return atUrl(context, options, url);
  const settings = settingsOf(context, { ...options });
  return findNode(context.disk, settings["state-dir"], settings["data-dir"]);
}

/**
 * Connects to the node. The client code is loaded only here, so that other commands start faster.
 */
export async function clientOf(context: CliContext, options: Options): Promise<AdminClient> {
  // The `group` setting of `serve` has a different meaning.
  const { group, ...others } = options;
  const target = targetOf(context, others);
  const { connectAdmin } = await import("../../servers/admin/client.ts");
  return connectAdmin(typeof group === "number" ? { ...target, group } : target);
}
