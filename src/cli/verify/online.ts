/**
 * Verifies a directory through the node that is using it. The node checks all data without
 * interrupting service.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { VerifyProgress } from "../../key-management/verify-node.ts";
import type { VerifyResult } from "../../node/verify/findings.ts";
import { findNode } from "../../servers/admin/find.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";

function resultOf({ records, entries, failures, findings }: VerifyProgress): VerifyResult {
  const corruption = findings.map(({ code, place }) => ({
    path: place,
    offset: -1,
    problem: `[${code}] found by the running node`,
  }));
  const unlisted = failures - findings.length;
  if (unlisted > 0)
    corruption.push({ path: ".", offset: -1, problem: `[VERIFY_DAMAGED] and ${unlisted} more` });
  return { counts: { records, "log entries": entries }, corruption };
}

/**
 * @throws VERIFY_RUNNING if the process that uses the directory does not respond; errors of the
 *   node.
 */
export async function verifyOnline(context: CliContext, settings: Settings): Promise<VerifyResult> {
  let last: VerifyProgress | null = null;
  try {
    const target = findNode(context.disk, settings["state-dir"], settings["data-dir"]);
    const { connectAdmin } = await import("../../servers/admin/client.ts");
    const client = connectAdmin(target);
    for await (const progress of client.verify({ bytesPerSecond: 0 })) last = progress;
  } catch (cause) {
    if (!isStrongroomError(cause, "ADMIN_NOT_RUNNING")) throw cause;
    throw new StrongroomError("VERIFY_RUNNING", "the process is not responding", { cause });
  }
  if (last?.phase !== "done") throw new StrongroomError("ADMIN_STREAM_BROKEN");
  return resultOf(last);
}
