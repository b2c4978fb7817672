/**
 * Ends the waits of clients that are gone: of an earlier process of this node, of an earlier
 * leader, or from before a halt. Hazard: the next push would give its element to a client that
 * nobody can answer.
 * @module
 */
import type { StateMachine } from "../state/machine/machine.ts";
import type { GroupEngine } from "./engine.ts";
import type { NodeContext } from "./node-context.ts";

/** The parts of a group that this needs. */
interface Parts {
  readonly machine: StateMachine;
  readonly node: NodeContext;
  readonly engine: GroupEngine;
}

/** Must be proposed before any write of a client. @throws StrongroomError if it was refused. */
export async function endOldWaits({ machine, node, engine }: Parts): Promise<void> {
  const old = machine.waiting.queue.all();
  if (old.length > 0) await engine.blocked.endOld(node.identity.fullNodeId, old);
}
