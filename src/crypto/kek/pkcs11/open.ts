// Permanent format of a DEK wrapped by a key in a token, 61 bytes:
//
//   offset  size  field
//        0     1  form        1: CKM_AES_GCM
//        1    12  iv          as the token used it
//       13    32  ciphertext  the DEK
//       45    16  tag         the binding is the associated data
/**
 * A KEK in a PKCS #11 token: an HSM, or SoftHSM. The key never leaves the token, which wraps and
 * unwraps DEKs with AES-GCM and the binding as associated data. Repeated attempts with a wrong PIN
 * lock the token for all users, so a rejected PIN is not used again. The number of concurrent
 * calls is limited, so that a hung library cannot block an unbounded number of threads. See PKCS
 * #11 v2.40, section 2.12.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Pkcs11Answer, Pkcs11Driver, Pkcs11Request } from "../../../platform/crypto/pkcs11.ts";
import { takeFromEnvironment } from "../../../platform/process/variables.ts";
import type { KekDeps } from "../deps.ts";
import { unknownFailure } from "../failures.ts";
import { dekBytes, type KekProvider } from "../provider.ts";
import { noteRejection, wasRejected } from "../rejections.ts";
import { RemoteKek, type RemoteKms } from "../remote.ts";
import type { Failure } from "../retry.ts";
import { readSecretText, takeSecret, UnsetCredentials } from "../secrets.ts";
import { answerError, isAmbiguous, isPinRefusal, ownIv } from "./codes.ts";
import { type Pkcs11Name, parsePkcs11Uri } from "./uri.ts";

const form = 1;
const ivBytes = 12;
const tagBytes = 16;
const wrapBytes = 1 + ivBytes + dekBytes + tagBytes;
const callsMax = 4;
/** A failure that has passed before the self-test must not look like an invalid wrapped key. */
const ambiguousTries = 2;
const pinVariable = "STRONGROOM_PKCS11_PIN";

/** @throws KEK_SPEC_INVALID. */
export function openPkcs11(rest: string, _scheme: string, deps: KekDeps): KekProvider {
  return new RemoteKek(new Pkcs11Kms(parsePkcs11Uri(rest), deps), deps);
}

class Pkcs11Kms implements RemoteKms {
  readonly id: string;
  readonly provider = "pkcs11";
  readonly #name: Pkcs11Name;
  readonly #deps: KekDeps;
  #calls = 0;
  /** Identifies the token, whose keys share one PIN. */
  readonly #account: string;

  constructor(name: Pkcs11Name, deps: KekDeps) {
    this.id = name.id;
    this.#name = name;
    this.#deps = deps;
    this.#account = JSON.stringify({ ...name.place, label: undefined, id: undefined });
    // The PIN leaves the environment at once, unless `#pin` must refuse it beside a PIN file.
    if (deps.environment[`${pinVariable}_FILE`] === undefined)
      takeFromEnvironment(deps.environment, [pinVariable]);
  }

  async examine(): Promise<void> {
    const [encrypts, decrypts, keyBytes] = await this.#call({ operation: "examine" });
    if (encrypts !== 1 || decrypts !== 1)
      throw new StrongroomError(
        "KEK_UNSUITABLE",
        "the token does not permit AES-GCM encryption and decryption with this key",
      );
    if (keyBytes !== 32)
      throw new StrongroomError("KEK_UNSUITABLE", `it has ${keyBytes} bytes, not 32`);
  }

  async wrap(dek: Uint8Array, binding: Uint8Array): Promise<Uint8Array> {
    const iv = this.#deps.random.public(ivBytes, dek, binding);
    const sealed = await this.#call({ operation: "encrypt", iv, aad: binding, input: dek });
    if (sealed.length !== wrapBytes - 1)
      throw new StrongroomError(
        "KEK_UNSUITABLE",
        `the token's output has another length; ${ownIv}`,
      );
    return Buffer.concat([Buffer.of(form), sealed]);
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array): Promise<Uint8Array> {
    if (wrapped.length !== wrapBytes || wrapped[0] !== form)
      throw new StrongroomError("KEK_WRONG", "the key was not wrapped by a key in a token");
    const iv = wrapped.subarray(1, 1 + ivBytes);
    const input = wrapped.subarray(1 + ivBytes);
    for (let tries = 1; ; tries++) {
      try {
        const opened = await this.#call({ operation: "decrypt", iv, aad: binding, input });
        const dek = Buffer.from(opened.subarray(ivBytes));
        opened.fill(0);
        return dek;
      } catch (error) {
        if (!(error instanceof AmbiguousFailure)) throw error;
        await this.#roundTrip();
        if (tries === ambiguousTries)
          throw new StrongroomError("KEK_WRONG", `${this.id} cannot unwrap the key`);
      }
    }
  }

  judge(error: unknown): Failure {
    return unknownFailure(error);
  }

  /** Each call closes its own session. */
  close(): void {}

  /**
   * Some tokens use the same code for a wrong authentication tag and for other failures. If the key
   * works with other data, the wrapped key is invalid.
   * @throws the self-test's error if the key does not work.
   */
  async #roundTrip(): Promise<void> {
    const binding = Buffer.alloc(1);
    const iv = this.#deps.random.public(ivBytes);
    const sample = Buffer.alloc(dekBytes);
    const sealed = await this.#call({ operation: "encrypt", iv, aad: binding, input: sample });
    const used = sealed.subarray(0, ivBytes);
    const input = sealed.subarray(ivBytes);
    await this.#call({ operation: "decrypt", iv: used, aad: binding, input });
  }

  async #call(request: Omit<Pkcs11Request, "place" | "pin">): Promise<Buffer> {
    const driver = this.#driver();
    const pin = await this.#pin();
    const bytes = Buffer.from(pin, "utf8");
    if (this.#calls >= callsMax)
      throw new StrongroomError(
        "KEK_UNAVAILABLE",
        `${this.#calls} calls are still waiting for a response`,
      );
    this.#calls++;
    let answer: Pkcs11Answer;
    try {
      const asked = driver({ ...request, place: this.#name.place, pin: bytes });
      bytes.fill(0);
      answer = await asked;
    } finally {
      this.#calls--;
    }
    if (answer.step === "done") return answer.output;
    if (isPinRefusal(answer)) noteRejection(this.#account, pin);
    const { code, detail } = answerError(answer, request.operation, this.#name.place.module);
    if (request.operation === "decrypt" && isAmbiguous(answer))
      throw new AmbiguousFailure(code, detail);
    throw new StrongroomError(code, detail);
  }

  #driver(): Pkcs11Driver {
    const driver = this.#deps.pkcs11();
    if (driver !== null) return driver;
    const how = "install GCC 14 or newer, then run `npm run build`, or install the package again";
    throw new StrongroomError("KEK_DRIVER_MISSING", `the native addon is needed: ${how}`);
  }

  async #pin(): Promise<string> {
    const { pinFile } = this.#name;
    const pin =
      pinFile === null
        ? await takeSecret(this.#deps, pinVariable)
        : await readSecretText(this.#deps.volumes, pinFile);
    if (pin === null) throw new UnsetCredentials(`neither pin-source= nor ${pinVariable} is set`);
    if (wasRejected(this.#account, pin))
      throw new StrongroomError(
        "KEK_DENIED",
        "the token rejected this PIN; it is not tried again until its file changes or the " +
          "process receives SIGHUP",
      );
    return pin;
  }
}

/** A decryption failure that may have been caused by either the wrapped key or the token. */
class AmbiguousFailure extends StrongroomError {}
