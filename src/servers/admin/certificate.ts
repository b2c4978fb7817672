/**
 * Combines the statements of all groups into an erasure certificate.
 * @module
 */
import { create } from "@bufbuild/protobuf";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import {
  certificateOf,
  certificateText,
  type SignedStatement,
} from "../../key-management/erasure/certificate.ts";
import {
  AdminService,
  type GetErasureStatementResponse,
} from "../../proto/strongroom/admin/v1/admin_pb.ts";
import type { AdminBackend } from "./backend.ts";
import { groupNumbers } from "./cluster.ts";
import type { OtherGroups } from "./groups.ts";

/** @throws ERASE_UNKNOWN, ERASE_NOT_CERTIFIED. */
export async function gatherCertificate(
  backend: AdminBackend,
  others: OtherGroups,
  id: string,
): Promise<string> {
  const isErasure = /^[0-9a-f]{32}$/.test(id);
  const method = AdminService.method.getErasureStatement;
  const ask = async (group: number): Promise<string> => {
    const answer = await others.call(group, method, create(method.input, { id }));
    return (answer as GetErasureStatementResponse).statement;
  };
  const groups = groupNumbers(backend).filter((one) => one !== backend.cluster?.groups?.own);
  const answers = [backend.erasure.statement(id), ...groups.map(ask)].map((answer) =>
    answer.then(
      (text): SignedStatement[] => [JSON.parse(text)],
      (error) => {
        // A group that was added after an erasure is not part of it.
        if (isErasure && isStrongroomError(error, "ERASE_UNKNOWN")) return [];
        throw error;
      },
    ),
  );
  const statements = (await Promise.all(answers)).flat();
  if (statements.length === 0) throw new StrongroomError("ERASE_UNKNOWN");
  const certificate = certificateOf(statements);
  if (isErasure && !certificate.erasures.includes(id))
    throw new StrongroomError(
      "ERASE_UNKNOWN",
      "a group that took part in the erasure has no certificate for it",
    );
  return certificateText(certificate);
}
