/**
 * Keeps the run file up to date, through which commands find this node's ports and certificates.
 * @module
 */
import { resolve } from "node:path";
import { isLoopback, parseBind } from "../../base/address.ts";
import type { Disk } from "../../base/ports.ts";
import { stateFolderOf, whereStateUsable } from "../../node/state-directory.ts";
import { type ClientPort, writeRunFile } from "../../servers/admin/run-file.ts";
import type { Settings } from "../../setup/resolve.ts";
import { type Logger, loggableFields } from "./logger.ts";

const loopbackOf: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** Prefers a port that needs no client certificate, and an address that is sure to be bound. */
function clientPortOf(settings: Settings, certificate: string | undefined): ClientPort {
  const binds = settings.bind.map(parseBind);
  const required = binds.filter(({ optional }) => !optional);
  const hosts = (required.length > 0 ? required : binds).map(
    ({ host }) => loopbackOf[host] ?? host,
  );
  const host = hosts.find(isLoopback) ?? hosts[0];
  const { port, unixsocket } = settings;
  const tls = certificate === undefined ? undefined : { port: settings["tls-port"], certificate };
  if (port > 0) return { host, port, tls };
  if (unixsocket !== undefined) return { host, port, path: resolve(unixsocket), tls };
  return { host, port: settings["tls-port"], certificate, tls };
}

export class RunFileWriter {
  private readonly disk: Disk;
  private readonly settings: Settings;
  private readonly logger: Logger;
  private readonly url: string;
  private adminCertificate: string | undefined;
  private clientCertificate: string | undefined;
  private isListening = false;

  /** @param url - That of the admin port. */
  constructor(disk: Disk, settings: Settings, logger: Logger, url: string) {
    this.disk = disk;
    this.settings = settings;
    this.logger = logger;
    this.url = url;
  }

  /** @throws STATE_DIR_UNUSABLE. */
  noteAdminPort(certificate: string | undefined): void {
    this.write(certificate);
    this.adminCertificate = certificate;
  }

  noteCertificate(pem: string): void {
    this.clientCertificate = pem;
    if (this.isListening) this.noteListening();
  }

  /** A failure is only logged, because other clients do not need the file. */
  noteListening(): void {
    this.isListening = true;
    try {
      this.write(this.adminCertificate);
    } catch (error) {
      const message = "the state directory cannot be written, so `strongroom cli` needs a URL";
      this.logger.warn(loggableFields(error), message);
    }
  }

  private write(certificate: string | undefined): void {
    const { disk, settings, url } = this;
    const { "state-dir": stateDir, "data-dir": dataDir } = settings;
    const clients = this.isListening ? clientPortOf(settings, this.clientCertificate) : undefined;
    const run = { pid: process.pid, url, certificate, clients };
    const folder = stateFolderOf(stateDir, dataDir);
    whereStateUsable(stateDir, () => writeRunFile(disk, folder, dataDir, run));
  }
}
