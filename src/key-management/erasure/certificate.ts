/**
 * The certificate of an erasure, which consists of one signed statement per group and can be
 * verified with the public keys alone. Hazard: someone reading the file could see text that no
 * signature covers, so verification rejects unknown and duplicate fields. See
 * docs/formats/erasure.md.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { isSigned, type Signer } from "../../crypto/signature.ts";
import type { NodeCounts } from "../../replica/shared/erasure-rows.ts";
import { uncoveredSlots } from "./slots.ts";

const format = "strongroom-erasure-certificate/1";

/** Times are in ISO 8601, UTC. */
export interface Statement {
  readonly group: number;
  /** All groups in the cluster. */
  readonly groups: readonly number[];
  readonly databaseId: string;
  readonly cycle: number;
  /**
   * Everything that was deleted, overwritten or expired before this time and index has been erased.
   */
  readonly deletedBefore: string;
  readonly logIndex: number;
  readonly issued: string;
  readonly erasures: readonly {
    readonly id: string;
    readonly requested: string;
    readonly keys: number;
    /** The groups that had to delete keys. */
    readonly groups: readonly number[];
    /** The slots that this group is responsible for, such as `0-8191`. */
    readonly slots: string;
  }[];
  readonly retiredKeys: readonly number[];
  readonly nodes: readonly NodeCounts[];
  /** Nodes that once held data, and whose disks have not been checked. */
  readonly removedNodes: readonly string[];
  /** The earliest time that can be restored, or null without a backup. */
  readonly oldestBackup: string | null;
  /** These KEKs can unwrap the retired keys in the locations listed in `unchecked`. */
  readonly keksToDestroy: readonly string[];
  readonly unchecked: readonly string[];
  /**
   * The SHA-256 of `signedBytes` for the group's previous statement, or null in the first
   * statement.
   */
  readonly previous: string | null;
  readonly publicKey: string;
}

export type SignedStatement = Statement & { readonly signature: string };

export interface Certificate {
  readonly format: typeof format;
  /** The ids of the erasures that are complete in all their groups and all slots. */
  readonly erasures: readonly string[];
  readonly groups: readonly SignedStatement[];
}

/** JSON without whitespace, with the fields of each object sorted by name. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return `{${fields.map(([name, one]) => `${JSON.stringify(name)}:${canonical(one)}`).join(",")}}`;
}

export function signedBytes(statement: Statement): Buffer {
  const { signature: _, ...signed } = statement as SignedStatement;
  return Buffer.from(`${format}\n${canonical(signed)}`, "utf8");
}

export function signStatement(
  facts: Omit<Statement, "publicKey">,
  signer: Signer,
): SignedStatement {
  const statement = { ...facts, publicKey: signer.publicKey };
  return { ...statement, signature: signer.sign(signedBytes(statement)) };
}

function invalid(detail: string): never {
  throw new StrongroomError("ERASE_CERTIFICATE_INVALID", detail);
}

/** @throws ERASE_CERTIFICATE_INVALID if a group's statement is missing or duplicated. */
export function certificateOf(statements: readonly SignedStatement[]): Certificate {
  const groups = statements.toSorted((one, other) => one.group - other.group);
  const erased = new Map(
    groups.map((one) => [one.group, new Set(one.erasures.map(({ id }) => id))]),
  );
  if (erased.size < groups.length) invalid("it contains a group twice");
  const all = groups.flatMap((one) => one.erasures);
  const parts = Map.groupBy(all, ({ id }) => id);
  const uncoveredOf = (id: string) =>
    uncoveredSlots(parts.get(id)?.map(({ slots }) => slots) ?? []);
  const inAllGroups = all.filter((one) =>
    one.groups.every((group) => erased.get(group)?.has(one.id)),
  );
  const complete = inAllGroups.filter(({ id }) => uncoveredOf(id) === null);
  if (complete.length === 0 && inAllGroups.length > 0)
    invalid(`it does not cover the slots ${uncoveredOf(inAllGroups[0].id)}`);
  const missing = groups.flatMap((one) => one.groups).find((group) => !erased.has(group));
  // A group that was added after an erasure is not involved in it.
  if (complete.length === 0 && missing !== undefined) invalid(`it is missing group ${missing}`);
  return { format, erasures: [...new Set(complete.map(({ id }) => id))], groups };
}

export const certificateText = (certificate: Certificate): string =>
  `${JSON.stringify(certificate, null, 2)}\n`;

function parse(text: string): { readonly groups?: unknown } | null {
  try {
    return JSON.parse(text);
  } catch {
    return invalid("the file is not JSON");
  }
}

/**
 * @param publicKeys - The public keys of all groups, in any order.
 * @throws ERASE_CERTIFICATE_INVALID.
 */
export function checkCertificate(text: string, publicKeys: readonly string[]): Certificate {
  const file = parse(text);
  const statements = file?.groups;
  if (!Array.isArray(statements) || statements.length === 0)
    invalid("the file is not a certificate");
  for (const one of statements as (Partial<SignedStatement> | null)[]) {
    const { publicKey, signature } = one ?? {};
    if (typeof publicKey !== "string" || !publicKeys.includes(publicKey))
      invalid("part of it is not signed with any of these public keys");
    if (
      typeof signature !== "string" ||
      !isSigned(signedBytes(one as Statement), signature, publicKey)
    )
      invalid("it was changed after it was signed");
  }
  const certificate = certificateOf(statements);
  // The parser keeps only the last value of a duplicate field.
  const names = (json: string): number => json.split('"').length;
  if (canonical(file) !== canonical(certificate) || names(text) !== names(JSON.stringify(file)))
    invalid("it has parts that are not signed");
  return certificate;
}

/**
 * Checks that each group's statement directly follows its statement in an earlier certificate.
 * @throws ERASE_CERTIFICATE_INVALID.
 */
export function checkChain(
  earlier: Certificate,
  later: Certificate,
  sha256: (data: Buffer) => Buffer,
): void {
  for (const { group, previous } of later.groups) {
    const before = earlier.groups.find((one) => one.group === group);
    const hash = before === undefined ? null : sha256(signedBytes(before)).toString("hex");
    if (hash !== previous) invalid(`in group ${group}, it does not follow the other certificate`);
  }
}
