/**
 * The ways into a node. No function throws, because nodes fail at any time during these tests.
 * @module
 */
import { randomBytes } from "node:crypto";
import { request } from "node:https";
import { json } from "node:stream/consumers";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { findNode } from "../../src/servers/admin/client.ts";
import type { Authority } from "../lifecycle/authority.ts";
import { type Key, sqsAt } from "../support/queues.ts";
import { Client, type Reply } from "../support/resp.ts";

const ports = { tls: 11381, sentinel: 11391, sqs: 11392, admin: 11393 };
/** Longer than a node waits for a leader. */
const replyMsMax = 8000;

export interface Target {
  readonly name: string;
  readonly host: string;
  readonly group: number;
  readonly dataDir: string;
  readonly stateDir: string;
}

/** PEM texts. */
export interface Identity {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface ConsoleSession {
  readonly path: string;
  readonly cookie: string;
}

/** Opens every kind of port. The authority must have issued a certificate with the node's name. */
export function portSettings(authority: Authority, name: string, groupCount: number) {
  return {
    "tls-port": ports.tls,
    "tls-cert": authority.path(`${name}.pem`),
    "tls-key": authority.path(`${name}.key`),
    "tls-ca": authority.path("ca.pem"),
    "tls-auth-clients": "optional",
    "tls-auth-clients-user": "CN",
    "sentinel-port": groupCount === 1 ? ports.sentinel : 0,
    "sqs-port": ports.sqs,
    "admin-port": ports.admin,
    "admin-tls-cert": authority.path(`${name}.pem`),
    "admin-tls-key": authority.path(`${name}.key`),
  };
}

/** Connects to the Redis port, or without an identity to the sentinel port. */
export function connect({ host }: Target, identity?: Identity): Promise<Client | null> {
  const port = identity === undefined ? ports.sentinel : ports.tls;
  return Client.open({ host, port, ...identity }, replyMsMax).catch(() => null);
}

/** @returns the replies that have arrived before the connection failed. */
export async function send(client: Client | null, ...lines: string[]): Promise<Reply[]> {
  if (client === null) return [];
  const timer = setTimeout(() => client.close(), replyMsMax);
  const outcomes = await Promise.allSettled(client.sendAll(lines.map((line) => line.split(" "))));
  clearTimeout(timer);
  return outcomes.filter((one) => one.status === "fulfilled").map(({ value }) => value);
}

/** Like `send`, on a new connection. */
export async function sendOnce(node: Target, identity: Identity | undefined, ...lines: string[]) {
  const client = await connect(node, identity);
  const replies = await send(client, ...lines);
  client?.close();
  return replies;
}

export function listsQueues({ host }: Target, key?: Key): Promise<boolean> {
  const sqs = sqsAt(ports.sqs, key, host);
  return sqs
    .listQueues({}, { abortSignal: AbortSignal.timeout(replyMsMax) })
    .then(() => true)
    .catch(() => false)
    .finally(() => sqs.destroy());
}

/** Calls the admin port as a browser does. @returns null unless the call succeeds. */
function post<Body>({ host }: Target, path: string, input: object, credentials: object = {}) {
  const origin = `https://${host}:${ports.admin}`;
  const headers = { origin, "content-type": "application/json", ...credentials };
  const signal = AbortSignal.timeout(replyMsMax);
  const options = { method: "POST", headers, signal, rejectUnauthorized: false };
  return new Promise<{ body: Body; cookie: string } | null>((resolve) => {
    const sent = request(origin + path, options, async (response) => {
      const body = (await json(response).catch(() => null)) as Body | null;
      const [cookie] = (response.headers["set-cookie"]?.[0] ?? "").split(";");
      resolve(response.statusCode === 200 && body !== null ? { body, cookie } : null);
    });
    sent.on("error", () => resolve(null)).end(JSON.stringify(input));
  });
}

export async function logInToConsole(node: Target, user: string, password: string) {
  const method = "/strongroom.admin.v1.SessionService/LogIn";
  const answer = await post<{ path: string }>(node, method, { user, password });
  return answer && { path: answer.body.path, cookie: answer.cookie };
}

export async function listsUsers(node: Target, session: ConsoleSession | null): Promise<boolean> {
  const { path = "/", cookie = "" } = session ?? {};
  const method = `${path}strongroom.admin.v1.DataService/ListUsers`;
  return (await post(node, method, {}, { cookie })) !== null;
}

export async function createAccessKey(node: Target, user: string): Promise<Key | undefined> {
  let authorization: string;
  try {
    authorization = `Bearer ${findNode(new NodeDisk(), node.stateDir, node.dataDir).token}`;
  } catch {
    // The node is not running.
    return undefined;
  }
  const method = "/strongroom.admin.v1.AdminService/CreateAccessKey";
  const input = { user, requestId: randomBytes(16).toString("hex") };
  const answer = await post<{ key: Key; secret: string }>(node, method, input, { authorization });
  return answer === null ? undefined : { id: answer.body.key.id, secret: answer.body.secret };
}
