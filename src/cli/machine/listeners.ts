/**
 * Tries the node's ports and certificates before `cluster init` or `cluster join` changes anything.
 * Hazard: the node opens them only after its data has been converted, or its machine has a vote.
 * @module
 */
import { parseBind } from "../../base/address.ts";
import { PortCertificates } from "../../platform/net/port-certificates.ts";
import { HeldPort, isOwnAddress } from "../../platform/net/port-probe.ts";
import { certificatePaths, clientPortCertificates } from "../settings/certificates.ts";
import type { Host } from "./host.ts";

const clientPorts = ["port", "tls-port", "sentinel-port"] as const;

/** @throws ADMIN_TLS_INVALID, SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. */
export async function requireListeners({ settings }: Host): Promise<void> {
  const places: [host: string, port: number][] = [
    [settings["health-bind"], settings["health-port"]],
    [settings["admin-bind"], settings["admin-port"] ?? 0],
  ];
  for (const { host, optional } of settings.bind.map(parseBind))
    if (!optional || (await isOwnAddress(host)))
      for (const name of clientPorts) places.push([host, settings[name]]);
  for (const [host, port] of places)
    if (port > 0) (await HeldPort.open(parseBind(host).host, port, "")).release();
  await clientPortCertificates(settings)?.prepareReload();
  const ofAdmin = certificatePaths(settings, "admin-tls");
  if (ofAdmin) await new PortCertificates(ofAdmin, { code: "ADMIN_TLS_INVALID" }).prepareReload();
}
