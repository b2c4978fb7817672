/**
 * The TLS files for one etcd. They are read again for each connection, so that a renewal takes
 * effect even on a node that is still waiting for etcd. Hazard: a certificate and its key are not
 * replaced at the same instant, so the last valid files stay in use until the new ones match. They
 * also stay in use while their volume hangs.
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { StrongroomError } from "../base/errors.ts";
import type { BlockingFiles, Volumes } from "../base/ports.ts";
import { withTimeout } from "../base/timeout.ts";
import { tlsPaths } from "../cli/machine/link.ts";
import type { EtcdAccess } from "../cli/settings/etcd-access.ts";
import { parseCertificates, usedCertificates } from "../platform/net/expiry.ts";
import { GrpcConnection, type GrpcTls } from "../platform/net/grpc.ts";
import { clientOptions } from "../platform/net/trust.ts";
import { systemClock } from "../platform/process/clock.ts";
import { keepAliveScheduler } from "../platform/process/scheduler.ts";
import { blockingFiles } from "../platform/volumes/file-calls.ts";
import { withFetchedFiles } from "../platform/volumes/prefetch.ts";
import { isStall, systemVolumes } from "../platform/volumes/volumes.ts";
import { atMember, statusOf } from "../storage/log/etcd/client/maintenance.ts";

const checkEveryMs = 60_000;
/** A new connection may be urgent, because the leader's lease depends on it. */
const rereadMsMax = 250;

/** @returns `known` if the files have not changed. @throws CONFIG_INVALID. */
function readTls(
  { name, ca, cert, key }: EtcdAccess,
  known: GrpcTls,
  files: BlockingFiles,
): GrpcTls {
  const textOf = (path: string): string => files.read(path).bytes.toString("utf8");
  try {
    const tls = {
      ...(ca === undefined ? {} : { ca: textOf(ca) }),
      ...(cert === undefined ? {} : { cert: textOf(cert) }),
      ...(key === undefined ? {} : { key: textOf(key) }),
    };
    if (isDeepStrictEqual(tls, known)) return known;
    for (const pem of [tls.ca, tls.cert]) if (pem !== undefined) parseCertificates(pem);
    if (tls.key === "") throw new TypeError("the key file is empty");
    clientOptions(tls, tls.ca ?? "");
    return tls;
  } catch (error) {
    const detail = `${name}-ca, ${name}-cert or ${name}-key: ${(error as Error).message}`;
    throw new StrongroomError("CONFIG_INVALID", detail, { cause: error });
  }
}

/** A machine's own files cannot hang, and a connection must never use a distrusted authority. */
const isInMemory = ({ ca, cert, key }: EtcdAccess): boolean =>
  [ca, cert, key].every((path) =>
    [undefined, tlsPaths.ca, tlsPaths.own].some((one) => one === path),
  );

export class EtcdTls {
  /** The contents of the last valid files. */
  current: GrpcTls = {};
  private access: EtcdAccess;
  private readonly volumes: Volumes;
  private failure: unknown = null;
  private checkAtMs = 0;

  /** Blocks, so call it before the node has started. @throws CONFIG_INVALID. */
  constructor(access: EtcdAccess, volumes: Volumes = systemVolumes) {
    this.access = access;
    this.volumes = volumes;
    this.use(readTls(access, this.current, blockingFiles));
  }

  readonly connect = (url: string): GrpcConnection => {
    const reading = this.reread();
    if (isInMemory(this.access)) return new GrpcConnection(url, this.current);
    const waited = withTimeout(keepAliveScheduler, rereadMsMax, reading);
    return new GrpcConnection(
      url,
      waited.then(() => this.current),
    );
  };

  /**
   * Reads the files at new paths. The returned function applies them.
   * @throws CONFIG_INVALID, VOLUME_STALLED.
   */
  async prepare(next: EtcdAccess): Promise<() => void> {
    // Removing a file needs a restart, like changing the addresses.
    const { ca = this.access.ca, cert = this.access.cert, key = this.access.key } = next;
    const access = { ...this.access, ca, cert, key };
    const tls = await this.read(access);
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

  private read(access: EtcdAccess): Promise<GrpcTls> {
    return withFetchedFiles(this.volumes, (files) => readTls(access, this.current, files));
  }

  /** Files in memory take effect before this returns its promise. */
  private async reread(): Promise<void> {
    const { access, current } = this;
    try {
      const isQuick = isInMemory(access);
      const tls = isQuick ? readTls(access, current, blockingFiles) : await this.read(access);
      if (this.access === access) this.use(tls);
    } catch (error) {
      // A volume that hangs has its own alarm.
      if (this.access === access && !isStall(error)) this.failure = error;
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
    if (this.failure !== null) await this.reread();
    if (this.failure !== null) throw this.failure;
  }
}
