/**
 * The TLS files for one etcd. They are read again for each connection, so that a renewal takes
 * effect even on a node that is still waiting for etcd. Hazard: a certificate and its key are not
 * replaced at the same instant, so the last valid files stay in use until the new ones match.
 * @module
 */
import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { StrongroomError } from "../base/errors.ts";
import type { EtcdAccess } from "../cli/settings/etcd-access.ts";
import { parseCertificates, usedCertificates } from "../platform/net/expiry.ts";
import { GrpcConnection, type GrpcTls } from "../platform/net/grpc.ts";
import { clientOptions } from "../platform/net/trust.ts";
import { systemClock } from "../platform/process/clock.ts";
import { atMember, statusOf } from "../storage/log/etcd/client/maintenance.ts";

const checkEveryMs = 60_000;

/** @returns `known` if the files have not changed. @throws CONFIG_INVALID. */
function readTls({ name, ca, cert, key }: EtcdAccess, known: GrpcTls): GrpcTls {
  try {
    const tls = {
      ...(ca === undefined ? {} : { ca: readFileSync(ca, "utf8") }),
      ...(cert === undefined ? {} : { cert: readFileSync(cert, "utf8") }),
      ...(key === undefined ? {} : { key: readFileSync(key, "utf8") }),
    };
    if (isDeepStrictEqual(tls, known)) return known;
    for (const pem of [tls.ca, tls.cert]) if (pem !== undefined) parseCertificates(pem);
    if (tls.key === "") throw new TypeError("the key file is empty");
    clientOptions(tls);
    return tls;
  } catch (error) {
    const detail = `${name}-ca, ${name}-cert or ${name}-key: ${(error as Error).message}`;
    throw new StrongroomError("CONFIG_INVALID", detail, { cause: error });
  }
}

export class EtcdTls {
  /** The contents of the last valid files. */
  current: GrpcTls = {};
  private access: EtcdAccess;
  private failure: unknown = null;
  private checkAtMs = 0;

  /** @throws CONFIG_INVALID. */
  constructor(access: EtcdAccess) {
    this.access = access;
    this.prepare(access)();
  }

  readonly connect = (url: string): GrpcConnection => {
    this.reread();
    return new GrpcConnection(url, this.current);
  };

  /** Reads the files at new paths. The returned function applies them. @throws CONFIG_INVALID. */
  prepare(next: EtcdAccess): () => void {
    // Removing a file needs a restart, like changing the addresses.
    const { ca = this.access.ca, cert = this.access.cert, key = this.access.key } = next;
    const access = { ...this.access, ca, cert, key };
    const tls = readTls(access, this.current);
    return () => {
      this.access = access;
      this.checkAtMs = 0;
      this.use(tls);
    };
  }

  private use(tls: GrpcTls): void {
    this.current = tls;
    this.failure = null;
    if (tls.cert !== undefined) usedCertificates.noteClient(this.access.name, tls.cert);
  }

  private reread(): void {
    try {
      this.use(readTls(this.access, this.current));
    } catch (error) {
      this.failure = error;
    }
  }

  /**
   * Connects to every member once a minute, because only a handshake shows its certificate, and
   * the log's connections stay open for months.
   * @throws CONFIG_INVALID while the files are unusable.
   */
  async check(): Promise<void> {
    if (systemClock.monotonicMs() >= this.checkAtMs) {
      this.checkAtMs = systemClock.monotonicMs() + checkEveryMs;
      const endpoints = this.access.endpoints.filter((url) => url.startsWith("https:"));
      const servers = { connect: this.connect, endpoints, responseBytesMax: 1 << 16 };
      await Promise.all(endpoints.map((url) => atMember(servers, url, statusOf)));
    }
    if (this.failure !== null) this.reread();
    if (this.failure !== null) throw this.failure;
  }
}
