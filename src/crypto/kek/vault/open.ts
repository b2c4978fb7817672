// Permanent format of a DEK wrapped by a Transit key:
//
//   offset  size  field
//        0     1  form         1: binding as associated_data; 2: of a derived key, as context too
//        1     4  key version  u32, from 1
//        5     n  ciphertext   what follows `vault:vN:`, decoded: nonce, ciphertext, tag
//
// The base64 text is not stored, because the service accepts several encodings of the same bytes.
/**
 * A KEK in the Transit engine of HashiCorp Vault or OpenBao. The key stays in the service. DEKs are
 * sent to it over TLS and returned wrapped, with the binding as `associated_data`. Vault before
 * 1.13 ignores that field, which `probeKek` detects. Encrypting with a missing key would create it
 * if the policy permits that, so the code first checks that the key exists.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { KekDeps } from "../deps.ts";
import { connectionFailure, safeErrorText, unknownFailure } from "../failures.ts";
import type { KekProvider } from "../provider.ts";
import { type KmsOperation, RemoteKek, type RemoteKms } from "../remote.ts";
import type { Attempt, Failure } from "../retry.ts";
import {
  objectIn,
  refusalFailure,
  textIn,
  VaultClient,
  type VaultObject,
  VaultRefusal,
} from "./client.ts";
import { VaultLogin } from "./login.ts";
import { TokenRenewal } from "./renewal.ts";
import { parseVaultSpec, type VaultSpec } from "./spec.ts";

const forms = { bound: 1, derived: 2 } as const;
const headBytes = 5;
/** Key types that support associated data and have at least 256 bits. */
const keyTypes: readonly string[] = ["aes256-gcm96", "chacha20-poly1305", "xchacha20-poly1305"];
const ciphertextText = /^vault:v([1-9]\d{0,8}):([A-Za-z0-9+/]+={0,2})$/;

/** @throws KEK_SPEC_INVALID. */
export function openVault(rest: string, scheme: string, deps: KekDeps): KekProvider {
  return new RemoteKek(new TransitKms(parseVaultSpec(scheme, rest), deps), deps);
}

class TransitKms implements RemoteKms {
  readonly id: string;
  readonly provider: string;
  readonly renewal: TokenRenewal | null;
  readonly #spec: VaultSpec;
  readonly #client: VaultClient;
  readonly #login: VaultLogin;
  /** Set after the key was checked. */
  #derived = false;

