/**
 * `erase certificate` saves a certificate, and `erase check` verifies one without a node.
 * @module
 */

import { createHash } from "node:crypto";
import { StrongroomError } from "../../base/errors.ts";
import { isPublicKey } from "../../crypto/signature.ts";
import {
  type Certificate,
  certificateText,
  checkCertificate,
  checkChain,
  type SignedStatement,
} from "../../key-management/erasure/certificate.ts";
import { print, save } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../files.ts";
import { renderTable } from "../table.ts";

const listed = (items: readonly (string | number)[]): string => items.join(", ") || "none";

function renderStatement(one: SignedStatement): string[] {
  const facts = [
    [
      "erased",
      `everything that was deleted before ${one.deletedBefore} (log entry ${one.logIndex})`,
    ],
    ["issued", `${one.issued}, for cycle ${one.cycle}`],
    ["retired keys", listed(one.retiredKeys)],
    ["checked nodes", listed(one.nodes.map(({ nodeId }) => nodeId))],
    [
      "removed nodes",
      listed(one.removedNodes) + (one.removedNodes.length > 0 ? " (NOT checked)" : ""),
    ],
    ["oldest backup", one.oldestBackup ?? "none"],
    ["KEKs to destroy", listed(one.keksToDestroy)],
    ...one.unchecked.map((place) => ["not checked", place]),
  ];
  return [
    `group ${one.group}, database ${one.databaseId}`,
    ...renderTable(facts).map((line) => `  ${line}`),
  ];
}

function render({ erasures, groups }: Certificate): string[] {
  return [`erasures: ${listed(erasures)}`, ...groups.flatMap(renderStatement)];
}

/** @throws ERASE_UNKNOWN, ERASE_NOT_CERTIFIED. */
export async function saveCertificate(
  context: CliContext,
  options: Options,
  id: string,
): Promise<void> {
  const answer = await (await clientOf(context, options)).getCertificate({ id });
  const certificate: Certificate = JSON.parse(answer.certificate);
  const { out } = options;
  if (typeof out !== "string") return context.out(certificateText(certificate).trimEnd());
  save(out, certificateText(certificate));
  print(context, options, certificate, () => [...render(certificate), `wrote ${out}`]);
}

/** Each value is a comma-separated list of keys, or a file that contains such a list. */
export function publicKeysOf(
  context: CliContext,
  values: readonly string[],
  shownBy = "erase status",
): string[] {
  const texts = values.map((one) =>
    // A list of four keys is too long for a file name.
    /^[0-9a-f]{64}(,|$)/i.test(one) || context.disk.status(one) === null
      ? one
      : readText(context, one, "--public-key"),
  );
  const keys = texts.flatMap((text) =>
    text
      .trim()
      .toLowerCase()
      .split(/[\s,]+/),
  );
  if (keys.every(isPublicKey)) return keys;
  throw new StrongroomError(
    "CONFIG_INVALID",
    `--public-key: must be 64 hex digits, as shown by \`${shownBy}\``,
  );
}

/** @throws ERASE_CERTIFICATE_INVALID. */
export function checkFile(context: CliContext, options: Options, path: string): void {
  const keys = publicKeysOf(context, options.publicKey as string[]);
  const checked = (file: string) => checkCertificate(readText(context, file, "certificate"), keys);
  const certificate = checked(path);
  const { previous } = options;
  if (typeof previous === "string")
    checkChain(checked(previous), certificate, (data) =>
      createHash("sha256").update(data).digest(),
    );
  print(context, options, { valid: true, ...certificate }, () => [
    ...render(certificate),
    `The certificate is valid${previous === undefined ? "" : ", and follows the other one"}.`,
  ]);
}
