// Goal: the S3 client follows the machine's settings, and its errors name the request.
// Method: the real SDK talks to a server that records each request and returns a chosen answer.
// @module-tag openssl
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { makeCertificate, type TestCertificate } from "../testing/certificate.ts";
import { startProxy } from "../testing/forward-proxy.ts";
import type { BucketOptions } from "./bucket-options.ts";
import { checkCreateOnce } from "./objects.ts";
import { openObjectStore, parseDestination } from "./open.ts";

const folder = mkdtempSync(join(tmpdir(), "strongroom-s3-"));
let tls: TestCertificate;
beforeAll(() => {
  tls = makeCertificate(folder, "s3.test", "store.s3.test");
});
afterAll(() => rmSync(folder, { recursive: true }));

/** The code of an error, or a whole body in XML. */
type Answer = readonly [status: number, code: string];

async function serve(
  isTls: boolean,
  answer = (_: IncomingMessage): Answer => [200, ""],
  name = "",
) {
  const requests: IncomingMessage[] = [];
  const listener: RequestListener = (request, response) => {
    requests.push(request);
    const [status, code] = answer(request);
    const body = /^\w+$/.test(code) ? `<Error><Code>${code}</Code></Error>` : code;
    request.resume().on("end", () => response.writeHead(status, { server: name }).end(body));
  };
  const server = isTls ? createTlsServer(tls, listener) : createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, requests };
}

function open(backupEndpoint: string, variables: object = {}, options: BucketOptions = {}) {
  const environment = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret", ...variables };
  const store = openObjectStore("s3://store/db", { ...options, backupEndpoint, environment });
  onTestFinished(() => store.close());
  return store;
}

test("S3: small and large uploads share a tunnel, with the bucket in the host name", async () => {
  const { port, requests } = await serve(true);
  const proxy = await startProxy("me:p@ss");
  const variables = { HTTPS_PROXY: `me:p%40ss@${proxy.address}`, AWS_CA_BUNDLE: tls.caFile };
  const store = open(`https://s3.test:${port}`, variables, { backupAddressing: "virtual" });
  // From 2 MiB on, the SDK sends `Expect: 100-continue`, and may switch to another agent.
  for (const bytes of [1, 3 << 20]) await store.create("a", Buffer.alloc(bytes));
  expect(proxy.requests).toEqual([`CONNECT store.s3.test:${port}`]);
  expect(requests.map(({ url }) => url?.split("?")[0])).toEqual(["/db/a", "/db/a"]);
  expect(requests[0].headers).not.toHaveProperty("proxy-authorization");
});

test("S3: an unencrypted endpoint is reached through HTTP_PROXY", async () => {
  const { port } = await serve(false);
  const proxy = await startProxy("me:pw");
  await open(`http://s3.test:${port}`, { HTTP_PROXY: `me:pw@${proxy.address}` }).delete("a");
  expect(proxy.requests[0]).toContain(`DELETE http://s3.test:${port}/store/db/a`);
});

test("S3: a tunnel does not weaken the check of the certificate", async () => {
  const { port, requests } = await serve(true);
  const HTTPS_PROXY = (await startProxy()).address;
  const unknown = open(`https://s3.test:${port}`, { HTTPS_PROXY });
  await expect(unknown.get("a")).rejects.toThrow(/UNTRUSTED.*SELF_SIGNED/);
  for (const host of ["other.test", "192.0.2.1"]) {
    const misnamed = open(`https://${host}:${port}`, { HTTPS_PROXY, AWS_CA_BUNDLE: tls.caFile });
    await expect(misnamed.get("a")).rejects.toThrow(/UNTRUSTED.*ALTNAME/);
  }
  expect(requests).toEqual([]);
});

test("S3: an error of the proxy names it, but not its password", async () => {
  const { address } = await startProxy("me:right");
  const failure = (proxy: string) =>
    open("https://s3.test", { HTTPS_PROXY: `me:hunter2@${proxy}` })
      .get("a")
      .catch((error: Error) => error.message);
  const start = "[DESTINATION_UNREACHABLE] GetObject s3://store/db/a: the proxy";
  const end = "did not connect to s3.test:443:";
  expect(await failure(address)).toBe(`${start} ${address} ${end} status 407`);
  expect(await failure("127.0.0.1:1")).toBe(`${start} 127.0.0.1:1 ${end} ECONNREFUSED`);
  const socks = open("https://s3.test", { ALL_PROXY: "socks5://127.0.0.1:1" });
  await expect(socks.get("a")).rejects.toThrow(`${start} in the environment must be`);
});

