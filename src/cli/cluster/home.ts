/**
 * The flags with which a command reaches the etcd of a group itself. The command connects, and not
 * a node, so that the admin port can never make a node send credentials to another address.
 * @module
 */

import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { closeHome, endOfHome } from "../../cluster/groups/homes.ts";
import type { Position } from "../../control/positions.ts";
import { takeVariable } from "../../platform/process/variables.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import type { GroupHome } from "../../storage/log/cluster-directory.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { collect } from "../flags.ts";
import { checkEtcdAccess, type EtcdAccess } from "../settings/etcd-access.ts";

export interface HomeParts {
  /** Connects to an etcd for the duration of `work`. @throws CONFIG_INVALID. */
  withHome<T>(
    access: EtcdAccess,
    place: { readonly root: string; readonly group: number },
    work: (home: GroupHome) => Promise<T>,
  ): Promise<T>;
}

const passwordVariable = "STRONGROOM_HOME_PASSWORD";

/** @param name - The flag for the addresses. */
export function addHomeFlags(command: Command, name: "home" | "old-home", help: string): Command {
  return command
    .option(`--${name} <url>`, `${help}; repeat it for each member`, collect)
    .option("--home-ca <path>", "CA certificates that verify that etcd, PEM")
    .option("--home-cert <path>", "client certificate for that etcd, PEM")
    .option("--home-key <path>", "private key of that certificate, PEM")
    .option(
      "--home-user <name>",
      `user name for that etcd; set the password in ${passwordVariable}`,
    )
    .option(
      "--home-destroyed",
      "confirm that this etcd is permanently gone, so no node can use it",
    );
}

/** @returns null if the command names no etcd. @throws CONFIG_INVALID. */
export function homeAccess(
  context: CliContext,
  options: Options,
  urls: unknown,
): EtcdAccess | null {
  const text = (value: unknown) => (typeof value === "string" ? value : undefined);
  const user = text(options.homeUser);
  const secret = () => takeVariable(context.environment, [passwordVariable], blockingFiles);
  const password = user === undefined ? undefined : (secret() ?? undefined);
  if (user !== undefined && password === undefined)
    throw new StrongroomError("CONFIG_INVALID", `--home-user needs ${passwordVariable}`);
  const access = {
    name: "home",
    endpoints: Array.isArray(urls) ? urls : [],
    ca: text(options.homeCa),
    cert: text(options.homeCert),
    key: text(options.homeKey),
    user,
    password,
  };
  checkEtcdAccess(access);
  if (access.endpoints.length === 0) return null;
  if (options.homeDestroyed === true)
    throw new StrongroomError("CONFIG_INVALID", "pass either the etcd's URL or --home-destroyed");
  return access;
}

/**
 * Closes a group's log in the etcd that the operator has named.
 * @param moving - The recovery that moves the node's own group, or the number of a lost group.
 * @returns the end of that log if the group is moving.
 */
export async function closeNamedHome(
  parts: HomeParts,
  client: AdminClient,
  access: EtcdAccess,
  moving: { readonly replaceGroup: boolean } | number,
): Promise<Position | null> {
  const { etcdRoot, members } = await client.getCluster({ runningOnly: true });
  const isMoving = typeof moving !== "number";
  const group = isMoving ? (members.find(({ self }) => self)?.group ?? 0) : moving;
  const replaceGroup = isMoving && moving.replaceGroup;
  const check = (document: Buffer) =>
    client.checkHome({ group, document: document.toString(), replaceGroup });
  return parts.withHome(access, { root: etcdRoot.replace(/\/+$/, ""), group }, async (home) => {
    await closeHome(home, check, isMoving ? "move" : "removal");
    return isMoving ? endOfHome(home) : null;
  });
}
