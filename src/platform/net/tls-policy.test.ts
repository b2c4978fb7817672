// Goal: every kind of outgoing connection follows the TLS policy, whatever the environment says.
// Method: a server reports whether the client has sent it any data.
// @module-tag slow
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import tls, { type TLSSocket, type TlsOptions } from "node:tls";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { connectAdmin } from "../../servers/admin/client.ts";
import { RemoteNode } from "../../servers/peers/remote.ts";
import { PeerTls } from "../../servers/peers/tls.ts";
import { S3Objects } from "../objects/s3.ts";
import { revocationList } from "../testing/certificate.ts";
import { passCipherList, setTlsDefault } from "../testing/tls-defaults.ts";
import { until } from "../testing/wait.ts";
import { GrpcConnection } from "./grpc.ts";
import { systemHttp } from "./http.ts";
import { connectOutgoing, type ServerAddress } from "./outgoing.ts";

const path = (name: string) => new URL(`../../servers/${name}.pem`, import.meta.url).pathname;
const pem = (name: string): string => readFileSync(path(name), "latin1");
const authority = pem("admin/testdata/ca");
const genuine = { cert: pem("admin/testdata/server"), key: pem("admin/testdata/server.key") };
/** Self-signed, for the right address. */
const impostor = { cert: pem("net/testdata/cert"), key: pem("net/testdata/key") };
const host = "127.0.0.1";
const urlOf = (port: number): string => `https://${host}:${port}`;

/** Sends a request, and settles once the server has closed the connection. */
type Client = (port: number, ca: string) => Promise<unknown>;

async function redis(to: Omit<ServerAddress, "host">): Promise<void> {
  const connection = await connectOutgoing({ host, idleMsMax: 0, ...to });
  await connection.write(Buffer.from("PING\r\n"));
  await connection.read().finally(() => connection.close());
}

function http(url: string, ca: string, environment = {}) {
  const limits = { signal: new AbortController().signal, bytesMax: 100 };
  const connection = { ca, environment };
  return systemHttp({ method: "GET", url: new URL(url), headers: {}, connection, ...limits });
}

async function etcd(port: number, ca?: string): Promise<void> {
  const connection = new GrpcConnection(urlOf(port), ca === undefined ? {} : { ca });
  await connection.unary({ path: "/a/b", message: [] }, 60_000).finally(() => connection.close());
}

async function s3(port: number, ca: string): Promise<void> {
  const objects = new S3Objects({
    kind: "s3",
    url: "s3://b",
    bucket: "b",
    path: "",
    region: "r",
    usesPathStyle: true,
    encryption: {},
    endpoint: urlOf(port),
    connection: { ca, environment: {} },
    credentials: async () => ({ accessKeyId: "a", secretAccessKey: "b" }),
  });
  await objects.create("a", Buffer.of(1)).finally(() => objects.close());
}

const pinned = genuine.cert;
const clients: Record<string, Client> = {
  etcd,
  S3: s3,
  "key services": (port, ca) => http(urlOf(port), ca),
  proxy: (port, ca) => http("https://a.example", ca, { HTTPS_PROXY: urlOf(port) }),
  "import and cli": (port, ca) => redis({ port, tls: { ca: Buffer.from(ca) } }),
  "pinned cli": (port) => redis({ port, tls: {}, pinned }),
  admin: async (port, ca) => connectAdmin({ url: urlOf(port), ca }).getCapability(),
  "pinned admin": (port) => connectAdmin({ url: urlOf(port), pinned }).getCapability(),
};

async function sendsTo(
  client: Client,
  options: TlsOptions,
  onData = (socket: TLSSocket): unknown => socket.destroy(),
): Promise<boolean> {
  let hasSent = false;
  const server = tls.createServer({ ALPNProtocols: ["h2", "http/1.1"], ...options }, (socket) => {
    socket
      .on("error", () => socket.destroy())
      .once("data", () => {
        hasSent = true;
        onData(socket);
      });
  });
  await once(server.listen(0, host), "listening");
  await Promise.allSettled([client((server.address() as AddressInfo).port, authority)]);
  server.close();
  return hasSent;
}

