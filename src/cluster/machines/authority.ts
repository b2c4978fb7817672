/**
 * What a machine presents to etcd and what it trusts, in each phase of the replacement of the
 * certificate authority. Hazard: the machines change one at a time, and any of them may stop in
 * between. A machine therefore presents a chain that also leads to its former authority, for as
 * long as another one may trust only that. See docs/decisions/0470-authority-rollover.md.
 * @module
 */
import { splitAddress } from "../../base/address.ts";
import type { Random } from "../../base/ports.ts";
import { type Credentials, crossCertify, issueCredentials } from "../../platform/crypto/x509.ts";
import { type MemberFile, type NewAuthority, startsLog } from "../../replica/api/machine-api.ts";
import { successionProofs } from "./successor.ts";

interface OpenFile {
  readonly file: MemberFile;
  readonly secret: Buffer;
}

/** Issues a certificate for a new key. */
export function credentialsOf({ file, secret }: OpenFile, random: Random): Credentials {
  const { host } = splitAddress(file.address);
  if (file.state === "salvage") {
    // A forced etcd keeps its cluster id, so only another authority keeps the lost members out.
    const temporary = random.secret(32, "authority");
    const issued = issueCredentials(temporary, host, random);
    temporary.fill(0);
    return issued;
  }
  // A recovery that can still fail must not stop the other machines.
  const proofs = (key: Buffer) => (startsLog(file) ? [] : successionProofs({ file, secret }, key));
  const { ca, cert, key } = issueCredentials(secret, host, random, proofs);
  const { trusted = "", chain = "" } = file.rollover ?? {};
  return { ca: ca + trusted, cert: cert + chain, key };
}

/** The member file of a machine that has adopted `next`. It no longer needs the former secret. */
export function withAuthority(former: OpenFile, next: NewAuthority, random: Random): MemberFile {
  const { serial, wrapped, predecessors } = next;
  const { ca, cross } = crossCertify(former.secret, next.secret, random);
  // Two lockouts may have begun on different machines.
  const { trusted = "", chain = "" } = former.file.rollover ?? {};
  const rollover = { trusted: trusted || ca, chain: cross + chain };
  return { ...former.file, serial, wrapped, predecessors, rollover, alignedWith: "" };
}
