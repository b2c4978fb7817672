/**
 * Determines which certificate a machine presents to etcd, and which ones it trusts, in each phase
 * of replacing etcd's certificate authority. The machines switch one at a time, and any of them may
 * stop in between. A machine therefore presents a certificate chain that also leads to the old
 * authority, for as long as another machine may trust only that one. See
 * docs/design/recovery.md#authority-rollover.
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

/** Generates a private key, and issues the TLS certificate that this machine uses for etcd. */
export function credentialsOf({ file, secret }: OpenFile, random: Random): Credentials {
  const { host } = splitAddress(file.address);
  if (file.state === "salvage") {
    // A recovery restarts etcd with `--force-new-cluster`, which keeps etcd's cluster id. Use a
    // temporary certificate authority, so that the members that were declared lost cannot connect.
    const temporary = random.secret(32, "authority");
    const issued = issueCredentials(temporary, host, random);
    temporary.fill(0);
    return issued;
  }
  // A recovered cluster's certificates contain proofs that make the replaced machines stop (see
  // `successor.ts`). Omit them while the recovery can still fail.
  const proofs = (key: Buffer) => (startsLog(file) ? [] : successionProofs({ file, secret }, key));
  const { ca, cert, key } = issueCredentials(secret, host, random, proofs);
  const { trusted = "", chain = "" } = file.rollover ?? {};
  return { ca: ca + trusted, cert: cert + chain, key };
}

/**
 * Returns this machine's configuration (its member file) after a switch to the certificate
 * authority `next`. The old authority signs the new one here, so the old secret is not needed
 * afterwards.
 */
export function withAuthority(former: OpenFile, next: NewAuthority, random: Random): MemberFile {
  const { serial, wrapped, predecessors } = next;
  const { ca, cross } = crossCertify(former.secret, next.secret, random);
  // Keep the certificates of an earlier replacement of the authority, which may be unfinished if
  // `keys lockout` was started on two machines.
  const { trusted = "", chain = "" } = former.file.rollover ?? {};
  const rollover = { trusted: trusted || ca, chain: cross + chain };
  return { ...former.file, serial, wrapped, predecessors, rollover, alignedWith: "" };
}
