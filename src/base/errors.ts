/**
 * The table of all error codes. A code is never reused. A test keeps docs/errors.md equal to the
 * table. Users see an error as `[CODE] what; kept; todo`. The details of an error never contain
 * keys, key names or user data.
 * @module
 */

import { adminErrors } from "./errors/admin.ts";
import { backupErrors } from "./errors/backup.ts";
import { controlErrors } from "./errors/control.ts";
import { dataErrors } from "./errors/data.ts";
import { erasureErrors } from "./errors/erasure.ts";
import { fileErrors } from "./errors/files.ts";
import { importErrors } from "./errors/import.ts";
import { keyErrors } from "./errors/keys.ts";
import { machineErrors } from "./errors/machines.ts";
import { nodeErrors } from "./errors/node.ts";
import { peerErrors } from "./errors/peers.ts";
import { platformErrors } from "./errors/platform.ts";
import { queueErrors } from "./errors/queues.ts";
import { redisReplicaErrors } from "./errors/redis-replicas.ts";
import { restoreErrors } from "./errors/restore.ts";
import { searchErrors } from "./errors/search.ts";
import { toolErrors } from "./errors/tools.ts";

/** Maps each code to its meaning, what is safe, what to do, and whether a retry can help. */
export const errorTable = {
  ...keyErrors,
  ...fileErrors,
  ...controlErrors,
  ...nodeErrors,
  ...peerErrors,
  ...machineErrors,
  ...platformErrors,
  ...toolErrors,
  ...adminErrors,
  ...dataErrors,
  ...backupErrors,
  ...importErrors,
  ...erasureErrors,
  ...queueErrors,
  ...redisReplicaErrors,
  ...restoreErrors,
  ...searchErrors,
} as const;

export type ErrorCode = keyof typeof errorTable;

/**
 * What a caller needs to know about an error besides its code, so that it never has to read the
 * message. The facts also reach a caller on another node.
 */
export interface ErrorFacts {
  /** The node at which the error occurred, if the detail names it. */
  readonly nodeId?: string;
  /** Why a connection could not be opened, such as `ECONNREFUSED`. */
  readonly systemCode?: string;
  /** The timeline, or the name of the object, that an error about the backup concerns. */
  readonly timeline?: string;
  readonly object?: string;
  /** DESTINATION_REFUSED: the service's clock differs too much from this machine's. */
  readonly rejectsClock?: boolean;
  /** ADMIN_OUTCOME_UNKNOWN: only the wait has timed out, and the change is still running. */
  readonly isRunning?: boolean;
  /** CLUSTER_DOCUMENT_REFUSED: the document's peer key has been replaced. */
  readonly isOutdated?: boolean;
  /** KEK_WRONG: a configured KEK wraps other keys, so the keyring file may be corrupted. */
  readonly suggestsCorruption?: boolean;
  /** RECOVERY_SALVAGE_FAILED: the member of etcd had not received the log yet. */
  readonly isLearner?: boolean;
}

/** Thrown for all failures that are not bugs. Branch on `code`, and if necessary on `facts`. */
export class StrongroomError extends Error {
  override readonly name = "StrongroomError";
  readonly code: ErrorCode;
  /** The message without the code: the detail that was given, or else the code's meaning. */
  readonly detail: string;
  readonly facts: ErrorFacts;
  readonly #todo: string | undefined;

  /** @param options - Its `todo` replaces the table's advice, within this process. */
  constructor(
    code: ErrorCode,
    detail = "",
    options?: ErrorOptions & { readonly todo?: string; readonly facts?: ErrorFacts },
  ) {
    const text = detail === "" ? errorTable[code].what : detail;
    super(`[${code}] ${text}`, options);
    this.code = code;
    this.detail = text;
    this.facts = options?.facts ?? {};
    this.#todo = options?.todo;
  }

  get retryable(): boolean {
    return errorTable[this.code].retryable;
  }

  /** What the user should do. */
  get todo(): string {
    return this.#todo ?? errorTable[this.code].todo;
  }

  /** The text for users: `[CODE] what is wrong (detail); what is safe; what to do`. */
  explain(): string {
    const row = errorTable[this.code];
    // An error from another node has that node's id in front of its text.
    const detail = this.detail.replace(`: ${row.what}`, "");
    const what = detail === row.what ? row.what : `${row.what} (${detail})`;
    return `[${this.code}] ${what}; ${row.kept}; ${this.todo}`;
  }
}

/** True if `error` is a StrongroomError with one of `codes`, or with any code if none is given. */
export function isStrongroomError<Code extends ErrorCode>(
  error: unknown,
  ...codes: Code[]
): error is StrongroomError & { readonly code: Code } {
  if (!(error instanceof StrongroomError)) return false;
  return codes.length === 0 || codes.includes(error.code as Code);
}

/** False for an unknown code, such as one from a later version. */
export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorTable, code);
}

/**
 * Parses an error that has arrived as text: in an error reply, or in a field of a status. The code
 * counts only at the start, because the rest of a reply may quote the request.
 * @param text - `[CODE] detail`, alone or after ERR, NOMASTERLINK or EXECABORT.
 * @returns null for any other text, and for an unknown code.
 */
export function parseError(text: string): StrongroomError | null {
  const [, code = "", detail] =
    /^(?:ERR |NOMASTERLINK |EXECABORT [^[']*)?\[(\w+)\] (.*)$/s.exec(text) ?? [];
  return isErrorCode(code) ? new StrongroomError(code, detail) : null;
}

/**
 * Decodes the text of `message` or `explain`, in which a status carries an error.
 * @returns the code, what is wrong and the table's advice; null for the same texts as `parseError`.
 */
export function parseExplanation(
  text: string,
): { readonly code: ErrorCode; readonly what: string; readonly todo: string } | null {
  const error = parseError(text);
  if (error === null) return null;
  const { what, kept, todo } = errorTable[error.code];
  const [told] = error.detail.split(`; ${kept};`);
  return { code: error.code, what: told.startsWith(what) ? told : `${what} (${told})`, todo };
}
