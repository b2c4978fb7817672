/**
 * The addon's counterpart of a `SecureContext` for a server. Hazard: an operator who restricts TLS
 * with Node's options, such as `--tls-cipher-list`, expects that to apply to every port. The
 * defaults of `node:tls` are therefore passed on, and interpreted as Node interprets them.
 * @module
 */
import tls, { type SecureVersion } from "node:tls";
import { loadNative } from "../native/native.ts";

/** The contents of PEM files. */
export interface ServerTls {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** If set, clients need a certificate from one of these authorities. */
  readonly ca?: Buffer;
  readonly minVersion: SecureVersion;
}

/** RFC 8446, appendix D. */
const versions = { TLSv1: 0x301, "TLSv1.1": 0x302, "TLSv1.2": 0x303, "TLSv1.3": 0x304 };

/** A reload that fails elsewhere abandons the context that it has prepared. */
const abandoned = new FinalizationRegistry((handle: number) => loadNative()?.dispose(handle));

export class NativeTlsContext {
  /** Identifies the context in calls to the addon. */
  readonly handle: number;

  private constructor(handle: number) {
    this.handle = handle;
    abandoned.register(this, handle, this);
  }

  /** @returns null if there is no addon, or if it cannot use Node's OpenSSL or these files. */
  static create({ cert, key, ca, minVersion }: ServerTls): NativeTlsContext | null {
    const names = tls.DEFAULT_CIPHERS.split(":").filter((name) => name !== "");
    const isSuite = (name: string): boolean => /^!?TLS_/.test(name);
    const ciphers = names.filter((name) => !isSuite(name)).join(":");
    const suites = names.filter(isSuite).join(":");
    const groups = tls.DEFAULT_ECDH_CURVE === "auto" ? "" : tls.DEFAULT_ECDH_CURVE;
    const lists = [ciphers, suites, groups].map((list) => Buffer.from(`${list}\0`));
    // OpenSSL also completes the server's own chain from the authorities.
    const authorities = ca ?? Buffer.from(tls.getCACertificates("extra").join("\n"));
    const handle = loadNative()?.tlsContext(
      [cert, key, authorities, ...lists],
      versions[ciphers === "" ? "TLSv1.3" : minVersion],
      versions[tls.DEFAULT_MAX_VERSION],
      ca === undefined ? 0 : 1,
    );
    return handle === undefined || handle < 0 ? null : new NativeTlsContext(handle);
  }

  /** Its keys are zeroed once its last connection has closed. */
  dispose(): void {
    if (abandoned.unregister(this)) loadNative()?.dispose(this.handle);
  }
}
