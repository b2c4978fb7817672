/**
 * One row of the error table.
 * @module
 */

export interface ErrorRow {
  /** True if the same request may succeed later without intervention. */
  readonly retryable: boolean;
  /** What is wrong, in one clause. */
  readonly what: string;
  /** What is safe, in one clause. */
  readonly kept: string;
  /** What to do, in one sentence without a full stop. */
  readonly todo: string;
}
