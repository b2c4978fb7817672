/**
 * The output of `keys lockout`. Hazard: an operator takes its success for the end of the incident,
 * so it names every secret that the command cannot replace.
 * @module
 */
import { isMachineToken } from "../../cluster/machines/token.ts";

export interface LockoutResult {
  readonly tokens: readonly { readonly group: number; readonly token: string }[];
  /** Ids of the nodes that were not running. */
  readonly away: readonly string[];
  readonly accessKeys: readonly { id: string; user: string; deleted: boolean }[];
  /** The KEKs that wrap the new keys. */
  readonly kekIds: readonly string[];
}

function remainingSecrets({ kekIds }: LockoutResult, hasExternalEtcd: boolean): string[] {
  const ofEtcd = [
    "  - the passwords and client certificates for each etcd, with which an attacker can still",
    "    drop writes; restart etcd's members afterwards, to close open connections",
  ];
  return [
    "Only you can replace these secrets, if the attacker had a machine or its configuration:",
    "  - the KEKs that open the new keys, or the credentials for their services; if one of them",
    `    was there too, replace it and REPEAT THE LOCKOUT: ${kekIds.join(", ")}`,
    ...(hasExternalEtcd ? ofEtcd : []),
    "  - the credentials for the backup's destination, and for a proxy",
    "  - the TLS keys of the client and admin ports, and any client certificates",
    "  - the sentinel password, and a read token that you have copied between machines",
    "See docs/operations/stolen-machine.md.",
  ];
}

export function renderLockout(result: LockoutResult): string[] {
  const { tokens, away, accessKeys } = result;
  const hasOwnEtcd = tokens.some(({ token }) => isMachineToken(token));
  const hasExternalEtcd = tokens.length > 0 && !hasOwnEtcd;
  const lines = ["The leaked KEK opens none of the active peer, log and storage keys."];
  if (hasOwnEtcd)
    lines.push(
      "etcd has a new certificate authority, and has closed all earlier connections.",
      "All join tokens are revoked; `cluster token` prints a new one.",
    );
  if (hasExternalEtcd)
    lines.push(
      "",
      "Start every empty node, and every node that was down, with `cluster join` and the new",
      "token of its group. Remove the leaked KEK from its configuration first.",
      ...tokens.map(({ group, token }) => `  group ${group}: ${token}`),
      ...away.map((nodeId) => `  node ${nodeId} was not running`),
    );
  if (accessKeys.length > 0)
    lines.push(
      "",
      "The secrets of these SQS access keys have leaked. Replace them with `access-keys create`.",
      ...accessKeys.map(
        ({ id, user, deleted }) => `  ${id} of ${user}: ${deleted ? "deleted" : "STILL VALID"}`,
      ),
    );
  return [
    ...lines,
    "",
    "Erasure certificates have a new public key, which `erase status` shows.",
    "Next, run `keys rewrite ID` and `keys retire ID` for the old storage keys, and destroy the",
    "leaked KEK. Check the ACL users and functions, change the passwords, and run CLIENT KILL.",
    "",
    ...remainingSecrets(result, hasExternalEtcd),
  ];
}
