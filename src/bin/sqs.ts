/**
 * Opens the SQS front end, and its ports if there are any.
 * @module
 */

import type { Audit } from "../audit/event.ts";
import type { StrongroomNode } from "../node/open.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import type { PortCertificates } from "../platform/net/port-certificates.ts";
import { memoryBytes } from "../platform/process/memory.ts";
import { nodeHost } from "../servers/net/host.ts";
import { SqsListener } from "../servers/net/sqs-listener.ts";
import { SqsService } from "../servers/sqs/service/service.ts";
import type { Settings } from "../setup/resolve.ts";

interface SqsParts {
  readonly node: StrongroomNode;
  readonly audit: Audit;
  readonly report: (error: unknown) => void;
  readonly connectionsMax: number;
  readonly certificates: PortCertificates | undefined;
  readonly isProtected: () => boolean;
}

export const hasSqsPort = (settings: Settings): boolean =>
  settings["sqs-port"] + settings["sqs-tls-port"] > 0;

/** @throws SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. */
export async function openSqs(
  settings: Settings,
  { node, audit, report, ...sockets }: SqsParts,
): Promise<{ service: SqsService; listener: SqsListener | null }> {
  const { engine, cluster } = node;
  const host = { ...nodeHost(report), memoryBytes: memoryBytes(new NodeDisk()) };
  const service = new SqsService({ engine, host, audit, cluster });
  if (!hasSqsPort(settings)) return { service, listener: null };
  const { "sqs-port": port, "sqs-tls-port": tlsPort } = settings;
  const listener = await SqsListener.open(service, {
    ...sockets,
    ...(port === 0 ? {} : { port }),
    ...(tlsPort === 0 ? {} : { tlsPort }),
    bind: settings.bind,
    origin: settings["sqs-url"]?.replace(/\/$/, ""),
    region: settings["sqs-region"],
    account: settings["sqs-account"],
  });
  return { service, listener };
}
