/**
 * Publishers and subscribers on every node of a group, with TLS and an ACL user. Faults may refuse
 * their commands and close their connections, but no open connection may miss a message.
 * @module
 */
import { MessageCheck } from "../../src/servers/redis/testing/message-check.ts";
import { connect, type Identity, send, type Target } from "../intruders/ports.ts";
import { connectTo } from "./cluster.ts";

const user = "messenger";
const secret = "the-password-of-the-messenger";

/** @param marker - The channel and the keys begin with it. */
export async function checkMessages(targets: readonly Target[], tls: Identity, marker: string) {
  const admin = await connectTo(targets[0].host);
  const rules = `on >${secret} ~${marker}* &${marker}* +@all -@dangerous`;
  await admin.call("ACL", "SETUSER", user, ...rules.split(" "));
  admin.close();
  return new MessageCheck({
    channel: `${marker}:news:${Math.round(performance.now())}`,
    nodeCount: targets.length,
    async connect(node) {
      const client = await connect(targets[node], tls);
      const [reply] = await send(client, `AUTH ${user} ${secret}`);
      if (reply === "OK") return client;
      client?.close();
      return null;
    },
    disturbed: () => {},
    pauseMs: () => 40,
  });
}
