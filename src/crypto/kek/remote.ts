/**
 * The common part of all remote KEKs. A `RemoteKms` implements the requests of one service; this
 * module adds time limits, retries, the classification of errors, and a check of the key before its
 * first use. Opening a KEK does not contact the service, so a node can start without it if another
 * KEK can unwrap the data keys. Some keys or services silently ignore the binding, which would let
 * a wrapped key be used in another context, so `examine` checks the type of the key, and `probeKek`
 * tests it.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { isRetryable } from "../../base/retry.ts";
import { dekBytes, type KekProvider, type Renewal, wrapBytesMax } from "./provider.ts";
import { type Attempt, Caller, type Failure, type RetryDeps } from "./retry.ts";

export type KmsOperation = "wrap" | "unwrap" | "examine" | "renew";

/** Names an operation in errors. The KEK's id follows. */
const operationNames: Readonly<Record<KmsOperation, string>> = {
  wrap: "encrypting with",
  unwrap: "decrypting with",
  examine: "reading the properties of",
  renew: "renewing the token for",
};

/** The requests of one service. Each function makes one attempt, without delay or retry. */
export interface RemoteKms {
  readonly id: string;
  readonly provider: string;
  /**
   * @returns at most 4096 bytes. All of them must be significant: a changed bit makes the wrapped
   *   key invalid.
   */
  wrap(dek: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array>;
  /** @returns the DEK in a new buffer, which this module zeroes. */
  unwrap(wrapped: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array>;
  /** Checks that the key exists, is enabled, and supports the binding. */
  examine(attempt: Attempt): Promise<void>;
  /** See `Renewal`. Absent or null if there is nothing to renew. */
  readonly renewal?: { isDue(): boolean; run(attempt: Attempt): Promise<void> } | null;
  /** Classifies an error. Not called for a StrongroomError, which is already classified. */
  judge(error: unknown, operation: KmsOperation): Failure;
  /** Makes the next request read its credentials and authorities again, if they are cached. */
  forgetCredentials?(): void;
  close(): void;
}

export class RemoteKek implements KekProvider {
  readonly id: string;
  readonly provider: string;
  readonly renewal: Renewal | null;
  readonly #kms: RemoteKms;
  readonly #caller: Caller;
  #examined = false;
  #open = true;

  constructor(kms: RemoteKms, deps: RetryDeps) {
    assert(
      /^[a-z0-9-]+:[\x21-\x7e]{1,240}$/.test(kms.id),
      "the id is not suitable for storing with wrapped keys",
    );
    this.id = kms.id;
    this.provider = kms.provider;
    this.#kms = kms;
    this.#caller = new Caller(kms.id, deps);
    const { renewal = null } = kms;
    this.renewal = renewal && {
      isDue: () => this.#open && renewal.isDue(),
      run: () => this.#call("renew", (attempt) => renewal.run(attempt)),
    };
  }

  get isUnavailable(): boolean {
    return this.#caller.isUnavailable;
  }

  async wrap(dek: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    assert(this.#open, "use of a closed KEK");
    assert(dek.length === dekBytes, "a DEK has 32 bytes");
    if (!this.#examined) await this.#call("examine", (attempt) => this.#kms.examine(attempt));
    this.#examined = true;
    try {
      const wrapped = await this.#call("wrap", (at) => this.#kms.wrap(dek, binding, at));
      if (wrapped.length === 0 || wrapped.length > wrapBytesMax)
        throw new StrongroomError("KEK_REFUSED", `a wrapped copy of ${wrapped.length} bytes`);
      return Buffer.from(wrapped);
    } catch (error) {
      // The key may have been replaced, so check it again before the next wrap.
      this.#examined = false;
      throw error;
    }
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    assert(this.#open, "use of a closed KEK");
    if (wrapped.length === 0 || wrapped.length > wrapBytesMax)
      throw new StrongroomError("KEK_WRONG", `a wrapped copy of ${wrapped.length} bytes`);
    const opened = await this.#call("unwrap", (at) => this.#kms.unwrap(wrapped, binding, at));
    try {
      if (opened.length !== dekBytes)
        throw new StrongroomError(
          "KEK_WRONG",
          `${this.id}: the unwrapped key is not 32 bytes long`,
        );
      const dek = Buffer.allocUnsafeSlow(dekBytes);
      dek.set(opened);
      return dek;
    } finally {
      opened.fill(0);
    }
  }

  close(): void {
    if (this.#open) this.#kms.close();
    this.#open = false;
  }

  async #call<T>(operation: KmsOperation, work: (attempt: Attempt) => Promise<T>): Promise<T> {
    try {
      return await this.#caller.call(work, (cause) => this.#judge(cause, operation));
    } catch (error) {
      if (isStrongroomError(error, "KEK_CREDENTIALS", "KEK_DENIED", "KEK_UNTRUSTED"))
        this.#kms.forgetCredentials?.();
      throw error;
    }
  }

  #judge(cause: unknown, operation: KmsOperation): Failure {
    const failure = this.#kms.judge(cause, operation);
    const { error } = failure;
    // The caller names the KEK itself when it gives up on a temporary failure.
    if (isRetryable(error)) return failure;
    const detail = `${operationNames[operation]} ${this.id}: ${error.detail}`;
    const options = error.cause === undefined ? {} : { cause: error.cause };
    return { ...failure, error: new StrongroomError(error.code, detail, options) };
  }
}

/** Creates a value lazily and only once. After a failure, the next call retries. */
export class Lazy<T> {
  readonly #make: () => Promise<T>;
  #made: Promise<T> | null = null;

  constructor(make: () => Promise<T>) {
    this.#make = make;
  }

  get(): Promise<T> {
    this.#made ??= this.#make().catch((error: unknown) => {
      this.#made = null;
      throw error;
    });
    return this.#made;
  }

  /** Releases the value. Calls `end` if the value was created. */
  end(end: (made: T) => void): void {
    this.#made?.then(end).catch(() => {});
    this.#made = null;
  }
}
