/**
 * `audit verify` checks the hash chain and the signatures of the audit log. It needs neither a node
 * nor a KEK.
 * @module
 */

import { gunzipSync } from "node:zlib";
import type { Command } from "commander";
import { readHead } from "../../audit/chain.ts";
import { hasOtherCompression, rotatedFiles } from "../../audit/pages.ts";
import { auditPathOf } from "../../audit/place.ts";
import { type AuditReport, type AuditText, verifyAudit } from "../../audit/verify.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { isSigned } from "../../crypto/signature.ts";
import { addPlaces } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { publicKeysOf } from "../erase/certificate.ts";
import { settingsOf } from "../settings/read.ts";

const problemsShownMax = 20;

function* read(disk: Disk, names: readonly string[]): Generator<AuditText> {
  for (const name of names) {
    let text: string;
    try {
      const bytes = disk.readFile(name);
      text = (name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString("utf8");
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      throw new StrongroomError("AUDIT_LOG_UNREADABLE", `${name}: ${code}`, { cause });
    }
    yield { name, text };
  }
}

function render(report: AuditReport): string[] {
  const { lines, first, last, problems, unproven, unchecked, signaturesChecked } = report;
  const period = first === null ? "" : ` from ${first.time} to ${last?.time}`;
  if (problems.length === 0 && unproven.length > 0)
    return [
      ...unproven.slice(0, problemsShownMax),
      `UNPROVEN: ${unproven.length} findings in ${lines} lines${period}`,
      "Failed starts and unencrypted databases write unsigned lines, and a restore or a new " +
        "peer key changes the public key. A forgery would look the same, so compare these lines " +
        "with your copy on another machine. The data is not affected.",
      "List the keys from the oldest to the newest. If several groups or databases share the " +
        "log, name the newest key of each with --current-key.",
    ];
  const unsigned = "not checked: the signatures. Without --public-key, a rewritten log passes too";
  if (problems.length === 0)
    return [
      `INTACT: ${lines} lines${period}`,
      ...(signaturesChecked ? [] : [unsigned]),
      ...unchecked.map((text) => `not checked: ${text}`),
      ...(last === null ? [] : [`last hash: ${last.hash}`]),
      "Store this hash on another machine, and pass it to the next check with --expect.",
    ];
  return [
    ...[...problems, ...unproven].slice(0, problemsShownMax),
    `BROKEN: ${problems.length} problems in ${lines} lines${period}`,
    "A power failure or a full disk can corrupt individual lines. Otherwise the log has been " +
      "tampered with: compare it with your copy on another machine. The data is not affected.",
  ];
}

function signatureRules(context: CliContext, options: Record<string, unknown>) {
  const [publicKeys, currentKeys] = [options.publicKey, options.currentKey].map((given) =>
    Array.isArray(given) ? publicKeysOf(context, given, "status") : undefined,
  );
  if (publicKeys === undefined && currentKeys === undefined) return undefined;
  return {
    publicKeys: publicKeys ?? [],
    currentKeys,
    isSigned,
    isPartial: options.partial === true,
  };
}

/** @param report - Called with true if the log is intact. */
export function addVerify(audit: Command, context: CliContext, report: (well: boolean) => void) {
  const { disk } = context;
  addPlaces(audit.command("verify"))
    .summary("check that no line in the audit log was changed, added or removed")
    .description(
      "Verifies the hash chain of the audit log and its rotated files, and with --public-key " +
        "also the signatures. Exits with status 3 unless the log is intact. The node may be " +
        "running.",
    )
    .argument("[file]", "the audit log (default: from --audit-log or --state-dir)")
    .option("--audit-log <path>", "the audit log, as for serve")
    .option(
      "--expect <hash...>",
      "the last hash from an earlier check, which must still be present",
    )
    .option(
      "--public-key <key...>",
      "the audit keys from `status`, oldest first, or files that list them",
    )
    .option(
      "--current-key <key...>",
      "the newest key of each group that shares the log (default: the last public key)",
    )
    .option("--partial", "accept that older lines are missing")
    .option("--json", "print JSON")
    .addHelpText("after", "\nExample:\n  $ strongroom audit verify --state-dir /var/lib/strongroom")
    .action((file: string | undefined, options: Record<string, unknown>) => {
      const settings = settingsOf(context, options);
      const path = auditPathOf(settings["state-dir"], file ?? settings["audit-log"]);
      // A running node writes the head after its lines.
      const head = readHead(disk, path);
      const older = rotatedFiles(disk, path).filter((name) => !hasOtherCompression(name));
      const names = older.length > 0 && disk.status(path) === null ? older : [...older, path];
      const hashes = (options.expect as string[] | undefined) ?? [];
      const hasOlder = older.length > 0 || options.partial === true;
      const signatures = signatureRules(context, options);
      const result = verifyAudit(read(disk, names), { head, hashes, hasOlder, signatures });
      const lines = options.json === true ? [JSON.stringify(result, null, 2)] : render(result);
      for (const line of lines) context.out(line);
      report(result.problems.length === 0 && result.unproven.length === 0);
    });
}
