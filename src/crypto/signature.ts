/**
 * Ed25519 signatures (RFC 8032), for statements that must be verifiable without a KEK. Public keys
 * and signatures are lower-case hex digits.
 * @module
 */
import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from "node:crypto";

/** The DER encodings of RFC 8410, sections 7 and 4, up to the 32 bytes of the key. */
const privatePrefix = Buffer.from("302e020100300506032b657004220420", "hex");
const publicPrefix = Buffer.from("302a300506032b6570032100", "hex");

export const isPublicKey = (text: string): boolean => /^[0-9a-f]{64}$/.test(text);

export class Signer {
  readonly publicKey: string;
  readonly #key: KeyObject;

  /** @param seed - 32 secret bytes. The constructor zeroes them. */
  constructor(seed: Buffer) {
    const key = Buffer.alloc(privatePrefix.length + seed.length);
    key.set(privatePrefix);
    key.set(seed, privatePrefix.length);
    this.#key = createPrivateKey({ key, format: "der", type: "pkcs8" });
    key.fill(0);
    seed.fill(0);
    const encoded = createPublicKey(this.#key).export({ format: "der", type: "spki" });
    this.publicKey = encoded.toString("hex", publicPrefix.length);
  }

  sign(message: Uint8Array): string {
    return sign(null, message, this.#key).toString("hex");
  }
}

/** Also returns false if the key or the signature is malformed. */
export function isSigned(message: Uint8Array, signature: string, publicKey: string): boolean {
  if (!isPublicKey(publicKey) || !/^[0-9a-f]{128}$/.test(signature)) return false;
  const key = Buffer.concat([publicPrefix, Buffer.from(publicKey, "hex")]);
  return verify(null, message, { key, format: "der", type: "spki" }, Buffer.from(signature, "hex"));
}
