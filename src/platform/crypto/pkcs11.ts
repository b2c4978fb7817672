/**
 * Calls a PKCS #11 token through the native addon, which documents how the calls are made. This
 * module packs the request: twelve fields in the order of `fields`, each a length u32
 * (little-endian) and its bytes.
 * @module
 */
import { loadNative } from "../native/native.ts";

/** Selects a token and a key. Omitted fields are not compared. */
export interface Pkcs11Place {
  /** Absolute path of the library. */
  readonly module: string;
  readonly token?: string;
  readonly manufacturer?: string;
  readonly serial?: string;
  readonly model?: string;
  /** A decimal number. */
  readonly slot?: string;
  readonly label?: string;
  readonly id?: Uint8Array;
}

export interface Pkcs11Request {
  readonly operation: keyof typeof operations;
  readonly place: Pkcs11Place;
  /** Empty if no login is needed. The caller zeroes this buffer. */
  readonly pin: Uint8Array;
  /** The 12-byte IV. Some tokens generate their own IV when they encrypt. */
  readonly iv?: Uint8Array;
  readonly aad?: Uint8Array;
  readonly input?: Uint8Array;
}

const operations = { examine: 0, encrypt: 1, decrypt: 2 } as const;

/** The step at which a call ended, as numbered by the addon. */
const pkcs11Steps = [
  "done",
  "module",
  "initialize",
  "token",
  "token-absent",
  "token-other",
  "token-many",
  "session",
  "login",
  "key",
  "key-absent",
  "key-many",
  "mechanism",
  "crypt",
] as const;

export interface Pkcs11Answer {
  readonly step: (typeof pkcs11Steps)[number];
  /** The library's return value (CKR_…), or 0 if the step alone describes the result. */
  readonly code: number;
  /**
   * For `examine`: may encrypt u8, may decrypt u8, key size in bytes u8. For the other operations:
   * the IV that was used, then the result. Empty unless the step is `done`.
   */
  readonly output: Buffer;
}

/** Never throws for a token error. The promise stays pending if the token hangs. */
export type Pkcs11Driver = (request: Pkcs11Request) => Promise<Pkcs11Answer>;

function pack({ place, pin, iv, aad, input }: Pkcs11Request): Buffer {
  const { module, token, manufacturer, serial, model, slot, label, id } = place;
  const fields = [module, token, manufacturer, serial, model, slot, pin, label, id, iv, aad, input];
  const bytes = fields.map((field) => Buffer.from(field ?? ""));
  const packed = Buffer.allocUnsafeSlow(bytes.reduce((sum, { length }) => sum + 4 + length, 0));
  let at = 0;
  for (const field of bytes) {
    at = packed.writeUInt32LE(field.length, at);
    field.copy(packed, at);
    at += field.length;
    field.fill(0);
  }
  return packed;
}

/** The driver, or null if the addon is not loaded. */
export function loadPkcs11(): Pkcs11Driver | null {
  const addon = loadNative();
  if (addon === null) return null;
  return (request) =>
    new Promise((resolve) => {
      const packed = pack(request);
      try {
        addon.pkcs11(operations[request.operation], packed, (step, code, output) =>
          resolve({ step: pkcs11Steps[step], code, output }),
        );
      } finally {
        packed.fill(0);
      }
    });
}
