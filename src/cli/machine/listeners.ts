/**
 * Tries the node's ports and certificates before `cluster init` or `cluster join` changes anything.
 * Hazard: the node opens them only after its data has been converted, or its machine has a vote.
 * @module
 */
import { parseBind } from "../../base/address.ts";
import { HeldPort, isOwnAddress } from "../../platform/net/port-probe.ts";
import { tlsOptions } from "../../servers/net/tls-listener.ts";
import type { Host } from "./host.ts";

const clientPorts = ["port", "tls-port", "sentinel-port"] as const;

/** @throws SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. */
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
  for (const prefix of ["tls", "admin-tls"] as const) {
    const tlsCert = settings[`${prefix}-cert`];
    const tlsKey = settings[`${prefix}-key`];
    const isUsed = prefix === "admin-tls" || settings["tls-port"] > 0;
    if (isUsed && tlsCert && tlsKey) tlsOptions({ tlsCert, tlsKey }).key.fill(0);
  }
}
