/**
 * Holds back a connection's output after its subscriptions have changed. Hazard: a client that has
 * received the reply to SUBSCRIBE expects to be counted at once, through any node.
 * @module
 */
import type { ClusterAccess } from "../cluster-api.ts";
import type { Session } from "../session.ts";

/** Sends the output once the other nodes have confirmed the change. */
export async function reportSubscriptions(
  cluster: ClusterAccess,
  client: { readonly session: Session; flush(): void },
): Promise<void> {
  client.session.subscriptionReport = "awaited";
  await cluster.reportSubscriptions();
  client.session.subscriptionReport = "done";
  client.flush();
}