test("S3: uploads request server-side encryption, also below localhost", async () => {
  const { port, requests } = await serve(false);
  const options = { backupSse: "aws:kms", backupSseKey: "k", backupAddressing: "virtual" } as const;
  await open(`http://localhost:${port}`, {}, options).create("a", Buffer.of(1));
  expect(requests[0].headers).toMatchObject({
    host: `store.localhost:${port}`,
    "x-amz-server-side-encryption": "aws:kms",
    "x-amz-server-side-encryption-aws-kms-key-id": "k",
  });
  expect(() => open("", {}, { backupSseKey: "k" })).toThrow("requires backup-sse");
});

test("S3: a refusal names the operation and the object", async () => {
  let code = "AccessDenied";
  const store = open(`http://127.0.0.1:${(await serve(false, () => [403, code])).port}`);
  const calls = {
    "REFUSED] PutObject s3://store/db/a": () => store.create("a", Buffer.of(1)),
    "REFUSED] ListObjectsV2 s3://store/db/p/": () => store.list("p/"),
    "REFUSED] ListObjectVersions s3://store/db/p/": () => store.oldVersions("p/"),
    "DELETE_DENIED] DeleteObject s3://store/db/a": () => store.delete("a"),
  };
  for (const [text, call] of Object.entries(calls))
    await expect(call()).rejects.toThrow(`${text}: AccessDenied, status 403`);
  code = "ExpiredToken";
  await expect(store.delete("a")).rejects.toThrow("DESTINATION_REFUSED");
  code = "RequestTimeTooSkewed";
  await expect(store.get("a")).rejects.toMatchObject({ facts: { rejectsClock: true } });
});

test("S3: the startup check accepts credentials that may not delete", async () => {
  const answers: Answer[] = [
    [200, ""],
    [412, "PreconditionFailed"],
    [403, "AccessDenied"],
  ];
  const { port } = await serve(false, () => answers.shift() as Answer);
  await checkCreateOnce(open(`http://127.0.0.1:${port}`), "probe");
  expect(answers).toEqual([]);
});

test("S3: the AWS profile applies unless a variable or a setting overrides it", async () => {
  const AWS_CONFIG_FILE = join(folder, "config");
  const lines = [
    ...["[default]", "region = eu-west-1 # Ireland", "endpoint_url = https://default.test"],
    ...["[profile corp]", "s3 =", "  addressing_style = virtual", "services = own"],
    ...[`ca_bundle = ${tls.caFile}`, "[services own]", "s3 =", "  endpoint_url = https://s3.test"],
  ];
  writeFileSync(AWS_CONFIG_FILE, lines.join("\r\n"));
  const parse = (variables: object, options: BucketOptions = {}) =>
    parseDestination("s3://b", { ...options, environment: { AWS_CONFIG_FILE, ...variables } });
  const ofDefault = { region: "eu-west-1", endpoint: "https://default.test", usesPathStyle: true };
  expect(parse({})).toMatchObject(ofDefault);
  const ofCorp = parse({ AWS_PROFILE: "corp", AWS_REGION: "own" });
  expect(ofCorp).toMatchObject({
    region: "own",
    endpoint: "https://s3.test",
    usesPathStyle: false,
  });
  expect(ofCorp.kind === "s3" && (await ofCorp.connection.readCa?.())).toBe(tls.cert);
  const byPath = parse({ AWS_PROFILE: "corp" }, { backupAddressing: "path" });
  expect(byPath).toMatchObject({ usesPathStyle: true });
  const ignoring = parse({ AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: "true" });
  expect(ignoring).toMatchObject({ endpoint: null, usesPathStyle: false });
  expect(() => parse({ AWS_CA_BUNDLE: join(folder, "none") })).toThrow(/CA bundle.*ENOENT/);
});

async function answering(status: number, body: string) {
  return open(`http://127.0.0.1:${(await serve(false, () => [status, body])).port}`);
}

function listingOf(keys: readonly string[], end = "<IsTruncated>false</IsTruncated>") {
  const rows = keys.map((text) => {
    const [key, storageClass] = text.split(" ");
    const ofClass = storageClass ? `<StorageClass>${storageClass}</StorageClass>` : "";
    return `<Contents><Key>${key}</Key><Size>1</Size>${ofClass}</Contents>`;
  });
  return answering(200, `<ListBucketResult>${rows.join("")}${end}</ListBucketResult>`);
}

