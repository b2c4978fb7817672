/**
 * Finds the ACL user for a request. A known access key requires a valid signature. While the
 * "default" user needs no password, any other request runs as that user. Hazard: any web page can
 * make a browser post a form to a port on this machine, so browsers always need an access key.
 * @module
 */
import { isLoopback } from "../../../base/address.ts";
import type { User } from "../../../state/acl/user.ts";
import type { UserDirectory } from "../../../stored-settings/users.ts";
import type { Caller } from "../call.ts";
import { SqsError } from "../errors.ts";
import type { SqsRequest } from "../protocol/http.ts";
import { type Claim, claimOf, type Signatures } from "../protocol/signature.ts";

const advice =
  "Create one with `strongroom access-keys create USER`. Even without a password, the node " +
  "requires one from browsers, and from other machines unless --protected-mode is off.";

function isFromBrowser({ method, headers }: SqsRequest): boolean {
  if (headers.origin !== undefined || headers["sec-fetch-site"] !== undefined) return true;
  // A GET has neither header if the page has pointed its own host name at this machine.
  const isLocal = isLoopback((headers.host ?? "").replace(/:\d+$/, ""));
  return method !== "POST" && !isLocal;
}

/** The error for a request without a usable access key. */
export function unauthenticatedError(claim: Claim | null): SqsError {
  const [code, text] =
    claim === null
      ? (["MissingAuthenticationToken", "The request is not signed with an access key."] as const)
      : ([
          "InvalidClientTokenId",
          "The access key does not exist, or its user is disabled.",
        ] as const);
  return new SqsError(code, `${text} ${advice}`);
}

/** @throws SqsError. */
export function authenticate(
  request: SqsRequest,
  users: UserDirectory,
  signatures: Signatures,
  nowMs: number,
): Caller {
  const claim = claimOf(request);
  const key = claim === null ? null : users.accessKeys.get(claim.keyId);
  if (claim !== null && key !== null) {
    signatures.check(request, claim, key.secret, nowMs);
    const user = (): User => {
      const found = users.accessKeys.get(key.id) === null ? undefined : users.get(key.user);
      if (found?.enabled !== true || users.isLocked) throw unauthenticatedError(claim);
      return found;
    };
    return { keyId: key.id, user };
  }
  const user = (): User => {
    if (request.isOpen && users.isOpen && !isFromBrowser(request)) return users.default;
    throw unauthenticatedError(claim);
  };
  return { user };
}
