// Goal: clients, with or without a password, cannot use up the file descriptors that the node
// itself needs. The log and the store continue, other clients are served, and excess clients get an
// error.

import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { freePort, root, Server } from "../support/server.ts";

const sockets: Socket[] = [];
const servers: Server[] = [];
const pem = (name: string): string => join(root, "src/servers/net/testdata", `${name}.pem`);
const sizes = ["--log-file-bytes", "262144", "--segment-bytes", "262144"];

afterAll(async () => {
  for (const socket of sockets) socket.destroy();
  for (const server of servers) await server.kill();
});

function limited(descriptors: number, flags: readonly string[] = []): Server {
  const prefix = ["sh", "-c", `ulimit -n ${descriptors} && exec "$@"`, "sh"];
  const server = new Server({ prefix, password: "secret", flags: [...sizes, ...flags] });
  servers.push(server);
  return server;
}

/** Opens idle connections and returns what the server sends them. */
async function crowd(port: number, refused: number): Promise<string[]> {
  const replies = Array.from({ length: 200 }, (_, n) => {
    const socket = connect(port, "127.0.0.1");
    sockets.push(socket);
    const said: string[] = [];
    socket.on("error", () => {});
    socket.on("data", (part: Buffer) => said.push(part.toString("latin1")));
    socket.on("close", () => said.push(`closed ${n}`.slice(0, 6)));
    return said;
  });
  await until(() => replies.filter((said) => said.includes("closed")).length >= refused);
  return replies.map((said) => said.join(" "));
}

/** Writes enough data for many log files and segments. */
async function work(server: Server): Promise<void> {
  const client = await server.client();
  for (let n = 0; n < 100; n++) await client.call("SET", `k${n}`, `${n}`.padEnd(50_000, "x"));
  await client.call("SAVE");
  await client.call("DEBUG", "DROPCACHE");
  for (let n = 0; n < 100; n++)
    expect(await client.call("GET", `k${n}`)).toBe(`${n}`.padEnd(50_000, "x"));
  client.close();
}

test("descriptors: idle clients leave the node enough descriptors", async () => {
  const server = await limited(120).start();
  const first = await server.client();
  expect(server.process?.output).toMatch(/"asked":10000,"maxclients":40,"msg":"maxclients was low/);
  expect(await first.call("CONFIG", "GET", "maxclients")).toEqual(["maxclients", "40"]);
  const replies = await crowd(server.port, 200 - 39);
  const refused = replies.filter((said) => said !== "");
  expect(refused.length).toBe(200 - 39);
  expect(new Set(refused)).toEqual(new Set(["-ERR max number of clients reached\r\n closed"]));
  for (const socket of sockets.splice(0, 2)) socket.destroy();
  await until(async () => /connected_clients:38/.test(String(await first.call("INFO", "clients"))));
  await work(server);
  first.close();
  expect((await server.stop()).status).toBe(0);
});

test("descriptors: unfinished TLS handshakes count as clients", async () => {
  const tlsPort = await freePort();
  const tls = ["--tls-port", `${tlsPort}`, "--tls-cert", pem("cert"), "--tls-key", pem("key")];
  const server = await limited(120, [...tls, "--maxclients", "5"]).start();
  const client = await server.client();
  const replies = await crowd(tlsPort, 196);
  expect(replies.filter((said) => said === "closed").length).toBe(196);
  await client.call("CONFIG", "SET", "maxclients", "10");
  await work(server);
  client.close();
  expect((await server.stop()).status).toBe(0);
});

test("descriptors: a start with too few descriptors is refused", async () => {
  const { status, output } = await limited(75).refused();
  expect(status).not.toBe(0);
  expect(output).toMatch(/\[SERVER_DESCRIPTORS_FEW\].*the limit is 75, at least 81 are needed/);
});