test("S3: a listing has only the requested names, and marks archived objects", async () => {
  const keys = ["da/p/3", "db/p/1", "db/p/2 GLACIER", "db/p/3 GLACIER_IR", "db/p/4 NEW", "db/q/5"];
  expect(await (await listingOf(keys)).list("p/", { after: "p/1" })).toEqual([
    { name: "p/2", bytes: 1, archive: "GLACIER" },
    { name: "p/3", bytes: 1 },
    { name: "p/4", bytes: 1 },
  ]);
  const archived = await answering(403, "InvalidObjectState");
  await expect(archived.get("p/2")).rejects.toThrow("[BACKUP_OBJECT_ARCHIVED] p/2");
});

test("S3: neither a page of a proxy nor an unfinished listing counts as complete", async () => {
  const unfinished = await listingOf(["db/a"], "<IsTruncated>true</IsTruncated>");
  for (const store of [unfinished, await answering(200, "<html><p>Log in</p></html>")]) {
    await expect(store.list("")).rejects.toThrow("DESTINATION_UNREACHABLE");
    await expect(store.folders("")).rejects.toThrow("DESTINATION_UNREACHABLE");
  }
  await expect(unfinished.oldVersions("")).rejects.toThrow("DESTINATION_UNREACHABLE");
  expect(await (await listingOf([])).list("")).toEqual([]);
});

test("S3: names must be in order within a folder, but folders need not be", async () => {
  await expect((await listingOf(["db/a/2", "db/a/1"])).list("")).rejects.toThrow("UNSUITABLE");
  expect(await (await listingOf(["db/a/1", "db/a-b/1"])).list("")).toHaveLength(2);
});

test("S3: only the service's own code means that it lacks a feature", async () => {
  const lacking = await answering(501, "NotImplemented");
  await expect(lacking.create("a", Buffer.of(1))).rejects.toThrow("DESTINATION_UNSUITABLE");
  expect(await lacking.oldVersions("")).toEqual([]);
  const proxy = await answering(501, "");
  await expect(proxy.create("a", Buffer.of(1))).rejects.toThrow("DESTINATION_UNREACHABLE");
  await expect(proxy.oldVersions("")).rejects.toThrow("DESTINATION_UNREACHABLE");
  await (await answering(404, "NoSuchKey")).delete("a");
});

test.for(["variable", "profile"])("S3: replaced credentials work at once: %s", async (source) => {
  const path = join(folder, source);
  const write = (id: string): void => {
    const profile = `[default]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`;
    writeFileSync(path, source === "profile" ? profile : id);
  };
  let valid = "first";
  write(valid);
  const { port, requests } = await serve(false, ({ headers }) =>
    headers.authorization?.includes(`=${valid}/`) ? [200, ""] : [403, "InvalidAccessKeyId"],
  );
  // The SDK reads the variables of the process.
  const ofSdk = { AWS_SHARED_CREDENTIALS_FILE: path, AWS_EC2_METADATA_DISABLED: "true" };
  for (const [name, value] of Object.entries({ ...ofSdk, AWS_PROFILE: "default" }))
    vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const file = source === "profile" ? {} : { AWS_ACCESS_KEY_ID_FILE: path };
  const store = open(`http://127.0.0.1:${port}`, { AWS_ACCESS_KEY_ID: undefined, ...file });
  await store.create("a", Buffer.of(1));
  valid = "second";
  await expect(store.create("b", Buffer.of(1))).rejects.toThrow("DESTINATION_REFUSED");
  expect(requests).toHaveLength(2);
  write(valid);
  expect(await store.create("b", Buffer.of(1))).toBe("created");
});

test.for([
  ["SeaweedFS 30GB 4.18", ["p/2"]],
  ["MinIO", []],
] as const)("S3: delete markers hide no object on %s", async ([name, expected]) => {
  const version = (key: string, isLatest: boolean) =>
    `<Version><Key>db/${key}</Key><IsLatest>${isLatest}</IsLatest></Version>`;
  const page = (rows: string, isLast: boolean): Answer => [
    200,
    `<Result>${rows}<IsTruncated>${!isLast}</IsTruncated></Result>`,
  ];
  const answer = ({ url = "" }: IncomingMessage): Answer => {
    if (!url.includes("versions")) return page("", true);
    if (url.includes("key-marker")) return page(version("p/2", true), true);
    return page(`${version("p/1", false)}<NextKeyMarker>db/p/1</NextKeyMarker>`, false);
  };
  const store = open(`http://127.0.0.1:${(await serve(false, answer, name)).port}`);
  expect((await store.list("p/", { limit: 1 })).map((one) => one.name)).toEqual(expected);
});
