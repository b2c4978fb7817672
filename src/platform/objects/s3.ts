/**
 * Objects in a bucket on S3 or an S3-compatible service. `If-None-Match: *` makes a write fail if
 * the name is taken. The SDK's own retries are off: after a lost response, its second attempt would
 * report the caller's own object as existing. Amazon S3 API Reference: PutObject, GetObject,
 * ListObjectsV2, ListObjectVersions, DeleteObject.
 *
 * Hazard: callers delete objects, and create databases, because of what a listing says. Compatible
 * services and proxies deviate from the reference, so `s3-listing.ts` checks each page.
 * @module
 */

import type { Readable } from "node:stream";
import type { PutObjectRequest, S3Client } from "@aws-sdk/client-s3";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { md5Of } from "../crypto/md5.ts";
import { type AgentOptions, httpAgent, httpsAgent } from "../net/agents.ts";
import { probeWebIdentity } from "../net/aws-settings.ts";
import { proxyProblem } from "../net/proxy.ts";
import { isUntrusted } from "../net/trust.ts";
import { loadSdk } from "../process/sdks.ts";
import { systemVolumes } from "../volumes/volumes.ts";
import {
  assertName,
  type CallOptions,
  type ListOptions,
  type ObjectStore,
  objectBytesMax,
  requestTimeoutMs,
  type StoredObject,
  type VersionOptions,
  within,
} from "./objects.ts";
import { objectsIn, requireAscending, requireWhole } from "./s3-listing.ts";

const attemptsMax = 8;
const pageObjectsMax = 1000;

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface S3Destination {
  readonly kind: "s3";
  readonly url: string;
  readonly bucket: string;
  /** Either empty or ending with `/`. */
  readonly path: string;
  readonly region: string;
  /** Null for AWS. */
  readonly endpoint: string | null;
  /** If false, the bucket is put into the host name, provided that it is valid there. */
  readonly usesPathStyle: boolean;
  /** Added to each upload. */
  readonly encryption: Pick<PutObjectRequest, "ServerSideEncryption" | "SSEKMSKeyId">;
  readonly connection: AgentOptions;
  /**
   * Reads the current credentials. If null, the SDK uses its default sources, such as a profile or
   * the instance role.
   */
  readonly credentials: (() => Promise<S3Credentials>) | null;
}

interface Loaded {
  readonly sdk: typeof import("@aws-sdk/client-s3");
  readonly client: S3Client;
}

/** The SDK also uses these agents to get credentials from STS. @throws ProxyError. */
function agentsOf({ endpoint, connection }: S3Destination) {
  const { environment } = connection;
  const isPlain = endpoint?.startsWith("http:") === true;
  return {
    httpsAgent: httpsAgent(connection),
    httpAgent: httpAgent(isPlain ? { url: new URL(endpoint), environment } : undefined),
  };
}

/** @param answered - Called with the header `Server` of each successful response. */
async function load(destination: S3Destination, answered: (server: string) => void) {
  const { region, endpoint, credentials } = destination;
  const missing = "DESTINATION_DRIVER_MISSING";
  const sdk = await loadSdk("@aws-sdk/client-s3", missing, () => import("@aws-sdk/client-s3"));
  const client = new sdk.S3Client({
    region,
    maxAttempts: 1,
    forcePathStyle: destination.usesPathStyle,
    requestHandler: agentsOf(destination),
    // Not all services support the SDK's checksums. The objects are authenticated anyway.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    ...(endpoint === null ? { followRegionRedirects: true } : { endpoint }),
    // Without `ignoreCache`, the SDK reads the profile's files only once in each process.
    ...(credentials === null ? { ignoreCache: true } : { credentials }),
  });
  client.middlewareStack.add((next) => async (request) => {
    const result = await next(request);
    answered(Object(result.response).headers?.server ?? "");
    return result;
  });
  return { sdk, client };
}

const statusOf = (error: unknown): number => Object(error).$metadata?.httpStatusCode ?? 0;
const nameOf = (error: unknown): string => String(Object(error).name);

