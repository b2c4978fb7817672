/**
 * Runs MinIO, an independent server for the S3 protocol. scripts/conda.sh installs it.
 * @module
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  CreateBucketCommand,
  ListBucketsCommand,
  PutBucketVersioningCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import type { ObjectStore } from "../../src/platform/objects/objects.ts";
import { openObjectStore } from "../../src/platform/objects/open.ts";
import type { TestCertificate } from "../../src/platform/testing/certificate.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { freePort, Process, root, temporaryFolder } from "./server.ts";

const credentials = { accessKeyId: "strongroom", secretAccessKey: "only-for-tests" };

export interface Minio {
  /** The variables with which a process reaches it. */
  readonly environment: Record<string, string>;
  readonly port: number;
  /** SIGSTOP makes it a destination that does not answer. */
  readonly process: Process;
  /** Creates a bucket. @returns `s3://BUCKET`. */
  bucket(options?: { versions?: boolean; name?: string }): Promise<string>;
  open(url: string): ObjectStore;
  close(): Promise<void>;
}

interface MinioOptions {
  readonly tls?: TestCertificate;
  /** The domain below which host names contain a bucket. */
  readonly domain?: string;
}

function spawnMinio(address: string, { tls, domain }: MinioOptions): Process {
  const folder = temporaryFolder();
  if (tls !== undefined) {
    mkdirSync(join(folder, "certs"));
    writeFileSync(join(folder, "certs/public.crt"), tls.cert);
    writeFileSync(join(folder, "certs/private.key"), tls.key);
  }
  const flags = ["--quiet", "--address", address, "--certs-dir", join(folder, "certs")];
  return new Process(
    [join(root, ".conda/minio-server/bin/minio"), "server", ...flags, join(folder, "data")],
    {
      environment: {
        MINIO_ROOT_USER: credentials.accessKeyId,
        MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
        MINIO_BROWSER: "off",
        MINIO_UPDATE: "off",
        // Enables server-side encryption, with the key id `backups`.
        MINIO_KMS_SECRET_KEY: `backups:${Buffer.alloc(32, 1).toString("base64")}`,
        ...(domain === undefined ? {} : { MINIO_DOMAIN: domain }),
      },
    },
  );
}

export async function startMinio(options: MinioOptions = {}): Promise<Minio> {
  const { tls } = options;
  const port = await freePort();
  const minio = spawnMinio(`127.0.0.1:${port}`, options);
  const endpoint = `${tls === undefined ? "http" : "https"}://127.0.0.1:${port}`;
  const requestHandler = tls === undefined ? {} : { httpsAgent: { ca: tls.cert } };
  const settings = { region: "us-east-1", forcePathStyle: true, maxAttempts: 1 };
  const client = new S3Client({ ...settings, endpoint, credentials, requestHandler });
  const ready = () => client.send(new ListBucketsCommand({})).then(() => true);
  await until(
    () => ready().catch(() => false),
    () => minio.output,
  );
  const environment = {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  };
  let buckets = 0;
  return {
    environment,
    port,
    process: minio,
    async bucket(options) {
      const Bucket = options?.name ?? `bucket-${buckets++}`;
      await client.send(new CreateBucketCommand({ Bucket }));
      const versioning = { Bucket, VersioningConfiguration: { Status: "Enabled" as const } };
      if (options?.versions) await client.send(new PutBucketVersioningCommand(versioning));
      return `s3://${Bucket}`;
    },
    open: (url) => openObjectStore(url, { environment: { ...environment } }),
    async close() {
      client.destroy();
      minio.signal("SIGKILL");
      await minio.ended;
    },
  };
}
