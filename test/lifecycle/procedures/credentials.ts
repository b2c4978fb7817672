/**
 * Renews certificates, as certificates.md and etcd.md in docs/operations describe.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:tls";
import { requireAlarm } from "../checks.ts";
import { clientPort } from "../cluster.ts";
import type { Operator } from "../operator.ts";

/**
 * Lets one certificate approach its expiry, and then replaces all of them without a restart. etcd
 * refuses the old client certificates from then on.
 */
export async function renewCertificates(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const { authority, etcd } = cluster;
  const serials = new Set([etcd.authority.serialOf("client")]);
  const node = await operator.pick();
  if (!cluster.hasOwnEtcd && choices.once(2)) etcd.authority.issue("client", { days: 20 });
  else authority.issue(node.name, { host: node.host, days: 20 });
  serials.add(etcd.authority.serialOf("client"));
  await cluster.reload();
  await requireAlarm(cluster, await operator.pick(), /certificate-expiry/);
  etcd.issueCertificates();
  for (const { name, host } of cluster.nodes) authority.issue(name, { host });
  await operator.mayCrash(node);
  await cluster.start([node]);
  await cluster.reload();
  etcd.authority.revoke([...serials]);
  for (const { name, host } of cluster.running) {
    const socket = connect({ host, port: clientPort, ca: authority.read("ca.pem") });
    await once(socket, "secureConnect");
    const serial = socket.getPeerX509Certificate()?.serialNumber;
    socket.destroy();
    assert.equal(serial, authority.serialOf(name), `${name} still presents its old certificate`);
  }
}