export class S3Objects implements ObjectStore {
  readonly url: string;
  readonly #at: S3Destination;
  #loaded: Promise<Loaded> | null = null;
  /** True once a response has named this service. */
  #isSeaweedFs = false;

  constructor(destination: S3Destination) {
    this.url = destination.url;
    this.#at = destination;
  }

  create(name: string, bytes: Uint8Array, options?: CallOptions): Promise<"created" | "exists"> {
    // A bucket with Object Lock requires a checksum.
    const body = { Body: bytes, ContentMD5: md5Of(bytes, "base64"), IfNoneMatch: "*" };
    const request = { ...this.#object(name), ...body, ...this.#at.encryption };
    return this.#call(
      this.#describe("PutObject", name),
      requestTimeoutMs(bytes.length),
      options,
      async ({ sdk, client }, abortSignal) => {
        try {
          await client.send(new sdk.PutObjectCommand(request), { abortSignal });
          return "created";
        } catch (error) {
          if (statusOf(error) === 412) return "exists";
          // A proxy may send the status 501 too, but not this code.
          if (nameOf(error) !== "NotImplemented") throw error;
          const headers = ["If-None-Match", ...Object.keys(this.#at.encryption)].join(" or ");
          const detail = `${this.url} does not implement ${headers}`;
          throw new StrongroomError("DESTINATION_UNSUITABLE", detail);
        }
      },
    );
  }

  async get(name: string, options?: CallOptions): Promise<Buffer | null> {
    const request = this.#object(name);
    const what = this.#describe("GetObject", name);
    const answer = await this.#repeatable(what, options, ({ sdk, client }, abortSignal) =>
      client.send(new sdk.GetObjectCommand(request), { abortSignal }).catch((error: unknown) => {
        if (nameOf(error) === "NoSuchKey") return null;
        if (nameOf(error) !== "InvalidObjectState") throw error;
        throw new StrongroomError("BACKUP_OBJECT_ARCHIVED", name, { facts: { object: name } });
      }),
    );
    if (answer === null) return null;
    const body = answer.Body as Readable;
    const reading = this.#call(
      what,
      requestTimeoutMs(answer.ContentLength ?? 8 << 20),
      options,
      async () => {
        const pieces: Buffer[] = [];
        let bytes = 0;
        for await (const piece of body) {
          bytes += piece.length;
          if (bytes > objectBytesMax)
            throw new StrongroomError("DESTINATION_REFUSED", `${name} is too large`);
          pieces.push(piece);
        }
        return Buffer.concat(pieces);
      },
    );
    return reading.finally(() => body.destroy());
  }

