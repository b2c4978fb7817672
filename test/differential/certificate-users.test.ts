// Goal: `tls-auth-clients-user` gives the replies of Redis and Valkey. Only Valkey has URI.
// @module-tag openssl
import { expect, onTestFinished, test } from "vitest";
import { issueCertificate, makeCertificate } from "../../src/platform/testing/certificate.ts";
import { type Peer, startPeer } from "../support/peers.ts";
import { Client, type Reply } from "../support/resp.ts";
import { freePort, Server, temporaryFolder } from "../support/server.ts";

const visit = [
  "ACL WHOAMI",
  "SET app:1 a",
  "SET other a",
  "AUTH app x",
  "ACL WHOAMI",
  "AUTH secret",
  "ACL WHOAMI",
  "RESET",
  "ACL WHOAMI",
];

function ask(client: Client, line: string): Promise<Reply> {
  const words = line.split(" ").map((word) => Buffer.from(word));
  return client
    .call(...words)
    .catch(({ name, message }) => (name === "ServerError" ? message : name));
}

async function transcript(
  to: { port: number; ca: string },
  identities: object[],
  fields: string[],
) {
  const replies: unknown[] = [];
  const admin = await Client.open(to);
  const run = async (client: Client, ...lines: string[]) => {
    for (const line of lines) replies.push([line, await ask(client, line)]);
  };
  await run(admin, "CONFIG SET requirepass secret", "AUTH secret");
  for (const user of ["app on", "bücher on", "gone off", "urn:gone off", "urn:app on"])
    await run(admin, `ACL SETUSER ${user} ~app:* +@all`);
  const held = await Client.open({ ...to, ...identities[0] });
  await run(held, "ACL WHOAMI");
  for (const field of fields) {
    await run(
      admin,
      `CONFIG SET tls-auth-clients-user ${field}`,
      "CONFIG GET tls-auth-clients-user",
    );
    for (const identity of identities) {
      const client = await Client.open({ ...to, ...identity });
      await run(client, ...visit).finally(() => client.close());
    }
  }
  for (const change of ["SETUSER app off", "DELUSER app"]) {
    await run(admin, `ACL ${change}`);
    replies.push((await ask(held, "ACL WHOAMI")) === "app");
  }
  const log = (await ask(admin, "ACL LOG 100")) as Reply[][];
  replies.push(log.filter((entry) => entry[3] === "tls-cert").map((entry) => entry.slice(0, 10)));
  replies.push(String(await ask(admin, "INFO stats")).match(/acl_access_denied_tls_cert:\d+/g));
  for (const client of [admin, held]) client.close();
  return replies;
}

async function compare(peer: Peer, fields: string[]): Promise<void> {
  const authority = makeCertificate(temporaryFolder());
  const { caFile, keyFile, cert: ca } = authority;
  const withUris = (subject: string, names: string) =>
    issueCertificate(authority, subject, "-addext", `subjectAltName=${names}`);
  const identities = [
    ...["/CN=app", "/CN=gone", "/O=app"].map((subject) => issueCertificate(authority, subject)),
    withUris("/CN=bücher", "URI:urn:one,URI:urn:two"),
    withUris("/CN=unknown", "URI:urn:gone,DNS:app,URI:urn:app"),
    {},
  ];
  const flagsFor = (port: number) => [
    ...["--tls-port", String(port), "--tls-cert-file", caFile, "--tls-key-file", keyFile],
    ...["--tls-ca-cert-file", caFile, "--tls-auth-clients", "optional"],
    ...["--tls-auth-clients-user", "cn"],
  ];
  const ports = [await freePort(), await freePort()];
  const reference = await startPeer(peer, flagsFor(ports[0]));
  onTestFinished(async () => void (await reference.stop()));
  const server = await new Server({ flags: flagsFor(ports[1]) }).start();
  const [expected, actual] = await Promise.all(
    ports.map((port) => transcript({ port, ca }, identities, fields)),
  );
  expect(expected).toContainEqual(["ACL WHOAMI", "app"]);
  expect(actual).toEqual(expected);
  await server.stop();
}

test("certificate users: as in Redis", { tags: "redis8" }, () => compare("redis8", ["cn", "off"]));
test("certificate users: as in Valkey", { tags: "valkey" }, () =>
  compare("valkey", ["CN", "uri", "wrong", "off"]),
);
