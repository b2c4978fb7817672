/**
 * The requests and results of the peer calls in calls.ts.
 * @module
 */
import type { User } from "../../../state/acl/user.ts";
import type { PartsRequest } from "../../../state/search/api.ts";
import type { LoginMethod } from "../../api/client-api.ts";

/** The ways in which a client can log in as a user, and the one that it has used. */
export type Credentials = Pick<User, "enabled" | "nopass" | "passwords"> & LoginMethod;

/** A client's command. Each leader looks the user up, and applies its own rules for that user. */
export interface GroupCommand extends PartsRequest {
  /** Null for a command of the node itself. */
  readonly userName: string | null;
  /** Those of the user in the asking group. A command with a user is refused without them. */
  readonly credentials: Credentials | undefined;
  /** The largest part that the leader may send. */
  readonly bytesMax: number;
}

export interface GroupAnswer {
  /** The slots that the group owned when it computed the answer. */
  readonly slots: string;
  /** The result of `IndexCatalog.basisOf` at that time. */
  readonly basis: string;
  readonly part: Buffer;
  /** The error reply, in which case the part is empty. */
  readonly error: string | null;
}

/** Identifies a group's definitions. The higher version is newer, and the digest breaks a tie. */
export interface CatalogStamp {
  readonly version: number;
  readonly digest: string;
}

export type CatalogRows = readonly (readonly [name: string, text: string])[];
