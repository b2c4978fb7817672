/**
 * Encodes DEKs that are wrapped by Azure keys, and the message that an RSA key signs. Each wrapped
 * key contains the version of the key, so that it can still be unwrapped after a rotation. RSA-OAEP
 * does not authenticate: anyone with the public key could wrap their own DEK. Therefore each
 * RSA-wrapped key is signed, together with its binding, version and protocol. See
 * docs/formats/kek-services.md.
 * @module
 */
import { createHash } from "node:crypto";
import { assert } from "../../../base/assert.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { labels } from "../../../base/labels.ts";

const aesForm = 1;
const rsaForm = 2;
const versionBytes = 16;
const headBytes = 1 + versionBytes;
const ivBytes = 12;
const dekBytes = 32;
const tagBytes = 16;
/** RSA with 2048 bits. Azure supports up to 4096. */
export const modulusBytesMin = 256;
const modulusBytesMax = 512;

export interface AesWrap {
  readonly kind: "aes";
  /** 32 hex digits, from the service. */
  readonly version: string;
  readonly iv: Uint8Array;
  readonly ciphertext: Uint8Array;
  readonly tag: Uint8Array;
}

export interface RsaWrap {
  readonly kind: "rsa";
  readonly version: string;
  /** RSA-OAEP with SHA-256 of the DEK; as long as the modulus. */
  readonly ciphertext: Uint8Array;
  /** PS256, as long as the modulus. */
  readonly signature: Uint8Array;
}

/** @throws KEK_REFUSED if the response of the service has an unexpected size. */
export function encodeWrap(wrap: AesWrap | RsaWrap): Buffer {
  if (!/^[0-9a-f]{32}$/.test(wrap.version)) refuse("a key version");
  const version = Buffer.from(wrap.version, "hex");
  if (wrap.kind === "aes") {
    const { iv, ciphertext, tag } = wrap;
    if (iv.length !== ivBytes || ciphertext.length !== dekBytes || tag.length !== tagBytes)
      refuse("IV, ciphertext or tag");
    return Buffer.concat([Buffer.of(aesForm), version, iv, ciphertext, tag]);
  }
  const { ciphertext, signature } = wrap;
  if (!isModulus(ciphertext.length) || signature.length !== ciphertext.length)
    refuse("ciphertext or signature");
  return Buffer.concat([Buffer.of(rsaForm), version, ciphertext, signature]);
}

function refuse(what: string): never {
  throw new StrongroomError("KEK_REFUSED", `${what} has an unexpected size`);
}

function isModulus(length: number): boolean {
  return length >= modulusBytesMin && length <= modulusBytesMax;
}

/** @throws KEK_WRONG. */
export function decodeWrap(bytes: Uint8Array): AesWrap | RsaWrap {
  const wrap = Buffer.from(bytes);
  const form = wrap[0];
  const version = wrap.toString("hex", 1, headBytes);
  const body = wrap.subarray(headBytes);
  if (form === aesForm && body.length === ivBytes + dekBytes + tagBytes)
    return {
      kind: "aes",
      version,
      iv: body.subarray(0, ivBytes),
      ciphertext: body.subarray(ivBytes, ivBytes + dekBytes),
      tag: body.subarray(-tagBytes),
    };
  const modulus = body.length / 2;
  if (form === rsaForm && Number.isInteger(modulus) && isModulus(modulus))
    return {
      kind: "rsa",
      version,
      ciphertext: body.subarray(0, modulus),
      signature: body.subarray(modulus),
    };
  throw new StrongroomError("KEK_WRONG", "the key was not wrapped by a key in Azure");
}

/** SHA-256 of `domain | form u8 | version 16 | binding bytes u8 | binding | ciphertext`. */
export function signedDigest(
  version: string,
  binding: Uint8Array,
  ciphertext: Uint8Array,
): Uint8Array {
  assert(binding.length <= 255, "the binding is too long for its length field");
  return createHash("sha256")
    .update(labels.azureWrap)
    .update(Buffer.of(rsaForm))
    .update(Buffer.from(version, "hex"))
    .update(Buffer.of(binding.length))
    .update(binding)
    .update(ciphertext)
    .digest();
}
