/**
 * Refuses the commands that a node would answer from state that it does not have yet. Client
 * libraries know the prefix LOADING as a temporary condition.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import type { KnownState } from "../../replica/api/settings-api.ts";
import { CommandError } from "../../state/keyspace/errors.ts";

const loading = (): CommandError =>
  new CommandError(`LOADING ${new StrongroomError("CLUSTER_NOT_JOINED").explain()}`);

/** @throws CommandError if the node has never caught up. */
export function requireKnown({ known }: Pick<Engine, "known">): KnownState {
  if (known === null) throw loading();
  return known;
}

/** For a command that reads keys on any node. @throws CommandError if keys may be missing. */
export function requireData({ hasCaughtUp }: Pick<Engine, "hasCaughtUp">): void {
  if (!hasCaughtUp) throw loading();
}
