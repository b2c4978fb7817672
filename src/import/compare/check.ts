/**
 * A read command for the target, with a test of its reply.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import type { Value } from "../../resp/values.ts";

export interface Check {
  /** The aspect of the key that differs if the check fails. */
  readonly part: string;
  readonly words: readonly Word[];
  /** True for state that a master does not always send to its replicas. */
  readonly isUnreplicated?: boolean;
  /** Never called with an error reply. */
  accepts(reply: Value): boolean;
}

export type Ask = (check: Check) => Promise<void> | null;
