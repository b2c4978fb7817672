/**
 * Lets a machine find out that a recovery has declared it lost. Hazard: if the lost majority
 * returns, it forms its own quorum and accepts writes. The certificates of a recovered cluster
 * therefore carry a proof for each authority that it has replaced, which needs neither a quorum nor
 * a current peer key. Machines ask only the peers that they know, so a recovered test copy cannot
 * stop its original, and silence never prevents a start. The same proofs stop a removed machine
 * that returns after a lockout. See docs/formats/member-file.md.
 * @module
 */
import { createHmac, type X509Certificate } from "node:crypto";
import { labels } from "../../base/labels.ts";
import { certificateAt } from "../../platform/net/port-probe.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { portsOf } from "./addresses.ts";

const predecessorsMax = 16;

interface Authority {
  readonly file: Pick<MemberFile, "predecessors" | "rollover">;
  readonly secret: Buffer;
}

const derive = (secret: Buffer, use: string): Buffer =>
  createHmac("sha256", secret).update(`${labels.succession}${use}`).digest();

/** Encrypts or decrypts a key in place. An authority's list is written only once. */
function mask(key: Buffer, secret: Buffer, position: number): Buffer {
  const pad = derive(secret, `predecessor/${position}`);
  for (let at = 0; at < key.length; at++) key[at] ^= pad[at];
  pad.fill(0);
  return key;
}

const keysOf = ({ file: { predecessors = [] }, secret }: Authority): Buffer[] =>
  predecessors.map((text, n) => mask(Buffer.from(text, "base64"), secret, n));

/** Zeroes the key. The proof is useless in a certificate for any other public key. */
function proofOf(key: Buffer, publicKey: Buffer): string {
  const tag = createHmac("sha256", key).update(publicKey).digest("hex");
  key.fill(0);
  return `urn:succeeds:${tag}`;
}

/** `MemberFile.predecessors` for the authority with this secret, which replaces the former one. */
export function predecessorsAfter(former: Authority, secret: Buffer): string[] {
  const keys = [derive(former.secret, "succession"), ...keysOf(former)];
  return keys.map((key, n) => mask(key, secret, n).toString("base64")).slice(0, predecessorsMax);
}

/**
 * The URIs for a machine's certificate. During a rollover, members still have the last authority.
 * @param publicKey - Its SubjectPublicKeyInfo.
 */
export const successionProofs = (authority: Authority, publicKey: Buffer): string[] =>
  keysOf(authority)
    .map((key) => proofOf(key, publicKey))
    .slice(authority.file.rollover ? 1 : 0);

/** True if the owner of the certificate has replaced an authority that this machine trusts. */
export function supersedes({ publicKey, subjectAltName }: X509Certificate, own: Authority) {
  const encoded = publicKey.export({ type: "spki", format: "der" });
  // The survivor of a recovery may not have received the new authority.
  return [derive(own.secret, "succession"), ...keysOf(own)]
    .map((key) => proofOf(key, encoded))
    .slice(0, own.file.rollover?.trusted ? 2 : 1)
    .some((proof) => subjectAltName?.includes(proof));
}

/** True if the etcd member of the machine at this address responds with such a certificate. */
export async function isSuccessorAt(address: string, own: Authority): Promise<boolean> {
  const [, , ofMembers] = portsOf(address);
  const certificate = await certificateAt(ofMembers);
  return certificate !== null && supersedes(certificate, own);
}