beforeEach(() => {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  vi.spyOn(process, "emitWarning").mockReturnValue();
});
afterEach(() => void vi.unstubAllEnvs().restoreAllMocks());

/** What NODE_EXTRA_CA_CERTS, SSL_CERT_FILE and `--use-system-ca` can do. */
function trustImpostorByDefault(): void {
  vi.stubEnv("NODE_EXTRA_CA_CERTS", path("net/testdata/cert"));
  const before = tls.getCACertificates("default");
  tls.setDefaultCACertificates([impostor.cert]);
  onTestFinished(() => tls.setDefaultCACertificates(before));
}

describe.each(Object.entries(clients))("outgoing TLS: %s", (name, client) => {
  const old = { ...genuine, maxVersion: "TLSv1.2" } as const;
  const weak = { ...old, ciphers: "SHA1:SHA256:SHA384" };

  test("only a server with a trusted certificate gets data", async () => {
    for (const server of [genuine, old]) expect(await sendsTo(client, server)).toBe(true);
    // A proxy is verified with the default authorities too. It sees only ciphertext.
    if (name !== "proxy") trustImpostorByDefault();
    expect(await sendsTo(client, impostor)).toBe(false);
  });

  test("ciphers without authenticated encryption are refused", async () => {
    expect(await sendsTo(client, weak)).toBe(false);
  });

  test("default ciphers that the operator has not chosen are ignored", async () => {
    setTlsDefault("DEFAULT_CIPHERS", "ALL");
    expect(await sendsTo(client, weak)).toBe(false);
    vi.stubEnv("NODE_OPTIONS", "--tls-cipher-list=HIGH");
    expect(await sendsTo(client, weak)).toBe(false);
  });

  test("--tls-cipher-list replaces the ciphers", async () => {
    passCipherList("ALL");
    expect(await sendsTo(client, weak)).toBe(true);
  });

  test("Node's options cannot enable old versions or anonymous servers", async () => {
    passCipherList("ALL:@SECLEVEL=0");
    setTlsDefault("DEFAULT_MIN_VERSION", "TLSv1");
    expect(await sendsTo(client, old)).toBe(true);
    expect(await sendsTo(client, { ...old, maxVersion: "TLSv1.1" })).toBe(false);
    expect(await sendsTo(client, { ...old, ciphers: "aNULL:@SECLEVEL=0" })).toBe(false);
  });

  test("a renegotiation is refused", async () => {
    let outcome = "";
    await sendsTo(client, old, (socket) => {
      socket.once("error", ({ message }) => {
        outcome ||= message;
      });
      socket.renegotiate({}, () => {});
    });
    expect(outcome).toContain("no renegotiation");
  });
});

const withAuthorities = Object.keys(clients).filter((name) => !name.startsWith("pinned"));
test.each(withAuthorities)("outgoing TLS: %s refuses a revocation list", async (name) => {
  await expect(clients[name](1, authority + revocationList)).rejects.toThrow(/revocation|CRL/);
});

test("outgoing TLS: default authorities vouch for no peer, etcd or empty file", async () => {
  const peer: Client = async (port) => {
    const tls = new PeerTls(Buffer.alloc(32));
    const node = new RemoteNode(tls, { nodeId: "a", group: 0 }, { nodeId: "b", host, port });
    const link = await node.connected();
    await until(() => link.lost);
  };
  trustImpostorByDefault();
  expect(await sendsTo((port) => redis({ port, tls: {} }), impostor)).toBe(true);
  const others: Client[] = [peer, (port) => etcd(port), (port) => http(urlOf(port), "")];
  for (const client of others) expect(await sendsTo(client, impostor)).toBe(false);
});