  constructor(spec: VaultSpec, deps: KekDeps) {
    this.id = spec.id;
    this.provider = spec.provider;
    this.#spec = spec;
    this.#client = new VaultClient(spec, deps);
    this.#login = new VaultLogin(spec, deps, this.#client);
    this.renewal =
      spec.auth === "token" ? new TokenRenewal(this.#client, this.#login, deps.clock) : null;
  }

  async examine(attempt: Attempt): Promise<void> {
    const { mount, key, version } = this.#spec;
    const answer = await this.#ask("GET", `${mount}/keys/${key}`, null, attempt);
    const data = objectIn(answer, "data");
    const type = textIn(data, "type");
    if (!keyTypes.includes(type))
      throw new StrongroomError("KEK_UNSUITABLE", `its type is ${safeErrorText(type)}`);
    if (data.convergent_encryption === true)
      throw new StrongroomError("KEK_UNSUITABLE", "it uses convergent encryption");
    if (data.soft_deleted === true) throw new StrongroomError("KEK_DISABLED", "it is deleted");
    const latest = Number(data.latest_version);
    const least = Number(data.min_encryption_version ?? 0);
    if (version !== null && (version > latest || version < least))
      throw new StrongroomError("KEK_DISABLED", `version ${version} cannot encrypt`);
    this.#derived = data.derived === true;
  }

  async wrap(dek: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array> {
    const { mount, key, version } = this.#spec;
    const form = this.#derived ? forms.derived : forms.bound;
    const body = {
      plaintext: dek.toBase64(),
      ...bound(form, binding),
      ...(version === null ? {} : { key_version: version }),
    };
    const answer = await this.#ask("POST", `${mount}/encrypt/${key}`, body, attempt);
    const found = ciphertextText.exec(textIn(objectIn(answer, "data"), "ciphertext"));
    if (found === null)
      throw new StrongroomError("KEK_REFUSED", "the ciphertext has an unknown form");
    const used = Number(found[1]);
    if (version !== null && used !== version)
      throw new StrongroomError(
        "KEK_REFUSED",
        `the key was wrapped by version ${used} instead of ${version}`,
      );
    const ciphertext = Buffer.from(found[2], "base64");
    const wrapped = Buffer.alloc(headBytes + ciphertext.length);
    wrapped.writeUInt8(form, 0);
    wrapped.writeUInt32BE(used, 1);
    ciphertext.copy(wrapped, headBytes);
    return wrapped;
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array> {
    const { mount, key } = this.#spec;
    const bytes = Buffer.from(wrapped.buffer, wrapped.byteOffset, wrapped.length);
    const form = bytes[0];
    if (bytes.length <= headBytes || (form !== forms.bound && form !== forms.derived))
      throw new StrongroomError("KEK_WRONG", "the key was not wrapped by a Transit key");
    const version = bytes.readUInt32BE(1);
    // The service treats 0 as 1.
    if (version === 0)
      throw new StrongroomError("KEK_WRONG", "the wrapped key refers to version 0");
    const ciphertext = `vault:v${version}:${bytes.subarray(headBytes).toBase64()}`;
    const body = { ciphertext, ...bound(form, binding) };
    const answer = await this.#ask("POST", `${mount}/decrypt/${key}`, body, attempt);
    return Buffer.from(textIn(objectIn(answer, "data"), "plaintext"), "base64");
  }

  judge(error: unknown, operation: KmsOperation): Failure {
    if (!(error instanceof VaultRefusal)) return connectionFailure(error) ?? unknownFailure(error);
    const code = codeOf(error, operation);
    if (code === null) return refusalFailure(error);
    return { error: new StrongroomError(code, safeErrorText(error.words)) };
  }

  close(): void {
    this.#login.close();
  }

  /** Uses the current token, and retries once with a new one if it is rejected. */
  async #ask(
    method: "GET" | "POST",
    path: string,
    body: VaultObject | null,
    attempt: Attempt,
  ): Promise<VaultObject> {
    const token = await this.#login.token(attempt);
    try {
      return await this.#client.ask(method, path, token, body, attempt);
    } catch (error) {
      const refused = error instanceof VaultRefusal && [401, 403].includes(error.status);
      if (!refused || !(await this.#login.replace(token))) throw error;
      return await this.#client.ask(method, path, await this.#login.token(attempt), body, attempt);
    }
  }
}

/**
 * Maps the service's message to an error code; null if only the status matters. A 500 may quote the
 * errors of Vault's storage or seal, so only Transit's own phrases count.
 */
function codeOf({ status, words, isOfService }: VaultRefusal, operation: KmsOperation) {
  if (status === 404 && isOfService) return "KEK_NOT_FOUND";
  if (status !== 400 && status !== 500) return null;
  if (status === 400 && /key not found/i.test(words)) return "KEK_NOT_FOUND";
  if (/disallowed by policy|soft.?deleted/i.test(words)) return "KEK_DISABLED";
  if (
    /non-AEAD|not supported for key type|'?context'?.*(required|missing)|missing 'context'/i.test(
      words,
    )
  )
    return "KEK_UNSUITABLE";
  const isForged = status === 400 && /ciphertext|message authentication failed/i.test(words);
  return operation === "unwrap" && isForged ? "KEK_WRONG" : null;
}

function bound(form: number, binding: Uint8Array): Record<string, string> {
  const text = binding.toBase64();
  return form === forms.derived
    ? { associated_data: text, context: text }
    : { associated_data: text };
}
