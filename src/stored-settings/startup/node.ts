/**
 * What the rule for startup options needs from a node. `servers/redis/config/starting-node.ts`
 * implements it, because the layers above know the parameters and the leader.
 * @module
 */
import type { SharedUsers } from "../rows.ts";
import type { UserDirectory } from "../users.ts";

/** A CONFIG parameter that is stored with the data. */
export interface StoredParameter {
  readonly name: string;
  /** True if the state machine enforces it. Such a value is not in the rows of the users. */
  readonly isThreshold: boolean;
  /** True if its default differs between machines, so that it must not be stored. */
  readonly hasLocalDefault: boolean;
  readonly defaultValue: string;
  /** One spelling for equal values. @throws CONFIG_INVALID. */
  normalized(text: string): string;
  stored(): string | undefined;
}

export interface StartingNode {
  readonly users: UserDirectory;
  readonly parameters: readonly StoredParameter[];
  /** False for a single node. */
  readonly isMember: boolean;
  readonly isJoining: boolean;
  /** Writes through the leader, and then reads the leader's rows. Undefined while it leads. */
  readonly forward: SharedUsers["change"] | undefined;
  setThresholds(values: ReadonlyMap<string, string>): Promise<void>;
}