  async list(prefix: string, options: ListOptions = {}): Promise<StoredObject[]> {
    const { after = "", limit = Number.POSITIVE_INFINITY } = options;
    const found: StoredObject[] = [];
    for await (const entries of this.#currentEntries(prefix, options)) {
      options.progressed?.();
      // SeaweedFS may include the name after which it should begin.
      found.push(...objectsIn(entries, this.#at.path, prefix).filter(({ name }) => name > after));
      if (found.length >= limit) break;
    }
    requireAscending(found, this.url);
    return found.slice(0, limit);
  }

  /**
   * SeaweedFS 4.18 counts delete markers towards the size of a page, and then reports the page as
   * the last one, so pruned objects would hide the others. Its listing of versions is complete.
   */
  async *#currentEntries(prefix: string, options: ListOptions) {
    const MaxKeys = Math.min(options.limit ?? pageObjectsMax, pageObjectsMax);
    const from = options.after ? this.#at.path + options.after : undefined;
    if (!this.#isSeaweedFs)
      for await (const page of this.#pages(prefix, { MaxKeys, StartAfter: from }, options)) {
        if (this.#isSeaweedFs) break;
        yield page.Contents;
      }
    if (!this.#isSeaweedFs) return;
    for await (const page of this.#versionPages(prefix, { MaxKeys, KeyMarker: from }, options))
      yield page.Versions?.filter(({ IsLatest }) => IsLatest);
  }

  async folders(prefix: string, options: CallOptions = {}): Promise<string[]> {
    const names = new Set<string>();
    const parent = this.#at.path + prefix;
    for await (const page of this.#pages(prefix, { Delimiter: "/" }, options))
      for (const { Prefix = "" } of page.CommonPrefixes ?? [])
        if (Prefix.startsWith(parent)) names.add(Prefix.slice(parent.length, -1));
    return [...names].sort();
  }

  async delete(name: string, options?: CallOptions): Promise<void> {
    const request = this.#object(name);
    const what = this.#describe("DeleteObject", name);
    await this.#repeatable(what, options, ({ sdk, client }, abortSignal) =>
      client.send(new sdk.DeleteObjectCommand(request), { abortSignal }).catch((error) => {
        // Amazon S3 reports success for a missing object, but not every service does.
        if (nameOf(error) === "NoSuchKey") return;
        // Other errors with status 403 mean that the credentials themselves are invalid.
        if (nameOf(error) !== "AccessDenied" && statusOf(error) !== 405) throw error;
        throw new StrongroomError("DESTINATION_DELETE_DENIED", failureOf(error, what).detail);
      }),
    );
  }

  async oldVersions(prefix: string, options?: VersionOptions): Promise<StoredObject[]> {
    const found: StoredObject[] = [];
    for await (const page of this.#versionPages(prefix, null, options)) {
      const old = page.Versions?.filter(({ IsLatest }) => !IsLatest);
      found.push(...objectsIn(old, this.#at.path, prefix));
    }
    return found;
  }

  /** @param first - The request for the first page. If null, the service need not have versions. */
  async *#versionPages(prefix: string, first: object | null, options?: VersionOptions) {
    const what = this.#describe("ListObjectVersions", prefix);
    for (let next = first; ;) {
      const request = { Bucket: this.#at.bucket, Prefix: this.#at.path + prefix, ...next };
      const page = await this.#repeatable(what, options, ({ sdk, client }, abortSignal) =>
        client.send(new sdk.ListObjectVersionsCommand(request), { abortSignal }).catch((error) => {
          if (nameOf(error) === "NotImplemented" && next === null) return null;
          throw error;
        }),
      );
      if (page === null) return;
      const { IsTruncated = false, NextKeyMarker: KeyMarker, NextVersionIdMarker } = page;
      requireWhole(IsTruncated, KeyMarker, what);
      yield page;
      if (!IsTruncated) return;
      const name = KeyMarker?.slice(this.#at.path.length) ?? "";
      const [, path, folder] = /^(.*\/(\w+)\/)\w[^/]*$/.exec(name) ?? [];
      // A tilde sorts after every character of a valid name.
      next = options?.skipped?.includes(folder)
        ? { KeyMarker: `${this.#at.path}${path}~` }
        : { KeyMarker, VersionIdMarker: NextVersionIdMarker };
    }
  }

  async space(): Promise<null> {
    return null;
  }

  close(): void {
    this.#loaded?.then(({ client }) => client.destroy()).catch(() => {});
    this.#loaded = null;
  }

  #object(name: string): { Bucket: string; Key: string } {
    assertName(name);
    return { Bucket: this.#at.bucket, Key: this.#at.path + name };
  }

  /** Describes a request in error messages. Object names contain no user data. */
  #describe(operation: string, name: string): string {
    return `${operation} ${this.url}/${name}`;
  }

  async *#pages(prefix: string, more: object, options: CallOptions) {
    const what = this.#describe("ListObjectsV2", prefix);
    for (let next = {}; ;) {
      const request = { Bucket: this.#at.bucket, Prefix: this.#at.path + prefix, ...more, ...next };
      const page = await this.#repeatable(what, options, ({ sdk, client }, abortSignal) =>
        client.send(new sdk.ListObjectsV2Command(request), { abortSignal }),
      );
      requireWhole(page.IsTruncated, page.NextContinuationToken, what);
      yield page;
      if (!page.IsTruncated) return;
      next = { ContinuationToken: page.NextContinuationToken };
    }
  }

  /** A server may close a connection that the SDK keeps for reuse. MinIO does so after a 412. */
  #repeatable<T>(
    what: string,
    options: CallOptions | undefined,
    work: (loaded: Loaded, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#call(what, requestTimeoutMs(), options, async (loaded, signal) => {
      for (let attempt = 1; ; attempt++) {
        try {
          return await work(loaded, signal);
        } catch (error) {
          const closed = ["ECONNRESET", "EPIPE"].includes(Object(error).code);
          if (!closed || attempt === attemptsMax) throw error;
        }
      }
    });
  }

  #call<T>(
    what: string,
    ms: number,
    options: CallOptions | undefined,
    work: (loaded: Loaded, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return within({ ...options, url: what, ms }, async (signal) => {
      this.#loaded ??= load(this.#at, (server) => {
        this.#isSeaweedFs ||= server.startsWith("SeaweedFS");
      });
      try {
        const { credentials, connection } = this.#at;
        if (credentials === null) await probeWebIdentity(connection.environment, systemVolumes);
        const loaded = await this.#loaded;
        return await withCurrentCredentials(loaded.client, () => work(loaded, signal));
      } catch (error) {
        throw failureOf(error, what);
      }
    });
  }
}

/**
 * Reads the credentials again after each refusal, because their file may have been replaced. A
 * refused request has had no effect, so it is repeated if they have changed.
 */
async function withCurrentCredentials<T>({ config }: S3Client, send: () => Promise<T>): Promise<T> {
  const used = await config.credentials();
  try {
    return await send();
  } catch (error) {
    // An expired or malformed token has the status 400.
    if (![400, 401, 403].includes(statusOf(error))) throw error;
    const current = await config.credentials({ forceRefresh: true });
    const fields = ["accessKeyId", "secretAccessKey", "sessionToken"] as const;
    if (fields.every((field) => current[field] === used[field])) throw error;
    return send();
  }
}

/** The service's own message is omitted, because it may quote a credential. */
function failureOf(error: unknown, what: string): StrongroomError {
  if (isStrongroomError(error, "VOLUME_STALLED"))
    return new StrongroomError("DESTINATION_UNREACHABLE", error.detail, { cause: error });
  if (error instanceof StrongroomError) return error;
  const ofProxy = proxyProblem(error);
  if (ofProxy !== null)
    return new StrongroomError("DESTINATION_UNREACHABLE", `${what}: ${ofProxy}`);
  const status = statusOf(error);
  const name = String(Object(error).code ?? nameOf(error))
    .replace(/\W/g, "")
    .slice(0, 60);
  const detail = `${what}: ${name}${status >= 300 ? `, status ${status}` : ""}`;
  if (name === "RequestTimeTooSkewed")
    return new StrongroomError("DESTINATION_REFUSED", detail, {
      facts: { rejectsClock: true },
      todo: "this machine's clock differs from the service's, so check `date` and correct it",
    });
  if (name === "CERT_HAS_EXPIRED" || name === "CERT_NOT_YET_VALID")
    return new StrongroomError("DESTINATION_UNTRUSTED", `${detail} by this machine's clock`, {
      todo: "check `date`, and if it is right, renew the service's certificate",
    });
  if (isUntrusted(name)) return new StrongroomError("DESTINATION_UNTRUSTED", detail);
  if (status === 507 || /QuotaExceeded|StorageFull/.test(name))
    return new StrongroomError("DESTINATION_FULL", detail);
  if (name === "CredentialsProviderError")
    return new StrongroomError(
      "DESTINATION_REFUSED",
      `${what}: no credentials were found, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  // 409 means that another write to the same name is in progress.
  const passing = [408, 409, 429].includes(status) || name === "RequestTimeout";
  const refused = status >= 300 && status < 500 && !passing;
  return new StrongroomError(refused ? "DESTINATION_REFUSED" : "DESTINATION_UNREACHABLE", detail);
}
