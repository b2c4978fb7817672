/**
 * Maps the return codes of PKCS #11 libraries to our codes. A device that is temporarily
 * unavailable must not be reported as a missing key. PKCS #11 v3.0, section 5.1.
 * @module
 */
import type { ErrorCode } from "../../../base/errors.ts";
import type { Pkcs11Answer, Pkcs11Request } from "../../../platform/crypto/pkcs11.ts";

interface Meaning {
  readonly code: ErrorCode;
  readonly name: string;
}

const meanings: Readonly<Record<number, Meaning>> = {
  32: { code: "KEK_WRONG", name: "CKR_DATA_INVALID" },
  33: { code: "KEK_WRONG", name: "CKR_DATA_LEN_RANGE" },
  64: { code: "KEK_WRONG", name: "CKR_ENCRYPTED_DATA_INVALID" },
  65: { code: "KEK_WRONG", name: "CKR_ENCRYPTED_DATA_LEN_RANGE" },
  66: { code: "KEK_WRONG", name: "CKR_AEAD_DECRYPT_FAILED" },
  2: { code: "KEK_UNAVAILABLE", name: "CKR_HOST_MEMORY" },
  49: { code: "KEK_UNAVAILABLE", name: "CKR_DEVICE_MEMORY" },
  50: { code: "KEK_UNAVAILABLE", name: "CKR_DEVICE_REMOVED" },
  80: { code: "KEK_UNAVAILABLE", name: "CKR_FUNCTION_CANCELED" },
  96: { code: "KEK_UNAVAILABLE", name: "CKR_KEY_HANDLE_INVALID" },
  176: { code: "KEK_UNAVAILABLE", name: "CKR_SESSION_CLOSED" },
  179: { code: "KEK_UNAVAILABLE", name: "CKR_SESSION_HANDLE_INVALID" },
  224: { code: "KEK_UNAVAILABLE", name: "CKR_TOKEN_NOT_PRESENT" },
  257: { code: "KEK_UNAVAILABLE", name: "CKR_USER_NOT_LOGGED_IN" },
  400: { code: "KEK_UNAVAILABLE", name: "CKR_CRYPTOKI_NOT_INITIALIZED" },
  512: { code: "KEK_UNAVAILABLE", name: "CKR_FUNCTION_REJECTED" },
  513: { code: "KEK_UNAVAILABLE", name: "CKR_TOKEN_RESOURCE_EXCEEDED" },
  84: { code: "KEK_UNSUITABLE", name: "CKR_FUNCTION_NOT_SUPPORTED" },
  98: { code: "KEK_UNSUITABLE", name: "CKR_KEY_SIZE_RANGE" },
  99: { code: "KEK_UNSUITABLE", name: "CKR_KEY_TYPE_INCONSISTENT" },
  104: { code: "KEK_UNSUITABLE", name: "CKR_KEY_FUNCTION_NOT_PERMITTED" },
  112: { code: "KEK_UNSUITABLE", name: "CKR_MECHANISM_INVALID" },
  113: { code: "KEK_UNSUITABLE", name: "CKR_MECHANISM_PARAM_INVALID" },
  160: { code: "KEK_DENIED", name: "CKR_PIN_INCORRECT" },
  161: { code: "KEK_DENIED", name: "CKR_PIN_INVALID" },
  162: { code: "KEK_DENIED", name: "CKR_PIN_LEN_RANGE" },
  163: { code: "KEK_DENIED", name: "CKR_PIN_EXPIRED" },
  164: { code: "KEK_DENIED", name: "CKR_PIN_LOCKED" },
  258: { code: "KEK_DENIED", name: "CKR_USER_PIN_NOT_INITIALIZED" },
  259: { code: "KEK_DENIED", name: "CKR_USER_TYPE_INVALID" },
};

const pinCodes: readonly number[] = [0xa0, 0xa1, 0xa2, 0xa3, 0xa4];

/** True if a retry with the same PIN could lock the token. */
export function isPinRefusal({ step, code }: Pkcs11Answer): boolean {
  return step === "login" && pinCodes.includes(code);
}

/** True for a code that some tokens use both for a wrong tag and for their own failures. */
export function isAmbiguous({ step, code }: Pkcs11Answer): boolean {
  return step === "crypt" && meanings[code] === undefined;
}

export const ownIv = "an HSM that insists on choosing the IV of AES-GCM itself is not supported";
const mechanismParamInvalid = 113;

/** The error for a failed call. */
export function answerError(
  { step, code }: Pkcs11Answer,
  operation: Pkcs11Request["operation"],
  module: string,
): { readonly code: ErrorCode; readonly detail: string } {
  switch (step) {
    case "module":
      return { code: "KEK_DRIVER_MISSING", detail: `${module} is not a PKCS #11 library` };
    case "token-absent":
      return { code: "KEK_UNAVAILABLE", detail: "no token is present" };
    case "token-other":
      return { code: "KEK_NOT_FOUND", detail: "no token with this name is present" };
    case "token-many":
      return { code: "KEK_NOT_FOUND", detail: "several tokens match: use the serial number" };
    case "key-absent":
      return { code: "KEK_NOT_FOUND", detail: "the token has no AES key with this name" };
    case "key-many":
      return { code: "KEK_NOT_FOUND", detail: "several keys match: use both object and id" };
    default: {
      const known = meanings[code];
      const name = known?.name ?? `code 0x${code.toString(16)}`;
      const wrong = known?.code === "KEK_WRONG" && (operation !== "decrypt" || step !== "crypt");
      const errorCode = known === undefined || wrong ? "KEK_UNAVAILABLE" : known.code;
      const hint = code === mechanismParamInvalid ? `; ${ownIv}` : "";
      return { code: errorCode, detail: `${step}: ${name}${hint}` };
    }
  }
}
